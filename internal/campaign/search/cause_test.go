package search

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/internal/run"
)

var (
	kill            = Fault{Kind: "process.kill", Params: "on: all"}
	plainPowerLoss  = Fault{Kind: "power.loss", Params: "on: all"}
	strictPowerLoss = Fault{Kind: "power.loss", Params: "on: all, " + StrictModelParam}
)

func violationOf(labels ...string) run.Result {
	res := run.Result{Verdict: run.Violation}
	for _, label := range labels {
		res.Consistency.Violations = append(res.Consistency.Violations, run.Conflict{Label: label})
	}
	return res
}

func crashWith(lastError string) run.Result {
	crashed := run.FailedNode{Exited: 1, FirstError: lastError}
	return run.Result{Verdict: run.Fail, Reason: run.NodeEnded, FailedNodes: []run.FailedNode{crashed}}
}

// A buggyStore is a testbed whose runs have the result of the first fault that has one. The others pass.
type buggyStore struct {
	sourceTestbed
	bugs map[Fault]run.Result
}

func (s buggyStore) Run(_ context.Context, r Round) (run.Result, error) {
	res := run.Result{Verdict: run.Pass, Phases: []run.Phase{{Ops: map[string]run.Ops{"all": {OK: 1}}}}}
	if i := slices.IndexFunc(r.Faults, func(f Fault) bool { return s.bugs[f].Verdict != "" }); i >= 0 {
		res = s.bugs[r.Faults[i]]
	}
	return res, writeEmptyEvents(r.Dir)
}

// A faultList is a search that runs each of its cases once.
type faultList struct {
	Lab
	cases    []Case
	started  int
	findings Findings
}

func (*faultList) Progress() (string, float64) { return "", 0 }
func (*faultList) MoveFailure(_, _ string)     {}
func (*faultList) Store()                      {}

func (l *faultList) Next(int) *Job {
	if l.started == len(l.cases) {
		return nil
	}

	c := l.cases[l.started]
	c.Nodes = NumberedLayout(1)
	job := &Job{Round: l.Round(c, 1, l.started)}
	job.RecordResult = func(o RunResult) (bool, error) {
		if o.Kept {
			return true, nil
		}
		return true, l.QueueFailure(&l.findings, Failure{Finding: o.Finding(job.Dir, 0, 1), Cases: []Case{c}})
	}
	l.started++
	return job
}

func (l *faultList) search(t *testing.T, bugs map[Fault]run.Result, faults ...Fault) Findings {
	return l.searchOn(t, buggyStore{bugs: bugs}, faults...)
}

func (l *faultList) searchOn(t *testing.T, testbed Testbed, faults ...Fault) Findings {
	l.Dir = t.TempDir()
	l.Like.Nodes = NumberedLayout(1)
	l.Testbed = testbed
	l.Log = func(time.Duration, string) {}
	for _, f := range faults {
		l.cases = append(l.cases, Case{Faults: []Fault{f}})
	}

	l.Start(0)
	if err := l.RunSearch(t.Context(), l, &l.findings, 1); err != nil {
		t.Fatal(err)
	}
	return l.findings
}

func collecting() *faultList {
	return &faultList{Lab: Lab{Options: Options{ContinueAfterFinding: true}}}
}

func TestFailuresWithOneSymptomAreOneFindingWithACount(t *testing.T) {
	for name, tt := range map[string]struct {
		first, second run.Result
		want          int
	}{
		"two names of a stale read": {violationOf("stale read"), violationOf("non-monotonic read"), 1},
		"misplaced notifications":   {violationOf("early progress"), violationOf("progress went back"), 1},
		"seen beside a loss":        {violationOf("lost append", "stale read"), violationOf("stale read"), 1},
		"a loss after a stale read": {violationOf("stale read"), violationOf("lost append"), 2},
		"one panic":                 {crashWith("n1: index 17 out of range"), crashWith("n3: index 5 out of range"), 1},
		"two panics":                {crashWith("index 17 out of range"), crashWith("nil map"), 2},
	} {
		bugs := map[Fault]run.Result{kill: tt.first, plainPowerLoss: tt.second}
		found := collecting().search(t, bugs, kill, plainPowerLoss).Violations
		if len(found) != tt.want || len(found[0].Cause.Repeats) != 2-tt.want {
			t.Errorf("%s: got %+v, want %d findings", name, found, tt.want)
		}
	}
}

// A testbedWithoutBaseline is a buggyStore whose runs without a fault have no verdict.
type testbedWithoutBaseline struct{ buggyStore }

func (s testbedWithoutBaseline) Run(ctx context.Context, r Round) (run.Result, error) {
	if len(r.Faults) == 0 {
		return run.Result{Why: "nothing observed"}, nil
	}
	return s.buggyStore.Run(ctx, r)
}

func TestInconclusiveRunsOfASmallerCaseDoNotEndASearch(t *testing.T) {
	l := collecting()
	l.ShrinkTimeout = time.Minute
	l.Tries = 1
	bugs := map[Fault]run.Result{kill: violationOf("stale read"), plainPowerLoss: crashWith("nil map")}

	found := l.searchOn(t, testbedWithoutBaseline{buggyStore{bugs: bugs}}, kill, plainPowerLoss).Violations
	if len(found) != 2 || found[0].Failed == 0 {
		t.Errorf("got %+v, want both findings with their rates", found)
	}
}

func TestFailureThatNeedsStrictNamesNeitherEndsASearchNorFailsIt(t *testing.T) {
	lost := violationOf("lost append")
	onlyStrict := map[Fault]run.Result{strictPowerLoss: lost}

	search := &faultList{}
	found := search.search(t, onlyStrict, strictPowerLoss, kill, strictPowerLoss)
	if verdict := found.VerdictOf(3, 3); verdict != run.Pass || search.started != 3 || len(found.Notes) != 1 {
		t.Errorf("%s after %d runs, with the notes %+v", verdict, search.started, found.Notes)
	}

	asked := &faultList{Lab: Lab{Options: Options{CountsStrictNames: true}}}
	if verdict := asked.search(t, onlyStrict, strictPowerLoss).VerdictOf(1, 1); verdict != run.Violation {
		t.Errorf("if the user asks: %s", verdict)
	}

	underDefaultModel := WithDefaultPowerLossModel([]Fault{strictPowerLoss})[0]
	for name, other := range map[string]Fault{"the default model": underDefaultModel, "a kill": kill} {
		bugs := map[Fault]run.Result{strictPowerLoss: lost, other: lost}
		if verdict := new(faultList).search(t, bugs, strictPowerLoss, kill).VerdictOf(2, 2); verdict != run.Violation {
			t.Errorf("if %s loses writes too: %s", name, verdict)
		}
	}
}

func TestNoteOnTheStrictModelDoesNotExplainALossThatTheDefaultModelShowsToo(t *testing.T) {
	lost := violationOf("lost append")
	onOneNode := Fault{Kind: "power.loss", Params: "on: n1, " + StrictModelParam}
	underDefaultModel := WithDefaultPowerLossModel([]Fault{onOneNode})[0]
	bugs := map[Fault]run.Result{strictPowerLoss: lost, onOneNode: lost, underDefaultModel: lost}

	found := new(faultList).search(t, bugs, strictPowerLoss, onOneNode)
	if verdict := found.VerdictOf(2, 2); verdict != run.Violation || len(found.Notes) != 1 {
		t.Errorf("%s, with the notes %+v", verdict, found.Notes)
	}
}

func TestKnownFindingIsListedButOnlyANewOneFailsTheSearch(t *testing.T) {
	bugs := map[Fault]run.Result{kill: violationOf("stale read"), plainPowerLoss: crashWith("nil map")}
	earlier := collecting().search(t, bugs, kill)

	for want, faults := range map[run.Verdict][]Fault{run.Pass: {kill, kill}, run.Violation: {kill, kill, plainPowerLoss}} {
		nightly := &faultList{}
		nightly.findings.AddKnown(earlier)
		nightly.findings.AddKnown(earlier) // as a resumed search does

		found := nightly.search(t, bugs, faults...)
		listed := fmt.Sprint(found.noteSections())
		if found.VerdictOf(2, 2) != want || strings.Count(listed, "stale read, seen again in 2 runs") != 1 {
			t.Errorf("got %s and %s, want %s", found.VerdictOf(2, 2), listed, want)
		}
	}
}

func TestConfirmingTakesNoTimeFromASearchThatCollects(t *testing.T) {
	lab := &Lab{Options: Options{TimeLimit: time.Hour, ConfirmTimeout: time.Minute, ContinueAfterFinding: true}}
	lab.Start(0)
	lab.progress.startedAt = lab.startedAt.Add(-2 * time.Hour) // It has paused for that long.

	if left := lab.Left(); left < 30*time.Minute || !lab.hasTime(t.Context()) {
		t.Errorf("%v are left", left)
	}
}

func TestLabelledAnomalyIsNotReproducedByAnotherOne(t *testing.T) {
	f := Finding{Property: Safety, Kind: "missing event", IsLabelled: true}
	for want, symptoms := range map[bool][]string{true: {"early progress", "missing event"}, false: {"early progress"}} {
		if got := f.IsReproducedBy(RunResult{Broken: Safety, Symptoms: symptoms}); got != want {
			t.Errorf("%v: reproduced: %t", symptoms, got)
		}
	}
}

func TestFindingWithoutAFaultExplainsTheRunsWithHalfOfTheSettingsThatItNeeds(t *testing.T) {
	a, b, c, needless := Setting{"a=1"}, Setting{"b=1"}, Setting{"c=1"}, Setting{"d=1"}
	steps, _ := Shrink(Case{Settings: []Setting{a, needless, b, c}}, func(smaller Case) (bool, error) {
		return smaller.CountSettings([]Setting{a, b, c}) == 3, nil
	})
	known := Finding{Kind: "revision fell"}
	known.Cause.setNeeds(steps[len(steps)-1])

	for want, settings := range map[bool][]Setting{true: {a, c}, false: {a, needless}} {
		if got := known.explains(Finding{Kind: known.Kind}, Case{Settings: settings}); got != want {
			t.Errorf("%v: explained: %t", settings, got)
		}
	}
}

func TestShrinkingThatRunsOutOfTimeKeepsTheSettingsThatItFoundToBeNeeded(t *testing.T) {
	untried, needed := Setting{"a=1"}, Setting{"b=1"}
	steps, _ := Shrink(Case{Settings: []Setting{untried, needed}}, func(smaller Case) (bool, error) {
		if smaller.CountSettings([]Setting{untried}) == 0 {
			return false, errStepTimeout
		}
		return false, nil
	})

	var cause Cause
	if cause.setNeeds(steps[len(steps)-1]); !slices.EqualFunc(cause.Settings, []Setting{needed}, Setting.Equal) {
		t.Errorf("needs %v, want %v", cause.Settings, needed)
	}
}

func TestFailureWithoutAFaultIsShrunkToOneNodeOnlyIfTheCaseAllowsThat(t *testing.T) {
	for _, allowed := range []bool{false, true} {
		c := Case{Nodes: NumberedLayout(3), CanUseSingleNode: allowed, Faults: []Fault{kill}}
		steps, _ := Shrink(c, func(Case) (bool, error) { return true, nil })
		if got := steps[len(steps)-1]; got.IsSingleNode != allowed || len(got.Faults) > 0 {
			t.Errorf("allowed: %t; got %v", allowed, got.Set(nil))
		}
	}
}

func TestWrongDataAfterTheSameKindOfCrashIsOneCauseWhateverItsSymptom(t *testing.T) {
	defragment, pause := Fault{Kind: "store.defragment"}, Fault{Kind: "process.pause"}
	onOne := func(faults ...Fault) Case { return Case{Faults: faults}.OnSingleNode() }
	onThree := func(faults ...Fault) Case { return Case{Faults: faults} }
	const same, other = "lost commit", "lease came back"

	for name, tt := range map[string]struct {
		first, second Case
		symptom       string
		want          bool
	}{
		"another crash of a single node": {onOne(plainPowerLoss), onOne(kill), other, true},
		"a single node without a crash":  {onOne(plainPowerLoss), onOne(pause), other, false},
		"a crash of a node with peers":   {onOne(plainPowerLoss), onThree(kill), same, false},
		"a crash in the same action":     {onOne(kill, defragment), onThree(plainPowerLoss, defragment), other, true},
		"a crash outside that action":    {onOne(kill, defragment), onOne(kill), other, false},
		"any crash in the user's store":  {onThree(kill), onThree(kill), other, false},
	} {
		known := Finding{Property: Safety, Kind: same, Faults: []string{"any"}}
		known.Cause.setNeeds(tt.first)
		if got := known.explains(Finding{Property: Safety, Kind: tt.symptom}, tt.second); got != tt.want {
			t.Errorf("%s: explained: %t", name, got)
		}
		if known.explains(Finding{Property: Uptime, Kind: "node ended"}, tt.second) {
			t.Errorf("%s: wrong data explains a node's exit", name)
		}
	}
}

func TestKnownFindingHidesNoNewSymptomAfterTheSameKindOfCrash(t *testing.T) {
	crash := Case{Faults: []Fault{kill}}.OnSingleNode()
	earlier := Finding{Property: Safety, Kind: "lost commit", Faults: []string{kill.String()}}
	earlier.Cause.setNeeds(crash)
	var nightly Findings
	nightly.AddKnown(Findings{Violations: []Finding{earlier}})

	for kind, want := range map[string]bool{"lost commit": true, "phantom value": false} {
		if got := nightly.addRepeat(Finding{Property: Safety, Kind: kind}, crash); got != want {
			t.Errorf("%s: counted as known: %t", kind, got)
		}
	}
}

func TestSuspectedFailureAfterTheSameKindOfCrashCountsUnderALaterFinding(t *testing.T) {
	failureOn := func(kind string, c Case) Finding {
		f := Finding{Property: Safety, Kind: kind, Run: kind}
		f.Cause.setNeeds(c)
		return f
	}
	crash := Case{Faults: []Fault{kill}}
	all := Findings{Unconfirmed: []Finding{failureOn("on one node", crash.OnSingleNode()), failureOn("on three", crash)}}

	confirmed := failureOn("lost commit", crash.OnSingleNode())
	all.moveUnconfirmedTo(&confirmed)
	if len(all.Unconfirmed) != 1 || !slices.Equal(confirmed.Cause.Repeats, []string{"on one node"}) {
		t.Errorf("repeats: %v; still suspected: %+v", confirmed.Cause.Repeats, all.Unconfirmed)
	}
}

func TestFindingThatNeedsAFaultDoesNotExplainAFailureBeforeAnyFault(t *testing.T) {
	known := Finding{Kind: "revision fell", Faults: []string{strictPowerLoss.String()}}
	for want, c := range map[bool]Case{true: {Faults: []Fault{strictPowerLoss}}, false: {}} {
		if got := known.explains(Finding{Kind: known.Kind}, c); got != want {
			t.Errorf("%v: explained: %t", c.Faults, got)
		}
	}
}

func writeEmptyEvents(dir string) error {
	return errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(filepath.Join(dir, run.EventsFile), nil, 0o644))
}

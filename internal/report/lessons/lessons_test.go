package lessons

import (
	"strings"
	"testing"
	"time"

	"brownout/internal/run"
)

func TestEveryCauseOfSlownessHasATutorial(t *testing.T) {
	for _, c := range []string{
		run.CulpritNetwork, run.CulpritCPU, run.CulpritDisk, run.CulpritGC, run.CulpritSerialization,
		run.CulpritThrottling, run.CulpritLocks, run.CulpritDownstream,
	} {
		l, p, ok := Get(c)
		if !ok || l.Culprit != c || p.Name != l.Demos[0].Name {
			t.Errorf("%s: %q, %q, %v", c, l.Title, p.Name, ok)
			continue
		}
		if l.Mechanism == "" || l.Symptoms == "" || l.Remedy == "" || len(l.Tools) < 2 {
			t.Errorf("%s is not explained", c)
		}
		if _, p, ok := Get(c + "-follower"); c != run.CulpritDownstream && (!ok || p.Name != c+"-follower") {
			t.Errorf("%s has no lesson on a follower", c)
		}
	}
	if _, _, ok := Get("disc"); ok {
		t.Error("there is a lesson about discs")
	}
}

// slowUntilFixResult returns the result of a run whose writes were slow until a fix.
func slowUntilFixResult() run.Result {
	phase := func(name string, start, end, put int64, lost int64) run.Phase {
		of := func(p50 int64) run.Ops {
			return run.Ops{OK: 100 - lost, Unknown: lost, Rate: 400, Response: run.Quantiles{P50: p50, P99: 3 * p50}}
		}
		return run.Phase{Name: name, Start: start * 1e9, End: end * 1e9, Ops: map[string]run.Ops{"all": of(put), "put": of(put), "get": of(1e6)}}
	}
	return run.Result{
		Verdict: run.Fail, Why: "an expectation was missed",
		Phases:       []run.Phase{phase("warmup", 0, 1, 9e6, 0), phase("baseline", 1, 5, 2e6, 0), phase("fault", 5, 10, 32e6, 5), phase("fixed", 10, 16, 3e6, 0)},
		Expectations: []run.Expectation{{Text: "p99 < 1ms", Verdict: run.Fail, Why: "it was 9ms"}, {Text: "linearizable", Verdict: run.Pass}},
		Diagnosis: run.Diagnosis{Answer: run.AnswerSingleCause, Slow: []run.SlowTime{
			{Start: 5e9, End: 10.2e9, Text: "disk on n1, leader"},
			{Start: 15.9e9, End: 20e9, Text: "what came later"},
		}},
	}
}

func TestTutorialPrintsPhasesDiagnosisAndVerdictInOrder(t *testing.T) {
	l, p, _ := Get("disk")
	var b strings.Builder
	s := StartNarration(&b, l, p)
	s.Event(run.Event{Type: run.LeaderChanged, Node: "n1"})
	for _, step := range []struct {
		phase string
		pace  time.Duration
	}{{"warmup", 9 * time.Millisecond}, {"baseline", 2 * time.Millisecond}, {"fault", 33 * time.Millisecond}, {"fixed", 2100 * time.Microsecond}, {"recovery", 0}} {
		if step.phase == "fault" {
			s.Event(run.Event{Type: run.FaultFired, Nodes: []string{"n1"}})
		}
		s.Event(run.Event{Type: run.PhaseStarted, Phase: step.phase})
		s.RecordLatency(step.pace)
	}
	s.End(slowUntilFixResult())
	at := 0
	for _, want := range []string{
		"A SLOW DISK", "BASELINE", "n1 is the leader", "is 2ms.", "FAULT on n1", "30 ms longer", "is 33ms, 16.5x",
		"FIX", "is 2.1ms, the same as the baseline.",
		"before the fix: disk on n1, leader", "after the fix: no client impact", "baseline", "2ms", "fault", "32ms",
		"5 %", "Verdict    fail", "p99 < 1ms (it was 9ms)",
	} {
		i := strings.Index(b.String()[at:], want)
		if i < 0 {
			t.Fatalf("%q is not there, or not in its place:\n%s", want, b.String())
		}
		at += i
	}
	for line := range strings.Lines(b.String()) {
		if len([]rune(line)) > lineWidth+1 {
			t.Errorf("%d columns: %s", len([]rune(line))-1, line)
		}
	}
}

func TestLongVerdictReasonIsWrappedAndNotRepeated(t *testing.T) {
	res := slowUntilFixResult()
	res.Expectations[0].Why += strings.Repeat(" and more", 20)
	res.Why = "p99 < 1ms: " + res.Expectations[0].Why
	res.WhyParts.Expectation = 1
	l, p, _ := Get("disk")
	var b strings.Builder
	StartNarration(&b, l, p).End(res)
	if strings.Count(b.String(), "it was 9ms") != 1 {
		t.Errorf("want the reason once:\n%s", &b)
	}
	for line := range strings.SplitSeq(b.String(), "\n") {
		if len([]rune(line)) > 80 {
			t.Errorf("too wide: %s", line)
		}
	}
}

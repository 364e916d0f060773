package crashtest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/campaign/search"
	"brownout/internal/campaign/shard"
	"brownout/internal/run"
)

// recoveryKind returns a kind of file operation that follows a power loss within a second.
func recoveryKind(op, file string) *Kind {
	return &Kind{
		Key: Key{PhaseRecovery, op, file, "none"}, Nodes: []string{"n1"}, Calls: 1, Wait: time.Second,
		Setup: []search.Fault{powerLoss}, Points: map[string]AttemptCounts{},
	}
}

func TestCrashPointsInTheSameStartFormChains(t *testing.T) {
	for _, tt := range []struct {
		name   string
		change func(c *Tester, b *crashPoint)
		want   string
	}{
		{"in the recorded order", func(*Tester, *crashPoint) {}, "abc"},
		{"under load", func(_ *Tester, b *crashPoint) { b.kind.Phase = PhaseLoad }, "ac b"},
		{"in the first start", func(_ *Tester, b *crashPoint) { b.kind.Phase = PhaseFirstStart }, "ac b"},
		{"after another crash", func(_ *Tester, b *crashPoint) { b.kind.Setup[0].At++ }, "ac b"},
		{"at another rate", func(_ *Tester, b *crashPoint) { b.kind.Rate++ }, "ac b"},
		{"not on a replica", func(_ *Tester, b *crashPoint) { b.kind.NonReplica = true }, "ac b"},
		{"on one node", func(_ *Tester, b *crashPoint) { b.singleNode = true }, "ac b"},
		{"a kill", func(_ *Tester, b *crashPoint) { b.faultVariant = variantNamed(killAfter) }, "ac b"},
		{"a failed call", func(_ *Tester, b *crashPoint) { b.faultVariant = variantNamed("disk.error") }, "ac b"},
		{"a second attempt", func(_ *Tester, b *crashPoint) { b.add(AttemptCounts{Unverified: 1}) }, "ac b"},
		{"missed in a chain", func(c *Tester, b *crashPoint) { b.kind.MissedInChain = true }, "ac b"},
	} {
		c := &Tester{}
		var points []crashPoint
		for _, file := range []string{"a", "b", "c"} {
			k := recoveryKind("rename", file)
			c.Report.Kinds = append(c.Report.Kinds, k)
			points = append(points, crashPoint{k, variantNamed(defaultPowerLossAfter)})
		}
		tt.change(c, &points[1])
		slices.Reverse(points)
		var got []string
		for _, chain := range c.groupIntoChains(points) {
			files := ""
			for _, p := range chain {
				files += p.kind.File
			}
			got = append(got, files)
		}
		if strings.Join(got, " ") != tt.want {
			t.Errorf("%s: chains %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestAChainHasALimitedLength(t *testing.T) {
	point := crashPoint{recoveryKind("rename", "a"), variantNamed(killAfter)}
	chains := new(Tester).groupIntoChains(slices.Repeat([]crashPoint{point}, maxChainLength+2))
	if len(chains) != 2 || len(chains[1]) != 2 {
		t.Errorf("got %v, want a full chain and a chain of two", chains)
	}
}

// chainedBatch returns a batch with a power loss, a chain of three crash points, and another power loss.
func chainedBatch() batch {
	crash := slot{entries: []search.Fault{powerLoss}}
	chain := new(Tester).newChainSlots([]crashPoint{
		{recoveryKind("rename", "a"), variantNamed(defaultPowerLossAfter)},
		{recoveryKind("read", "b"), variantNamed("disk.error")},
		{recoveryKind("rename", "c"), variantNamed(defaultPowerLossAfter)},
	})
	return newBatch(search.Case{}, slices.Concat([]slot{crash}, chain, []slot{crash}), 0)
}

func TestEachCrashOfAChainArmsTheNextTrigger(t *testing.T) {
	b := chainedBatch()
	var got []string
	for _, f := range b.Faults {
		got = append(got, fmt.Sprint(f.Kind, " ", f.At, " ", f.Wait, " ", f.ArmAfterPrevious))
	}
	want := []string{
		"power.loss 0s 0s false",
		"power.loss 1.03s 0s false", "power.loss 1.03s 1s true",
		"disk.error 1.03s 2.03s true", "power.loss 3.36s 0s false",
		"power.loss 3.36s 1.03s true",
		"power.loss 5.42s 0s false",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("kind, start, timeout and arming of the faults (-want +got):\n%s", diff)
	}
	if starts := fmt.Sprint(b.trialStarts(), b.faultIDs); starts != "[1s 2.03s 6.42s] [ f3 f4 f6 ]" {
		t.Errorf("the trials' starts and the faults' IDs are %s", starts)
	}
}

func TestPointsAfterABreakInTheChainWereNotStarted(t *testing.T) {
	got := chainedBatch().withStartedSlots([]run.Event{
		{Type: run.TrialStarted, Data: run.Pack(run.TrialData{Trial: 1, Start: 10})},
		{Type: run.TriggerFired, Fault: "f3", Data: run.Pack(run.Trigger{Armed: 11})},
		{Type: run.FaultMeasured, Fault: "f4"},
		{Type: run.TriggerExpired, Fault: "f4", Data: run.Pack(run.Trigger{Armed: 12})},
		{Type: run.TriggerExpired, Fault: "f6", Data: run.Pack(run.Trigger{})},
		{Type: run.TrialStarted, Data: run.Pack(run.TrialData{Trial: 2, Start: 20})},
	})
	if started := fmt.Sprint(got.faultIDs, got.slotStarts); started != "[f3 f4 ] [10ns 12ns 20ns]" {
		t.Errorf("the started slots are %s", started)
	}
}

func TestReproductionTriesEachPointOfAChainAlone(t *testing.T) {
	b := chainedBatch()
	describe := func(lists [][]slot) (out []string) {
		for _, list := range lists {
			text := ""
			for _, s := range list {
				switch {
				case s.kind == nil:
					text += " crash"
				case s.isChained:
					text += ">" + s.kind.File
				default:
					text += " " + s.kind.File
				}
			}
			out = append(out, strings.TrimSpace(text))
		}
		return out
	}
	lostInChain := search.RunResult{
		Outcome: search.Outcome{LostFrom: 1}, Events: []run.Event{{T: int64(b.slotStarts[1]) + 1, Type: run.NodeExited}},
	}
	want := []string{"", "c", "crash c", "c c", "b", "a", "a>b>c", "crash a>b>c"}
	if diff := cmp.Diff(want, describe(b.reproductionCandidates(3, lostInChain))); diff != "" {
		t.Errorf("candidates for a violation (-want +got):\n%s", diff)
	}
	for blamed, want := range map[int][]string{-1: {""}, 0: {"crash"}, 2: {"b", "a", "crash a>b"}} {
		if diff := cmp.Diff(want, describe(b.recoveryCandidates(blamed))); diff != "" {
			t.Errorf("candidates for a failed recovery in slot %d (-want +got):\n%s", blamed, diff)
		}
	}
}

func TestAnOperationThatAChainMissesIsTriedAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := fakeTestbed{recoveryReads: []string{"a", "once", "c"}}
		dir := t.TempDir()
		r := m.runCrashtest(t, dir, 0, shard.Shard{})
		stored, _, err := Read(dir)
		if err != nil || !stored.findKind(Key{PhaseRecovery, "read", "once", "none"}).MissedInChain {
			t.Errorf("a resumed crashtest would chain the missed operation again (%v)", err)
		}
		for _, file := range m.recoveryReads {
			if got := r.findKind(Key{PhaseRecovery, "read", file, "none"}).totalCount(); got != (AttemptCounts{Passed: 1}) {
				t.Errorf("%s: %+v, want one pass", file, got)
			}
		}
		if n := strings.Count(fmt.Sprint(m.timelines), `read, file: "once", previous`); n != 2 {
			t.Errorf("the missed operation got %d triggers, want one in a chain and one alone", n)
		}
	})
}

func TestAFindingNamesThePointOfTheChainThatDidTheDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := fakeTestbed{
			recoveryReads: []string{"a", "b", "c"}, noticesLossLate: true,
			losesWrite: func(f search.Fault) bool { return strings.Contains(f.When, `"b"`) },
		}
		r := m.runCrashtest(t, t.TempDir(), 0, shard.Shard{})
		if len(r.Violations) != 1 || r.Violations[0].CrashPoint != "disk.error at read b, in recovery" {
			t.Fatalf("%+v", r.Violations)
		}
		for _, k := range r.Kinds {
			if failed := k.totalCount().Failed > 0; failed != (k.File == "b") {
				t.Errorf("%s: %+v", k.Key, k.totalCount())
			}
		}
	})
}

func TestAChainInTheFirstStartEmptiesTheDisksOnce(t *testing.T) {
	var chain []crashPoint
	for _, file := range []string{"a", "b"} {
		k := recoveryKind("mkdir", file)
		k.Phase = PhaseFirstStart
		k.Setup = wipeFaults(search.NumberedLayout(1))
		chain = append(chain, crashPoint{k, variantNamed(killAfter)})
	}
	faults := newBatch(search.Case{}, new(Tester).newChainSlots(chain), 0).Faults
	if len(faults) != 3 || faults[2].At != wipeTime || !faults[2].ArmAfterPrevious {
		t.Errorf("got %v, want a wipe and two kills, the second armed by the first", faults)
	}
}

func TestMovingAFailureLeavesOtherFailedPointsAlone(t *testing.T) {
	c := &Tester{variants: faultVariants}
	var points []crashPoint
	for _, file := range []string{"from", "to", "other"} {
		k := recoveryKind("rename", file)
		c.Report.Kinds = append(c.Report.Kinds, k)
		points = append(points, crashPoint{k, variantNamed(killAfter)})
	}
	points[0].add(AttemptCounts{Failed: 1})
	points[2].add(AttemptCounts{Failed: 1})
	c.MoveFailure(points[0].String(), points[1].String())
	for i, want := range []AttemptCounts{{Unverified: 1}, {Failed: 1}, {Failed: 1}} {
		if got := points[i].attemptCounts(); got != want {
			t.Errorf("%s: %+v, want %+v", points[i], got, want)
		}
	}
}

func TestProgressCountsEachPointOfAChainThatHasBegun(t *testing.T) {
	c := &Tester{schedule: schedule{assignedPoints: map[pointID]crashPoint{}}}
	c.Start(0)
	c.Report.Coverage.Points = 10
	c.newPointsJob(chainedBatch()).Trials.Begin(1)
	if got, _ := c.Progress(); got != "0 of 10 crash points tried, 3 in progress" {
		t.Errorf("progress: %s", got)
	}
}

package crashtest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/campaign/shard"
	"brownout/internal/plan"
	"brownout/internal/report/summary"
	"brownout/internal/run"
)

const (
	ms           = int64(time.Millisecond)
	scenarioRate = 100
)

// A fakeTestbed is a testbed without nodes. Its store creates "wal" at the first start, writes and syncs it under load,
// and reads it in recovery. The store also renames "rare" once, so triggers on that file never fire.
type fakeTestbed struct {
	losesWrite func(search.Fault) bool // reports whether a fault loses a write; may be nil
	jobs       int                     // number of parallel runs; 0 means 1
	measured   map[string]any          // the measured values that every probe returns
	actions    []search.Fault
	hasSetup   bool
	// snapshotAfter is the length of a fault-free load after which the store unlinks "old"; 0 for never. A trigger on
	// that file fires only at a higher rate than the scenario's.
	snapshotAfter time.Duration
	// reports whether a fault or action blocks its run until the run is cancelled; may be nil
	blocksRun func(search.Fault) bool
	// recoveryReads lists further files that the store reads in recovery. A trigger on the file "once" fires only at
	// the beginning of a chain.
	recoveryReads []string
	// noticesLossLate makes a run continue to the end of the trial in which it loses a write.
	noticesLossLate bool

	mu        sync.Mutex
	timelines []string // timelines of all runs
}

func (*fakeTestbed) Source(c search.Case, _ ...string) ([]byte, error) {
	return []byte("timeline: " + c.Timeline()), nil
}

func (ft *fakeTestbed) Run(ctx context.Context, r search.Round) (run.Result, error) {
	if file, err := os.ReadFile(r.File); r.Again && bytes.Count(file, []byte("{at: ")) < len(r.Faults) {
		return run.Result{}, fmt.Errorf("a reproduction does not have its faults in a file (%v):\n%s", err, file)
	}
	began := time.Now()
	recording := r.Trials != nil && !r.Trials.Hurry
	ft.mu.Lock()
	ft.timelines = append(ft.timelines, fmt.Sprint(r.Faults))
	ft.mu.Unlock()
	if ft.blocksRun != nil && slices.ContainsFunc(r.Faults, ft.blocksRun) {
		<-ctx.Done()
		return run.Result{}, nil
	}
	res := run.Result{Verdict: run.Pass}
	res.Consistency.Verdict, res.Durability.Verdict = "ok", "ok"
	events := []run.Event{{T: -200 * ms, Type: run.NodeStarted, Node: "n1"}}
	op := func(start int, op, file string, count, first, last int64) run.FileOp {
		return run.FileOp{
			Node: "n1", Start: start, Op: op, File: file, PreviousOp: "none",
			Count: count, First: first, Last: last,
		}
	}
	ops := []run.FileOp{
		op(1, "create", "wal", 1, -100*ms, -100*ms), op(1, "write", "wal", 900, ms, 2900*ms),
		op(1, "fsync", "wal", 900, ms, 2900*ms), op(1, "rename", "rare", 1, 2000*ms, 2000*ms),
	}
	ops[1].Tearable = 300
	ops = append(ops, op(1, run.MissingFileOp, "wal", 1, -150*ms, -150*ms), op(1, run.MissingFileOp, "old", 1, -ms, -ms))
	res.Phases = []run.Phase{{Ops: map[string]run.Ops{"all": {OK: int64(r.Rate) * int64(r.Length()/time.Second)}}}}
	res.Durability.Acknowledged = r.Rate
	start := 1
	trial := 0
	pointsInTrial := 0
	isChainBroken := false
	for i, f := range r.Faults {
		e := run.Event{T: int64(r.Before + f.At), Fault: fmt.Sprint("f", i+1), Kind: f.Kind, Bit: run.EffectVerified}
		e.Measured = map[string]any{run.PartialWritesKey: 1}
		maps.Copy(e.Measured, ft.measured)
		<-time.After(time.Duration(e.T) - time.Since(began))
		if r.Trials != nil && trial < len(r.Trials.Starts) && e.T >= int64(r.Trials.Starts[trial]) {
			if res.Verdict != run.Pass || !r.Trials.Begin(trial) {
				break
			}
			pointsInTrial, isChainBroken = 0, false
			events = append(events, run.Event{Type: run.TrialStarted, Data: run.Pack(run.TrialData{Trial: trial, Start: e.T})})
			trial++
		}
		emit := func(types ...run.EventType) {
			for _, e.Type = range types {
				events = append(events, e)
			}
		}
		if isChainBroken {
			continue
		}
		if f.When != "" {
			isChainBroken = strings.Contains(f.When, "rare") || (strings.Contains(f.When, "once") && pointsInTrial > 0) ||
				(strings.Contains(f.When, `"old"`) && r.Rate <= scenarioRate)
			pointsInTrial++
			e.Data = run.Pack(run.Trigger{Armed: e.T})
			if isChainBroken {
				emit(run.TriggerExpired)
				continue
			}
			emit(run.TriggerFired)
			e.Data = nil
		}
		if f.WipesDisk() {
			e.Node, e.Data = "n1", run.Pack(run.ExitData{Expected: true})
			emit(run.NodeExited)
			e.Data = nil
		}
		if emit(run.FaultFired, run.FaultMeasured); recording {
			e.T, e.Node = e.T+100*ms, "n1"
			emit(run.NodeStarted)
			e.T += 100 * ms
			emit(run.NodeReady)
			start++
			ops = append(ops, op(start, "read", "wal", 5, e.T-50*ms, e.T-40*ms))
			for _, file := range ft.recoveryReads {
				ops = append(ops, op(start, "read", file, 1, e.T-30*ms, e.T-30*ms))
			}
		}
		if ft.losesWrite != nil && ft.losesWrite(f) {
			res = run.Result{Verdict: run.Violation, Reason: run.WriteLost, Why: "a write was lost"}
			isChainBroken = !ft.noticesLossLate
		}
	}
	if !recording {
		ops = nil
	}
	if at := ft.snapshotAfter; at > 0 && len(r.Faults) == 1 && r.Faults[0].At > at {
		ops = append(ops, op(1, "unlink", "old", 1, int64(at), int64(at)))
	}
	var lines bytes.Buffer
	for _, e := range events {
		_ = json.NewEncoder(&lines).Encode(e)
	}
	return res, errors.Join(os.Mkdir(r.Dir, 0o755),
		os.WriteFile(filepath.Join(r.Dir, run.EventsFile), lines.Bytes(), 0o644),
		run.WriteDocument(filepath.Join(r.Dir, run.FileOpsFile), ops))
}

// runCrashtest runs or resumes a crashtest in dir.
func (ft *fakeTestbed) runCrashtest(t *testing.T, dir string, limit time.Duration, part shard.Shard) Report {
	t.Helper()
	c := &Tester{Seed: 1, Actions: ft.actions, HasSetup: ft.hasSetup, Lab: search.Lab{
		Options: search.Options{Dir: dir, TimeLimit: limit, ShrinkTimeout: time.Hour, Tries: 3, Jobs: max(ft.jobs, 1)},
		Command: "crashtest", SkipDetailedShrinking: true,
		Campaign: shard.Identity{Name: "model", Shard: part}, Testbed: ft,
		Like: search.NewBaseCase(&plan.Plan{Target: plan.Target{Nodes: 1}, Load: plan.Load{Rate: scenarioRate}}, 0),
		Log:  func(time.Duration, string) {},
	}}
	c.UseVariants(func(search.Fault) bool { return true }, true)
	var err error
	if c.Report, err = search.ReadForResume(dir, c.Campaign, Read); err != nil {
		t.Fatal(err)
	}
	interruptAfter := time.Hour
	if ft.blocksRun != nil { // only the interrupt ends this crashtest
		interruptAfter = 3 * time.Minute
	}
	ctx, cancel := context.WithTimeout(t.Context(), interruptAfter)
	defer cancel()
	r, err := c.Run(ctx)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// fullCoverage is the coverage of a complete crashtest on fakeTestbed. It has 2 crash points for the first start, 7 for
// the write, 6 for the fsync, 1 for the read, and 7 for the rename, whose triggers never fire.
var fullCoverage = Coverage{KindsSeen: 5, KindsTried: 4, KindsNeverFired: 1, Points: 23, PointsTried: 16}

func TestCoverageSummaryCountsFileOperationsAndCrashPoints(t *testing.T) {
	for c, want := range map[Coverage]string{
		fullCoverage:   "4 of 5 kinds of file operation, 16 of 23 crash points; 1 kind never fired",
		{KindsSeen: 1}: "1 kind of file operation, no crash points",
	} {
		if got := c.String(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestEveryCrashPointIsTriedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var first, second fakeTestbed
		r := first.runCrashtest(t, t.TempDir(), 0, shard.Shard{})
		var text strings.Builder
		if err := new(summary.Screen).Print(&text, r.Summary()); err != nil {
			t.Fatal(err)
		}
		if r.Coverage != fullCoverage || r.PointsTested != fullCoverage.PointsTried || r.Verdict() != run.Pass ||
			!strings.Contains(text.String(), "Not fired  load: rename rare") {
			t.Errorf("%s:\n%s", r.Verdict(), &text)
		}
		if second.runCrashtest(t, t.TempDir(), 0, shard.Shard{}); !slices.Equal(first.timelines, second.timelines) {
			t.Errorf("one seed gave two plans:\n%q\n%q", first.timelines, second.timelines)
		}
	})
}

func TestResultNamesWhatWasCoveredAndWhatWasNeverSeen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var text strings.Builder
		r := new(fakeTestbed).runCrashtest(t, t.TempDir(), 0, shard.Shard{})
		if err := new(summary.Screen).Print(&text, r.Summary()); err != nil {
			t.Fatal(err)
		}
		for _, want := range []string{
			"Covered wal under load: fsync, write wal at a start: create, read", "Not tried rare under load: rename",
			"under load, no create, no truncate, no unlink", "never created: old whatever needs more than 2000 writes",
		} {
			if !strings.Contains(strings.Join(strings.Fields(text.String()), " "), want) {
				t.Errorf("want %q in:\n%s", want, &text)
			}
		}
	})
}

func TestLongRecordingsReachRareFileOperations(t *testing.T) {
	for _, tt := range []struct {
		snapshotAfter, limit time.Duration
		wantFound            bool
	}{
		{4 * time.Second, 0, true},
		{time.Minute, 0, false},
		{time.Minute, 15 * time.Minute, true}, // spare time goes to longer recordings
	} {
		synctest.Test(t, func(t *testing.T) {
			m := fakeTestbed{
				snapshotAfter: tt.snapshotAfter,
				losesWrite:    func(f search.Fault) bool { return strings.Contains(f.When, `"old"`) },
			}
			r := m.runCrashtest(t, t.TempDir(), tt.limit, shard.Shard{})
			if found := len(r.Violations) == 1; found != tt.wantFound || slices.Contains(r.NeverSeen.Files, "old") == found {
				t.Errorf("a snapshot after %v, --for %v: %+v; never seen: %v", tt.snapshotAfter, tt.limit, r.Findings,
					r.NeverSeen)
			}
		})
	}
}

func TestParallelRunsShareTheCrashPoints(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		one := new(fakeTestbed).runCrashtest(t, t.TempDir(), 0, shard.Shard{})
		three := (&fakeTestbed{jobs: 3}).runCrashtest(t, t.TempDir(), 0, shard.Shard{})
		if three.Coverage != fullCoverage || three.PointsTested != fullCoverage.PointsTried ||
			three.SearchTime >= one.SearchTime {
			t.Errorf("%d tested in %d ns, against %d ns: %s", three.PointsTested, three.SearchTime, one.SearchTime,
				three.Coverage)
		}
		m := fakeTestbed{jobs: 3, losesWrite: func(f search.Fault) bool { return f.Kind == "disk.torn" }}
		if r := m.runCrashtest(t, t.TempDir(), 0, shard.Shard{}); len(r.Violations) != 1 ||
			r.Violations[0].Failed != 3 {
			t.Errorf("%+v", r.Violations)
		}
	})
}

func TestCrashTestingStartsBeforeAllFileOperationsAreRecorded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		actions := []search.Fault{{Kind: plan.StoreCompact, For: time.Second}}
		interrupted := fakeTestbed{jobs: 3, actions: actions, blocksRun: search.Fault.IsAction}
		if r := interrupted.runCrashtest(t, dir, 0, shard.Shard{}); r.PointsTested == 0 || !r.RecordingUnfinished {
			t.Errorf("%d points tested; recording: %v", r.PointsTested, r.RecordingUnfinished)
		}
		resumed := fakeTestbed{actions: actions}
		if r := resumed.runCrashtest(t, dir, 0, shard.Shard{}); r.RecordingUnfinished ||
			!strings.Contains(fmt.Sprint(resumed.timelines), "compact") {
			t.Errorf("the resumed crashtest did not record the actions: %q", resumed.timelines)
		}
	})
}

// The nodes never come up on their emptied disks. The crashtest must cancel that run at its time limit.
func TestTimeLimitCancelsAHungClusterStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := fakeTestbed{jobs: 3, blocksRun: search.Fault.WipesDisk}
		r := m.runCrashtest(t, t.TempDir(), time.Minute, shard.Shard{})
		if took := time.Duration(r.SearchTime); took > 2*time.Minute || r.FirstStart != "" || r.Verdict() != run.Pass {
			t.Errorf("%s after %v; first start: %q", r.Verdict(), took, r.FirstStart)
		}
	})
}

func TestDisksOfATargetWithSetupCommandsAreNeverEmptied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := fakeTestbed{hasSetup: true}
		r := m.runCrashtest(t, t.TempDir(), 0, shard.Shard{})
		if strings.Contains(fmt.Sprint(m.timelines), "data: lost") || !strings.Contains(r.FirstStart, "setup") {
			t.Errorf("first start: %q; timelines: %q", r.FirstStart, m.timelines)
		}
	})
}

// A crash point needs no run only if another crash point left the same disk contents. The first kill always runs.
func TestEquivalentCrashPointsAreSkipped(t *testing.T) {
	for _, tt := range []struct {
		strictOnly, lost float64
		identical        int
	}{{1, 1, 0}, {0, 1, 1}, {0, 0, 1}} {
		synctest.Test(t, func(t *testing.T) {
			m := fakeTestbed{measured: map[string]any{"strict_only_n": tt.strictOnly, "node_lost_n": tt.lost}}
			r := m.runCrashtest(t, t.TempDir(), 0, shard.Shard{})
			want := fullCoverage
			want.PointsIdentical = tt.identical
			killed := strings.Contains(fmt.Sprint(m.timelines),
				`write, file: "wal", previous: none, hold: after, within: 500ms}, process.kill`)
			if r.Coverage != want || !killed {
				t.Errorf("%v: %#v; killed after the write: %v", m.measured, r.Coverage, killed)
			}
		})
	}
}

// A resumed crashtest first tries the remaining crash points, and repeats points if it has time left.
func TestResumedCrashtestTriesRemainingCrashPoints(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		part := new(fakeTestbed).runCrashtest(t, dir, 25*time.Second, shard.Shard{})
		rest := new(fakeTestbed).runCrashtest(t, dir, 0, shard.Shard{})
		if part.PointsTested == 0 || part.PointsTested >= rest.PointsTested || rest.Coverage != fullCoverage ||
			rest.PointsTested != fullCoverage.PointsTried {
			t.Errorf("%d points, then %d: %s", part.PointsTested, rest.PointsTested, rest.Coverage)
		}
		var spare fakeTestbed
		if r := spare.runCrashtest(t, dir, 5*time.Minute, shard.Shard{}); r.PointsTested < 2*rest.PointsTested ||
			!strings.Contains(fmt.Sprint(spare.timelines), "nth: ") {
			t.Errorf("spare time tested %d points: %q", r.PointsTested-rest.PointsTested, spare.timelines)
		}
	})
}

func TestMergedShardsHaveFullCoverage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dirs := []string{t.TempDir(), t.TempDir()}
		for i, dir := range dirs {
			new(fakeTestbed).runCrashtest(t, dir, 0, shard.Shard{Index: i + 1, Count: 2})
		}
		for n, want := range []run.Verdict{run.Inconclusive, run.Pass} {
			set, err := shard.Gather(dirs[:n+1], Read)
			if err != nil {
				t.Fatal(err)
			}
			r, err := Merge(set, t.TempDir())
			if err != nil || r.Verdict() != want || (r.Coverage == fullCoverage) != (want == run.Pass) ||
				r.PointsTested > fullCoverage.PointsTried {
				t.Errorf("%d shards: %s, %v, %d tested, %s", n+1, r.Verdict(), err, r.PointsTested, r.Coverage)
			}
		}
	})
}

func TestSavedScenarioHasOnlyTheFailedCrashPoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := fakeTestbed{losesWrite: func(f search.Fault) bool { return f.Kind == "disk.torn" }}
		r := m.runCrashtest(t, t.TempDir(), 0, shard.Shard{})
		if len(r.Violations) != 1 || r.Violations[0].CrashPoint != "disk.torn after at write wal, in load" ||
			r.Violations[0].Failed != 3 {
			t.Fatalf("%+v", r.Violations)
		}
		file, err := os.ReadFile(r.Violations[0].File)
		if err != nil || bytes.Count(file, []byte("{at: ")) != 2 || // the torn write and the second crash

			!bytes.Contains(file, []byte("op: write, file: wal")) {
			t.Errorf("%v:\n%s", err, file)
		}
	})
}

func (*fakeTestbed) Judge(context.Context, string) (run.Result, error) {
	return run.Result{}, os.ErrNotExist
}

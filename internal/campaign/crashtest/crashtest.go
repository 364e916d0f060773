// Package crashtest injects a crash or a disk fault at each kind of file operation that a store performs.
//
//	recording run ─fileops.json─► kinds ─× variants─► queue of points ─► batches ─search.Lab─► Report, findings
//	                                ▲──────────────── new kinds ────────────┘
//
// The next attempt at a crash point depends only on the report and the seed, so a crashtest can resume.
//
// order.go ranks the points breadth first, and long_recording.go reaches rare file operations at a high rate.
package crashtest

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A Tester runs a crashtest. Without a time limit ([search.Options.TimeLimit]), it ends when it has tried every crash
// point once.
type Tester struct {
	search.Lab
	Seed    uint64
	Actions []search.Fault // operator actions whose file operations are tested too
	Report  Report         // report of the crashtest to resume; zero for a new crashtest
	// HasSetup is set if the target has setup commands, which run only after a cluster's real first start.
	HasSetup bool

	variants     []faultVariant
	strictNames  bool
	recordingErr error // why a failed recording run yielded no file operations; this error ends the crashtest
	schedule
}

// atEnd is a timestamp that is later than any event of a run.
const atEnd = math.MaxInt64

// Values of [search.Finding.CrashPoint] for failures that did not happen at a crash point.
const (
	atRecordingRun         = "the actions and power losses of the recording run"
	atLongRecording        = "the power loss after a long recording"
	atUntriggeredPowerLoss = "a power loss without a trigger"
	atMissedPoint          = "the faults or actions around a crash point that did not occur"
)

// UseVariants selects the fault variants for which supports, called with an example fault, returns true. strictNames
// enables the power-loss model that keeps only synced file names. UseVariants reports whether a crashtest is possible.
func (t *Tester) UseVariants(supports func(search.Fault) bool, strictNames bool) bool {
	t.strictNames = strictNames
	replicas := t.Like.Nodes.Replicas().Names()
	t.variants = slices.DeleteFunc(slices.Clone(faultVariants), func(v faultVariant) bool {
		k := &Kind{
			Key: Key{PhaseLoad, "write", "log", plan.NoPreviousOp}, Nodes: replicas[:1], Calls: 1,
			Wait: minTriggerWait,
		}
		f := crashPoint{k, v}.newSlot(t.Seed, nil).entries[0]
		return (v.singleNode && len(replicas) == 1) || (!strictNames && f.UsesStrictModel()) || !supports(f)
	})
	return len(t.variants) > 0 && supports(powerLoss)
}

// Run tests crash points until none is left, the time limit expires or a guarantee is violated. The report is valid
// even after an error.
func (t *Tester) Run(ctx context.Context) (Report, error) {
	t.Start(time.Duration(t.Report.SearchTime))
	t.Report.Campaign = t.Campaign
	t.Report.Seed = t.Seed
	t.Report.Resume()
	t.Report.UncheckedNote = t.UncheckedNote
	t.runsStarted = t.Report.Runs
	t.assignedPoints = map[pointID]crashPoint{}
	err := t.RunSearch(ctx, t, &t.Report.Findings, t.maxParallelRuns())
	err = errors.Join(err, t.recordingErr)
	if err != nil {
		t.Report.StopReason = err.Error()
	}
	t.Store()
	return t.Report, err
}

// recordRun adds the results of a run's crash points to the report. It removes the run's directory only if the run
// passed.
func (t *Tester) recordRun(b batch, r search.Round, o search.RunResult) (tested bool, err error) {
	if !o.HasVerdict() && !o.Excused {
		t.AddInconclusiveRun(&t.Report.Findings, r, o.Outcome)
		return false, nil
	}
	counts, blamed := b.slotResults(o.Events, o.At)
	if !o.Kept {
		return t.recordFailure(b, counts, blamed, r, o)
	}
	ops, err := t.readFileOps(r.Dir)
	if err != nil {
		return false, err
	}
	for i, c := range counts {
		s := b.slots[i]
		if s.kind == nil {
			continue
		}
		tested = tested || c.attempts() > 0
		s.addAttempt(c)
		if c.Passed > 0 && s.attemptCounts().Passed == 1 {
			t.passEquivalentPoints(s.crashPoint, b.verifyingEvent(i, o.Events),
				diskVersionsAt(b.faultIDs[i], o.Events, ops))
		}
	}
	if o.EndedEarly != "" {
		t.Logf("%s: ended early: %s", r.Label, o.EndedEarly)
	}
	t.addNewKinds(t.testableKinds(ops, o.Events, b.opCauses()), b.Rate, false)
	return tested || !t.CanStartTrial(0), os.RemoveAll(r.Dir)
}

// addAttempt adds the result of a slot to its crash point. A trigger that expires within a chain does not count, because
// the earlier crashes of the chain may be the reason. The point is then tried alone.
func (s slot) addAttempt(c AttemptCounts) {
	if s.isChained && c.TriggerExpired > 0 {
		s.kind.MissedInChain = true
		return
	}
	s.add(c)
}

// recordFailure marks a crash point as failed. blamed is the index of its slot in b. The earlier crash points of the
// run will be tried again, because their damage may show only in the final reads and checks, which need a working
// store.
func (t *Tester) recordFailure(
	b batch, counts []AttemptCounts, blamed int, r search.Round, o search.RunResult,
) (bool, error) {
	pointName := atUntriggeredPowerLoss
	for i, c := range counts {
		switch s := b.slots[i]; {
		case s.kind == nil:
		case i == blamed && c.TriggerExpired > 0:
			s.addAttempt(c)
			pointName = atMissedPoint
			b.slots = slices.Clone(b.slots)
			b.slots[i] = s.withoutCrashPoint()
		case i == blamed:
			s.add(AttemptCounts{Failed: 1})
			pointName = s.crashPoint.String()
		case c.Passed == 0:
			s.addAttempt(c)
		}
	}
	t.updateReport()
	f := t.newFailure(b, blamed, r, o)
	f.CrashPoint = pointName
	return pointName != atUntriggeredPowerLoss, t.QueueFailure(&t.Report.Findings, f)
}

// MoveFailure implements [search.Search]. It marks the crash point from as unverified, so that it can be tried again.
func (t *Tester) MoveFailure(from, to string) {
	for _, k := range t.Report.Kinds {
		for _, v := range t.variants {
			switch p := (crashPoint{k, v}); {
			case p.attemptCounts().Failed > 0 && p.String() == from:
				p.add(AttemptCounts{Failed: -1, Unverified: 1})
			case p.attemptCounts().Failed == 0 && p.String() == to:
				p.add(AttemptCounts{Failed: 1})
			}
		}
	}
}

// newFailure returns the failure of a run, with its candidate reproductions. blamed is the index in b.slots of the
// crash point that the failure is attributed to.
func (t *Tester) newFailure(b batch, blamed int, r search.Round, o search.RunResult) search.Failure {
	f := search.Failure{
		Finding: o.Finding(r.Dir, t.SearchTime(), t.Report.PointsTested), Seed: r.Seed,
		NotRecovered: o.FailedToRecover() || o.Excused, HostMayBeCause: o.Excused,
	}
	settle := t.Report.RecoveryTime
	after := settle + 2*probeBaselineTime
	lists := b.reproductionCandidates(blamed, o)
	if f.NotRecovered {
		after = t.Like.Recover + probeBaselineTime
		lists = b.recoveryCandidates(blamed)
	}
	for _, list := range lists {
		c := newBatch(t.Like, list, settle).Case
		if c.Before > 0 { // The store may need the whole baseline of the failed run to reach its state.
			c.Before = max(c.Before, b.Before)
		}
		c.Rate = b.Rate
		c.After = after
		f.Cases = append(f.Cases, c)
	}
	return f
}

// readFileOps returns the file operations of the run in dir, grouped by their file patterns. It also adds the run's
// patterns and lookups to the report.
func (t *Tester) readFileOps(dir string) ([]run.FileOp, error) {
	ops, err := run.ReadFileOps(run.FS(dir))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", dir, err)
	}
	isLookup := func(op run.FileOp) bool { return op.Op == run.MissingFileOp }
	t.Report.FilePatterns = learnPatterns(t.Report.FilePatterns, slices.DeleteFunc(slices.Clone(ops), isLookup))
	ops = groupByPattern(t.Report.FilePatterns, ops)
	t.Report.addLookups(ops)
	return ops, nil
}

// testableKinds returns the kinds of file operation of a run, except those of nodes that a crashtest cannot crash.
func (t *Tester) testableKinds(ops []run.FileOp, events []run.Event, causes []opCause) (kinds []Kind) {
	for _, seen := range observedKinds(ops, events, causes, func(k Key) bool { return t.Report.findKind(k) != nil }) {
		// A node that is not in the plan is a member that was added during the run.
		n, planned := t.Like.Nodes.Find(seen.Nodes[0])
		seen.NonReplica = planned && !n.Serves
		if n.Job || (seen.NonReplica && seen.Phase == PhaseFirstStart) { // Only the replicas can repeat their first start.
			continue
		}
		kinds = append(kinds, seen)
	}
	return kinds
}

// addNewKinds adds the kinds of file operation that a run observed to the report, and creates their crash points. rate
// is the rate of the run's load.
func (t *Tester) addNewKinds(kinds []Kind, rate int, recording bool) {
	for _, seen := range kinds {
		// The state of the disk can be predicted only from the recording run of a single node. With several nodes, the
		// other nodes' disks differ from call to call.
		if !recording || len(t.Like.Nodes) > 1 {
			seen.RecordedStart = 0
			seen.DiskVersions = [2]uint64{}
		}
		seen.Rate = rate
		if seen.Phase != PhaseFirstStart || recording {
			t.addPoints(t.Report.addKind(seen))
		}
	}
}

// addPoints adds the crash points for the kind of file operation k that belong to this shard of the crashtest.
func (t *Tester) addPoints(k *Kind) {
	for _, v := range t.variants {
		p := crashPoint{k, v}
		reachable := k.Phase != PhaseFirstStart ||
			(k.Setup != nil && v.appliesAtStart != nil && v.appliesAtStart(k))
		if reachable && (!v.singleNode || !k.NonReplica) && v.appliesTo(k) && t.Campaign.Shard.Has(p.shardHash()) {
			p.add(AttemptCounts{})
		}
	}
}

func (t *Tester) updateReport() {
	t.Report.SearchTime = int64(t.SearchTime())
	t.Report.updateTotals()
}

// Store saves the report. It implements [search.Search].
func (t *Tester) Store() {
	t.updateReport()
	t.Save(ReportFile, t.Report, t.Report.Runs > 0 || t.Report.HasRunsOrFailures())
}

package crashtest

import (
	"os"
	"slices"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A trigger cannot be armed before a cluster's first start. A run therefore repeats that start: before any load, it
// kills all nodes and empties their disks. Not every store can be set up again that way, so a control run tests this
// first.

const (
	// wipeTime is the time for killing the nodes and emptying their disks, and for a probe to measure its baseline
	// afterwards.
	wipeTime = 1100 * time.Millisecond
	// minSyncTime is the minimum time that the nodes get to sync all their files.
	minSyncTime = 3 * time.Second
	// minControlTime is the minimum remaining search time for which it is worth starting the control run, which tests
	// whether the store can start again on emptied disks.
	minControlTime = 10 * time.Second
	// initTimeout is the time that the scenario's init command gets in the control run.
	initTimeout = maxTriggerWait
	// firstStartRepeatable is the value of [Report.FirstStart] for a store that can start again on emptied disks.
	firstStartRepeatable = "repeatable"
)

// wipeFaults returns the faults that restart the nodes on empty disks.
func wipeFaults(nodes plan.Layout) (faults []search.Fault) {
	for _, n := range nodes {
		faults = append(faults, search.Fault{
			Kind: "process.restart", For: wipeTime + 200*time.Millisecond,
			Params: search.Params("on: " + n.Name + ", data: lost, down: {for}"),
		})
	}
	return faults
}

// wipesDisks reports whether one of the slot's faults empties the disk of a node.
func (s slot) wipesDisks() bool { return slices.ContainsFunc(s.entries, search.Fault.WipesDisk) }

// initialCrashSlots returns the start of a run's timeline, before its crash points. It has a power loss with the
// default model, which makes the file names from the first start durable, as in an old installation.
//
// If the store has already failed after such a power loss, the nodes sync their files first. Otherwise the same failure
// would end every run before its crash points.
func (t *Tester) initialCrashSlots() []slot {
	sync := search.Fault{
		Kind: plan.Exec, For: max(t.Report.RecoveryTime, minSyncTime),
		Params: `on: all, command: "sync"`,
	}
	synced := []slot{{entries: []search.Fault{sync}}, {entries: []search.Fault{powerLoss}}}
	withoutTrigger := func(f search.Finding) bool {
		return f.CrashPoint == atRecordingRun || f.CrashPoint == atUntriggeredPowerLoss
	}
	if slices.ContainsFunc(slices.Concat(t.Report.Violations, t.Report.UnconfirmedOrPending()), withoutTrigger) {
		if _, err := t.Testbed.Source(newBatch(t.Like, synced, t.Report.RecoveryTime).Case); err == nil {
			return synced
		}
	}
	return synced[1:]
}

// newControlJob returns the control run, which restarts the nodes on empty disks without injecting a crash. It returns
// nil if the scenario does not allow such a run.
func (t *Tester) newControlJob() *search.Job {
	if t.HasSetup {
		t.Report.FirstStart = "not repeatable: emptying the disks would undo the target's setup commands"
		return nil
	}
	if !t.Like.Load.Scheduled {
		t.Report.FirstStart = "not repeatable: this load has no rate, so it cannot pause while the disks are emptied"
		return nil
	}
	b := newBatch(t.Like, []slot{{entries: wipeFaults(t.Like.Nodes.Replicas())}}, 2*t.Report.RecoveryTime)
	b.After += probeBaselineTime
	if _, err := t.Testbed.Source(b.Case); err != nil {
		t.Report.FirstStart = "not repeatable: " + run.FirstLine(run.ErrorSummary(err))
		return nil
	}
	t.controlActive = true
	job := t.newJob(b, t.recordControlRun)
	job.Optional = true
	job.Trials.Hurry = true
	job.Trials.Heal += initTimeout
	return job
}

// recordControlRun records the result of the control run. If the store passed, it adds the crash points of the first
// start.
func (t *Tester) recordControlRun(_ batch, r search.Round, o search.RunResult) (bool, error) {
	t.controlActive = false
	t.controlRuns++
	if !o.HasVerdict() && t.controlRuns < search.MaxInconclusiveRuns {
		return true, os.RemoveAll(r.Dir) // The control run was inconclusive, so it will be repeated.
	}
	if !o.Kept {
		t.Report.FirstStart = "not repeatable: the store failed after a restart on empty disks: " + o.Why
		t.Logf("%s: the first start gets no crash points, since it is %s", r.Label, t.Report.FirstStart)
		return true, nil
	}
	t.Report.FirstStart = firstStartRepeatable
	t.Report.InitTime = measureInitTime(o.Events)
	t.addStartPoints()
	return true, os.RemoveAll(r.Dir)
}

// measureInitTime returns how long the preparation of empty disks delayed the restart in a control run, rounded to
// seconds.
func measureInitTime(events []run.Event) (longest time.Duration) {
	for _, lifetimes := range lifetimesOf(events) {
		if len(lifetimes) > 1 {
			longest = max(longest, time.Duration(lifetimes[1].start-lifetimes[0].end)-wipeTime)
		}
	}
	return longest.Round(time.Second)
}

// addStartPoints adds the crash points of the first start. It needs the results of both the recording run and the
// control run, which can end in either order, so it is called after each.
func (t *Tester) addStartPoints() {
	for _, k := range t.Report.Kinds {
		if k.Phase == PhaseFirstStart && t.Report.FirstStart == firstStartRepeatable {
			k.Setup = wipeFaults(t.Like.Nodes.Replicas())
			k.Wait = roundUpCoarsely(minTriggerWait + t.Report.RecoveryTime + 2*t.Report.InitTime)
			t.addPoints(k)
		}
	}
}

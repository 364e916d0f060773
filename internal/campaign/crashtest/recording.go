package crashtest

import (
	"fmt"
	"os"
	"slices"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/plan"
	"brownout/internal/run"
)

const (
	// recordingLoadTime is the duration of the recording run's load before its actions and crashes.
	recordingLoadTime = 2 * time.Second
	// maintenanceTime is the time allowed for each default maintenance action, such as a snapshot.
	maintenanceTime = 700 * time.Millisecond
	// toolRestartDelay is the longest pause before a load tool that has lost its connection is started again.
	toolRestartDelay = time.Second
)

var maintenanceActions = []string{plan.StoreSnapshot, plan.StoreCompact, plan.StoreDefragment}

// DefaultMaintenanceActions returns the default actions: a snapshot, a compaction and a defragmentation on all nodes.
// It omits each action for which valid returns false.
func DefaultMaintenanceActions(valid func([]search.Fault) bool) (actions []search.Fault) {
	for _, kind := range maintenanceActions {
		a := search.Fault{At: search.LatestEnd(actions), For: maintenanceTime, Kind: kind, Params: "on: all"}
		if valid([]search.Fault{a}) {
			actions = append(actions, a)
		}
	}
	return actions
}

// Recording returns the case of the first run, which records the store's file operations.
func (t *Tester) Recording() search.Case { return t.newRecordingBatch().Case }

// newRecordingBatch returns the batch of the recording run: the load, the actions and a power loss of all nodes. Unless
// the actions change the membership, it runs the actions and the power loss twice, because a store removes old files
// only the second time, and a faulty recovery often shows only in the next recovery. The second power loss keeps only
// synced file names, if that strict model is enabled.
func (t *Tester) newRecordingBatch() batch {
	crash := powerLoss
	crash.At = search.LatestEnd(t.Actions)
	slots := []slot{{entries: append(slices.Clone(t.Actions), crash)}}
	if !slots[0].changesMembership() {
		if t.strictNames {
			crash.Params.Set("names", "synced")
		}
		slots = append(slots, slot{entries: append(slices.Clone(t.Actions), crash)})
	}
	return newBatch(t.Like, slots, (t.Like.Recover / 2).Round(minTriggerWait)).withBaseline(recordingLoadTime)
}

// newRecordingJob returns the run that records the store's file operations.
func (t *Tester) newRecordingJob() *search.Job {
	t.recordingActive = true
	t.Report.RecordingUnfinished = true
	return t.newJob(t.newRecordingBatch(), func(b batch, r search.Round, o search.RunResult) (bool, error) {
		t.recordingActive = false
		t.Report.RecordingUnfinished = !o.HasVerdict()
		return t.processRecordingRun(b, r, o)
	})
}

// newPreviewJob returns a short recording run with only the load and one power loss. Its crash points can be tested
// while the full recording run is still executing its actions.
func (t *Tester) newPreviewJob() *search.Job {
	t.previewStarted = true
	b := newBatch(t.Like, []slot{{entries: []search.Fault{powerLoss}}}, t.Like.Recover).withBaseline(recordingLoadTime)
	return t.newJob(b, t.processRecordingRun)
}

// processRecordingRun extracts the kinds of file operation and the recovery time from a finished recording run.
func (t *Tester) processRecordingRun(b batch, r search.Round, o search.RunResult) (bool, error) {
	if !o.HasVerdict() {
		t.AddInconclusiveRun(&t.Report.Findings, r, o.Outcome)
		return false, nil
	}
	var causes []opCause
	actions := 0
	for _, e := range o.Events {
		c := opCause{PhaseRecovery, e.T, atEnd, []search.Fault{powerLoss}}
		if e.Type == run.ActionStarted {
			c.phase = PhaseAction
			c.setup = actionsToRepeatLast(t.Actions[:actions%len(t.Actions)+1])
			actions++
		} else if e.Type != run.FaultFired {
			continue
		}
		// Extend the previous time span up to this event, because a store may finish an action in the background.
		if n := len(causes); n > 0 {
			causes[n-1].to = e.T
		}
		causes = append(causes, c)
	}
	// Keep the first measurement, because a later recording run shares the host with other runs.
	if t.Report.RecoveryTime == 0 {
		t.Report.RecoveryTime = roundUpCoarsely(recoveryTime(o.Events))
		if !t.Like.Load.Adjustable {
			t.Report.RecoveryTime += toolRestartDelay
		}
	}
	ops, err := t.readFileOps(r.Dir)
	t.addNewKinds(t.testableKinds(ops, o.Events, causes), b.Rate, true)
	t.addStartPoints()
	if err == nil && len(t.Report.Kinds) == 0 && !t.Report.RecordingUnfinished {
		err = fmt.Errorf("the store performed no file operation in its data directory; see the run in %s", r.Dir)
	}
	if !o.Kept {
		_, blamed := b.slotResults(o.Events, o.At)
		f := t.newFailure(b, blamed, r, o)
		f.CrashPoint = atRecordingRun
		t.recordingErr = err
		return true, t.QueueFailure(&t.Report.Findings, f)
	}
	if err != nil {
		return true, err
	}
	t.updateReport()
	t.Logf("%s: recorded %d kinds of file operation", r.Label, t.Report.Coverage.KindsSeen)
	return true, os.RemoveAll(r.Dir)
}

// recoveryTime returns the time from the nodes' last restart until all were ready and a leader was elected.
func recoveryTime(events []run.Event) (longest time.Duration) {
	for _, lifetimes := range lifetimesOf(events) {
		if len(lifetimes) == 1 { // Skip a node that was not restarted, such as a sidecar or a job.
			continue
		}
		l := lifetimes[len(lifetimes)-1]
		leads := func(e run.Event) bool { return e.Type == run.LeaderChanged && e.Node != "" && e.T > l.start }
		if i := slices.IndexFunc(events, leads); i >= 0 {
			l.ready = max(l.ready, events[i].T)
		}
		longest = max(longest, time.Duration(l.ready-l.start))
	}
	return longest
}

// actionsToRepeatLast returns the actions that are needed to repeat the last of the given actions. That is the last
// action alone, moved to time 0, or all actions if they include a membership change that it may depend on.
func actionsToRepeatLast(actions []search.Fault) []search.Fault {
	if (slot{entries: actions}).changesMembership() {
		return slices.Clone(actions)
	}
	last := actions[len(actions)-1]
	last.At = 0
	return []search.Fault{last}
}

// restrictActionToNode returns a copy of setup whose final maintenance action targets only node. Such an action ends
// when that node crashes.
func restrictActionToNode(setup []search.Fault, node string) []search.Fault {
	setup = slices.Clone(setup)
	if last := &setup[len(setup)-1]; slices.Contains(maintenanceActions, last.Kind) {
		last.Params = search.Params("on: " + node)
	}
	return setup
}

package crashtest

import (
	"fmt"
	"os"
	"slices"
	"time"

	"brownout/internal/campaign/hunt"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A trigger cannot be armed before a cluster's first start. So a run repeats that start: before any load, it kills all
// nodes and empties their disks. Not every store can be set up again that way, which a control run finds out.

const (
	// wipeTime is the time to kill the nodes and to empty their disks, and for the baseline of a probe afterwards.
	wipeTime = 1100 * time.Millisecond
	// syncTime is the least time for the nodes to sync all their files.
	syncTime = 3 * time.Second
	// controlTime is the least search time that is worth a control run.
	controlTime = 10 * time.Second
	// initWithin is the time for the scenario's init command in the control run.
	initWithin = maxWait
	// repeatable is the [Report.FirstStart] of a store that passed the control run.
	repeatable = "repeatable"
)

// wipe returns the faults that make nodes start on empty disks.
func wipe(nodes plan.Layout) (faults []hunt.Fault) {
	for _, n := range nodes {
		faults = append(faults, hunt.Fault{
			Kind: "process.restart", For: wipeTime + 200*time.Millisecond,
			Params: fmt.Sprintf("on: %s, data: lost, down: {for}", n.Name),
		})
	}
	return faults
}

func (s slot) wipes() bool { return slices.ContainsFunc(s.entries, hunt.Fault.Wipes) }

// firstCrash returns the slots that make the names of the first start durable, like those of an old installation: a
// power loss with the default model. A store that has failed without a trigger syncs its files first, or the same
// failure would end every run before its points.
func (t *Tester) firstCrash() []slot {
	sync := hunt.Fault{Kind: plan.Exec, For: max(t.Report.Settle, syncTime), Params: `on: all, command: "sync"`}
	synced := []slot{{entries: []hunt.Fault{sync}}, {entries: []hunt.Fault{powerLoss}}}
	withoutTrigger := func(f hunt.Finding) bool { return f.Point == atRecording || f.Point == untriggered }
	if slices.ContainsFunc(slices.Concat(t.Report.Found, t.Report.Suspected()), withoutTrigger) {
		if _, err := t.Testbed.Source(newBatch(t.Like, synced, t.Report.Settle).Case); err == nil {
			return synced
		}
	}
	return synced[1:]
}

// control returns the run that repeats the first start without a crash; nil if the scenario rules that out.
func (t *Tester) control() *hunt.Job {
	if !t.Like.Load.Scheduled {
		t.Report.FirstStart = "not repeatable: this load has no rate, so it cannot pause while the disks are emptied"
		return nil
	}
	b := newBatch(t.Like, []slot{{entries: wipe(t.Like.Nodes.Replicas())}}, 2*t.Report.Settle)
	b.After += checkTime
	if _, err := t.Testbed.Source(b.Case); err != nil {
		t.Report.FirstStart = "not repeatable: " + run.FirstLine(run.Summary(err))
		return nil
	}
	t.controlling = true
	job := t.job(b, t.takeControl)
	job.Optional = true
	job.Trials.Hurry = true
	job.Trials.Heal += initWithin
	return job
}

// takeControl gives the kinds of the first start their points if the store has passed the control run.
func (t *Tester) takeControl(_ batch, r hunt.Round, o hunt.Played) (bool, error) {
	t.controlling = false
	t.controls++
	if !o.Known() && t.controls < hunt.MaxUnjudged {
		return true, os.RemoveAll(r.Dir) // the next run repeats it
	}
	if !o.Kept {
		t.Report.FirstStart = "not repeatable: the store failed after a restart on empty disks: " + o.Why
		t.Logf("%s: the first start gets no crash points, since it is %s", r.Label, t.Report.FirstStart)
		return true, nil
	}
	t.Report.FirstStart = repeatable
	t.Report.Init = initTime(o.Events)
	t.addStartPoints()
	return true, os.RemoveAll(r.Dir)
}

// initTime returns the whole seconds by which the preparation of empty disks delayed the restart in a control run.
func initTime(events []run.Event) (longest time.Duration) {
	for _, lives := range livesOf(events) {
		if len(lives) > 1 {
			longest = max(longest, time.Duration(lives[1].start-lives[0].end)-wipeTime)
		}
	}
	return longest.Round(time.Second)
}

// addStartPoints needs both the recording run and the control run, which end in any order.
func (t *Tester) addStartPoints() {
	for _, k := range t.Report.Kinds {
		if k.Phase == Start && t.Report.FirstStart == repeatable {
			k.Setup = wipe(t.Like.Nodes.Replicas())
			k.Wait = coarse(minWait + t.Report.Settle + 2*t.Report.Init)
			t.addPoints(k)
		}
	}
}

package crashtest

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"brownout/internal/campaign/hunt"
	"brownout/internal/plan"
)

// A trigger cannot be armed before a cluster's first start. So a run repeats that start: before any load, it kills all
// nodes and empties their disks. Not every store can be set up again that way, which a control run finds out.

const (
	// wipeTime is the time to kill the nodes and to empty their disks, and for the baseline of a probe afterwards.
	wipeTime = 1100 * time.Millisecond
	// syncTime is the least time for the nodes to sync all their files.
	syncTime = 3 * time.Second
	// repeatable is the [Report.FirstStart] of a store that passed the control run.
	repeatable = "repeatable"
)

// wipe returns the faults that make nodes start on empty disks.
func wipe(nodes plan.Layout) (faults []hunt.Fault) {
	for _, n := range nodes {
		faults = append(faults, hunt.Fault{
			Kind: "process.restart", For: wipeTime + 2*downtime,
			Params: fmt.Sprintf("on: %s, data: lost, down: {for}", n.Name),
		})
	}
	return faults
}

func (s slot) wipes() bool { return slices.ContainsFunc(s.entries, hunt.Fault.Wipes) }

// firstCrash returns the slot that makes the names of the first start durable, like those of an old installation: a
// power loss with the default model. A store that has failed without a trigger syncs its files first, or the same
// failure would end every run before its points.
func (t *Tester) firstCrash() slot {
	sync := hunt.Fault{Kind: plan.Exec, For: max(t.Report.Settle, syncTime), Params: `on: all, command: "sync"`}
	crash := powerLoss
	crash.At = sync.For
	synced := slot{entries: []hunt.Fault{sync, crash}}
	withoutTrigger := func(f hunt.Finding) bool { return f.Point == atRecording || f.Point == untriggered }
	if slices.ContainsFunc(t.Report.Found, withoutTrigger) {
		if _, err := t.Testbed.Source(newBatch(t.Like, []slot{synced}, t.Report.Settle).Case); err == nil {
			return synced
		}
	}
	return slot{entries: []hunt.Fault{powerLoss}}
}

// control repeats the first start without a crash, and gives the kinds of that start their points if the store passes.
func (t *Tester) control(ctx context.Context) error {
	if !t.Like.Load.Scheduled {
		t.Report.FirstStart = "not repeatable: this load has no rate, so it cannot pause while the disks are emptied"
		return nil
	}
	setup := wipe(t.Like.Nodes.Replicas())
	b := newBatch(t.Like, []slot{{entries: setup}}, 2*t.Report.Settle)
	b.After += checkTime
	if _, err := t.Testbed.Source(b.Case); err != nil {
		t.Report.FirstStart = "not repeatable: " + hunt.Headline(err.Error())
		return nil
	}
	r := t.Round(b.Case, t.Seed, t.Report.Runs)
	o, err := t.Play(ctx, r)
	if err != nil || ctx.Err() != nil {
		return err
	}
	t.Report.Runs++
	if !o.Kept {
		t.Report.FirstStart = "not repeatable: the store failed after a restart on empty disks: " + o.Why
		t.Logf("%s: the first start gets no crash points, since it is %s", r.Label, t.Report.FirstStart)
		return nil
	}
	t.Report.FirstStart = repeatable
	for _, k := range t.Report.Kinds {
		if k.Phase == Start {
			k.Setup = setup
			k.Wait = coarse(minWait + t.Report.Settle)
			t.addPoints(k)
		}
	}
	return os.RemoveAll(r.Dir)
}

package crashtest

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"brownout/internal/campaign/hunt"
)

// nodesPerCPU bounds the clusters that run at a time. A cluster spends most of a crash point waiting for a trigger, a
// restart or an election.
const nodesPerCPU = 3

// wave returns the runs of the next points, which play at the same time. If must is set, it has at least one point.
func (t *Tester) wave(must bool) (batches []batch) {
	points := slices.DeleteFunc(queue(t.Report.Kinds, t.variants), func(p point) bool {
		return t.For == 0 && p.count().tried() > 0
	})
	for range max(1, min(t.Jobs, nodesPerCPU*runtime.NumCPU()/len(t.Like.Nodes))) {
		own := slices.Clone(points)
		// A store that fails in its first start wastes the rest of that run, so one run of a wave takes the risk.
		if others := slices.DeleteFunc(slices.Clone(points), point.inFirstStart); batches != nil && len(others) > 0 {
			own = others
		}
		b := t.next(own, must && batches == nil)
		if len(b.slots) == 0 {
			break
		}
		batches = append(batches, b)
		points = slices.DeleteFunc(points, func(p point) bool {
			return slices.ContainsFunc(b.slots, func(s slot) bool { return s.kind == p.kind && s.name == p.name })
		})
	}
	return batches
}

// next returns the run of the first points that fit into the time limit, or at least of one if must is set.
func (t *Tester) next(points []point, must bool) batch {
	slots := []slot{t.firstCrash()}
	limit := max(maxRun, 8*t.Report.Settle)
	left := time.Duration(atEnd)
	if t.For > 0 {
		left = t.Left()
	}
	// A run has at most one point of the first start.
	i := slices.IndexFunc(points, point.inFirstStart)
	if i >= 0 && points[i].count().attempts() <= points[0].count().attempts() {
		slots = append([]slot{points[i].slot(t.Seed)}, slots...)
	}
	for _, p := range slices.DeleteFunc(points, point.inFirstStart) {
		more := append(slices.Clone(slots), p.slot(t.Seed))
		if len(slots) > 1 && newBatch(t.Like, more, t.Report.Settle).Length() > min(limit, left) {
			break
		}
		slots = more
		if more[len(more)-1].lasting() {
			break
		}
	}
	if last := len(slots) - 1; slots[last].kind == nil {
		slots = slots[:last]
	}
	if b := newBatch(t.Like, slots, t.Report.Settle); must || b.Length() <= left {
		return b
	}
	return batch{}
}

// A played is a batch that has run.
type played struct {
	hunt.Played
	batch       batch
	round       hunt.Round
	interrupted bool // before it found anything
}

var errFound = errors.New("another run found a violation")

// play runs batches at the same time. Unless the crashtest collects violations, the first one ends the other runs.
func (t *Tester) play(ctx context.Context, batches []batch, checkpoints bool) ([]played, error) {
	runs := make([]played, len(batches))
	group, ctx := errgroup.WithContext(ctx)
	for i, b := range batches {
		r := t.Round(b.Case, t.Seed, t.Report.Runs+i)
		r.FileOps = true
		r.Beside = i > 0
		if checkpoints {
			r.Checkpoints = b.checkpoints
		}
		group.Go(func() error {
			o, err := t.Play(ctx, r)
			runs[i] = played{o, b, r, ctx.Err() != nil && o.Broken == ""}
			if err == nil && !t.Collect && o.Broken != "" && !isStuck(o) {
				return errFound
			}
			return err
		})
	}
	if err := group.Wait(); err != nil && !errors.Is(err, errFound) {
		return nil, err
	}
	for i, p := range slices.Backward(runs) {
		if !p.interrupted {
			t.Report.Runs += i + 1 // the next run must not get the directory of one that is kept
			break
		}
	}
	return runs, nil
}

// isStuck reports whether a run failed only because the store did not recover.
func isStuck(o hunt.Played) bool { return o.Stuck || o.Broken == hunt.Liveness }

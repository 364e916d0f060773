// Package crashtest injects a crash or a disk fault at each kind of file operation that a store performs.
//
//	recording run ─fileops.json─► kinds ─× variants─► queue of points ─► batches ─hunt.Lab─► Report, findings
//	                                ▲──────────────── new kinds ────────────┘
//
// The report is the only state, and the next runs are a function of it and the seed, so a crashtest resumes.
package crashtest

import (
	"context"
	"fmt"
	"math"
	"os"
	"slices"
	"time"

	"brownout/internal/campaign/hunt"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A Tester runs a crashtest. Without [hunt.Options.For], it ends when it has tried every point once.
type Tester struct {
	hunt.Lab
	Seed    uint64
	Actions []hunt.Fault // operator actions whose file operations are tested too
	Report  Report       // of the crashtest to resume; zero for a new one

	variants    []variant
	strictNames bool
}

const (
	// maxRun is the length of a run with several points. A failure discards the points after it.
	maxRun = 45 * time.Second
	atEnd  = math.MaxInt64
)

// Values of [hunt.Finding.Point] besides the crash points.
const (
	atRecording = "the actions and power losses of the recording run"
	untriggered = "a power loss without a trigger"
)

// UseVariants selects the faults for which can accepts an example. It reports whether a crashtest is possible.
func (t *Tester) UseVariants(can func(hunt.Fault) bool, strictNames bool) bool {
	t.strictNames = strictNames
	replicas := t.Like.Nodes.Replicas().Names()
	t.variants = slices.DeleteFunc(slices.Clone(variants), func(v variant) bool {
		k := &Kind{Key: Key{Load, "write", "log", plan.NoOp}, Nodes: replicas[:1], Calls: 1, Wait: minWait}
		f := point{k, v}.slot(t.Seed).entries[0]
		return v.alone && len(replicas) == 1 || !strictNames && f.Strict() || !can(f)
	})
	return len(t.variants) > 0 && can(powerLoss)
}

// Run tests points until none is left, the time limit expires or a guarantee is violated. The report is valid even
// after an error.
func (t *Tester) Run(ctx context.Context) (Report, error) {
	t.Start(time.Duration(t.Report.Took))
	t.Report.Campaign = t.Campaign
	t.Report.Seed = t.Seed
	t.Report.Resume()
	t.Report.NotChecked = t.NotChecked
	err := t.search(ctx)
	if err != nil {
		t.Report.Stopped = err.Error()
	}
	t.save()
	return t.Report, err
}

func (t *Tester) search(ctx context.Context) error {
	unjudged := 0 // in a row
	for tested := false; ctx.Err() == nil && !t.done(); {
		batches := []batch{t.recording()}
		recording := len(t.Report.Kinds) == 0
		if t.Report.FirstStart == "" && t.Report.attempts() > 0 && (t.For == 0 || t.Left() > maxRun/2) {
			if err := t.control(ctx); err != nil {
				return err
			}
			continue
		}
		if !recording {
			batches = t.wave(!tested)
			if len(batches) == 0 {
				return nil
			}
			tested = true
		}
		runs, err := t.play(ctx, batches, !recording)
		if err != nil {
			return err
		}
		for _, p := range runs {
			before := t.Report.attempts()
			switch {
			case p.interrupted || t.done():
				if err := os.RemoveAll(p.round.Dir); err != nil {
					return err
				}
				continue
			case !p.Known():
				t.AddUnjudged(&t.Report.Findings, p.round, p.Why)
			case recording:
				err = t.takeRecording(ctx, p.batch, p.round, p.Played)
			default:
				err = t.take(ctx, p.batch, p.round, p.Played)
			}
			t.save()
			if err != nil {
				return err
			}
			if p.Known() && (recording || t.Report.attempts() > before) {
				unjudged = 0
			} else {
				unjudged++
				if unjudged == hunt.MaxUnjudged {
					return fmt.Errorf("%d consecutive runs tested no crash point; the last: %s", unjudged, p.Why)
				}
			}
		}
	}
	return nil
}

// done reports whether a violation has ended the search.
func (t *Tester) done() bool { return !t.Collect && len(t.Report.Found) > 0 }

// take adds the results of a run's points to the report. Only a run that passed is removed.
func (t *Tester) take(ctx context.Context, b batch, r hunt.Round, o hunt.Played) error {
	counts, culprit := b.results(o.Events, o.At)
	where := untriggered
	for i, c := range counts {
		if s := b.slots[i]; s.kind != nil {
			if i == culprit && !o.Kept {
				c = Count{Failed: 1}
				where = s.point.String()
			}
			s.add(c)
		}
	}
	if !o.Kept {
		return t.fail(ctx, b.slots[:culprit+1], where, r, o)
	}
	if err := t.learn(r, o, b.causes()); err != nil {
		return err
	}
	t.sum()
	c := t.Report.Coverage
	t.Logf("%s: no violation; %d of %d crash points tried, %d of %d kinds",
		r.Label, c.PointsTried, c.Points, c.Tried, c.Seen)
	if longer := min(coarse(b.settle+1), t.Like.Recover); o.EndedEarly != "" && longer > t.Report.Settle {
		t.Logf("%s: the nodes needed more than %v to recover; they now get %v", r.Label, t.Report.Settle, longer)
		t.Report.Settle = longer
	}
	return os.RemoveAll(r.Dir)
}

// fail records a run that failed after its slots, and reproduces a violation.
func (t *Tester) fail(ctx context.Context, slots []slot, where string, r hunt.Round, o hunt.Played) error {
	all := &t.Report.Findings
	settle := t.Report.Settle
	if isStuck(o) {
		last := newBatch(t.Like, slots[max(len(slots)-1, 0):], settle).Case
		last.After = t.Like.Recover + checkTime
		return t.AddStuck(all, hunt.Stuck{Run: r.Dir, Why: o.Why, Survivable: true, Point: where}, last, r.Seed)
	}
	t.sum()
	f := o.Finding(r.Dir, t.Took(), t.Report.Tested)
	f.Point = where
	t.Logf("violation after %s: %s; saved in %s", where, f.Why, f.Run)
	cases := suspects(t.Like, slots, settle, settle+2*checkTime)
	whole := cases[len(cases)-1]
	if !all.Add(f, whole) {
		return nil
	}
	var err error
	all.Found[len(all.Found)-1].File, err = t.Write(whole, fmt.Sprint("found-", len(all.Found)), r.Seed,
		hunt.Comment(t.Command, f.Kind, hunt.Rate{}, nil))
	t.save()
	if err != nil {
		return err
	}
	return t.Examine(ctx, cases, all)
}

// learn adds the kinds that a run has seen for the first time.
func (t *Tester) learn(r hunt.Round, o hunt.Played, causes []cause) error {
	ops, err := run.ReadFileOps(run.FS(r.Dir))
	if err != nil {
		return fmt.Errorf("%s: %w", r.Dir, err)
	}
	for _, seen := range sightings(ops, o.Events, causes, func(k Key) bool { return t.Report.kind(k) != nil }) {
		n, planned := t.Like.Nodes.Find(seen.Nodes[0]) // any other node is a new member
		seen.NonReplica = planned && !n.Serves
		if n.Job || seen.NonReplica && seen.Phase == Start { // only the replicas repeat their first start
			continue
		}
		if seen.Phase != Start || t.Report.FirstStart == "" {
			t.addPoints(t.Report.add(seen))
		}
	}
	return nil
}

// addPoints gives a kind those of its points that belong to this shard.
func (t *Tester) addPoints(k *Kind) {
	for _, v := range t.variants {
		p := point{k, v}
		reachable := k.Phase != Start || k.Setup != nil && v.atStart != nil && v.atStart(k.Key)
		if reachable && (!v.alone || !k.NonReplica) && v.suits(k.Key) && t.Campaign.Shard.Has(p.number()) {
			p.add(Count{})
		}
	}
}

func (t *Tester) sum() {
	t.Report.Took = int64(t.Took())
	t.Report.sum()
}

func (t *Tester) save() {
	t.sum()
	if t.Report.Runs > 0 {
		t.Save(ReportFile, t.Report)
	}
}

package hunt

import (
	"context"
	"os"
	"slices"
	"time"

	"brownout/internal/plan"
	"brownout/internal/run"
)

// A Hunter searches for plans that violate a guarantee.
type Hunter struct {
	Lab
	Generator *Generator
	Vary      string   // target kind, if its settings vary between runs; see [Variant]
	Workloads []string // kinds of workload that take turns with the scenario's own, one in each run
	Report    Report   // of the hunt to resume; zero for a new one

	tally *Tally
}

// plansPerRun is how many plans a cluster lives for. What it has recorded is judged as a whole.
const plansPerRun = 11

// First returns the case of the first run.
func (h *Hunter) First() Case { return h.session(h.Campaign.Shard.Item(0), h.For, Coverage{}).Case }

// session draws the plans of a run that has so much time.
func (h *Hunter) session(number int, left time.Duration, played Coverage) Session {
	settings, outOfReach := Variant(h.Vary, number)
	like := h.Like
	like.Settings = settings
	if turn := (h.Generator.Seed + uint64(number)) % uint64(len(h.Workloads)+1); turn > 0 {
		like.Workload = h.Workloads[turn-1]
	}
	plans := h.Generator.Draw(number, plansPerRun, played, outOfReach...)
	s := NewSession(like, plans)
	for len(plans) > 1 && s.Length() > left {
		last := len(plans) - 1
		if plans[last].Cell == blackout && like.keepsBlackout() {
			// The default model comes first: a POSIX compliance gap would hide whether the data survive.
			plans[last].Faults = withDefaultNames(plans[last].Faults)
			last--
		}
		plans = slices.Delete(plans, last, last+1)
		s = NewSession(like, plans)
	}
	return s
}

// keepsBlackout reports whether a run that is cut to the time limit still ends with a power loss, without which it
// may not test durability at all. With built-in clients on n1 to nN it does not: seeds keep their plans there.
func (c Case) keepsBlackout() bool {
	return !c.Load.Keyed || c.Nodes.Example(0) != plan.NodeName(0)
}

// Run injects plans until the time limit or a violation. The report is valid even after an error.
func (h *Hunter) Run(ctx context.Context) (Report, error) {
	h.Start(time.Duration(h.Report.Took))
	h.tally = tallyOf(h.Report, h.Generator.Cells())
	h.Report.Campaign = h.Campaign
	h.Report.Seed = h.Generator.Seed
	h.Report.Resume()
	h.Report.NotChecked = h.NotChecked
	h.Generator.FileOps = h.Report.FileOps
	err := h.search(ctx)
	if err != nil {
		h.Report.Stopped = err.Error()
	}
	h.save()
	return h.Report, err
}

func (h *Hunter) search(ctx context.Context) error {
	unjudged := 0 // in a row
	for first := true; ctx.Err() == nil && (h.Collect || len(h.Report.Found) == 0); first = false {
		n := h.Campaign.Shard.Item(h.Report.Runs)
		left := h.Left()
		s := h.session(n, left, h.tally.Played)
		if !first && s.Length() > left {
			return nil
		}
		r := h.Round(s.Case, h.Generator.Seed, n)
		r.Checkpoints = s.checkpoints()
		r.FileOps = h.Generator.triggers
		o, err := h.Play(ctx, r)
		if err != nil {
			return err
		}
		if ctx.Err() != nil && o.Broken == "" {
			return os.RemoveAll(r.Dir)
		}
		if err := h.take(ctx, s, r, o); err != nil {
			return err
		}
		h.save()
		if o.Known() {
			unjudged = 0
		} else {
			unjudged++
			if unjudged == MaxUnjudged {
				return ErrUnjudged(o.Why)
			}
		}
	}
	return nil
}

// take adds a run to the report. Only the record of one that kept all promises is removed.
func (h *Hunter) take(ctx context.Context, s Session, r Round, o Played) error {
	h.Report.Runs++
	if !o.Known() {
		h.AddUnjudged(&h.Report.Findings, r, o.Why)
		return nil
	}
	s.Plans = s.Until(o.At) // the store was broken for those that followed
	if err := h.tally.Add(s, run.FS(r.Dir)); err != nil {
		return err
	}
	if ops, err := run.ReadFileOps(run.FS(r.Dir)); err == nil { // a run without triggers has none
		ops = slices.DeleteFunc(ops, func(op run.FileOp) bool {
			return !slices.Contains(h.Generator.replicas, op.Node)
		})
		h.Report.FileOps = withFrequent(h.Report.FileOps, ops)
		h.Generator.FileOps = h.Report.FileOps
	}
	s = s.AsPlayed(o.Events, o.At)
	survivable := len(s.Plans) == 0 || s.Plans[len(s.Plans)-1].Survivable
	switch {
	case o.Kept:
		h.sum()
		h.Logf("%s: no violation in %s (%d in total); %s",
			r.Label, Counted(len(s.Plans), "plan"), h.tally.Plans, h.Report.progress())
		if o.EndedEarly != "" {
			h.Logf("%s: ended early: %s", r.Label, o.EndedEarly)
		}
		return os.RemoveAll(r.Dir)
	case o.Stuck, o.Broken == Liveness && !survivable:
		return h.AddStuck(&h.Report.Findings, Stuck{Run: r.Dir, Why: o.Why, Survivable: survivable}, s.last(1), r.Seed)
	}
	f := o.Finding(r.Dir, h.Took(), h.tally.Plans)
	h.Logf("violation after %s: %s; saved in %s", Counted(f.Plans, "plan"), f.Why, f.Run)
	if !h.Report.Add(f, s.last(len(s.Plans))) {
		return nil
	}
	h.save()
	return h.Examine(ctx, s.Suspects(), &h.Report.Findings)
}

// sum brings the report's counts up to date.
func (h *Hunter) sum() {
	h.Report.Took = int64(h.Took())
	h.tally.store(&h.Report, h.Generator.Cells())
}

func (h *Hunter) save() {
	h.sum()
	if h.Report.Runs > 0 {
		h.Save(ReportFile, h.Report)
	}
}

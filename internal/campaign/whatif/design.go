// Package whatif ranks the resources of a store by their share of its latency, or of the time that limits its
// throughput. [Design] turns a scenario's plan into an experiment, and [Analyze] reads the run directory afterwards.
//
// A resource's cost is the time that it adds to an operation, such as a disk's fsync latency. A trial changes one
// resource between two fault-free time slices. It first removes the cost that brownout emulates, if there is any, and
// measures the gain directly. It then adds a small delay, which gives a sensitivity that is multiplied by the remaining
// cost. Extrapolating from an added delay alone would be wrong for limits and quorums.
//
// The experiment is one run, whose time slices package faults/internal/trials injects.
package whatif

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/internal/plan"
	"brownout/internal/seed"
	"brownout/internal/workload"
)

// Options are the settings of an experiment. A zero field has its default.
type Options struct {
	Metric string
	During string        // ID or kind of the fault during which to measure, or "baseline" to measure without faults
	Slice  time.Duration // length of one time slice; the default depends on the scenario's rate and delays
	Length time.Duration // total length of all slices; the default is [DefaultLength]
}

// DefaultLength is the default of [Options.Length].
const DefaultLength = 45 * time.Second

const (
	minRounds = 4
	minSlice  = 400 * time.Millisecond
	// The default length of a time slice is limited, so that minRounds rounds fit into this time.
	maxDefaultLength = 64 * time.Second
	minWarmup        = 2 * time.Second
	probeBaseline    = time.Second // fault-free time before the faults start, which their probes need as a baseline
	// leadIn is the time from the start of the faults to the first time slice. It is enough for two probe measurements.
	leadIn  = 3200 * time.Millisecond
	leadOut = 200 * time.Millisecond // time from the last time slice to the end of the load
)

// Design derives the plan of a what-if experiment from a scenario's plan. It is a pure function.
func Design(original *plan.Plan, opt Options) (*plan.Plan, error) {
	if original.Load.IsSteered() {
		return nil, plan.ErrSteered
	}

	p := *original
	w := &plan.WhatIf{}
	p.WhatIf = w
	p.Actions = nil
	p.Fixes = nil
	p.Repeat = nil
	p.Checks = nil
	p.Expect = []plan.Expectation{}
	if p.Load.Thin != nil || p.Load.Entries != nil {
		p.Load.Thin = nil
		p.Load.Entries = nil
		p.Ops = workload.Describe(p.Load, p.Seed)
	}
	if t := p.Load.Tool; t != nil && t.Output.Summaries() {
		p.Load.Tool = &plan.Tool{Command: t.Command, Env: t.Env, Output: plan.Output{Format: plan.OutputIgnored}}
		w.Notes = append(w.Notes, "the load tool prints only summaries, so its requests are timed on the clients' link")
	}
	m, during, err := parseRankingMetric(opt.Metric, &p)
	if err != nil {
		return nil, explainOmittedMetric(err, opt.Metric, original)
	}
	if during != "" && opt.During != "" && during != opt.During {
		return nil, fmt.Errorf("--metric %q and --during %q name different periods; remove one", opt.Metric, opt.During)
	}
	if p.Faults, err = faultsToKeepActive(original.Faults, cmp.Or(during, opt.During)); err != nil {
		return nil, err
	}
	w.Metric = m.String()
	w.Notes = append(timelineNotes(original, p.Faults), w.Notes...)
	if !p.HurtsDisks() || p.OnlyDelaysFsyncs() {
		p.Target.Disk = cmp.Or(p.Target.Disk, plan.DiskSlowFS)
	}
	w.Resources = resourcesToMeasure(&p)
	perRound := 0
	for _, r := range w.Resources {
		perRound += len(r.Treatments())
	}
	longest := max(minSlice, maxDefaultLength/time.Duration(minRounds*perRound))
	w.Slice = cmp.Or(opt.Slice, min(chooseSliceLength(&p, m), longest).Truncate(100*time.Millisecond))
	round := time.Duration(perRound) * w.Slice
	w.Rounds = max(minRounds, int((cmp.Or(opt.Length, DefaultLength)+round/2)/round))
	rng := seed.Stream(p.Seed, "whatif")
	for range w.Rounds {
		w.Order = append(w.Order, rng.Perm(len(w.Resources))...)
	}
	setTimeline(&p)
	return &p, nil
}

// explainOmittedMetric replaces err with an explanation if the scenario can measure the metric but the experiment
// cannot, because the experiment omits load entries and actions. Otherwise it returns err.
func explainOmittedMetric(err error, text string, scenario *plan.Plan) error {
	if _, _, scenarioErr := parseRankingMetric(text, scenario); scenarioErr != nil {
		return err
	}
	return fmt.Errorf("--metric %q: whatif measures one steady state, so it leaves out load entries and actions; "+
		"move that load to workload, or use sweep or compare", text)
}

// setTimeline sets the plan's phases, and makes its faults last until the last time slice has ended.
func setTimeline(p *plan.Plan) {
	w := p.WhatIf
	warmup := minWarmup
	if len(p.Phases) > 0 && p.Phases[0].Name == "warmup" {
		warmup = max(warmup, p.Phases[0].End)
	}
	w.Start = warmup
	if len(p.Faults) > 0 {
		w.Start += probeBaseline + leadIn
	}
	end := w.Start + time.Duration(len(w.Slices()))*w.Slice + leadOut
	p.Phases = []plan.Phase{{Name: "warmup", End: warmup}, {Name: "baseline", Start: warmup, End: end}}
	if len(p.Faults) > 0 {
		p.Phases[1].End = warmup + probeBaseline
		p.Phases = append(p.Phases, plan.Phase{Name: "fault", Start: warmup + probeBaseline, End: end})
	}
	for i := range p.Faults {
		f := &p.Faults[i]
		f.Start = warmup + probeBaseline
		f.End = end
		f.Follow = ""
	}
}

// chooseSliceLength returns a length for the time slices that suits the latency that the plan implies and yields enough
// operations for the metric.
func chooseSliceLength(p *plan.Plan, m rankingMetric) time.Duration {
	link := p.Network.Delay
	disk := time.Duration(0)
	if t := p.Network.Topology; t != nil {
		for _, d := range t.Delays {
			link = max(link, d.Delay)
		}
	}
	for _, r := range p.Target.Resources {
		disk = max(disk, r.Latency)
	}
	for _, f := range p.Faults {
		if plan.SubsystemOf(f.Kind) == plan.SubsystemNetwork {
			link += f.Params.Duration("add")
		} else {
			disk += f.Params.Duration("add")
		}
	}
	slice := 4 * (4*link + 3*disk) // A write takes two round trips and up to three fsyncs.
	if rate := p.Load.Rate * m.fractionOfLoad(p); rate > 0 {
		slice = max(slice, time.Duration(3*float64(m.requiredOps())/rate*float64(time.Second)))
	}
	return max(minSlice, settleTime+slice)
}

// hasConstantEffect reports whether a fault's intensity does not vary, so that it can stay active for the whole
// experiment.
func hasConstantEffect(f plan.Fault) bool {
	kind, _ := plan.LookupKind(f.Kind)
	pauses := f.Params.Duration("every") > 0 && f.Params.Duration("length") > 0
	varies := f.Params.Has("idle_ns") || kind.FollowsRateTrace(f.Params)
	return (!kind.Instant || pauses) && !varies && f.Profile == nil && f.When == nil
}

// faultsToKeepActive returns the faults that stay active for the whole experiment. These are the faults of constant
// intensity that are active at the midpoint of the fault named by during. If during is empty, the longest such fault is
// used.
func faultsToKeepActive(all []plan.Fault, during string) ([]plan.Fault, error) {
	held := []plan.Fault{}
	if during == "baseline" {
		return held, nil
	}
	var chosen *plan.Fault
	choices := []string{"baseline"}
	for _, f := range all {
		if !hasConstantEffect(f) {
			continue
		}
		choices = append(choices, cmp.Or(f.Name, f.ID))
		if slices.Contains([]string{"", f.ID, f.Kind, f.Name}, during) &&
			(chosen == nil || f.End-f.Start > chosen.End-chosen.Start) {
			chosen = &f
		}
	}
	if chosen == nil && during != "" {
		return nil, fmt.Errorf("--during %q: the scenario has no such fault of constant intensity; choose from %s",
			during, strings.Join(choices, ", "))
	}
	for _, f := range all {
		if chosen != nil && hasConstantEffect(f) && 2*f.Start <= chosen.Start+chosen.End &&
			chosen.Start+chosen.End < 2*f.End {
			held = append(held, f)
		}
	}
	return held, nil
}

// timelineNotes returns notes on which parts of the scenario's timeline the experiment keeps and which it omits.
func timelineNotes(p *plan.Plan, held []plan.Fault) (notes []string) {
	var kept, omitted []string
	for _, f := range p.Faults {
		name := strings.TrimSpace(f.ID+" "+f.Name) + " " + f.Kind
		if slices.ContainsFunc(held, func(h plan.Fault) bool { return h.ID == f.ID }) {
			kept = append(kept, name)
		} else {
			omitted = append(omitted, name)
		}
	}
	for _, part := range []struct {
		name string
		n    int
	}{
		{"load entries", len(p.Load.Entries)}, {"actions", len(p.Actions)}, {"fixes", len(p.Fixes)}, {
			"checks",
			len(p.Checks),
		},
	} {
		if part.n > 0 {
			omitted = append(omitted, "the "+part.name)
		}
	}
	if kept != nil {
		notes = append(notes, "active for the whole experiment: "+strings.Join(slices.Compact(kept), ", "))
	}
	if omitted != nil {
		notes = append(notes, "left out of the experiment: "+strings.Join(slices.Compact(omitted), ", "))
	}
	return notes
}

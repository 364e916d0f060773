package whatif

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/stats"
)

const (
	confidence  = 0.95
	leastTrials = 3
	noiseMost   = 0.5 // a confidence interval that spans from 0 to this share is too noisy to report
	priorWeight = 4   // degrees of freedom that the baseline slices' variance contributes to each confidence interval

	// maxExtrapolation bounds one trial's extrapolated share, as a multiple of the time that remains after the removal.
	// It is above 1 so that clamping does not bias noisy values around a share of 100 %.
	restMost = 1.25
)

// A trialSet holds the usable trials of one resource. Element i of each list belongs to trial i. A relieved slice has
// the resource's emulated cost removed, and a delayed slice has a delay added; the list is empty if the resource has no
// such slice.
type trials struct {
	before, relieved, delayed, after []*slice

	base []float64 // the metric's baseline at the time of the trial
}

// trialsOf returns the trials of a resource that lie between from and to and have a value in each slice. It returns an
// error if there are too few.
func (r *record) trialsOf(resource int, m goal, from, to int64) (t trials, err error) {
	n := len(r.plan.WhatIf.Resources[resource].Treatments())
	why := "the experiment ended early"
	for i := 0; i+n < len(r.slices); i++ {
		all := r.slices[i : i+n+1]
		if all[0].Treatment != plan.Unchanged || all[0].Resource != resource {
			continue
		}
		failed := slices.IndexFunc(all, func(s slice) bool { return s.failure != "" })
		switch {
		case failed >= 0:
			why = all[failed].failure
		case all[0].from < from || all[n].to > to:
			why = "the leader changed"
		case slices.ContainsFunc(all, func(s slice) bool { return !s.measured }):
			why = fmt.Sprintf("a slice had fewer than %d operations; use a longer --slice", m.needs())
		default:
			t.before = append(t.before, &all[0])
			t.after = append(t.after, &all[n])
			// Use two baseline slices on each side, so that a stall of the host in one does not move the median.
			earlier := r.baselines(from, all[0].to)
			later := r.baselines(all[n].from, to)
			near := slices.Concat(earlier[max(len(earlier)-2, 0):], later[:min(len(later), 2)])
			t.base = append(t.base, max(stats.Median(near), 1))
			for k := range all {
				switch s := &all[k]; s.Treatment {
				case plan.Relieved:
					t.relieved = append(t.relieved, s)
				case plan.Delayed:
					t.delayed = append(t.delayed, s)
				}
			}
		}
	}
	if len(t.before) < leastTrials {
		return t, fmt.Errorf("too few usable trials (%d): %s", len(t.before), why)
	}
	return t, nil
}

func (t trials) baselines() []*slice { return slices.Concat(t.before, t.after) }

// removedCosts returns the IDs of the faults and the names of the device limits that the relieved slices removed. It is
// empty if the resource's faults are on other nodes.
func (t trials) changed() []string {
	if len(t.relieved) == 0 {
		return nil
	}
	return t.relieved[0].Relieved
}

// estimate fills in the share of a resource, or returns why it is unknown. noise is the relative standard deviation of
// the baseline slices.
func (r *record) estimate(out *Resource, of plan.Subject, t trials, noise float64) error {
	out.Trials = len(t.before)
	if cost, ok := r.cost(of, t.baselines()); ok {
		out.Cost = new(int64(cost))
	}
	credited := len(t.changed()) > 0 && !of.Aside
	if credited {
		if err := r.verifyRelief(out, of, t); err != nil {
			return err
		}
	}
	var scale float64
	var undelayed error
	if of.Delay != "" {
		scale, undelayed = r.verifyDelay(out, of, t)
	}
	var shares, gains, lefts []float64
	for i, base := range t.base {
		// All three are fractions of the baseline: what remains after the removal, what the removal gained, and what is
		// extrapolated from the delay.
		left := 1.0
		gain := 0.0
		rest := 0.0
		if len(t.changed()) > 0 {
			left = t.relieved[i].value / base
		}
		if credited {
			gain = 1 - left
		}
		if of.Delay != "" {
			rest = min(max(scale*(t.delayed[i].value/base-left), -restMost*left), restMost*left)
		}
		shares = append(shares, gain+rest)
		gains = append(gains, gain)
		lefts = append(lefts, left)
	}
	weight := scale // weight is the factor by which the noise of the undelayed slice enters the share.
	if credited {
		weight++
	}
	share, half := trimmedMean(shares, noise*stats.Median(lefts)*math.Hypot(scale, weight))
	if undelayed != nil {
		if share-half <= 0 || !credited {
			return undelayed
		}
		out.Evidence = append(out.Evidence, "the share covers only the removed cost: "+undelayed.Error())
	}
	if share-half <= 0 && share+half >= noiseMost {
		return fmt.Errorf("too noisy: the share is between 0 and %.0f %%; use a longer --for", 100*min(share+half, 1))
	}
	out.rank, out.Share, out.Interval = share, new(unit(share)), &Interval{unit(share - half), unit(share + half)}
	if gain, _ := trimmedMean(gains, 0); credited {
		out.Removed = new(unit(gain))
	}
	return nil
}

// clampShare limits a share to the range 0 to 1 and rounds it to three decimals.
func unit(v float64) float64 { return math.Round(1000*min(max(v, 0), 1)) / 1000 }

// verifyRelief returns an error unless the emulated cost was present in the baseline slices and absent in the relieved
// slices. On success it adds the evidence to out.
func (r *record) verifyRelief(out *Resource, of plan.Subject, t trials) error {
	for _, id := range t.changed() {
		if e := r.faults[id]; slices.Contains(of.Faults, id) && e.Bit != run.BitYes {
			return fmt.Errorf("%s was not verified: %s", id, e.Text)
		}
	}
	for _, e := range r.limits {
		device, _, _ := strings.Cut(e.Kind, ".")
		if device == string(of.Lift) && e.Bit != run.BitYes && overlap(e.Nodes, places(of)) {
			return fmt.Errorf("the scenario's %s was not verified: %s", e.Kind, e.Text)
		}
	}
	what := "without " + removed(of, t)
	before, ok := r.cost(of, t.baselines())
	after, measured := r.cost(of, t.relieved)
	least := float64(t.relieved[0].Removed) / 2
	if of.Culprit == run.CulpritThrottling {
		least = before / 2
	}
	if ok && measured {
		what += fmt.Sprintf(": %s %s → %s", costName(of), nanos(before), nanos(after))
	}
	if least > 0 && (!ok || !measured || before-after < least) {
		return errors.New("the removal was not verified; " + what)
	}
	out.Evidence = append(out.Evidence, what)
	return nil
}

// verifyDelay returns an error unless the added delay raised the resource's cost. scale is the cost without the delay,
// as a multiple of the delay.
func (r *record) verifyDelay(out *Resource, of plan.Subject, t trials) (scale float64, err error) {
	var added, latencies []float64
	for _, s := range t.delayed {
		added = append(added, float64(s.Added))
		latencies = append(latencies, s.typical)
	}
	if took := stats.Median(latencies); took > float64(r.plan.WhatIf.Slice)/2 {
		return 0, fmt.Errorf("requests take %s, more than half of a slice; use a longer --slice", nanos(took))
	}
	without := t.baselines()
	if len(t.changed()) > 0 {
		without = t.relieved
	}
	before, ok := r.cost(of, without)
	after, measured := r.cost(of, t.delayed)
	if !ok || !measured {
		if of.Delay == plan.DeviceDisk {
			return 0, errors.New("the delay was not verified: no fsync happened in its slices")
		}
		return 0, fmt.Errorf("the delay was not verified: no samples of the %s", costName(of))
	}
	requested, least := "+"+nanos(stats.Median(added)), stats.Median(added)/2
	scale = before / (after - before)
	// Use the requested slowdown, not the measured one: a slower node makes larger batches, which is part of the
	// response.
	if of.Delay == plan.DeviceCPU {
		requested = fmt.Sprintf("+%.0f %%", 100*plan.CPUSlowdown)
		least = before * plan.CPUSlowdown / 4
		scale = 1 / plan.CPUSlowdown
	}
	what := fmt.Sprintf("%s %s → %s (requested %s)", costName(of), nanos(before), nanos(after), requested)
	if after-before <= least {
		return 0, errors.New("the delay was not verified: " + what)
	}
	out.Evidence = append(out.Evidence, "with the delay: "+what)
	return scale, nil
}

// trimmedMean returns the mean without the lowest and the highest fifth, which a stall of the host may have caused, and
// the half-width of its confidence interval (Tukey and McLaughlin). A few values can understate noise, so their variance
// is pooled with that of the expected standard deviation sd.
func trimmedMean(values []float64, sd float64) (mean, half float64) {
	sorted := slices.Sorted(slices.Values(values))
	n := len(sorted)
	cut := len(sorted) / 5
	kept := sorted[cut : n-cut]
	mean = stats.NewMean(kept).Mean
	for i := range cut {
		sorted[i] = kept[0]
		sorted[n-1-i] = kept[len(kept)-1]
	}
	h := float64(len(kept))
	winsorized := stats.NewMean(sorted).SD
	own := winsorized * winsorized * float64(n-1) / (h * (h - 1))
	expected := sd * sd / float64(n)
	se := math.Sqrt(((h-1)*own + priorWeight*expected) / (h - 1 + priorWeight))
	return mean, stats.StudentT(len(kept)-1+priorWeight, 1-(1-confidence)/2) * se
}

func costName(of plan.Subject) string {
	switch {
	case of.Links != nil:
		return "one-way latency"
	case of.Culprit == run.CulpritDisk:
		return "fsync latency"
	case of.Culprit == run.CulpritThrottling:
		return "throttled time per request"
	}
	return "CPU time per request"
}

// nodesAndLinks returns the nodes and links of a resource, as events name them.
func places(of plan.Subject) []string {
	all := slices.Clone(of.Nodes)
	for _, l := range of.Links {
		all = append(all, l[0]+">"+l[1])
	}
	return all
}

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(s string) bool { return slices.Contains(b, s) })
}

func nanos(v float64) string { return quantity.Time(int64(v)) }

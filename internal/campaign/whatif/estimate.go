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
	confidence    = 0.95
	minTrials     = 3
	maxNoisyShare = 0.5 // A share whose confidence interval spans from 0 to this fraction is too noisy to report.
	// degrees of freedom that the variance of the baseline time slices contributes to each confidence interval
	baselineDegreesOfFreedom = 4

	// maxExtrapolation caps the share of the metric that one trial extrapolates from its added delay. It is a multiple
	// of the time that remains without the emulated delay or limit. It is above 1 so that the cap does not bias noisy
	// values around a share of 100 %.
	maxExtrapolation = 1.25
)

// A trialSet holds the usable trials of one resource. A trial consists of four time slices:
//   - before: a baseline
//   - costRemoved: the resource runs without its emulated delay or limit
//   - delayed: the resource has an added delay
//   - after: another baseline
//
// Element i of each list belongs to trial i. A list is empty if the resource has no such slice.
type trialSet struct {
	before, costRemoved, delayed, after []*recordedSlice

	baselineValues []float64 // the metric's baseline value at the time of each trial
}

// trialsOf returns the trials of a resource that lie between from and to and have a value in each time slice. It
// returns an error if there are too few.
func (r *recordedRun) trialsOf(resource int, m rankingMetric, from, to int64) (t trialSet, err error) {
	n := len(r.plan.WhatIf.Resources[resource].Treatments())
	why := "the experiment ended early"
	for i := 0; i+n < len(r.slices); i++ {
		all := r.slices[i : i+n+1]
		if all[0].Treatment != plan.TreatmentBaseline || all[0].Resource != resource {
			continue
		}
		failed := slices.IndexFunc(all, func(s recordedSlice) bool { return s.errorText != "" })
		switch {
		case failed >= 0:
			why = all[failed].errorText
		case all[0].from < from || all[n].to > to:
			why = "the leader changed"
		case slices.ContainsFunc(all, func(s recordedSlice) bool { return s.isLowerBound }):
			why = "the metric depends on requests that got no reply; raise workload.timeout"
		case slices.ContainsFunc(all, func(s recordedSlice) bool { return !s.hasValue }):
			why = fmt.Sprintf("a slice had fewer than %d operations; use a longer --slice", m.requiredOps())
		default:
			t.before = append(t.before, &all[0])
			t.after = append(t.after, &all[n])
			// Use two baseline slices on each side, so that a stall of the host in one slice does not move the median.
			earlier := r.baselineValues(from, all[0].to)
			later := r.baselineValues(all[n].from, to)
			near := slices.Concat(earlier[max(len(earlier)-2, 0):], later[:min(len(later), 2)])
			t.baselineValues = append(t.baselineValues, max(stats.Median(near), 1))
			for k := range all {
				switch s := &all[k]; s.Treatment {
				case plan.TreatmentRelieved:
					t.costRemoved = append(t.costRemoved, s)
				case plan.TreatmentDelayed:
					t.delayed = append(t.delayed, s)
				}
			}
		}
	}
	if len(t.before) < minTrials {
		return t, fmt.Errorf("too few usable trials (%d): %s", len(t.before), why)
	}
	return t, nil
}

func (t trialSet) baselineSlices() []*recordedSlice { return slices.Concat(t.before, t.after) }

// removedCosts returns the IDs of the faults and the names of the device limits that the trials suspended. It is empty
// if the resource's faults are on other nodes.
func (t trialSet) removedCosts() []string {
	if len(t.costRemoved) == 0 {
		return nil
	}
	return t.costRemoved[0].Suspended
}

// estimateShare fills in a resource's share of the metric, or returns an error that explains why it is unknown. noise
// is the relative standard deviation of the baseline slices.
func (r *recordedRun) estimateShare(out *Resource, subject plan.Subject, t trialSet, noise float64) error {
	out.Trials = len(t.before)
	if cost, ok := r.resourceCost(subject, t.baselineSlices()); ok {
		out.Cost = new(int64(cost))
	}
	credited := len(t.removedCosts()) > 0 && !subject.Aside
	if credited {
		if err := r.verifyCostRemoval(out, subject, t); err != nil {
			return err
		}
	}
	var scale float64
	var delayErr error
	if subject.Delay != "" {
		scale, delayErr = r.verifyDelay(out, subject, t)
	}
	var shares, gains, remainders []float64
	for i, base := range t.baselineValues {
		// These three are fractions of the baseline value. remaining is left after removing the emulated delay or
		// limit, gain is saved by that removal, and extrapolated is estimated from the added delay.
		remaining := 1.0
		gain := 0.0
		extrapolated := 0.0
		if len(t.removedCosts()) > 0 {
			remaining = t.costRemoved[i].value / base
		}
		if credited {
			gain = 1 - remaining
		}
		if subject.Delay != "" {
			extrapolated = min(max(scale*(t.delayed[i].value/base-remaining), -maxExtrapolation*remaining),
				maxExtrapolation*remaining)
		}
		shares = append(shares, gain+extrapolated)
		gains = append(gains, gain)
		remainders = append(remainders, remaining)
	}
	weight := scale // the factor by which the noise of the slice without added delay affects the share
	if credited {
		weight++
	}
	share, half := trimmedMean(shares, noise*stats.Median(remainders)*math.Hypot(scale, weight))
	if delayErr != nil {
		if share-half <= 0 || !credited {
			return delayErr
		}
		out.Evidence = append(out.Evidence, "the share covers only the removed cost: "+delayErr.Error())
	}
	if share-half <= 0 && share+half >= maxNoisyShare {
		return fmt.Errorf("too noisy: the share is between 0 and %.0f %%; use a longer --for", 100*min(share+half, 1))
	}
	out.unclampedShare, out.Share, out.Interval = share, new(clampShare(share)), &Interval{
		clampShare(share - half),
		clampShare(share + half),
	}
	if gain, _ := trimmedMean(gains, 0); credited {
		out.RemovedShare = new(clampShare(gain))
	}
	return nil
}

// clampShare limits a share to the range 0 to 1 and rounds it to three decimals.
func clampShare(v float64) float64 { return math.Round(1000*min(max(v, 0), 1)) / 1000 }

// verifyCostRemoval returns an error unless the emulated cost was present in the baseline slices and absent in the
// slices that removed it. On success it adds the evidence to out.
func (r *recordedRun) verifyCostRemoval(out *Resource, subject plan.Subject, t trialSet) error {
	for _, id := range t.removedCosts() {
		if e := r.faultMeasurements[id]; slices.Contains(subject.Faults, id) && e.Bit != run.EffectVerified {
			return fmt.Errorf("%s was not verified: %s", id, e.Text)
		}
	}
	for _, e := range r.limitProbes {
		device, _, _ := strings.Cut(e.Kind, ".")
		if device == string(subject.Lift) && e.Bit != run.EffectVerified &&
			haveCommonElement(e.Nodes, nodesAndLinks(subject)) {
			return fmt.Errorf("the scenario's %s was not verified: %s", e.Kind, e.Text)
		}
	}
	evidence := "without " + describeRemoval(subject, t)
	before, ok := r.resourceCost(subject, t.baselineSlices())
	after, measured := r.resourceCost(subject, t.costRemoved)
	minDrop := float64(t.costRemoved[0].RemovedDelayNS) / 2
	if subject.Culprit == run.CulpritThrottling {
		minDrop = before / 2
	}
	if ok && measured {
		evidence += fmt.Sprintf(": %s %s → %s", costName(subject), formatNanos(before), formatNanos(after))
	}
	if minDrop > 0 && (!ok || !measured || before-after < minDrop) {
		return errors.New("the removal was not verified; " + evidence)
	}
	out.Evidence = append(out.Evidence, evidence)
	return nil
}

// verifyDelay returns an error unless the added delay raised the resource's measured latency or CPU time. scale is that
// measurement without the delay, as a multiple of the delay.
func (r *recordedRun) verifyDelay(out *Resource, subject plan.Subject, t trialSet) (scale float64, err error) {
	var added, latencies []float64
	for _, s := range t.delayed {
		added = append(added, float64(s.Added))
		latencies = append(latencies, s.medianLatency)
	}
	if took := stats.Median(latencies); took > float64(r.plan.WhatIf.Slice)/2 {
		return 0, fmt.Errorf("requests take %s, more than half of a slice; use a longer --slice", formatNanos(took))
	}
	undelayed := t.baselineSlices()
	if len(t.removedCosts()) > 0 {
		undelayed = t.costRemoved
	}
	before, ok := r.resourceCost(subject, undelayed)
	after, measured := r.resourceCost(subject, t.delayed)
	if !ok || !measured {
		if subject.Delay == plan.DeviceDisk {
			return 0, errors.New("the delay was not verified: no fsync happened in its slices")
		}
		return 0, fmt.Errorf("the delay was not verified: no samples of the %s", costName(subject))
	}
	requested, minRise := "+"+formatNanos(stats.Median(added)), stats.Median(added)/2
	scale = before / (after - before)
	// Use the requested CPU slowdown, not the measured one. A slower node processes larger batches, and that effect is
	// part of the store's response to the slowdown.
	if subject.Delay == plan.DeviceCPU {
		requested = fmt.Sprintf("+%.0f %%", 100*plan.CPUSlowdown)
		minRise = before * plan.CPUSlowdown / 4
		scale = 1 / plan.CPUSlowdown
	}
	evidence := fmt.Sprintf("%s %s → %s (requested %s)", costName(subject), formatNanos(before),
		formatNanos(after), requested)
	if after-before <= minRise {
		return 0, errors.New("the delay was not verified: " + evidence)
	}
	out.Evidence = append(out.Evidence, "with the delay: "+evidence)
	return scale, nil
}

// trimmedMean returns the mean without the lowest and the highest fifth, which a stall of the host may have caused, and
// the half-width of its confidence interval (Tukey and McLaughlin). A few values can understate noise, so their
// variance is pooled with that of the expected standard deviation sd.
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
	se := math.Sqrt(((h-1)*own + baselineDegreesOfFreedom*expected) / (h - 1 + baselineDegreesOfFreedom))
	return mean, stats.StudentT(len(kept)-1+baselineDegreesOfFreedom, 1-(1-confidence)/2) * se
}

// costName returns the printed name of the quantity that measures a resource's cost.
func costName(subject plan.Subject) string {
	switch {
	case subject.Links != nil:
		return "one-way latency"
	case subject.Culprit == run.CulpritDisk:
		return "fsync latency"
	case subject.Culprit == run.CulpritThrottling:
		return "throttled time per request"
	}
	return "CPU time per request"
}

// nodesAndLinks returns the nodes and links of a resource, as events name them.
func nodesAndLinks(subject plan.Subject) []string {
	all := slices.Clone(subject.Nodes)
	for _, l := range subject.Links {
		all = append(all, run.Link{From: l[0], To: l[1]}.String())
	}
	return all
}

func haveCommonElement(a, b []string) bool {
	return slices.ContainsFunc(a, func(s string) bool { return slices.Contains(b, s) })
}

func formatNanos(v float64) string { return quantity.Time(int64(v)) }

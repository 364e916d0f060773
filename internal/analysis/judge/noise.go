package judge

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// These are the values of the Metric field of a [run.NoiseCause].
const (
	otherProgramsCPUMetric = "foreign_cpu"
	stolenCPUMetric        = "stolen_cpu"
	testbedCPUMetric       = "testbed_cpu"
	diskStalledMetric      = "disk_stalled"
)

// A noiseMeasurement is one measurement of interference on the host, such as the CPU use of other programs. It has a
// period, a threshold and a message that describes it.
type noiseMeasurement struct {
	run.NoiseCause
	why string
}

func newNoiseMeasurement(metric, period string, s run.Span, share, limit float64) noiseMeasurement {
	return noiseMeasurement{NoiseCause: run.NoiseCause{
		Metric: metric, Period: period, Start: s.Start, End: s.End, Share: share, Limit: limit,
	}}
}

// describe formats the measurement. periodText describes its period.
func (n noiseMeasurement) describe(periodText string) string {
	percent := fmt.Sprintf("%.0f %%", n.Share*100)
	if math.Round(n.Share*100) == math.Round(n.Limit*100) { // add a digit to avoid "30 % (limit 30 %)"
		percent = fmt.Sprintf("%.1f %%", n.Share*100)
	}
	switch n.Metric {
	case stolenCPUMetric:
		return fmt.Sprintf("CPU steal was %s of the demanded CPU time %s", percent, periodText)
	case testbedCPUMetric:
		return fmt.Sprintf("brownout itself used %s of the CPU time %s", percent, periodText)
	}
	return fmt.Sprintf("other programs used %s of the host's CPU time %s", percent, periodText)
}

// withLimitMessage returns n with the message for a measurement above its threshold. limitLabel precedes the threshold
// in the message.
func (n noiseMeasurement) withLimitMessage(periodText, limitLabel string) noiseMeasurement {
	n.why = fmt.Sprintf("%s (%s %.0f %%)", n.describe(periodText), limitLabel, n.Limit*100)
	return n
}

// markNoisy records n as the cause of a noisy host in h, unless h already has a cause.
func (n noiseMeasurement) markNoisy(h *run.Noise) {
	if h.Noise == hostNoisy {
		return
	}
	h.Noise = hostNoisy
	h.Why = n.why
	h.Cause = &n.NoiseCause
	if n.Expectation != "" {
		h.Why += fmt.Sprintf(", which may have changed the result of %q", n.Expectation)
	}
}

func spanText(s run.Span) string {
	return fmt.Sprintf("from %s to %s", quantity.TimeOffset(s.Start), quantity.TimeOffset(s.End))
}

// assessHost judges the host's noise by the worst phase of each host measurement.
func (rec *record) assessHost(phases []run.Phase) run.Noise {
	out := run.Noise{Noise: hostQuiet}
	for _, p := range phases {
		known := slices.ContainsFunc(rec.testbed.hostPhases, func(h hostPhaseData) bool {
			return h.phase == p.Name && h.ForeignCPU != nil && h.StolenCPU != nil
		})
		if !known && isJudgedPhase(p.Name) && p.End > p.Start && rec.testbed.hasStallTimes() {
			out.Noise = verdictUnknown
			out.Why = "the CPU use of other programs on the host was not measured in " + p.Name
			break
		}
	}
	var foreign, stolen, testbed noiseMeasurement
	for _, h := range rec.testbed.hostPhases {
		p, _ := findPhase(phases, h.phase)
		keepWorst := func(worst *noiseMeasurement, metric string, share, limit float64) {
			if share > worst.Share {
				*worst = newNoiseMeasurement(metric, h.phase, run.Span{Start: p.Start, End: p.End}, share, limit)
			}
		}
		out.CPUPressure = max(out.CPUPressure, valueOrZero(h.CPUPressure))
		if isJudgedPhase(h.phase) {
			keepWorst(&foreign, otherProgramsCPUMetric, valueOrZero(h.ForeignCPU), maxOtherProgramsCPUShare)
			keepWorst(&testbed, testbedCPUMetric, meanCPUUsage(rec.cpuUsages(h)).host.Testbed, maxTestbedCPUShare)
		}
		if rec.isJudgedPhaseWithoutFaults(h.phase, plan.LoadsHostCPU) {
			keepWorst(&stolen, stolenCPUMetric, valueOrZero(h.StolenCPU), maxStolenCPUShare)
		}
		if f := valueOrZero(h.FsyncP50); f > 0 && out.FsyncP50 == 0 {
			out.FsyncP50 = f
		}
		if rec.isJudgedPhaseWithoutFaults(h.phase, plan.LoadsHostDisk) {
			out.DiskStalled = max(out.DiskStalled, valueOrZero(h.DiskStalled))
			out.FsyncMax = max(out.FsyncMax, valueOrZero(h.FsyncMax))
		}
	}
	out.ForeignCPU = foreign.Share
	out.StolenCPU = stolen.Share
	out.TestbedCPU = testbed.Share
	quota, exceeded := rec.measureQuotaThrottling([]run.Span{{Start: 0, End: rec.loadEnd()}}, maxThrottledShare)
	out.Throttled = quota.Share
	if exceeded {
		quota.markNoisy(&out)
	}
	for _, n := range []noiseMeasurement{foreign, stolen} {
		if n.Share > n.Limit {
			n.withLimitMessage(phaseText(n.Period), "limit").markNoisy(&out)
		}
	}
	if n, ok := rec.findStarvationInBaseline(phases); ok {
		n.markNoisy(&out)
	}
	if out.Noise == hostQuiet {
		out.Why = describeToleratedNoise(foreign, stolen, testbed)
	}
	return out
}

// describeToleratedNoise describes the host noise that did not affect this run's verdict, but was high enough that it
// could have explained a missed expectation.
func describeToleratedNoise(foreign, stolen, testbed noiseMeasurement) string {
	var all []string
	note := func(n noiseMeasurement, busy float64) {
		if n.Share > busy {
			all = append(all, fmt.Sprintf(
				"%s (limit %.0f %% for a phase, %.0f %% for the period of a missed expectation)",
				n.describe(phaseText(n.Period)), n.Limit*100, busy*100))
		}
	}
	note(foreign, busyOtherProgramsCPUShare)
	note(stolen, busyStolenCPUShare)
	if testbed.Share > maxTestbedCPUShare {
		all = append(all, fmt.Sprintf("%s (limit %.0f %%, only where saturated CPUs may explain a missed expectation)",
			testbed.describe(phaseText(testbed.Period)), maxTestbedCPUShare*100))
	}
	return strings.Join(all, "; ")
}

// busyHostExcuse returns a finding if other programs or CPU steal took enough CPU time in any phase to explain a missed
// expectation on timing. Its thresholds are lower than maxOtherProgramsCPUShare and maxStolenCPUShare, above which even
// a met expectation is inconclusive.
func (rec *record) busyHostExcuse() finding {
	for _, h := range rec.testbed.hostPhases {
		var n noiseMeasurement
		if f := valueOrZero(h.ForeignCPU); f > busyOtherProgramsCPUShare && isJudgedPhase(h.phase) {
			n = newNoiseMeasurement(otherProgramsCPUMetric, h.phase, run.Span{}, f, busyOtherProgramsCPUShare)
		} else if f := valueOrZero(h.StolenCPU); f > busyStolenCPUShare &&
			rec.isJudgedPhaseWithoutFaults(h.phase, plan.LoadsHostCPU) {
			n = newNoiseMeasurement(stolenCPUMetric, h.phase, run.Span{}, f, busyStolenCPUShare)
		} else {
			continue
		}
		return finding{run.HostBusy, n.withLimitMessage(phaseText(h.phase), "more than").why}
	}
	return finding{}
}

// measureCPUContention measures the CPU time that other programs, CPU steal or a CPU quota on brownout took in spans,
// and reports whether it is enough to explain a missed expectation. It finds nothing in runs that did not record when
// contention occurred. It is not used for met expectations: [judgement.findDecisiveDisturbance] finds those that were
// met only because of contention.
func (rec *record) measureCPUContention(spans []run.Span) (noiseMeasurement, bool) {
	if n, ok := rec.measureQuotaThrottling(spans, heavyThrottlingShare); ok {
		return n, true
	}
	var all, foreign, stolen float64
	for _, h := range rec.testbed.hostPhases {
		for _, p := range h.CPUIntervals {
			d := float64(overlapWith(spans, p.Start, p.End))
			if d == 0 {
				continue
			}
			all += d
			foreign += d * p.ForeignCPU
			if !rec.isFaultActive("", p.Span, plan.LoadsHostCPU) {
				stolen += d * p.StolenCPU
			}
		}
	}
	if all == 0 {
		return noiseMeasurement{}, false
	}
	s := run.Span{Start: spans[0].Start, End: spans[len(spans)-1].End}
	n := newNoiseMeasurement(otherProgramsCPUMetric, spanText(s), s, foreign/all, busyOtherProgramsCPUShare)
	if n.Share <= n.Limit {
		n = newNoiseMeasurement(stolenCPUMetric, spanText(s), s, stolen/all, busyStolenCPUShare)
	}
	return n.withLimitMessage(n.Period, "more than"), n.Share > n.Limit
}

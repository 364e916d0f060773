package judge

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// Metrics of a [run.NoiseCause].
const (
	foreignCPU  = "foreign_cpu"
	stolenCPU   = "stolen_cpu"
	testbedCPU  = "testbed_cpu"
	diskStalled = "disk_stalled"
)

// A noise is a measurement of the host with its period and threshold, and a message that describes it.
type noise struct {
	run.NoiseCause
	why string
}

func newNoise(metric, period string, s span, share, limit float64) noise {
	return noise{NoiseCause: run.NoiseCause{
		Metric: metric, Period: period, Start: s.start, End: s.end, Share: share, Limit: limit,
	}}
}

// describe formats the measurement. periodText describes its period.
func (n noise) used(when string) string {
	percent := fmt.Sprintf("%.0f %%", n.Share*100)
	if math.Round(n.Share*100) == math.Round(n.Limit*100) { // add a digit to avoid "30 % (limit 30 %)"
		percent = fmt.Sprintf("%.1f %%", n.Share*100)
	}
	switch n.Metric {
	case stolenCPU:
		return fmt.Sprintf("CPU steal was %s of the demanded CPU time %s", percent, when)
	case testbedCPU:
		return fmt.Sprintf("brownout itself used %s of the CPU time %s", percent, when)
	}
	return fmt.Sprintf("other programs used %s of the host's CPU time %s", percent, when)
}

// withLimitMessage returns n with the message for a measurement above its threshold. limitLabel precedes the threshold
// in the message.
func (n noise) exceeding(when, word string) noise {
	n.why = fmt.Sprintf("%s (%s %.0f %%)", n.used(when), word, n.Limit*100)
	return n
}

// markNoisy records n as the cause of a noisy host in h, unless h already has a cause.
func (n noise) mark(h *run.Noise) {
	if h.Noise == noisy {
		return
	}
	h.Noise = noisy
	h.Why = n.why
	h.Cause = &n.NoiseCause
	if n.Expectation != "" {
		h.Why += fmt.Sprintf(", which may have changed the result of %q", n.Expectation)
	}
}

func fromTo(s span) string {
	return fmt.Sprintf("from %s to %s", quantity.At(s.start), quantity.At(s.end))
}

// assessHost judges the host's noise by the worst phase of each host measurement.
func (rec *record) noise(phases []run.Phase) run.Noise {
	out := run.Noise{Noise: quiet}
	for _, p := range phases {
		known := slices.ContainsFunc(rec.bed.hosts, func(h hostNoise) bool {
			return h.phase == p.Name && h.ForeignCPU != nil && h.StolenCPU != nil
		})
		if !known && counts(p.Name) && p.End > p.Start && rec.bed.byPeriod() {
			out.Noise = unknown
			out.Why = "the CPU use of other programs on the host was not measured in " + p.Name
			break
		}
	}
	var foreign, stolen, testbed noise
	for _, h := range rec.bed.hosts {
		p, _ := phase(phases, h.phase)
		keep := func(worst *noise, metric string, share, limit float64) {
			if share > worst.Share {
				*worst = newNoise(metric, h.phase, span{p.Start, p.End}, share, limit)
			}
		}
		out.CPUPressure = max(out.CPUPressure, or0(h.CPUPressure))
		if counts(h.phase) {
			keep(&foreign, foreignCPU, or0(h.ForeignCPU), maxForeignCPU)
			keep(&testbed, testbedCPU, mean(rec.usages(h)).host.Testbed, maxTestbedCPU)
		}
		if rec.blameless(h.phase, cpuFaults) {
			keep(&stolen, stolenCPU, or0(h.StolenCPU), maxStolenCPU)
		}
		if f := or0(h.FsyncP50); f > 0 && out.FsyncP50 == 0 {
			out.FsyncP50 = f
		}
		if rec.blameless(h.phase, writers) {
			out.DiskStalled = max(out.DiskStalled, or0(h.DiskStalled))
			out.FsyncMax = max(out.FsyncMax, or0(h.FsyncMax))
		}
	}
	out.ForeignCPU = foreign.Share
	out.StolenCPU = stolen.Share
	out.TestbedCPU = testbed.Share
	quota, exceeded := rec.throttled([]span{{0, rec.end()}}, maxThrottled)
	out.Throttled = quota.Share
	if exceeded {
		quota.mark(&out)
	}
	for _, n := range []noise{foreign, stolen} {
		if n.Share > n.Limit {
			n.exceeding(during(n.Period), "limit").mark(&out)
		}
	}
	if n, ok := rec.starvedBaseline(phases); ok {
		n.mark(&out)
	}
	if out.Noise == quiet {
		out.Why = quietDespite(foreign, stolen, testbed)
	}
	return out
}

// describeToleratedNoise describes the measurements that did not make this run's host count as noisy, but are high
// enough that they might in another run.
func quietDespite(foreign, stolen, testbed noise) string {
	var all []string
	note := func(n noise, busy float64) {
		if n.Share > busy {
			all = append(all, fmt.Sprintf(
				"%s (limit %.0f %% for a phase, %.0f %% for the period of a missed expectation)",
				n.used(during(n.Period)), n.Limit*100, busy*100))
		}
	}
	note(foreign, busyForeignCPU)
	note(stolen, busyStolenCPU)
	if testbed.Share > maxTestbedCPU {
		all = append(all, fmt.Sprintf("%s (limit %.0f %%, only where saturated CPUs may explain a missed expectation)",
			testbed.used(during(testbed.Period)), maxTestbedCPU*100))
	}
	return strings.Join(all, "; ")
}

// busyHostExcuse returns a finding if other programs or CPU steal took enough CPU time in some phase to explain a
// missed expectation on timing. This threshold is lower than the one that invalidates met expectations.
func (rec *record) busy() finding {
	for _, h := range rec.bed.hosts {
		var n noise
		if f := or0(h.ForeignCPU); f > busyForeignCPU && counts(h.phase) {
			n = newNoise(foreignCPU, h.phase, span{}, f, busyForeignCPU)
		} else if f := or0(h.StolenCPU); f > busyStolenCPU && rec.blameless(h.phase, cpuFaults) {
			n = newNoise(stolenCPU, h.phase, span{}, f, busyStolenCPU)
		} else {
			continue
		}
		return finding{run.HostBusy, n.exceeding(during(h.phase), "more than").why}
	}
	return finding{}
}

// contentionIn reports whether other programs, CPU steal or an outer quota took enough CPU time in spans to explain a
// missed expectation. It finds nothing in runs that did not record when contention occurred. An expectation that passed
// despite contention needs no excuse, and [judgement.decisiveDisturbance] finds one that passed because of it.
func (rec *record) crowded(spans []span) (noise, bool) {
	if n, ok := rec.throttled(spans, busyThrottled); ok {
		return n, true
	}
	var all, foreign, stolen float64
	for _, h := range rec.bed.hosts {
		for _, p := range h.Parts {
			d := float64(within(spans, p.Start, p.End))
			if d == 0 {
				continue
			}
			all += d
			foreign += d * p.ForeignCPU
			if !rec.faulty("", p.Still, cpuFaults) {
				stolen += d * p.StolenCPU
			}
		}
	}
	if all == 0 {
		return noise{}, false
	}
	s := span{spans[0].start, spans[len(spans)-1].end}
	n := newNoise(foreignCPU, fromTo(s), s, foreign/all, busyForeignCPU)
	if n.Share <= n.Limit {
		n = newNoise(stolenCPU, fromTo(s), s, stolen/all, busyStolenCPU)
	}
	return n.exceeding(n.Period, "more than"), n.Share > n.Limit
}

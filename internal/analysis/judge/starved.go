package judge

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"

	"brownout/internal/analysis/expect"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// These limits define starvation. The testbed is starved while its CPUs are saturated and much of their time goes to
// brownout itself or to the hypervisor. The testbed's CPUs are those that it shares with the nodes or, on a larger
// host, its dedicated CPUs. They matter because every request passes through the testbed's load generator, links and
// disks. Starvation does not excuse a store that is slow while CPU time is available, or that uses up the CPU time
// itself.
const (
	// minIdleCPUShare is the idle fraction below which CPUs count as saturated. It is above 0 because threads that wait
	// for each other leave some time idle.
	minIdleCPUShare = 0.20
	// maxTestbedCPUShare is the maximum fraction of the CPU time that the testbed and CPU steal may take together.
	maxTestbedCPUShare = 0.30
	// maxStarvedOpsShare is the maximum fraction of a period's operations that may time out because of starvation.
	maxStarvedOpsShare = 0.10
	// minIdleShareForMoreClients is the smallest idle fraction at which the CPUs could serve more clients.
	minIdleShareForMoreClients = 0.35

	// maxLostShareIfConfined caps the fraction of a closed loop's time that is attributed to CPU starvation, if the
	// testbed may use only some of the host's CPUs. Such a testbed can use all of its CPU time, so without the cap no
	// time would remain in which to measure a rate.
	maxLostShareIfConfined = 0.90
)

// A cpuUsage is the breakdown of the CPU time in a period.
type cpuUsage struct {
	run.Span
	run.CPUUse               // fractions of the CPU time that is available to the testbed
	confined      bool       // the testbed can use only a part of the host's CPU time
	host          run.CPUUse // fractions of the time of all CPUs of the run
	otherPrograms float64    // fraction of all CPU time that other programs used
}

func (u cpuUsage) testbedAndStealShare() float64 { return u.Testbed + u.Stolen }

// lostShare returns the fraction of its time that a closed-loop load may have lost to CPU starvation.
func (u cpuUsage) lostShare() float64 {
	if u.confined {
		return min(u.testbedAndStealShare(), maxLostShareIfConfined)
	}
	return u.testbedAndStealShare()
}

// isStarved reports whether the testbed and CPU steal saturated the CPUs. Saturation that other programs mostly caused
// is handled by the rules for a busy host instead.
func (u cpuUsage) isStarved() bool {
	return u.Idle < minIdleCPUShare && u.testbedAndStealShare() > maxTestbedCPUShare &&
		u.testbedAndStealShare() >= u.otherPrograms
}

// cpuUsages returns the CPU usage in each of the short intervals into which a phase is divided, or nil if the run did
// not measure it.
func (rec *record) cpuUsages(h hostPhaseData) (out []cpuUsage) {
	for _, p := range h.CPUIntervals {
		if p.Use == nil {
			continue
		}
		u := cpuUsage{
			Span: run.Span{Start: p.Start, End: p.End}, CPUUse: *cmp.Or(p.ConfinedCPUUse,
				p.Use), confined: p.ConfinedCPUUse != nil,
			host: *p.Use, otherPrograms: p.ForeignCPU,
		}
		if u.Stolen > 0 && rec.isFaultActive("", p.Span, plan.LoadsHostCPU) {
			u.Stolen = 0 // the fault may have caused the steal
		}
		out = append(out, u)
	}
	return out
}

// meanCPUUsage returns the time-weighted mean of all, or the zero value if all is empty.
func meanCPUUsage(all []cpuUsage) (m cpuUsage) {
	var sum float64
	for _, u := range all {
		d := float64(u.End - u.Start)
		sum += d
		m.Testbed += d * u.Testbed
		m.Stolen += d * u.Stolen
		m.Idle += d * u.Idle
		m.host.Testbed += d * u.host.Testbed
		m.host.Idle += d * u.host.Idle
		m.otherPrograms += d * u.otherPrograms
		m.confined = m.confined || u.confined
	}
	if sum == 0 {
		return cpuUsage{}
	}
	m.Span = run.Span{Start: all[0].Start, End: all[len(all)-1].End}
	m.Testbed = m.Testbed / sum
	m.Stolen = m.Stolen / sum
	m.Idle = m.Idle / sum
	m.host.Testbed = m.host.Testbed / sum
	m.host.Idle = m.host.Idle / sum
	m.otherPrograms = m.otherPrograms / sum
	return m
}

// fitsOnOneCPU reports whether all work on the host in spans, steal included, would have left idle time on a single
// CPU. In that case no thread can have been short of CPU time. It returns false for a run that did not measure this.
func (rec *record) fitsOnOneCPU(spans []run.Span) bool {
	var parts []cpuUsage
	for _, h := range rec.testbed.hostPhases {
		for _, u := range rec.cpuUsages(h) {
			if overlapWith(spans, u.Start, u.End) > 0 {
				parts = append(parts, u)
			}
		}
	}
	cpus := float64(rec.manifest.Host.CPUs)
	return cpus > 0 && (1-meanCPUUsage(parts).host.Idle)*cpus < 1-minIdleCPUShare
}

// starvedIntervalsIn returns the intervals in which the testbed was starved of CPU time and that substantially overlap
// spans, sorted by start.
func (rec *record) starvedIntervalsIn(spans []run.Span) (out []cpuUsage) {
	for _, u := range rec.index().starvedIntervals() {
		if 2*overlapWith(spans, u.Start, u.End) >= min(u.End-u.Start, spans[len(spans)-1].End-spans[0].Start) {
			out = append(out, u)
		}
	}
	return out
}

// findStarvedIntervals returns all intervals in which the testbed was starved of CPU time. If a phase was starved on
// average, all of its intervals count.
func (rec *record) findStarvedIntervals() (out []cpuUsage) {
	for _, h := range rec.testbed.hostPhases {
		parts := rec.cpuUsages(h)
		phase := meanCPUUsage(parts)
		for _, u := range parts {
			if !u.isStarved() && phase.isStarved() {
				u.CPUUse = phase.CPUUse
			} else if !u.isStarved() {
				continue
			}
			out = append(out, u)
		}
	}
	slices.SortFunc(out, func(a, b cpuUsage) int { return cmp.Compare(a.Start, b.Start) })
	return out
}

func spansOf(parts []cpuUsage) []run.Span {
	var all []run.Span
	for _, u := range parts {
		all = append(all, run.Span{Start: u.Start, End: u.End})
	}
	return mergeSpans(all)
}

// overloadErrors are substrings of the errors that a lack of CPU time can cause, such as timeouts and elections.
var overloadErrors = []string{"timeout", "timed out", "deadline", "no answer", "leader", "too many requests"}

// failedByStarvation reports whether an operation may have failed because of starvation in spans. A store that refuses
// an operation for a reason of its own is not excused.
func (rec *record) failedByStarvation(o *history.Op, spans []run.Span) bool {
	if o.Outcome == history.OK {
		return false
	}
	if isUnsent(o) {
		return overlapWith(spans, o.Due, o.Return+1) > 0
	}
	took := o.Return - o.Call
	text := strings.ToLower(o.Error)
	timedOut := o.Outcome == history.Unknown && 2*took >= int64(rec.plan.Load.Timeout)
	return 2*overlapWith(spans, o.Call, o.Return+1) > took &&
		(timedOut || slices.ContainsFunc(overloadErrors, func(w string) bool { return strings.Contains(text, w) }))
}

// starvationFailureShare returns the fraction of the selected operations in s that may have failed because of
// starvation.
func (rec *record) starvationFailureShare(s run.Span, starved []run.Span, selected func(*history.Op) bool) float64 {
	all := 0
	failed := 0
	for o := range rec.opsDuring(s.Start, s.End) {
		if selected(o) && s.Contains(o.Call) {
			all++
			if rec.failedByStarvation(o, starved) {
				failed++
			}
		}
	}
	return float64(failed) / float64(max(all, 1))
}

// timeWritesWereStarved returns the time in s in which most writes timed out because the testbed was starved of CPU
// time.
func (rec *record) timeWritesWereStarved(s run.Span) (sum int64) {
	starved := spansOf(rec.starvedIntervalsIn([]run.Span{s}))
	for _, part := range starved {
		part = run.Span{Start: max(part.Start, s.Start), End: min(part.End, s.End)}
		if rec.starvationFailureShare(part, starved, func(o *history.Op) bool { return !o.Kind.IsRead() }) > 0.5 {
			sum += part.End - part.Start
		}
	}
	return sum
}

// findStarvationInBaseline reports whether the load already overloaded the host's CPUs in the baseline, before any
// fault. If so, it also returns the measurement.
func (rec *record) findStarvationInBaseline(phases []run.Phase) (noiseMeasurement, bool) {
	b, ok := findPhase(phases, "baseline")
	if !ok {
		return noiseMeasurement{}, false
	}
	return rec.findStarvationIn(run.Span{Start: b.Start, End: b.End}, "the baseline's operations")
}

// findStarvationAtUnverifiedFault reports whether the nodes were starved of CPU time around a fault that could not be
// verified. If so, it also returns the measurement.
func (rec *record) findStarvationAtUnverifiedFault(faults []run.Fault) (noiseMeasurement, bool) {
	for _, f := range faults {
		if f.Bit == run.EffectVerified || f.End <= f.Start {
			continue
		}
		// Widen the period, because a probe also measures before the fault and waits for its effect to end.
		if n, ok := rec.findStarvationIn(run.Span{Start: f.Start - maxCPUBurstNanos, End: f.End + maxCPUBurstNanos},
			"the operations around "+f.ID); ok {
			return n, true
		}
	}
	return noiseMeasurement{}, false
}

// findStarvationIn reports whether more than maxStarvedOpsShare of the operations in s timed out because of starvation.
// opsText describes those operations in the message.
func (rec *record) findStarvationIn(s run.Span, opsText string) (noiseMeasurement, bool) {
	parts := rec.starvedIntervalsIn([]run.Span{s})
	if parts == nil {
		return noiseMeasurement{}, false
	}
	share := rec.starvationFailureShare(s, spansOf(parts), func(*history.Op) bool { return true })
	n := newStarvationMeasurement(parts)
	n.why += fmt.Sprintf(", and %.0f %% of %s timed out", share*100, opsText)
	return n, share > maxStarvedOpsShare
}

// starvationExcuse reports whether the testbed's lack of CPU time may explain a missed expectation. On saturated CPUs,
// the queue of an open loop grows without bound, so all of the starved time is subtracted from the latencies. A closed
// loop only slows down in proportion to the CPU time that it lost.
func (j *judgement) starvationExcuse(p expectation, v run.Verdict) (noiseMeasurement, bool) {
	if p.err != nil || v != run.Fail {
		return noiseMeasurement{}, false
	}
	closed := j.rec.plan.Load.Closed
	parts := j.starvedIntervalsBehind(p)
	if parts == nil {
		return noiseMeasurement{}, false
	}
	starved := spansOf(parts)
	if !closed {
		starved = extendByBacklogDrainTime(starved)
	}
	c := &correction{closedLoop: closed, stalls: starved, afterOtherDisturbances: starved}
	c.excusesFailure = func(o *history.Op) bool { return j.rec.failedByStarvation(o, starved) }
	if closed {
		c.stalls = nil
		for _, u := range parts {
			c.slowdowns = append(c.slowdowns, disturbance{Span: u.Span, lostCPUShare: u.lostShare()})
		}
	}
	if j.verdictWithCorrection(p, c) != v {
		return newStarvationMeasurement(parts), true
	}
	// Without starvation, an open loop's throughput would equal the rate of its due operations.
	return newStarvationMeasurement(parts), !closed && p.Metric.Name == "throughput" &&
		j.verdictWithChange(p, func(rec *record) { rec.assumeSuccessSpans = starved }) != v
}

// starvedIntervalsBehind returns the starved intervals for which a missed expectation is corrected.
func (j *judgement) starvedIntervalsBehind(p expectation) []cpuUsage {
	starvedIn := func(periods []run.Span) []cpuUsage {
		if spans := mergeSpans(periods); spans != nil {
			return j.rec.starvedIntervalsIn(spans)
		}
		return nil
	}
	own, base := expect.MeasuredPeriods(p.Expression, j.metricSource())

	// On shared CPUs, a closed loop loses a known share of each period, so the losses partly cancel out. If the testbed
	// saturates CPUs of its own, the store's speed is unknown, and the loss in one period says nothing about another.
	if both := starvedIn(slices.Concat(own, base)); j.rec.plan.Load.Closed && !meanCPUUsage(both).confined {
		return both
	}
	if isHarderIfSlow(p.Expression) {
		return starvedIn(own)
	}
	return starvedIn(base)
}

// extendByBacklogDrainTime extends each span by the time needed to drain its backlog; see [disturbance.backlogEnd].
func extendByBacklogDrainTime(spans []run.Span) []run.Span {
	var all []run.Span
	for _, s := range spans {
		all = append(all, run.Span{Start: s.Start, End: (&disturbance{Span: s}).backlogEnd()})
	}
	return mergeSpans(all)
}

// opsAssumingSuccess yields the operations in [from, to], including the dropped operations. An operation that was due
// in one of rec.assumeSuccessSpans is changed to have succeeded instantly, unless the store refused it.
func (rec *record) opsAssumingSuccess(from, to int64) iter.Seq[*history.Op] {
	return func(yield func(*history.Op) bool) {
		var o history.Op
		for _, t := range []*history.Table{rec.measuredOps, rec.dropped} {
			for recorded := range t.During(from, to) {
				o = *recorded
				starved := overlapWith(rec.assumeSuccessSpans, o.Due, o.Due+1) > 0
				if starved && (o.Outcome == history.OK || rec.failedByStarvation(&o, rec.assumeSuccessSpans)) {
					o.Outcome = history.OK
					o.Call = o.Due
					o.Return = o.Due
				}
				if !yield(&o) {
					return
				}
			}
		}
	}
}

// cpuLabel returns the name that messages use for the CPUs that u describes.
func (u cpuUsage) cpuLabel() string {
	if u.confined {
		return "the testbed's CPUs"
	}
	return "the CPUs"
}

func newStarvationMeasurement(parts []cpuUsage) noiseMeasurement {
	m := meanCPUUsage(parts)
	n := newNoiseMeasurement(testbedCPUMetric, spanText(m.Span), m.Span, m.testbedAndStealShare(), maxTestbedCPUShare)
	n.why = fmt.Sprintf("%s were saturated for %s %s: brownout itself used %.0f %% of their time "+
		"and CPU steal was %.0f %% (limit %.0f %% together)", m.cpuLabel(),
		quantity.Time(overlapWith(spansOf(parts), m.Start, m.End)), n.Period, m.Testbed*100, m.Stolen*100,
		maxTestbedCPUShare*100)
	return n
}

// clientWaitAdvice returns the remedy for operations that waited for a client in spans. More clients help only if there
// is CPU time for them.
func (rec *record) clientWaitAdvice(spans []run.Span) string {
	if rec.poolCouldNotGrow() {
		return "use a lower rate, as the pool was limited by " + rec.poolBound().Describe()
	}
	if m, spare := rec.cpuHeadroom(spans); !spare {
		return fmt.Sprintf("use a lower rate, as %s were %.0f %% busy", m.cpuLabel(), (1-m.Idle)*100)
	}
	return "use more clients or a lower rate"
}

// moreClientsWouldHelp reports whether operations waited for a full pool while the host had CPU time to spare.
func (rec *record) moreClientsWouldHelp() bool {
	waiting := rec.index().queuedSpans()
	if (len(waiting) == 0 || rec.poolWasNeverFull(waiting)) && !rec.history.anyUnsent && rec.dropped.Len() == 0 {
		return false
	}
	_, spare := rec.cpuHeadroom(waiting)
	return spare && !rec.poolCouldNotGrow()
}

// cpuHeadroom returns the CPU usage in spans, either of the testbed's CPUs or of all CPUs, whichever are busier. spare
// reports whether enough CPU time was idle to serve more clients.
func (rec *record) cpuHeadroom(spans []run.Span) (_ cpuUsage, spare bool) {
	var parts []cpuUsage
	for _, h := range rec.testbed.hostPhases {
		for _, u := range rec.cpuUsages(h) {
			if overlapWith(spans, u.Start, u.End) > 0 {
				parts = append(parts, u)
			}
		}
	}
	m := meanCPUUsage(parts)
	if m.host.Idle < m.Idle {
		m = cpuUsage{CPUUse: m.host}
	}
	return m, parts == nil || m.Idle >= minIdleShareForMoreClients
}

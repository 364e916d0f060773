package judge

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"

	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/metric"
	"brownout/internal/history"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// The testbed is starved while its CPUs are saturated and much of their time goes to brownout itself or to the
// hypervisor. Its CPUs are those that it shares with the nodes, or on a larger host its own, since every request passes
// through its load generator, links and disks. A store that is slow with CPU time to spare, or that uses it up itself,
// is not excused.
const (
	minIdleCPU    = 0.20 // share of the CPU time: saturated CPUs still idle while threads wait for each other
	maxTestbedCPU = 0.30 // share of the testbed and steal together
	maxStarvedOps = 0.10 // share of a period's operations that may time out from starvation
	spareCPU      = 0.35 // idle share that leaves room for more clients

	// maxConfinedLoss bounds the share of a closed loop's time that a confined testbed is taken to have cost. Such a
	// testbed can use all of its CPU time, and a period without any time left has no metrics to compare.
	maxConfinedLoss = 0.90
)

// A usage is where the CPU time of a period went.
type usage struct {
	span
	run.CPUUse            // of the CPU time that the testbed can use
	confined   bool       // that time is only a part of the host's
	host       run.CPUUse // of all CPUs of the run
	foreign    float64    // share of all CPUs
}

func (u usage) taken() float64 { return u.Testbed + u.Stolen }

// loss returns the share of a closed loop's time that starvation may have cost.
func (u usage) loss() float64 {
	if u.confined {
		return min(u.taken(), maxConfinedLoss)
	}
	return u.taken()
}

// starved leaves saturation that is mostly other programs' to the rules for a busy host.
func (u usage) starved() bool {
	return u.Idle < minIdleCPU && u.taken() > maxTestbedCPU && u.taken() >= u.foreign
}

// usages returns the parts of a phase; none for runs that did not measure them.
func (rec *record) usages(h hostNoise) (out []usage) {
	for _, p := range h.Parts {
		if p.Use == nil {
			continue
		}
		u := usage{
			span: span{p.Start, p.End}, CPUUse: *cmp.Or(p.Confined, p.Use), confined: p.Confined != nil,
			host: *p.Use, foreign: p.ForeignCPU,
		}
		if u.Stolen > 0 && rec.faulty("", p.Still, cpuFaults) {
			u.Stolen = 0 // the fault may be why
		}
		out = append(out, u)
	}
	return out
}

// mean averages usages over their time; the zero value if there are none.
func mean(all []usage) (m usage) {
	var sum float64
	for _, u := range all {
		d := float64(u.end - u.start)
		sum += d
		m.Testbed += d * u.Testbed
		m.Stolen += d * u.Stolen
		m.Idle += d * u.Idle
		m.host.Testbed += d * u.host.Testbed
		m.host.Idle += d * u.host.Idle
		m.foreign += d * u.foreign
		m.confined = m.confined || u.confined
	}
	if sum == 0 {
		return usage{}
	}
	m.span = span{all[0].start, all[len(all)-1].end}
	m.Testbed = m.Testbed / sum
	m.Stolen = m.Stolen / sum
	m.Idle = m.Idle / sum
	m.host.Testbed = m.host.Testbed / sum
	m.host.Idle = m.host.Idle / sum
	m.foreign = m.foreign / sum
	return m
}

// unsaturated reports whether all work on the host in spans, steal included, would have left idle time on a single
// CPU. No thread can then have been short of CPU time. It is false for a run that did not measure this.
func (rec *record) unsaturated(spans []span) bool {
	var parts []usage
	for _, h := range rec.bed.hosts {
		for _, u := range rec.usages(h) {
			if within(spans, u.start, u.end) > 0 {
				parts = append(parts, u)
			}
		}
	}
	cpus := float64(rec.manifest.Host.CPUs)
	return cpus > 0 && (1-mean(parts).host.Idle)*cpus < 1-minIdleCPU
}

// starvation returns the parts that overlap spans and in which the nodes were starved, in order.
func (rec *record) starvation(spans []span) (out []usage) {
	for _, u := range rec.index().starvation() {
		if 2*within(spans, u.start, u.end) >= min(u.end-u.start, spans[len(spans)-1].end-spans[0].start) {
			out = append(out, u)
		}
	}
	return out
}

// findStarvation returns all starved parts of the run. In a phase that was starved on average, every part counts.
func (rec *record) findStarvation() (out []usage) {
	for _, h := range rec.bed.hosts {
		parts := rec.usages(h)
		phase := mean(parts)
		for _, u := range parts {
			if !u.starved() && phase.starved() {
				u.CPUUse = phase.CPUUse
			} else if !u.starved() {
				continue
			}
			out = append(out, u)
		}
	}
	slices.SortFunc(out, func(a, b usage) int { return cmp.Compare(a.start, b.start) })
	return out
}

func spansOf(parts []usage) []span {
	var all []metric.Span
	for _, u := range parts {
		all = append(all, metric.Span{Start: u.start, End: u.end})
	}
	return united(all)
}

// overloadErrors are in the errors that a lack of CPU time can cause: timeouts and elections.
var overloadErrors = []string{"timeout", "timed out", "deadline", "no answer", "leader", "too many requests"}

// starvedOp reports whether an operation may have failed because of starvation in spans. A store
// that refuses an operation for a reason of its own is not excused.
func (rec *record) starvedOp(o *history.Op, spans []span) bool {
	if o.Outcome == history.OK {
		return false
	}
	if unsent(o) {
		return within(spans, o.Due, o.Return+1) > 0
	}
	took := o.Return - o.Call
	text := strings.ToLower(o.Error)
	timedOut := o.Outcome == history.Unknown && 2*took >= int64(rec.plan.Load.Timeout)
	return 2*within(spans, o.Call, o.Return+1) > took &&
		(timedOut || slices.ContainsFunc(overloadErrors, func(w string) bool { return strings.Contains(text, w) }))
}

// starvedShare returns the share of the chosen operations in s that starvation may have failed.
func (rec *record) starvedShare(s span, starved []span, of func(*history.Op) bool) float64 {
	all := 0
	failed := 0
	for o := range rec.during(s.start, s.end) {
		if of(o) && s.has(o.Call) {
			all++
			if rec.starvedOp(o, starved) {
				failed++
			}
		}
	}
	return float64(failed) / float64(max(all, 1))
}

// starvedWrites returns for how long of s the testbed starved the nodes, so that writes timed out.
func (rec *record) starvedWrites(s span) (sum int64) {
	starved := spansOf(rec.starvation([]span{s}))
	for _, part := range starved {
		part = span{max(part.start, s.start), min(part.end, s.end)}
		if rec.starvedShare(part, starved, func(o *history.Op) bool { return !o.Kind.IsRead() }) > 0.5 {
			sum += part.end - part.start
		}
	}
	return sum
}

// starvedBaseline finds a run whose load was too much for the host before any fault.
func (rec *record) starvedBaseline(phases []run.Phase) (noise, bool) {
	b, ok := phase(phases, "baseline")
	if !ok {
		return noise{}, false
	}
	return rec.starvedIn(span{b.Start, b.End}, "the baseline's operations")
}

// starvedProbe finds a fault that could not be verified while the load starved the nodes.
func (rec *record) starvedProbe(faults []run.Fault) (noise, bool) {
	for _, f := range faults {
		if f.Bit == run.BitYes || f.End <= f.Start {
			continue
		}
		// A probe compares with the time before the fault, and waits for its end to show.
		if n, ok := rec.starvedIn(span{f.Start - burst, f.End + burst}, "the operations around "+f.ID); ok {
			return n, true
		}
	}
	return noise{}, false
}

// starvedIn finds starvation by which many of the operations in s timed out; which names them.
func (rec *record) starvedIn(s span, which string) (noise, bool) {
	parts := rec.starvation([]span{s})
	if parts == nil {
		return noise{}, false
	}
	share := rec.starvedShare(s, spansOf(parts), func(*history.Op) bool { return true })
	n := starvedNoise(parts)
	n.why += fmt.Sprintf(", and %.0f %% of %s timed out", share*100, which)
	return n, share > maxStarvedOps
}

// starvedMiss finds starvation that may be why an expectation was missed. An open loop queues
// without bound on saturated CPUs, so all of that time is in doubt. A closed loop only slows down
// by the share that was taken from it.
func (j *judgement) starvedMiss(p expectation, v run.Verdict) (noise, bool) {
	if p.err != nil || v != run.Fail {
		return noise{}, false
	}
	own, base := expect.Periods(p.Sentence, j.numbersOf())
	closed := j.rec.plan.Load.Closed
	periods := own
	if closed { // it saturates the CPUs in every period
		periods = slices.Concat(own, base)
	} else if !wantsFast(p.Sentence) {
		periods = base
	}
	spans := united(periods)
	if spans == nil {
		return noise{}, false
	}
	parts := j.rec.starvation(spans)
	if parts == nil {
		return noise{}, false
	}
	starved := spansOf(parts)
	if !closed {
		starved = withBacklog(starved)
	}
	l := &lens{closed: closed, off: starved, shaken: starved}
	l.excused = func(o *history.Op) bool { return j.rec.starvedOp(o, starved) }
	if closed {
		l.off = nil
		for _, u := range parts {
			l.part = append(l.part, disturbance{span: u.span, share: u.loss()})
		}
	}
	if j.through(p, l) != v {
		return starvedNoise(parts), true
	}
	// An open loop's throughput is what was due, had it been served.
	return starvedNoise(parts), !closed && p.Metric.Name == "throughput" &&
		j.as(p, func(rec *record) { rec.served = starved }) != v
}

// withBacklog adds to each span the time to work off what queued in it; see [disturbance.tail].
func withBacklog(spans []span) []span {
	var all []metric.Span
	for _, s := range spans {
		all = append(all, metric.Span{Start: s.start, End: (&disturbance{span: s}).tail()})
	}
	return united(all)
}

// asServed yields operations, dropped ones too, as if those due in rec.served had been answered at once.
func (rec *record) asServed(from, to int64) iter.Seq[*history.Op] {
	return func(yield func(*history.Op) bool) {
		var o history.Op
		for _, t := range []*history.Table{rec.table, rec.dropped} {
			for recorded := range t.During(from, to) {
				o = *recorded
				starved := within(rec.served, o.Due, o.Due+1) > 0
				if starved && (o.Outcome == history.OK || rec.starvedOp(&o, rec.served)) {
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

// cpus names the CPUs whose time u breaks down.
func (u usage) cpus() string {
	if u.confined {
		return "the testbed's CPUs"
	}
	return "the CPUs"
}

func starvedNoise(parts []usage) noise {
	m := mean(parts)
	n := newNoise(testbedCPU, fromTo(m.span), m.span, m.taken(), maxTestbedCPU)
	n.why = fmt.Sprintf("%s were saturated for %s %s: brownout itself used %.0f %% of their time "+
		"and CPU steal was %.0f %% (limit %.0f %% together)", m.cpus(),
		quantity.Time(within(spansOf(parts), m.start, m.end)), n.Period, m.Testbed*100, m.Stolen*100, maxTestbedCPU*100)
	return n
}

// moreLoadAdvice is the remedy for operations that waited for a client in spans. More clients
// help only if there is CPU time for them.
func (rec *record) moreLoadAdvice(spans []span) string {
	if m, spare := rec.cpuHeadroom(spans); !spare {
		return fmt.Sprintf("use a lower rate, as %s were %.0f %% busy", m.cpus(), (1-m.Idle)*100)
	}
	return "use more clients or a lower rate"
}

// moreClientsWouldHelp reports whether operations waited for a full pool while the host had CPU time to spare.
func (rec *record) moreClientsWouldHelp() bool {
	waiting := rec.index().waiting()
	if (len(waiting) == 0 || rec.poolHadRoom(waiting)) && !rec.history.unsent && rec.dropped.Len() == 0 {
		return false
	}
	_, spare := rec.cpuHeadroom(waiting)
	return spare
}

// cpuHeadroom returns the use of the busier set of CPUs in spans, and whether that leaves room for more clients.
func (rec *record) cpuHeadroom(spans []span) (_ usage, spare bool) {
	var parts []usage
	for _, h := range rec.bed.hosts {
		for _, u := range rec.usages(h) {
			if within(spans, u.start, u.end) > 0 {
				parts = append(parts, u)
			}
		}
	}
	m := mean(parts)
	if m.host.Idle < m.Idle {
		m = usage{CPUUse: m.host}
	}
	return m, parts == nil || m.Idle >= spareCPU
}

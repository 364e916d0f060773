package judge

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/metric"
	"brownout/internal/history"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A disturbanceSource is the origin of a disturbance. If several sources could explain a verdict, the first in this
// order is reported.
type source int

const (
	ofNodes source = iota
	ofQuota
	ofLoad
	ofWire
	ofCPU
	ofDisk
	ofWatch
	sources
)

// A disturbance is a period in which something other than the plan's faults may have affected the clients.
type disturbance struct {
	span
	of    source
	why   string         // message that names what stalled, when and for how long
	share float64        // fraction of the CPU time that was lost; 0 for a complete stall
	cause run.NoiseCause // the host measurement, if the host is the source

	election int64 // how long the cluster took to elect a leader after nodes had stalled
}

func stallOf(of source, s run.Still, why string) disturbance {
	return disturbance{span: span{s.Start, s.End}, of: of, why: why}
}

// faultTimeSlack is how long, in ns, a fault may act before its start event or after its end event.
const slack = int64(300e6)

// Fault families that can explain why a node stalled.
var (
	stopFaults      = []string{"process", "memory", "power"}
	throttleFaults  = []string{"cpu", "memory", "neighbour"}
	partitionFaults = []string{"net", "process", "power"}
)

// findDisturbances returns the recorded stalls and slowdowns of the testbed, the host and the nodes that no planned
// fault explains, sorted by start.
func (rec *record) disturbances() []disturbance {
	if !rec.bed.byPeriod() {
		return nil
	}
	out := rec.nodeStalls()
	for _, s := range rec.bed.load.Still {
		out = append(out, stallOf(ofLoad, s, "the load generator stalled "+forAt(s)))
	}
	if w := rec.bed.wire; w != nil {
		for _, s := range w.Still {
			out = append(out, stallOf(ofWire, s, "the link emulator stalled "+forAt(s)))
		}
	}
	out = slices.Concat(out, rec.lostCPU(), rec.quotaStalls())
	for _, h := range rec.bed.hosts {
		for _, s := range h.DiskStill {
			if !rec.faulty("", s, writers) {
				d := stallOf(ofDisk, s, "the host's disk stalled "+forAt(s))
				d.cause = newNoise(diskStalled, fromTo(d.span), d.span, 1, 0).NoiseCause
				out = append(out, d)
			}
		}
	}
	slices.SortStableFunc(out, func(a, b disturbance) int { return cmp.Compare(a.start, b.start) })
	return out
}

// maxBurst is the longest CPU contention, in ns, that counts as a complete stall: in so short a time, other programs
// may have used all CPUs at once. Longer contention counts as a slowdown by its share of the CPU time. The same
// duration is the tolerance for effects that lag behind a fault or an OOM kill.
const burst = int64(1e9)

// cpuDisturbances returns the periods in which other programs or the hypervisor took too much of the host's CPU time.
// Adjacent periods that together last about maxBurst or less count as complete stalls.
func (rec *record) lostCPU() (out []disturbance) {
	var parts []disturbance
	for _, h := range rec.bed.hosts {
		for _, p := range h.Parts {
			s := span{p.Start, p.End}
			var n noise
			switch {
			case p.ForeignCPU > maxForeignCPU:
				n = newNoise(foreignCPU, fromTo(s), s, p.ForeignCPU, maxForeignCPU)
			case p.StolenCPU > maxStolenCPU && !rec.faulty("", p.Still, cpuFaults):
				n = newNoise(stolenCPU, fromTo(s), s, p.StolenCPU, maxStolenCPU)
			default:
				continue
			}
			why := n.exceeding(forAt(p.Still), "limit").why
			parts = append(parts, disturbance{span: s, of: ofCPU, why: why, share: n.Share, cause: n.NoiseCause})
		}
	}
	for len(parts) > 0 {
		n := 1
		for n < len(parts) && parts[n].start-parts[n-1].end < burst/10 {
			n++
		}
		if parts[n-1].end-parts[0].start <= burst+burst/10 {
			for i := range n {
				parts[i].share = 0
			}
		}
		out = append(out, parts[:n]...)
		parts = parts[n:]
	}
	return out
}

// nodeStalls returns the stalls of nodes that no fault explains. Nodes that stalled together are merged into one
// disturbance.
func (rec *record) nodeStalls() (out []disturbance) {
	type group struct {
		nodes []string
		run.StoodData
	}
	var groups []group
	for _, n := range rec.bed.stood {
		if n.How == run.NodeDown {
			continue // an unexpected exit is judged separately
		}
		families := map[run.Standstill][]string{
			run.NodeStopped: stopFaults, run.NodeFrozen: stopFaults, run.NodeThrottled: throttleFaults,
			run.NodeUnreachable: partitionFaults, run.NodesUnwatched: cpuFaults,
		}[n.How]
		if rec.faulty(n.node, n.Still, families) {
			continue
		}
		if n.How == run.NodesUnwatched {
			why := "brownout itself stalled " + forAt(n.Still) + " and could not monitor the nodes"
			out = append(out, stallOf(ofWatch, n.Still, why))
			continue
		}
		i := slices.IndexFunc(groups, func(g group) bool {
			return g.How == n.How && min(g.End, n.End)-max(g.Start, n.Start) > (max(g.End, n.End)-min(g.Start, n.Start))/2 && !slices.Contains(g.nodes, n.node)
		})
		if i < 0 {
			groups = append(groups, group{[]string{n.node}, n.StoodData})
			continue
		}
		g := &groups[i]
		g.nodes = append(g.nodes, n.node)
		g.Start = min(g.Start, n.Start)
		g.End = max(g.End, n.End)
	}
	for _, g := range groups {
		slices.Sort(g.nodes)
		d := stallOf(ofNodes, g.Still, fmt.Sprintf("%s %s %s, not by a planned fault",
			list(g.nodes), standstill(g.How, len(g.nodes) > 1), forAt(g.Still)))
		d.election = rec.electionAfter(g.End)
		out = append(out, d)
	}
	return out
}

// electionTimeAfter returns the time from the end of a stall to the last leader election that the stall can explain.
func (rec *record) electionAfter(end int64) (took int64) {
	for _, e := range rec.events {
		if e.Type == run.LeaderChanged && e.Node != "" && e.T < end+int64(hangAfter) {
			took = max(took, e.T-end)
		}
	}
	return took
}

func standstill(how run.Standstill, many bool) string {
	be := "was"
	if many {
		be = "were"
	}
	switch how {
	case run.NodeThrottled:
		return be + " throttled by a CPU quota"
	case run.NodeUnreachable:
		return be + " unreachable"
	}
	return be + " " + string(how)
}

// joinWithAnd joins words as "a", "a and b" or "a, b and c".
func list(words []string) string {
	if n := len(words); n > 1 {
		return strings.Join(words[:n-1], ", ") + " and " + words[n-1]
	}
	return strings.Join(words, "")
}

func forAt(s run.Still) string {
	return fmt.Sprintf("for %s at %s", quantity.Time(s.End-s.Start), quantity.At(s.Start))
}

// A correction estimates the metrics of a run as if certain disturbances had not occurred. Operations that were in
// flight during a disturbance are shortened by the overlap and count as successful. The undisturbed value lies between
// the corrected and the measured value, so a verdict on which both agree is certain.
type lens struct {
	off    []span        // complete stalls, subtracted in full; sorted and disjoint
	part   []disturbance // only their share of the time is subtracted; sorted and disjoint
	quota  []disturbance // like slowdowns, but one operation may have absorbed all the lost time
	moves  []span        // periods in which a node stall may have caused a leader change
	shaken []span        // periods in which another disturbance may have caused one
	closed bool          // the load was a closed loop, so it sent nothing during the lost time

	// selects the failures that count as successes; if nil, all that overlap a disturbance
	excused func(*history.Op) bool
}

// backlogEnd returns the time by which the backlog of a stall is assumed to have drained, which may take as long as the
// stall itself. A partial loss of CPU time only slows operations down and leaves no backlog.
func (d *disturbance) tail() int64 {
	if d.share > 0 {
		return d.end
	}
	resumed := d.end + d.election
	return resumed + (resumed - d.start)
}

// newCorrection returns the correction for ds, which must be sorted by start.
func newLens(ds []disturbance, closed bool) *lens {
	l := &lens{closed: closed}
	var off, moves, shaken []metric.Span
	for _, d := range ds {
		switch {
		case d.of == ofQuota:
			l.quota = append(l.quota, d)
		case d.share > 0:
			l.part = append(l.part, d)
		default:
			off = append(off, metric.Span{Start: d.start, End: d.tail()})
		}
		election := metric.Span{Start: d.start, End: d.end + int64(hangAfter)}
		switch d.of {
		case ofLoad:
		case ofNodes:
			moves = append(moves, election)
		default:
			shaken = append(shaken, election)
		}
	}
	l.off = united(off)
	l.moves = united(moves)
	l.shaken = united(shaken)
	return l
}

// mergeSpans returns sorted, disjoint spans that cover the same time as spans.
func united(spans []metric.Span) (out []span) {
	for _, s := range metric.Union(spans) {
		out = append(out, span{s.Start, s.End})
	}
	return out
}

// overlapWith returns how much of [start, end) lies in spans, which must be sorted and disjoint.
func within(spans []span, start, end int64) (sum int64) {
	i, _ := slices.BinarySearchFunc(spans, start, func(s span, t int64) int { return cmp.Compare(s.end, t) })
	for ; i < len(spans) && spans[i].start < end; i++ {
		sum += max(0, min(spans[i].end, end)-max(spans[i].start, start))
	}
	return sum
}

// lostTime returns how much of [start, end) may have been lost to the disturbances.
func (l *lens) lost(start, end int64) int64 {
	sum := float64(within(l.off, start, end))
	i, _ := slices.BinarySearchFunc(l.part, start, func(d disturbance, t int64) int { return cmp.Compare(d.end, t) })
	for ; i < len(l.part) && l.part[i].start < end; i++ {
		sum += l.part[i].share * float64(max(0, min(l.part[i].end, end)-max(l.part[i].start, start)))
	}
	i, _ = slices.BinarySearchFunc(l.quota, start, func(d disturbance, t int64) int { return cmp.Compare(d.end, t) })
	for ; i < len(l.quota) && l.quota[i].start < end; i++ {
		d := &l.quota[i]
		sum += min(d.share*float64(d.end-d.start), float64(min(d.end, end)-max(d.start, start)))
	}
	return min(int64(sum), end-start)
}

// returnTime returns the corrected return time of an operation. A nil correction changes nothing.
func (l *lens) returned(o *history.Op) int64 {
	if l == nil {
		return o.Return
	}
	return o.Return - l.lost(o.Due, o.Return)
}

// callTime returns the corrected call time of an operation. A nil correction changes nothing.
func (l *lens) called(o *history.Op) int64 {
	if l == nil {
		return o.Call
	}
	return o.Call - l.lost(o.Due, o.Call)
}

// outcome returns the corrected outcome of an operation. A nil correction changes nothing.
func (l *lens) outcome(o *history.Op) history.Outcome {
	switch {
	case l == nil || o.Outcome == history.OK:
	case l.excused != nil && l.excused(o), l.excused == nil && l.lost(o.Due, max(o.Return, o.Due+10)) > 0:
		return history.OK
	}
	return o.Outcome
}

// explainsLeaderChange reports whether a disturbance may have caused the leader change at t. A change that a fault
// explains, such as by killing the leader, is not attributed to a slow host.
func (l *lens) moved(t int64, explained func() bool) bool {
	return l != nil && (within(l.moves, t, t+1) > 0 || within(l.shaken, t, t+1) > 0 && !explained())
}

// measurableTime returns the time in spans that counts toward a rate. For a closed loop, it excludes the lost time.
func (l *lens) length(spans []metric.Span) (ns int64) {
	for _, s := range spans {
		ns += s.End - s.Start
		if l != nil && l.closed {
			ns -= l.lost(s.Start, s.End)
		}
	}
	return ns
}

// decisiveDisturbance returns a disturbance that may have changed the verdict v of an expectation, or the zero value if
// there is none. Disturbances outside the expectation's periods do not count, nor do those too short to move its value
// past the limit.
func (j *judgement) shaken(p expectation, v run.Verdict) disturbance {
	all := j.rec.index().disturbances()
	if p.err != nil || len(all) == 0 {
		return disturbance{}
	}
	own, base := expect.Periods(p.Sentence, j.numbersOf())
	touching := func(spans []metric.Span) []disturbance {
		l := united(spans)
		return slices.DeleteFunc(slices.Clone(all), func(d disturbance) bool { return within(l, d.start, d.tail()) == 0 })
	}
	turned := func(ds []disturbance) bool {
		return len(ds) > 0 && j.through(p, newLens(ds, j.rec.plan.Load.Closed)) != v
	}
	inOwn := touching(own)
	inBase := touching(base)
	for _, side := range [][]disturbance{inOwn, inBase, touching(slices.Concat(own, base))} {
		if !turned(side) {
			continue
		}
		for of := range sources {
			if only := slices.DeleteFunc(slices.Clone(side), func(d disturbance) bool { return d.of != of }); turned(only) {
				return worst(only)
			}
		}
		return worst(side)
	}
	return disturbance{}
}

func longest(ds []disturbance) disturbance {
	return slices.MaxFunc(ds, func(a, b disturbance) int { return cmp.Compare(a.end-a.start, b.end-b.start) })
}

// summarizeDisturbances returns the longest of ds, and adds the number of the others and the total duration to its
// message.
func worst(ds []disturbance) disturbance {
	d := longest(ds)
	if len(ds) == 1 {
		return d
	}
	sum := int64(0)
	for _, d := range ds {
		sum += d.end - d.start
	}
	d.why += fmt.Sprintf(" (and %d shorter disturbances, %s in total)", len(ds)-1, quantity.Time(sum))
	return d
}

// verdictWithCorrection returns the verdict of an expectation after applying a correction to the run.
func (j *judgement) through(p expectation, l *lens) run.Verdict {
	return j.as(p, func(rec *record) { rec.lens = l })
}

// verdictWithChange returns the verdict of an expectation on a copy of the record that change has modified.
func (j *judgement) as(p expectation, change func(*record)) run.Verdict {
	rec := *j.rec
	res := *j.res
	change(&rec)
	if p.err == nil && p.Metric.Name == "time_to_recover" {
		res.Faults = rec.faults(res.Phases)
	}
	e, _ := (&judgement{rec: &rec, res: &res}).evaluate(p)
	return e.Verdict
}

// reasonFor returns the reason code for a disturbance from the given source.
func kindOf(of source) run.Reason {
	switch of {
	case ofNodes:
		return run.NodesStood
	case ofCPU, ofDisk, ofQuota:
		return run.HostBusy
	}
	return run.TestbedLate
}

// excuseIfDisturbed makes an expectation inconclusive if the host or the testbed may have changed its verdict during
// its periods, and reports whether it did so.
func (j *judgement) disturbed(p expectation, e *run.Expectation) bool {
	markHost := func(n noise) {
		n.Expectation = e.Text
		n.mark(&j.res.Host)
	}
	markLoad := func(why string) {
		j.res.Load.Verdict = loadStarved
		j.res.Load.Why = cmp.Or(j.res.Load.Why, why)
	}
	// Check the outer CPU quota first, because throttling also makes the clients busy and the load generator late.
	if p.err == nil && e.Verdict == run.Fail {
		own, _ := expect.Periods(p.Sentence, j.numbersOf())
		if n, ok := j.rec.throttled(united(own), busyThrottled); ok && wantsFast(p.Sentence) {
			markHost(n)
			doubtful(e, finding{run.HostBusy, n.why})
			return true
		}
	}
	if n, ok := j.starvedMiss(p, e.Verdict); ok {
		markHost(n)
		markLoad(n.why)
		doubtful(e, finding{run.TestbedLate, "testbed starved: " + n.why})
		return true
	}
	queued := cmp.Or(j.fewClients(p, e.Verdict), j.notSent(p, e.Verdict), j.missedByOwnQueue(p, e.Verdict))
	if queued != "" {
		doubtful(e, finding{run.LoadNotSent, queued})
		return true
	}
	if why := j.toolWasDown(p, e.Verdict); why != "" {
		doubtful(e, finding{run.NoPercentiles, why})
		return true
	}
	d := j.shaken(p, e.Verdict)
	if p.err == nil && d.why == "" && e.Verdict == run.Fail {
		slow, base := expect.Periods(p.Sentence, j.numbersOf())
		if !wantsFast(p.Sentence) {
			slow = base
		}
		// Contention adds latency at any load. It causes errors only through an overload, or through a stall, which
		// decisiveDisturbance finds.
		harmless := p.countsErrors() && j.rec.unsaturated(united(slow))
		if n, ok := j.rec.crowded(united(slow)); ok && !harmless {
			d = disturbance{of: ofCPU, why: n.why, cause: n.NoiseCause}
		}
	}
	if d.why == "" {
		return false
	}
	switch d.of {
	case ofLoad:
		markLoad(d.why)
	case ofCPU, ofDisk, ofQuota:
		markHost(noise{d.cause, d.why})
	}
	doubtful(e, finding{kindOf(d.of), d.why})
	return true
}

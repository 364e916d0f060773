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

// A source is what a disturbance came from, in the order in which reasons are given.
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

// A disturbance is a time in which something other than the plan's faults may have
// changed what clients saw.
type disturbance struct {
	span
	of    source
	why   string         // what stood still, for how long and since when
	share float64        // of the CPU time that was lost; 0 where all stood still
	cause run.NoiseCause // of those of the host

	election int64 // how long the cluster took to elect a leader after nodes had stalled
}

func stallOf(of source, s run.Still, why string) disturbance {
	return disturbance{span: span{s.Start, s.End}, of: of, why: why}
}

// slack is by how much a fault may begin before, or end after, the times of its events.
const slack = int64(300e6)

// Families of faults that explain why a node stood still.
var (
	stopFaults      = []string{"process", "memory", "power"}
	throttleFaults  = []string{"cpu", "memory", "neighbour"}
	partitionFaults = []string{"net", "process", "power"}
)

// disturbances returns what the testbed recorded of itself, the host and the nodes
// that no fault of the plan explains, in the order of time.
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

// burst is how long others may have the CPUs for it to count as a standstill: in so
// short a time they may have had all of them at once. What goes on for longer slows
// everything down by its share.
const burst = int64(1e9)

// lostCPU returns the parts of the run in which others had too much of the host's
// CPU time, those of a burst as one.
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

// nodeStalls returns when nodes stood still for another reason than a fault, those
// that did so together as one.
func (rec *record) nodeStalls() (out []disturbance) {
	type group struct {
		nodes []string
		run.StoodData
	}
	var groups []group
	for _, n := range rec.bed.stood {
		if n.How == run.NodeDown {
			continue // a program that ends by itself is judged as such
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

// electionAfter returns how long after the end of a stall the last leader was elected that the stall can explain.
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

// list is "a", "a and b" or "a, b and c".
func list(words []string) string {
	if n := len(words); n > 1 {
		return strings.Join(words[:n-1], ", ") + " and " + words[n-1]
	}
	return strings.Join(words, "")
}

func forAt(s run.Still) string {
	return fmt.Sprintf("for %s at %s", quantity.Time(s.End-s.Start), quantity.At(s.Start))
}

// A lens shows a run as it may have been without some disturbances: what was open
// then took as much less time as they lasted, and did not fail. What really would
// have been lies between that and what was measured, so that a verdict which both
// give is certain.
type lens struct {
	off    []span        // times that are taken off, in order and apart
	part   []disturbance // of which only their share is; apart and in order
	quota  []disturbance // the same, but a single operation may have met all of that share
	moves  []span        // in which leaders may have changed because a node stood still,
	shaken []span        // or because of anything else
	closed bool          // the load was a closed loop: what was not sent meanwhile is missing

	excused func(*history.Op) bool // the failures that are taken off; nil: all that met a disturbance
}

// tail is when what had waited for the end of a standstill was worked off: it may
// take as long again. Parts of the CPU time slow down, and hold nothing back.
func (d *disturbance) tail() int64 {
	if d.share > 0 {
		return d.end
	}
	resumed := d.end + d.election
	return resumed + (resumed - d.start)
}

// newLens takes disturbances off. They are in the order of time.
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

func united(spans []metric.Span) (out []span) {
	for _, s := range metric.Union(spans) {
		out = append(out, span{s.Start, s.End})
	}
	return out
}

// within returns how much of [start, end) is in spans, which are in order and apart.
func within(spans []span, start, end int64) (sum int64) {
	i, _ := slices.BinarySearchFunc(spans, start, func(s span, t int64) int { return cmp.Compare(s.end, t) })
	for ; i < len(spans) && spans[i].start < end; i++ {
		sum += max(0, min(spans[i].end, end)-max(spans[i].start, start))
	}
	return sum
}

// lost returns how much of [start, end) the disturbances may have taken.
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

// returned is when an operation had its answer, as far as the lens shows it.
func (l *lens) returned(o *history.Op) int64 {
	if l == nil {
		return o.Return
	}
	return o.Return - l.lost(o.Due, o.Return)
}

// called is when it was sent.
func (l *lens) called(o *history.Op) int64 {
	if l == nil {
		return o.Call
	}
	return o.Call - l.lost(o.Due, o.Call)
}

// outcome is how an operation ended.
func (l *lens) outcome(o *history.Op) history.Outcome {
	switch {
	case l == nil || o.Outcome == history.OK:
	case l.excused != nil && l.excused(o), l.excused == nil && l.lost(o.Due, max(o.Return, o.Due+10)) > 0:
		return history.OK
	}
	return o.Outcome
}

// moved reports whether a change of leaders may have come from a disturbance. One
// that a fault explains, as the leader's death, needs no slow host.
func (l *lens) moved(t int64, explained func() bool) bool {
	return l != nil && (within(l.moves, t, t+1) > 0 || within(l.shaken, t, t+1) > 0 && !explained())
}

// length is how much time of spans there is to count operations in.
func (l *lens) length(spans []metric.Span) (ns int64) {
	for _, s := range spans {
		ns += s.End - s.Start
		if l != nil && l.closed {
			ns -= l.lost(s.Start, s.End)
		}
	}
	return ns
}

// shaken says which disturbance may have turned the verdict of an expectation that
// passed or failed, and where it came from; empty if none could. What happened
// outside of the times that the expectation is about cannot, nor can what was too
// short to move its number past the limit.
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

// worst returns the longest of some disturbances, with a word on how many there were.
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

// through gives the verdict of an expectation as a lens shows the run.
func (j *judgement) through(p expectation, l *lens) run.Verdict {
	return j.as(p, func(rec *record) { rec.lens = l })
}

// as gives the verdict of an expectation if the record were another one.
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

// kindOf says what kind of reason a disturbance is.
func kindOf(of source) run.Reason {
	switch of {
	case ofNodes:
		return run.NodesStood
	case ofCPU, ofDisk, ofQuota:
		return run.HostBusy
	}
	return run.TestbedLate
}

// disturbed makes an expectation inconclusive whose verdict the host or the testbed
// may have turned in the times that it is about, and reports whether it did.
func (j *judgement) disturbed(p expectation, e *run.Expectation) bool {
	markHost := func(n noise) {
		n.Expectation = e.Text
		n.mark(&j.res.Host)
	}
	markLoad := func(why string) {
		j.res.Load.Verdict = loadStarved
		j.res.Load.Why = cmp.Or(j.res.Load.Why, why)
	}
	if p.err == nil && e.Verdict == run.Fail { // first, because it also makes clients busy and the generator late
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
		// Contention adds latency at any load, but errors only by a stall, which shaken finds, or by an overload.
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

package judge

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"strings"

	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/metric"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A disturbanceSource is the origin of a disturbance. If several sources could explain a verdict, the first in this
// order is reported.
type disturbanceSource int

const (
	sourceNodes disturbanceSource = iota
	sourceQuota
	sourceLoadGenerator
	sourceLinkEmulator
	sourceHostCPU
	sourceHostDisk
	// sourceSupervisor is the part of brownout that monitors the nodes.
	sourceSupervisor
	numSources
)

// A disturbance is a period in which something other than the plan's faults may have affected the clients.
type disturbance struct {
	run.Span
	source       disturbanceSource
	why          string         // message that names what stalled, when and for how long
	lostCPUShare float64        // fraction of the CPU time that was lost; 0 for a complete stall
	cause        run.NoiseCause // the measurement that showed the disturbance; set only if the host is the source

	electionTime int64 // how long the cluster took to elect a leader after nodes had stalled
}

func newStallDisturbance(source disturbanceSource, s run.Span, why string) disturbance {
	return disturbance{Span: run.Span{Start: s.Start, End: s.End}, source: source, why: why}
}

// faultTimeSlackNanos is how long, in ns, a fault may act before its start event or after its end event.
const faultTimeSlackNanos = int64(300e6)

// stallCauses holds, for each kind of stall, the effects of a fault that can explain it.
var stallCauses = map[run.StallKind]plan.Effects{
	run.NodeStopped:       plan.EndsProcess | plan.StallsProcess,
	run.NodeFrozen:        plan.EndsProcess | plan.StallsProcess,
	run.NodeThrottled:     plan.StarvesProcess,
	run.NodeUnreachable:   plan.EndsProcess | plan.AltersPackets,
	run.SupervisorStalled: plan.LoadsHostCPU,
}

// findDisturbances returns the recorded stalls and slowdowns of the testbed, the host and the nodes that no planned
// fault explains, sorted by start.
func (rec *record) findDisturbances() []disturbance {
	if !rec.testbed.hasStallTimes() {
		return nil
	}
	out := rec.nodeStalls()
	for _, s := range rec.testbed.load.Stalls {
		out = append(out, newStallDisturbance(sourceLoadGenerator, s,
			"the load generator stalled "+durationAndStartText(s)))
	}
	if w := rec.testbed.linkEmulator; w != nil {
		for _, s := range w.Stalls {
			out = append(out, newStallDisturbance(sourceLinkEmulator, s,
				"the link emulator stalled "+durationAndStartText(s)))
		}
		// An operation that spent all its time on the network lost the same share of its time as the packets.
		for _, s := range w.Saturations {
			out = append(out, disturbance{
				Span: s.Span, source: sourceLinkEmulator, lostCPUShare: s.LateShare,
				why: "the link emulator was saturated " + durationAndStartText(s.Span),
			})
		}
	}
	out = slices.Concat(out, rec.cpuDisturbances(), rec.quotaStalls())
	for _, h := range rec.testbed.hostPhases {
		for _, s := range h.DiskStalls {
			if !rec.isFaultActive("", s, plan.LoadsHostDisk) {
				d := newStallDisturbance(sourceHostDisk, s, "the host's disk stalled "+durationAndStartText(s))
				d.cause = newNoiseMeasurement(diskStalledMetric, spanText(d.Span), d.Span, 1, 0).NoiseCause
				out = append(out, d)
			}
		}
	}
	slices.SortStableFunc(out, func(a, b disturbance) int { return cmp.Compare(a.Start, b.Start) })
	return out
}

// maxCPUBurstNanos is the longest CPU contention, in ns, that counts as a complete stall, because other programs may
// have used all CPUs at once for such a short time. Longer contention counts as a slowdown in proportion to the CPU
// time that it took. The same duration is used as the tolerance for effects that occur shortly after a fault or an OOM
// kill.
const maxCPUBurstNanos = int64(1e9)

// cpuDisturbances returns the periods in which other programs or the hypervisor took too much of the host's CPU time.
// Adjacent periods that together last about maxCPUBurstNanos or less count as complete stalls.
func (rec *record) cpuDisturbances() (out []disturbance) {
	var parts []disturbance
	for _, h := range rec.testbed.hostPhases {
		for _, p := range h.CPUIntervals {
			s := run.Span{Start: p.Start, End: p.End}
			var n noiseMeasurement
			switch {
			case p.ForeignCPU > maxOtherProgramsCPUShare:
				n = newNoiseMeasurement(otherProgramsCPUMetric, spanText(s), s, p.ForeignCPU, maxOtherProgramsCPUShare)
			case p.StolenCPU > maxStolenCPUShare && !rec.isFaultActive("", p.Span, plan.LoadsHostCPU):
				n = newNoiseMeasurement(stolenCPUMetric, spanText(s), s, p.StolenCPU, maxStolenCPUShare)
			default:
				continue
			}
			why := n.withLimitMessage(durationAndStartText(p.Span), "limit").why
			parts = append(parts, disturbance{
				Span: s, source: sourceHostCPU, why: why, lostCPUShare: n.Share,
				cause: n.NoiseCause,
			})
		}
	}
	for len(parts) > 0 {
		n := 1
		for n < len(parts) && parts[n].Start-parts[n-1].End < maxCPUBurstNanos/10 {
			n++
		}
		if parts[n-1].End-parts[0].Start <= maxCPUBurstNanos+maxCPUBurstNanos/10 {
			for i := range n {
				parts[i].lostCPUShare = 0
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
		run.StallData
	}
	var groups []group
	for _, n := range rec.testbed.nodeStalls {
		if n.Kind == run.NodeDown {
			continue // an unexpected exit is judged separately
		}
		if rec.isFaultActive(n.node, n.Span, stallCauses[n.Kind]) {
			continue
		}
		if n.Kind == run.SupervisorStalled {
			why := "brownout itself stalled " + durationAndStartText(n.Span) + " and could not monitor the nodes"
			out = append(out, newStallDisturbance(sourceSupervisor, n.Span, why))
			continue
		}
		i := slices.IndexFunc(groups, func(g group) bool {
			return g.Kind == n.Kind && min(g.End, n.End)-max(g.Start,
				n.Start) > (max(g.End, n.End)-min(g.Start, n.Start))/2 && !slices.Contains(g.nodes, n.node)
		})
		if i < 0 {
			groups = append(groups, group{[]string{n.node}, n.StallData})
			continue
		}
		g := &groups[i]
		g.nodes = append(g.nodes, n.node)
		g.Start = min(g.Start, n.Start)
		g.End = max(g.End, n.End)
	}
	for _, g := range groups {
		slices.Sort(g.nodes)
		d := newStallDisturbance(sourceNodes, g.Span, fmt.Sprintf("%s %s %s, not by a planned fault",
			joinWithAnd(g.nodes), describeStall(g.Kind, len(g.nodes) > 1), durationAndStartText(g.Span)))
		d.electionTime = rec.electionTimeAfter(g.End)
		out = append(out, d)
	}
	return out
}

// electionTimeAfter returns the time from the end of a stall to the last leader election that the stall can explain.
func (rec *record) electionTimeAfter(end int64) (took int64) {
	for _, e := range rec.events {
		if e.Type == run.LeaderChanged && e.Node != "" && e.T < end+int64(hangThreshold) {
			took = max(took, e.T-end)
		}
	}
	return took
}

func describeStall(how run.StallKind, plural bool) string {
	verb := "was"
	if plural {
		verb = "were"
	}
	switch how {
	case run.NodeThrottled:
		return verb + " throttled by a CPU quota"
	case run.NodeUnreachable:
		return verb + " unreachable"
	}
	return verb + " " + string(how)
}

// joinWithAnd joins words as "a", "a and b" or "a, b and c".
func joinWithAnd(words []string) string {
	if n := len(words); n > 1 {
		return strings.Join(words[:n-1], ", ") + " and " + words[n-1]
	}
	return strings.Join(words, "")
}

func durationAndStartText(s run.Span) string {
	return fmt.Sprintf("for %s at %s", quantity.Time(s.End-s.Start), quantity.TimeOffset(s.Start))
}

// A correction estimates the metrics of a run as if certain disturbances had not occurred. An operation that was in
// flight during a disturbance is shortened by the overlap, and counts as successful. The undisturbed value of a metric
// lies between the corrected and the measured value, so a verdict is certain if both values lead to it.
type correction struct {
	// stalls holds the complete stalls, sorted and disjoint. Their whole length is subtracted from latencies.
	stalls []run.Span
	// slowdowns holds the periods of partial CPU loss, sorted and disjoint. Only the lost fraction of their length is
	// subtracted from latencies.
	slowdowns []disturbance
	// saturations holds the slowdowns of the link emulator, which may overlap those of the host.
	saturations []disturbance
	// throttledPeriods holds the periods in which a CPU quota throttled brownout. Throttling comes in bursts, so one
	// operation may have been delayed by all the time that such a period lost.
	throttledPeriods []disturbance
	// afterNodeStalls holds the periods in which a node stall may have caused a leader change.
	afterNodeStalls []run.Span
	// afterOtherDisturbances holds the periods in which any other disturbance may have caused a leader change.
	afterOtherDisturbances []run.Span
	closedLoop             bool // whether the load was a closed loop, which sends nothing while it is stalled

	// excusesFailure reports whether a failed operation counts as successful. If it is nil, every failed operation that
	// overlaps a disturbance counts as successful.
	excusesFailure func(*history.Op) bool
}

// backlogEnd returns the time by which the backlog of a stall is assumed to have drained, which may take as long as the
// stall itself. A partial loss of CPU time only slows operations down and leaves no backlog.
func (d *disturbance) backlogEnd() int64 {
	if d.lostCPUShare > 0 {
		return d.End
	}
	resumed := d.End + d.electionTime
	return resumed + (resumed - d.Start)
}

// newCorrection returns the correction for ds, which must be sorted by start.
func newCorrection(ds []disturbance, closedLoop bool) *correction {
	c := &correction{closedLoop: closedLoop}
	var stalls, afterNodeStalls, afterOthers []run.Span
	for _, d := range ds {
		switch {
		case d.source == sourceQuota:
			c.throttledPeriods = append(c.throttledPeriods, d)
		case d.source == sourceLinkEmulator && d.lostCPUShare > 0:
			c.saturations = append(c.saturations, d)
			continue // packets that are late enough to cause an election are also recorded as a stall
		case d.lostCPUShare > 0:
			c.slowdowns = append(c.slowdowns, d)
		default:
			stalls = append(stalls, run.Span{Start: d.Start, End: d.backlogEnd()})
		}
		election := run.Span{Start: d.Start, End: d.End + int64(hangThreshold)}
		switch d.source {
		case sourceLoadGenerator:
		case sourceNodes:
			afterNodeStalls = append(afterNodeStalls, election)
		default:
			afterOthers = append(afterOthers, election)
		}
	}
	c.stalls = mergeSpans(stalls)
	c.afterNodeStalls = mergeSpans(afterNodeStalls)
	c.afterOtherDisturbances = mergeSpans(afterOthers)
	return c
}

// mergeSpans returns sorted, disjoint spans that cover the same time as spans.
func mergeSpans(spans []run.Span) (out []run.Span) {
	for _, s := range metric.Union(spans) {
		out = append(out, run.Span{Start: s.Start, End: s.End})
	}
	return out
}

// overlapWith returns how much of [start, end) lies in spans, which must be sorted and disjoint.
func overlapWith(spans []run.Span, start, end int64) (sum int64) {
	i := sort.Search(len(spans), func(i int) bool { return spans[i].End >= start })
	for ; i < len(spans) && spans[i].Start < end; i++ {
		sum += max(0, min(spans[i].End, end)-max(spans[i].Start, start))
	}
	return sum
}

// lostTime returns how much of [start, end) may have been lost to the disturbances.
func (c *correction) lostTime(start, end int64) int64 {
	sum := float64(overlapWith(c.stalls, start, end))
	sum += timeLostTo(c.slowdowns, start, end) + timeLostTo(c.saturations, start, end)
	i := sort.Search(len(c.throttledPeriods), func(i int) bool { return c.throttledPeriods[i].End >= start })
	for ; i < len(c.throttledPeriods) && c.throttledPeriods[i].Start < end; i++ {
		d := &c.throttledPeriods[i]
		sum += min(d.lostCPUShare*float64(d.End-d.Start), float64(min(d.End, end)-max(d.Start, start)))
	}
	return min(int64(sum), end-start)
}

// timeLostTo returns how much of [start, end) was lost to slowdowns, which must be sorted and disjoint.
func timeLostTo(slowdowns []disturbance, start, end int64) (sum float64) {
	i := sort.Search(len(slowdowns), func(i int) bool { return slowdowns[i].End >= start })
	for ; i < len(slowdowns) && slowdowns[i].Start < end; i++ {
		d := &slowdowns[i]
		sum += d.lostCPUShare * float64(max(0, min(d.End, end)-max(d.Start, start)))
	}
	return sum
}

// returnTime returns the corrected return time of an operation. A nil correction changes nothing.
func (c *correction) returnTime(o *history.Op) int64 {
	if c == nil {
		return o.Return
	}
	return o.Return - c.lostTime(o.Due, o.Return)
}

// callTime returns the corrected call time of an operation. A nil correction changes nothing.
func (c *correction) callTime(o *history.Op) int64 {
	if c == nil {
		return o.Call
	}
	return o.Call - c.lostTime(o.Due, o.Call)
}

// outcome returns the corrected outcome of an operation. A nil correction changes nothing.
func (c *correction) outcome(o *history.Op) history.Outcome {
	switch {
	case c == nil || o.Outcome == history.OK:
	case c.excusesFailure != nil && c.excusesFailure(o), c.excusesFailure == nil &&
		c.lostTime(o.Due, max(o.Return, o.Due+10)) > 0:
		return history.OK
	}
	return o.Outcome
}

// explainsLeaderChange reports whether a disturbance may have caused the leader change at t. A change that a fault
// explains, such as by killing the leader, is not attributed to a slow host.
func (c *correction) explainsLeaderChange(t int64, explainedByFault func() bool) bool {
	return c != nil && (overlapWith(c.afterNodeStalls, t, t+1) > 0 ||
		(overlapWith(c.afterOtherDisturbances, t, t+1) > 0 && !explainedByFault()))
}

// measurableTime returns the time by which a count in spans is divided to give a rate. For a closed loop, it excludes
// the time that was lost to disturbances.
func (c *correction) measurableTime(spans []run.Span) (ns int64) {
	for _, s := range spans {
		ns += s.End - s.Start
		if c != nil && c.closedLoop {
			ns -= c.lostTime(s.Start, s.End)
		}
	}
	return ns
}

// findDecisiveDisturbance returns a disturbance that may have changed the verdict v of an expectation, or the zero
// value if there is none. A disturbance does not count if it lies outside the expectation's periods, or if it is too
// short to move the measured value past the limit.
func (j *judgement) findDecisiveDisturbance(p expectation, v run.Verdict) disturbance {
	all := j.rec.index().disturbances()
	if p.err != nil || len(all) == 0 {
		return disturbance{}
	}
	own, base := expect.MeasuredPeriods(p.Expression, j.metricSource())
	overlapping := func(spans []run.Span) []disturbance {
		merged := mergeSpans(spans)
		return slices.DeleteFunc(slices.Clone(all),
			func(d disturbance) bool { return overlapWith(merged, d.Start, d.backlogEnd()) == 0 })
	}

	// The sets of candidates are often equal, and each evaluation reads the period's operations again.
	var tried [][]disturbance
	var changed []bool
	changesVerdict := func(ds []disturbance) bool {
		if i := slices.IndexFunc(tried, func(other []disturbance) bool { return slices.Equal(other, ds) }); i >= 0 {
			return changed[i]
		}
		changes := len(ds) > 0 && j.verdictWithCorrection(p, newCorrection(ds, j.rec.plan.Load.Closed)) != v
		tried = append(tried, ds)
		changed = append(changed, changes)
		return changes
	}

	inOwn := overlapping(own)
	inBase := overlapping(base)
	for _, candidates := range [][]disturbance{inOwn, inBase, overlapping(slices.Concat(own, base))} {
		if !changesVerdict(candidates) {
			continue
		}
		for source := range numSources {
			if only := slices.DeleteFunc(slices.Clone(candidates),
				func(d disturbance) bool { return d.source != source }); changesVerdict(only) {
				return summarizeDisturbances(only)
			}
		}
		return summarizeDisturbances(candidates)
	}
	return disturbance{}
}

func longestDisturbance(ds []disturbance) disturbance {
	return slices.MaxFunc(ds, func(a, b disturbance) int { return cmp.Compare(a.End-a.Start, b.End-b.Start) })
}

// summarizeDisturbances returns the longest disturbance in ds. Its message also states how many others there were, and
// the total duration.
func summarizeDisturbances(ds []disturbance) disturbance {
	d := longestDisturbance(ds)
	if len(ds) == 1 {
		return d
	}
	sum := int64(0)
	for _, d := range ds {
		sum += d.End - d.Start
	}
	d.why += fmt.Sprintf(" (and %d shorter disturbances, %s in total)", len(ds)-1, quantity.Time(sum))
	return d
}

// verdictWithCorrection returns the verdict of an expectation after applying a correction to the run.
func (j *judgement) verdictWithCorrection(p expectation, c *correction) run.Verdict {
	return j.verdictWithChange(p, func(rec *record) { rec.correction = c })
}

// verdictWithChange returns the verdict of an expectation on a copy of the record that change has modified.
func (j *judgement) verdictWithChange(p expectation, change func(*record)) run.Verdict {
	rec := *j.rec
	res := *j.res
	change(&rec)
	if p.err == nil && p.Metric.Name == "time_to_recover" {
		res.Faults = rec.faultResults(res.Phases)
	}
	e, _ := (&judgement{rec: &rec, res: &res}).evaluate(p)
	return e.Verdict
}

// reasonForDisturbance returns the reason code for a disturbance from the given source.
func reasonForDisturbance(source disturbanceSource) run.Reason {
	switch source {
	case sourceNodes:
		return run.NodesWereStalled
	case sourceHostCPU, sourceHostDisk, sourceQuota:
		return run.HostBusy
	}
	return run.TestbedLate
}

// markInconclusiveIfDisturbed makes an expectation inconclusive if the host or the testbed may have changed its verdict
// during its periods, and reports whether it did so.
func (j *judgement) markInconclusiveIfDisturbed(p expectation, e *run.Expectation) bool {
	markHost := func(n noiseMeasurement) {
		n.Expectation = e.Text
		n.markNoisy(&j.res.Host)
	}
	markLoad := func(why string) {
		j.res.Load.Verdict = loadStarved
		j.res.Load.Why = cmp.Or(j.res.Load.Why, why)
	}
	// Check for a CPU quota on brownout itself first, because its throttling also makes the clients busy and the load
	// generator late.
	if p.err == nil && e.Verdict == run.Fail {
		own, _ := expect.MeasuredPeriods(p.Expression, j.metricSource())
		if n, ok := j.rec.measureQuotaThrottling(mergeSpans(own), heavyThrottlingShare); ok &&
			isHarderIfSlow(p.Expression) {
			markHost(n)
			markInconclusive(e, finding{run.HostBusy, n.why})
			return true
		}
	}
	if f := j.lockWaitExcuse(p, e.Verdict); f.why != "" {
		markInconclusive(e, f)
		return true
	}
	if n, ok := j.starvationExcuse(p, e.Verdict); ok {
		markHost(n)
		markLoad(n.why)
		markInconclusive(e, finding{run.TestbedLate, "testbed starved: " + n.why})
		return true
	}
	queued := cmp.Or(j.tooFewClientsExcuse(p, e.Verdict), j.unsentOpsExcuse(p, e.Verdict),
		j.clientQueueExcuse(p, e.Verdict))
	if queued != "" {
		markInconclusive(e, finding{run.LoadNotSent, queued})
		return true
	}
	if why := cmp.Or(j.toolDownExcuse(p, e.Verdict), j.edgeErrorsExcuse(p, e.Verdict)); why != "" {
		markInconclusive(e, finding{run.NoPercentiles, why})
		return true
	}
	d := j.findDecisiveDisturbance(p, e.Verdict)
	if p.err == nil && d.why == "" && e.Verdict == run.Fail {
		slow, base := expect.MeasuredPeriods(p.Expression, j.metricSource())
		if !isHarderIfSlow(p.Expression) {
			slow = base
		}
		// CPU contention adds latency at any load. However, it causes errors only through an overload or through a
		// stall, and findDecisiveDisturbance has already looked for stalls.
		harmless := p.countsErrors() && j.rec.fitsOnOneCPU(mergeSpans(slow))
		if n, ok := j.rec.measureCPUContention(mergeSpans(slow)); ok && !harmless {
			d = disturbance{source: sourceHostCPU, why: n.why, cause: n.NoiseCause}
		}
	}
	if d.why == "" {
		return false
	}
	switch d.source {
	case sourceLoadGenerator:
		markLoad(d.why)
	case sourceHostCPU, sourceHostDisk, sourceQuota:
		markHost(noiseMeasurement{d.cause, d.why})
	}
	markInconclusive(e, finding{reasonForDisturbance(d.source), d.why})
	return true
}

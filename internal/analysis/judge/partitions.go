package judge

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/plan/linkgraph"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/selector"
)

// This file decides whether a connected majority made progress during each partition.

// minPartitionLength is the length below which a period with constant links is left out. Such periods lie between
// faults that are planned to start or end together.
const minPartitionLength = int64(hangThreshold / 20)

// outcomeOrder lists the outcomes of partitions. Where several apply, the last one decides.
var outcomeOrder = []run.PartitionOutcome{
	run.NoMajority, run.MajorityProgressed, run.ProgressNotChecked, run.ProgressUnknown, run.MajorityStalled,
}

// A partitionPeriod is a [run.Partition] with the evidence for its outcome.
type partitionPeriod struct {
	run.Partition
	graph      linkgraph.Graph // the replicas, and all cut links, including those of the clients
	unverified string          // the id of an active partition fault that was not verified, or ""
	request    string          // the name of the only HTTP request that counts as a write, or ""
}

// isCutOff reports whether a node is a replica outside the connected majority.
func (p *partitionPeriod) isCutOff(node string) bool {
	return slices.Contains(p.graph.Nodes, node) && !slices.Contains(p.Majority, node)
}

// finalGap returns the time from the majority's last acknowledged write to the end of the period.
func (p *partitionPeriod) finalGap() run.Span { return run.Span{Start: p.End - p.FinalGap, End: p.End} }

// assessPartitions returns the outcome of each period in which the same links between replicas were cut.
func (rec *record) assessPartitions(faults []run.Fault) (out []run.Partition) {
	var partitions, others []run.Fault
	var times []int64
	for i, f := range faults {
		switch {
		case f.End <= f.Start:
		case rec.plan.Faults[i].CutsFixedLinks():
			partitions = append(partitions, f)
			times = append(times, f.Start, min(f.End, rec.loadEnd()))
		default:
			others = append(others, f)
		}
	}
	slices.Sort(times)
	for i := 1; i < len(times); i++ {
		p := rec.newPartitionPeriod(run.Span{Start: times[i-1], End: times[i]}, partitions)
		if p.Cut != "" && p.Length() >= minPartitionLength {
			rec.measureMajorityWrites(p)
			rec.decidePartition(p, others)
			out = append(out, rec.judgeEachRequest(p, others))
		}
	}
	return out
}

func (rec *record) newPartitionPeriod(s run.Span, partitions []run.Fault) *partitionPeriod {
	p := &partitionPeriod{Partition: run.Partition{Span: s}}
	p.graph.Nodes = rec.nodes.Scope(selector.Word{}).Replicas().Names()
	for _, f := range partitions {
		if f.Start > s.Start || f.End < s.End {
			continue
		}
		p.Faults = append(p.Faults, f.ID)
		if f.Bit != run.EffectVerified {
			p.unverified = f.ID
		}
		for _, l := range f.Site().Links {
			p.graph.Cut = append(p.graph.Cut, linkgraph.Link(l))
		}
	}
	p.Cut = p.graph.String()
	p.Majority = append([]string{}, p.graph.ConnectedMajority()...)
	for _, l := range rec.testbed.leaders {
		if l.shard != 0 || l.at >= s.End {
			continue
		}
		if l.at <= s.Start {
			p.Leaders = nil
		}
		p.Leaders = append(p.Leaders, run.Reign{Start: max(l.at, s.Start), Node: l.node, Term: l.term})
	}
	return p
}

// isWrite reports whether an operation is one of the writes by which a period is judged.
func (rec *record) isWrite(p *partitionPeriod, o *history.Op) bool {
	if p.request != "" {
		return string(o.Kind) == p.request
	}
	if h := rec.plan.Load.HTTP; h != nil {
		return slices.ContainsFunc(h.Requests, func(r plan.HTTPRequest) bool {
			return r.Name == string(o.Kind) && mayWrite(r)
		})
	}
	return !o.Kind.IsRead()
}

// measureMajorityWrites counts the writes that the majority acknowledged, and the gaps between them. A write through a
// proxy counts, since its replica is unknown.
func (rec *record) measureMajorityWrites(p *partitionPeriod) {
	if len(p.Majority) == 0 {
		return
	}
	last := p.Start
	for part := range rec.splitForSorting(p.Span) {
		var acks []int64
		for o := range rec.opsDuring(part.Start, part.End) {
			isInPeriod := o.Call >= p.Start && part.Contains(o.Return)
			if isInPeriod && isAcknowledgedWrite(o) && rec.isWrite(p, o) && !p.isCutOff(o.Node) {
				acks = append(acks, o.Return)
			}
		}
		slices.Sort(acks)
		for _, at := range acks {
			p.LongestGap = max(p.LongestGap, at-last)
			last = at
		}
		p.Writes += len(acks)
	}
	p.FinalGap = p.End - last
	p.LongestGap = max(p.LongestGap, p.FinalGap)
}

// failoverTime returns how long the store may need to replace its leader.
func (rec *record) failoverTime() int64 {
	return max(int64(hangThreshold), rec.manifest.Target.FailoverTime)
}

// finalGapLimit returns the final gap from which a period does not show progress. A leader that has lost its majority
// may serve for a moment, so the writes must continue until near the end.
func (rec *record) finalGapLimit(p *partitionPeriod) int64 {
	return min(rec.failoverTime(), p.Length()) / 3
}

// decidePartition sets the outcome of a period. others are the faults that do not cut fixed links.
func (rec *record) decidePartition(p *partitionPeriod, others []run.Fault) {
	set := func(outcome run.PartitionOutcome, f finding) {
		p.Outcome = outcome
		p.Reason = f.reason
		p.Why = f.why
	}
	majority := "the connected majority " + strings.Join(p.Majority, ",")
	switch {
	case p.unverified != "":
		set(run.ProgressUnknown, finding{run.FaultUnmeasured, "fault " + p.unverified + " was not verified"})
		return
	case len(p.Majority) == 0:
		set(run.NoMajority, finding{why: "no majority was connected"})
		return
	}
	if why := rec.whyProgressIsNotChecked(); why != "" {
		set(run.ProgressNotChecked, finding{run.NothingObserved, why})
		return
	}
	if p.FinalGap < rec.finalGapLimit(p) {
		set(run.MajorityProgressed, finding{why: fmt.Sprintf("%s acknowledged %s; the longest gap was %s", majority,
			quantity.Plural(p.Writes, "write"), quantity.Time(p.LongestGap))})
		return
	}
	gap := fmt.Sprintf("%s acknowledged no write in the partition's last %s", majority, quantity.Time(p.FinalGap))
	if p.Writes == 0 {
		gap = fmt.Sprintf("%s acknowledged no write for %s", majority, quantity.Time(p.FinalGap))
	}
	if why := rec.whyMajorityWasNotTried(p); why != "" {
		set(run.ProgressNotChecked, finding{run.NothingObserved, gap + ", but " + why})
	} else if excuse := rec.findOtherCauseOfStall(p, others); excuse.why != "" {
		set(run.ProgressUnknown, finding{excuse.reason, gap + ", but " + excuse.why})
	} else if len(p.Leaders) > 0 {
		set(run.MajorityStalled, finding{why: gap + "; leaders: " + p.Leaders.String()})
	} else {
		set(run.MajorityStalled, finding{why: gap})
	}
}

// whyProgressIsNotChecked returns a reason if the run's load or cluster cannot show what a majority acknowledged.
func (rec *record) whyProgressIsNotChecked() string {
	switch {
	case !rec.plan.Load.Source().Adjustable:
		return "brownout cannot distinguish a load tool's writes from its reads"
	case len(rec.nodes.Sets()) > 1:
		return "the cluster has several replica sets, each with a majority of its own"
	case slices.ContainsFunc(rec.events, func(e run.Event) bool { return e.Type == run.MemberChanged }):
		return "the cluster's members changed during the run"
	}
	return ""
}

// whyMajorityWasNotTried returns a reason if a node of the majority might have acknowledged a write that the load never
// sent to it. The history names only the last node of a redirected write. Clients that search for the leader therefore
// need not have ended at every node, but only at each leader.
func (rec *record) whyMajorityWasNotTried(p *partitionPeriod) string {
	gap := p.finalGap()
	writes := map[string]int{}
	total := 0
	for o := range rec.opsDuring(gap.Start, gap.End) {
		if gap.Contains(o.Call) && rec.isWrite(p, o) && !opstats.IsUnsent(o) && !o.ClientFailure().Certain() {
			writes[o.Node]++
			total++
		}
	}
	if total < minHangAttempts*len(p.Majority) {
		return fmt.Sprintf("the load sent only %s in that time", quantity.Plural(total, "write"))
	}
	searches := len(p.Leaders) > 0 &&
		slices.Contains([]string{selector.Leader, plan.RouteAny, plan.RouteRoundRobin}, rec.plan.Load.Endpoints)
	for _, node := range p.Majority {
		if p.graph.IsCut(selector.Client, node) || p.graph.IsCut(node, selector.Client) {
			return "the clients were cut off from " + node
		}
		switch {
		case writes[node] > 0 || (searches && !hasLedIn(p.Leaders, node, gap)):
		case rec.plan.Load.Endpoints == plan.RouteAny:
			return "the clients stayed with other nodes than " + node
		default:
			return "no write was sent to " + node + "; write workload.endpoints: any"
		}
	}
	return ""
}

// hasLedIn reports whether a node led for long enough in s to be found by the clients.
func hasLedIn(leaders run.Reigns, node string, s run.Span) bool {
	var led int64
	for i, r := range leaders {
		reign := run.Span{Start: r.Start, End: s.End}
		if i+1 < len(leaders) {
			reign.End = leaders[i+1].Start
		}
		if r.Node == node {
			led += reign.Overlap(s)
		}
	}
	return led >= minPartitionLength
}

// findOtherCauseOfStall returns a finding if the period's final gap is too short for a stall, or may have another cause
// than the cut links.
func (rec *record) findOtherCauseOfStall(p *partitionPeriod, others []run.Fault) finding {
	gap := p.finalGap()
	limit := rec.failoverTime()
	if gap.Length() < limit {
		return finding{run.TooLittleData, fmt.Sprintf("a failover may take %s; make the partition last %s",
			quantity.Time(limit), quantity.Time(2*limit))}
	}
	// The store has had its chance if nothing else disturbed it for the last failover time.
	last := run.Span{Start: gap.End - limit, End: gap.End}
	for _, f := range others {
		if last.Overlap(run.Span{Start: f.Start, End: f.End}) > 0 {
			return finding{run.TooLittleData, fmt.Sprintf("%s %s may be the cause", f.ID, f.Kind)}
		}
	}
	if overlapWith(mergeSpans(rec.unavailablePeriods(p.End)), last.Start, last.End) > 0 {
		return finding{run.TooLittleData, "a node was down, or an action was running"}
	}
	isEarlierAck := func(o *history.Op) bool {
		return o.Return <= gap.Start && isAcknowledgedWrite(o) && rec.isWrite(p, o)
	}
	if rec.findOp(run.Span{Start: allTime.Start, End: gap.Start}, isEarlierAck) == nil {
		return finding{run.TooLittleData, "the store had acknowledged none before the partition either"}
	}
	writes := run.Progress{Start: gap.Start, End: gap.End, Tried: minHangAttempts}
	if rec.storeRanOutOfSpace(writeGapTracker{longest: writes, anyAck: true, firstAck: gap.Start}) {
		return finding{run.TooLittleData, "the store was full"}
	}
	if stalled := rec.interference().Only(interference.Nodes); stalled.LostTime(last) > 0 {
		return finding{run.NodesWereStalled, stalled.Describe(last)}
	}
	return rec.explainGap(gap, limit)
}

// evaluateMajority evaluates an expectation on the connected majority. One stall decides it. Without a stall, every
// partition with a connected majority must show progress.
func (j *judgement) evaluateMajority(x expectation) run.Expectation {
	withProgress, withStall := run.Pass, run.Fail
	if x.Kind == expect.MajorityStalls {
		withProgress, withStall = run.Fail, run.Pass
	}
	name := x.PartitionName()
	x.Period.Name = j.rec.plan.FaultID(x.Period.Name) // a partition lists its faults by id
	e := lacksEvidence("no majority was connected during " + name + ", or no link between replicas was cut")
	rank := 0
	for _, p := range j.res.Partitions {
		if r := slices.Index(outcomeOrder, p.Outcome); r > rank && slices.ContainsFunc(p.Faults, x.CoversPartition) {
			rank = r
			e = run.Expectation{Verdict: run.Inconclusive, Reason: p.Reason, Why: p.Why}
		}
	}
	switch outcomeOrder[rank] {
	case run.MajorityProgressed:
		e.Verdict = withProgress
	case run.MajorityStalled:
		e.Verdict = withStall
	}
	e.Text = x.Text
	e.File = j.rec.plan.File
	e.Line = x.Line
	return e
}

// stallWarnings describes the first stall of a connected majority, unless an expectation is about it.
func (j *judgement) stallWarnings() []string {
	i := slices.IndexFunc(j.res.Partitions, func(p run.Partition) bool { return p.Outcome == run.MajorityStalled })
	if i < 0 || slices.ContainsFunc(j.rec.expectations, func(e expectation) bool { return e.IsAboutMajority() }) {
		return nil
	}
	p := j.res.Partitions[i]
	return []string{fmt.Sprintf("stall during %s: %s", strings.Join(p.Faults, " and "), p.Why)}
}

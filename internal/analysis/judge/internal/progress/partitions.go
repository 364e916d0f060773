package progress

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/record"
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
const minPartitionLength = int64(HangThreshold / 20)

// OutcomeOrder lists the outcomes of partitions. Where several apply, the last one decides.
var OutcomeOrder = []run.PartitionOutcome{
	run.NoMajority, run.MajorityProgressed, run.ProgressNotChecked, run.ProgressUnknown, run.MajorityStalled,
}

// A partitionPeriod is a [run.Partition] with the evidence for its outcome.
type partitionPeriod struct {
	run.Partition
	graph      linkgraph.Graph // the replicas, and all cut links, including those of the clients
	unverified string          // the id of an active partition fault that was not verified, or ""
	// counts selects the writes of one HTTP request or one shard. It is nil if all writes count.
	counts func(*history.Op) bool
}

// isCutOff reports whether a node is a replica outside the connected majority.
func (p *partitionPeriod) isCutOff(node string) bool {
	return slices.Contains(p.graph.Nodes, node) && !slices.Contains(p.Majority, node)
}

// finalGap returns the time from the majority's last acknowledged write to the end of the period.
func (p *partitionPeriod) finalGap() run.Span { return run.Span{Start: p.End - p.FinalGap, End: p.End} }

// AssessPartitions returns the outcome of each period in which the same links between replicas were cut.
func AssessPartitions(rec *record.Record, faults []run.Fault) (out []run.Partition) {
	var partitions, others []run.Fault
	var times []int64
	for i, f := range faults {
		switch {
		case f.End <= f.Start:
		case rec.Plan.Faults[i].CutsFixedLinks():
			partitions = append(partitions, f)
			times = append(times, f.Start, min(f.End, rec.LoadEnd()))
		default:
			others = append(others, f)
		}
	}
	slices.Sort(times)
	for i := 1; i < len(times); i++ {
		p := newPartitionPeriod(rec, run.Span{Start: times[i-1], End: times[i]}, partitions)
		if p.Cut != "" && p.Length() >= minPartitionLength {
			measureMajorityWrites(rec, p)
			decidePartition(rec, p, others)
			p.Partition = judgeEachShard(rec, p, others)
			out = append(out, judgeEachRequest(rec, p, others))
		}
	}
	return out
}

func newPartitionPeriod(rec *record.Record, s run.Span, partitions []run.Fault) *partitionPeriod {
	p := &partitionPeriod{Partition: run.Partition{Span: s}}
	p.graph.Nodes = rec.Nodes.Scope(selector.Word{}).Replicas().Names()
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
	p.Leaders = rec.Testbed.Leaders.Reigns(0, s)
	return p
}

// isWrite reports whether an operation is one of the writes by which a period is judged.
func isWrite(rec *record.Record, p *partitionPeriod, o *history.Op) bool {
	if p.counts != nil {
		return p.counts(o)
	}
	if h := rec.Plan.Load.HTTP; h != nil {
		return slices.ContainsFunc(h.Requests, func(r plan.HTTPRequest) bool {
			return r.Name == string(o.Kind) && mayWrite(r)
		})
	}
	return !o.Kind.IsRead()
}

// measureMajorityWrites counts the writes that the majority acknowledged, and the gaps between them. A write through a
// proxy counts, since its replica is unknown.
func measureMajorityWrites(rec *record.Record, p *partitionPeriod) {
	if len(p.Majority) == 0 {
		return
	}
	last := p.Start
	for part := range rec.SplitForSorting(p.Span) {
		var acks []int64
		for o := range rec.OpsDuring(part.Start, part.End) {
			isInPeriod := o.Call >= p.Start && part.Contains(o.Return)
			if isInPeriod && record.IsAcknowledgedWrite(o) && isWrite(rec, p, o) && !p.isCutOff(o.Node) {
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
func failoverTime(rec *record.Record) int64 {
	return max(int64(HangThreshold), rec.Manifest.Target.FailoverTime)
}

// finalGapLimit returns the final gap from which a period does not show progress. A leader that has lost its majority
// may serve for a moment, so the writes must continue until near the end.
func finalGapLimit(rec *record.Record, p *partitionPeriod) int64 {
	return min(failoverTime(rec), p.Length()) / 3
}

// decidePartition sets the outcome of a period. others are the faults that do not cut fixed links.
func decidePartition(rec *record.Record, p *partitionPeriod, others []run.Fault) {
	set := func(outcome run.PartitionOutcome, f findings.Finding) {
		p.Outcome = outcome
		p.Reason = f.Reason
		p.Why = f.Why
	}
	majority := "the connected majority " + strings.Join(p.Majority, ",")
	switch {
	case p.unverified != "":
		set(run.ProgressUnknown,
			findings.Finding{Reason: run.FaultUnmeasured, Why: "fault " + p.unverified + " was not verified"})
		return
	case len(p.Majority) == 0:
		set(run.NoMajority, findings.Finding{Why: "no majority was connected"})
		return
	}
	if why := whyProgressIsNotChecked(rec); why != "" {
		set(run.ProgressNotChecked, findings.Finding{Reason: run.NothingObserved, Why: why})
		return
	}
	if p.FinalGap < finalGapLimit(rec, p) {
		set(run.MajorityProgressed,
			findings.Finding{Why: fmt.Sprintf("%s acknowledged %s; the longest gap was %s", majority,
				quantity.Plural(p.Writes, "write"), quantity.Time(p.LongestGap))})
		return
	}
	gap := fmt.Sprintf("%s acknowledged no write in the partition's last %s", majority, quantity.Time(p.FinalGap))
	if p.Writes == 0 {
		gap = fmt.Sprintf("%s acknowledged no write for %s", majority, quantity.Time(p.FinalGap))
	}
	if why := whyMajorityWasNotTried(rec, p); why != "" {
		set(run.ProgressNotChecked, findings.Finding{Reason: run.NothingObserved, Why: gap + ", but " + why})
	} else if excuse := findOtherCauseOfStall(rec, p, others); excuse.Why != "" {
		set(run.ProgressUnknown, findings.Finding{Reason: excuse.Reason, Why: gap + ", but " + excuse.Why})
	} else if len(p.Leaders) > 0 {
		set(run.MajorityStalled, findings.Finding{Why: gap + "; leaders: " + p.Leaders.String()})
	} else {
		set(run.MajorityStalled, findings.Finding{Why: gap})
	}
}

// whyProgressIsNotChecked returns a reason if the run's load or cluster cannot show what a majority acknowledged.
func whyProgressIsNotChecked(rec *record.Record) string {
	switch {
	case !rec.Plan.Load.Source().Adjustable:
		return "brownout cannot distinguish a load tool's writes from its reads"
	case len(rec.Nodes.Sets()) > 1:
		return "the cluster has several replica sets, each with a majority of its own"
	case slices.ContainsFunc(rec.Events, func(e run.Event) bool { return e.Type == run.MemberChanged }):
		return "the cluster's members changed during the run"
	}
	return ""
}

// whyMajorityWasNotTried returns a reason if a node of the majority might have acknowledged a write that the load never
// sent to it. The history names only the last node of a redirected write. Clients that search for the leader therefore
// need not have ended at every node, but only at each leader.
func whyMajorityWasNotTried(rec *record.Record, p *partitionPeriod) string {
	gap := p.finalGap()
	writes := map[string]int{}
	total := 0
	for o := range rec.OpsDuring(gap.Start, gap.End) {
		if gap.Contains(o.Call) && isWrite(rec, p, o) && !opstats.IsUnsent(o) && !o.ClientFailure().Certain() {
			writes[o.Node]++
			total++
		}
	}
	if total < MinHangAttempts*len(p.Majority) {
		return fmt.Sprintf("the load sent only %s in that time", quantity.Plural(total, "write"))
	}
	searches := len(p.Leaders) > 0 &&
		slices.Contains([]string{selector.Leader, plan.RouteAny, plan.RouteRoundRobin}, rec.Plan.Load.Endpoints)
	for _, node := range p.Majority {
		if p.graph.IsCut(selector.Client, node) || p.graph.IsCut(node, selector.Client) {
			return "the clients were cut off from " + node
		}
		switch {
		case writes[node] > 0 || (searches && !hasLedIn(p.Leaders, node, gap)):
		case rec.Plan.Load.Endpoints == plan.RouteAny:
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
func findOtherCauseOfStall(rec *record.Record, p *partitionPeriod, others []run.Fault) findings.Finding {
	gap := p.finalGap()
	limit := failoverTime(rec)
	if gap.Length() < limit {
		return findings.Finding{
			Reason: run.TooLittleData,
			Why: fmt.Sprintf("a failover may take %s; make the partition last %s",
				quantity.Time(limit), quantity.Time(2*limit)),
		}
	}
	// The store has had its chance if nothing else disturbed it for the last failover time.
	last := run.Span{Start: gap.End - limit, End: gap.End}
	for _, f := range others {
		if last.Overlap(run.Span{Start: f.Start, End: f.End}) > 0 {
			return findings.Finding{Reason: run.TooLittleData, Why: fmt.Sprintf("%s %s may be the cause", f.ID, f.Kind)}
		}
	}
	if record.OverlapWith(record.MergeSpans(unavailablePeriods(rec, p.End, "")), last.Start, last.End) > 0 {
		return findings.Finding{Reason: run.TooLittleData, Why: "a node was down, or an action was running"}
	}
	isEarlierAck := func(o *history.Op) bool {
		return o.Return <= gap.Start && record.IsAcknowledgedWrite(o) && isWrite(rec, p, o)
	}
	if rec.FindOp(run.Span{Start: record.AllTime.Start, End: gap.Start}, isEarlierAck) == nil {
		return findings.Finding{
			Reason: run.TooLittleData,
			Why:    "the store had acknowledged none before the partition either",
		}
	}
	if wasAtLimit(rec, run.Progress{Start: gap.Start, End: gap.End, Tried: MinHangAttempts}) {
		return findings.Finding{Reason: run.TooLittleData, Why: "the store was full"}
	}
	if stalled := rec.Interference().Only(interference.Nodes); stalled.LostTime(last) > 0 {
		return findings.Finding{Reason: run.NodesWereStalled, Why: stalled.Describe(last)}
	}
	return ExplainGap(rec, gap, limit)
}

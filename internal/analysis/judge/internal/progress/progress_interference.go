package progress

import (
	"fmt"
	"slices"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// ExplainGap returns a finding if interference may be why no write was acknowledged for longer than the limit.
func ExplainGap(rec *record.Record, gap run.Span, limit int64) findings.Finding {
	describe := func(model *interference.Model) findings.Finding {
		worst, _ := model.Worst(gap)
		return findings.Finding{Reason: worst.Source.Reason(), Why: model.Describe(gap)}
	}

	blocked := rec.NewModel(LossesThatBlockWrites(rec, gap))
	if lost, margin := blocked.LostTime(gap), gap.Length()-limit; lost > max(margin, 0) {
		f := describe(blocked)
		f.Why += fmt.Sprintf("; the margin to the limit is %s", quantity.Time(max(margin, 0)))
		return f
	}

	host := rec.Interference().Only(interference.OtherPrograms, interference.Steal, interference.Disk)
	if host.MayExplainTimeout(gap, limit) {
		return describe(host)
	}
	return findings.Finding{}
}

// LossesThatBlockWrites returns the losses in a gap during which the testbed itself kept writes from succeeding.
func LossesThatBlockWrites(rec *record.Record, gap run.Span) (losses []interference.Loss) {
	losses = slices.Concat(rec.Interference().Only(interference.LoadGenerator, interference.Quota).Losses,
		ProxyStalls(rec))

	isWrite := func(o *history.Op) bool { return !o.Kind.IsRead() }
	for _, l := range rec.Interference().Only(interference.Starvation).Losses {
		part := run.Span{Start: max(l.Start, gap.Start), End: min(l.End, gap.End)}
		if part.Length() > 0 && starvationFailureShare(rec, part, isWrite) > 0.5 {
			losses = append(losses, interference.NewStall(l.Source, part, l.What))
		}
	}

	// The oldest runs recorded only the length of the generator's longest stall.
	if load := rec.Testbed.Load; load != nil && load.Stalls == nil {
		longest := run.Span{Start: gap.Start, End: gap.Start + load.Max}
		losses = append(losses,
			interference.NewStall(interference.LoadGenerator, longest, "the load generator stalled"))
	}
	return losses
}

// ProxyStalls returns the stalls of the proxies for faults on requests, even those that a fault caused. The proxies run
// in brownout's own process.
func ProxyStalls(rec *record.Record) (losses []interference.Loss) {
	for _, stall := range rec.Testbed.NodeStalls {
		if stall.Kind == run.SupervisorStalled && (rec.Plan.RecordCalls || len(rec.Plan.ProxyPorts()) > 0) {
			losses = append(losses,
				interference.NewStall(interference.Supervisor, stall.Span, "brownout's proxy stalled"))
		}
	}
	return losses
}

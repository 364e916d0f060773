package judge

import (
	"fmt"
	"slices"

	"brownout/internal/analysis/interference"
	"brownout/internal/history"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// explainGap returns a finding if interference may be why no write was acknowledged for longer than the limit.
func (rec *record) explainGap(gap run.Span, limit int64) finding {
	describe := func(model *interference.Model) finding {
		worst, _ := model.Worst(gap)
		return finding{worst.Source.Reason(), model.Describe(gap)}
	}

	blocked := rec.newModel(rec.lossesThatBlockWrites(gap))
	if lost, margin := blocked.LostTime(gap), gap.Length()-limit; lost > max(margin, 0) {
		f := describe(blocked)
		f.why += fmt.Sprintf("; the margin to the limit is %s", quantity.Time(max(margin, 0)))
		return f
	}

	host := rec.interference().Only(interference.OtherPrograms, interference.Steal, interference.Disk)
	if host.MayExplainTimeout(gap, limit) {
		return describe(host)
	}
	return finding{}
}

// lossesThatBlockWrites returns the losses in a gap during which the testbed itself kept writes from succeeding.
func (rec *record) lossesThatBlockWrites(gap run.Span) (losses []interference.Loss) {
	losses = slices.Concat(rec.interference().Only(interference.LoadGenerator, interference.Quota).Losses,
		rec.proxyStalls())

	isWrite := func(o *history.Op) bool { return !o.Kind.IsRead() }
	for _, l := range rec.interference().Only(interference.Starvation).Losses {
		part := run.Span{Start: max(l.Start, gap.Start), End: min(l.End, gap.End)}
		if part.Length() > 0 && rec.starvationFailureShare(part, isWrite) > 0.5 {
			losses = append(losses, interference.NewStall(l.Source, part, l.What))
		}
	}

	// The oldest runs recorded only the length of the generator's longest stall.
	if load := rec.testbed.load; load != nil && load.Stalls == nil {
		longest := run.Span{Start: gap.Start, End: gap.Start + load.Max}
		losses = append(losses,
			interference.NewStall(interference.LoadGenerator, longest, "the load generator stalled"))
	}
	return losses
}

// proxyStalls returns the stalls of the proxies for faults on requests, even those that a fault caused. The proxies run
// in brownout's own process.
func (rec *record) proxyStalls() (losses []interference.Loss) {
	for _, stall := range rec.testbed.nodeStalls {
		if stall.Kind == run.SupervisorStalled && (rec.plan.RecordCalls || len(rec.plan.ProxyPorts()) > 0) {
			losses = append(losses,
				interference.NewStall(interference.Supervisor, stall.Span, "brownout's proxy stalled"))
		}
	}
	return losses
}

package loadmetrics

import (
	"math"
	"slices"

	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/metric"
	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// hasOutages reports whether the run shows when each request succeeded. A load tool's summaries alone do not.
func hasOutages(rec *record.Record) bool {
	return rec.Index().Summaries() == nil || timedLoad(rec, metric.Ops{}).RoundTrips != nil
}

// findOutages implements [metric.Source.Outages].
func findOutages(rec *record.Record, ops metric.Ops, found func(class string, o opstats.Outage)) {
	target := &rec.Plan.Target
	names := map[opstats.Class]string{}
	availability := metric.NewAvailability(&rec.Plan.Load, func(class opstats.Class, o opstats.Outage) {
		if names[class] == "" {
			names[class] = class.Describe(target.Shards())
		}
		if isToolsOwnPause := rec.Plan.Load.Tool != nil && lastToolExit(rec, o.Span) == nil; isToolsOwnPause {
			o.Untried = 0
		}
		found(names[class], o)
	})
	availability.ShardOf = func(key string) int { return record.ShardOf(target, key) }

	load := timedLoad(rec, ops)
	if load.RoundTrips != nil {
		load.Ops = load.RoundTrips
	}
	selected := OpFilter(rec, ops)
	for o := range load.Ops(math.MinInt64, math.MaxInt64) {
		if selected(o) {
			availability.Add(o)
		}
	}
	availability.Finish(rec.LoadEnd())
}

// lastToolExit returns the last exit of the load tool in a period, or nil. brownout pauses before it restarts the tool.
func lastToolExit(rec *record.Record, period run.Span) *record.ToolExit {
	for _, exit := range slices.Backward(rec.Testbed.ToolExits) {
		if period.Contains(exit.At) {
			return &exit
		}
	}
	return nil
}

// untriedRecoveryTime implements [metric.Source.UntriedRecoveryTime].
func untriedRecoveryTime(rec *record.Record, f metric.Fault) int64 {
	recovery := run.Span{Start: f.End, End: f.End + f.Recovery}
	untried := rec.Index().Summaries().TypicalLength()

	if exit := lastToolExit(rec, run.Span{Start: f.Start, End: recovery.End}); exit != nil {
		isAfterRestart := func(o *history.Op) bool { return o.Call > exit.At }
		if first := rec.FindOp(run.Span{Start: exit.At, End: rec.LoadEnd()}, isAfterRestart); first != nil {
			untried += recovery.Overlap(run.Span{Start: exit.At, End: first.Call})
		}
	}
	return min(untried, f.Recovery)
}

// AddDowntime sets the downtime of each period that caused an outage. spans holds each period's repetitions, by its id.
func AddDowntime(rec *record.Record, periods []run.Period, spans map[string][]run.Span, phases []run.Phase) {
	if len(periods) == 0 || !hasOutages(rec) || rec.Testbed.Tool.UnreliableLatency() != "" {
		return
	}
	var repetitions []run.Span
	for _, p := range periods {
		repetitions = append(repetitions, spans[p.ID]...)
	}

	longest := longestOutagesOf(rec, repetitions)
	for i, p := range periods {
		own := longest[:len(spans[p.ID])]
		longest = longest[len(own):]
		if downtime := summarizeOutages(own); downtime.Max >= opstats.NotableOutage(phases) {
			periods[i].Downtime = downtime
		}
	}
}

// LongestOutage returns the longest outage of some requests that ended after the warm-up, or nil if none is notable.
func LongestOutage(rec *record.Record, ops metric.Ops, phases []run.Phase) (longest *run.Outage) {
	if len(phases) == 0 || !hasOutages(rec) || rec.Testbed.Tool.UnreliableLatency() != "" {
		return nil
	}

	warmup, _ := record.FindPhase(phases, "warmup")
	length := opstats.NotableOutage(phases)
	findOutages(rec, ops, func(class string, o opstats.Outage) {
		if o.Length() >= length && o.End > warmup.End {
			length = o.Length() + 1
			longest = &run.Outage{Span: o.Span, Of: class, AtLeast: o.IsOpenEnded()}
		}
	})
	if longest == nil {
		return nil
	}

	for _, p := range phases {
		if p.Start <= longest.Start && p.End > p.Start {
			longest.Phase = p.Name
		}
	}
	return longest
}

// longestOutagesOf returns the longest outage that each of the faults caused. Only Of, Max and AtLeast are set.
func longestOutagesOf(rec *record.Record, faults []run.Span) []run.Downtime {
	const negligible = opstats.MinNotableOutage / 10
	longest := make([]run.Downtime, len(faults))
	findOutages(rec, metric.Ops{Kind: AllKinds}, func(class string, o opstats.Outage) {
		if o.Length() < negligible {
			return
		}
		for _, i := range metric.CausesOf(o, faults) {
			keepLonger(&longest[i], run.Downtime{Of: class, Max: o.Length(), AtLeast: o.IsOpenEnded()})
		}
	})
	return longest
}

func summarizeOutages(repetitions []run.Downtime) run.Downtime {
	summary := run.Downtime{Repetitions: len(repetitions)}
	var lengths []int64
	for _, d := range repetitions {
		keepLonger(&summary, d)
		lengths = append(lengths, d.Max)
	}
	summary.Median = stats.Median(lengths)
	return summary
}

func keepLonger(longest *run.Downtime, other run.Downtime) {
	longest.AtLeast = longest.AtLeast || other.AtLeast
	if other.Max > longest.Max {
		longest.Of, longest.Max = other.Of, other.Max
	}
}

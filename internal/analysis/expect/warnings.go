package expect

import (
	"fmt"
	"slices"

	"brownout/internal/analysis/metric"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/quantity"
)

// Warnings returns a warning for each expectation whose outcome the plan already decides, whatever the store does.
func Warnings(p *plan.Plan) (warnings []string) {
	ops := metric.OpNames(p.Load)
	for _, written := range p.Expect {
		e, err := Parse(written.Text, ops...)
		if err != nil || e.Kind != Comparison {
			continue
		}
		subject := fmt.Sprintf("%s:%d: %s", p.File, written.Line, written.Text)
		if written.Line == 0 { // the expectation is not in the file
			subject = "--set: " + written.Text
		}
		if s := e.FindShortfall(p, samplePolicy, e.Reference(), written.Text); s != nil {
			warnings = append(warnings, s.Warning(subject, "be inconclusive"))
		} else if s := findRateShortfall(e.Condition, p); s != nil {
			warnings = append(warnings, s.Warning(subject, "fail"))
		} else if isAboveTimeout(e.Condition, p) {
			warnings = append(warnings, fmt.Sprintf("%s is inconclusive if requests time out, because the clients "+
				"wait only %s: raise workload.timeout above the limit", subject, quantity.Time(int64(p.Load.Timeout))))
		}
	}
	if conflict := StaleReadsConflict(p); conflict != "" {
		warnings = append(warnings, conflict)
	}
	return warnings
}

// StaleReadsConflict returns the remedy for a plan that expects linearizability of a program that declares stale reads.
// It returns "" for any other plan.
func StaleReadsConflict(p *plan.Plan) string {
	program := p.Target.ReplicaProgram()
	expectsLinearizable := slices.ContainsFunc(p.Expect, func(written plan.Expectation) bool {
		e, err := Parse(written.Text)
		return err == nil && e.Kind == Linearizable
	})
	if !expectsLinearizable || program == nil || program.Guarantees["consistency"] != plan.StaleReads {
		return ""
	}
	return "the expectation linearizable conflicts with consistency: stale_reads in target.guarantees. Remove the " +
		"expectation to allow stale reads, or declare consistency: linearizable if they are a bug"
}

// isAboveTimeout reports whether the clients give up on a request before it has reached a limit on latency.
func isAboveTimeout(c metric.Condition, p *plan.Plan) bool {
	isSentByClients := p.Load.Source().Adjustable && !history.Kind(c.Op).Row().Background
	if !c.IsLatency() || c.Limit.Form != metric.Time || !isSentByClients {
		return false
	}

	patience := float64(p.Load.Timeout)
	if !c.Service {
		patience *= float64(1 + p.Load.Retries)
	}
	return patience > 0 && c.Threshold() > patience
}

// findRateShortfall returns a shortfall if c requires a throughput above the rate that the plan offers.
func findRateShortfall(c metric.Condition, p *plan.Plan) *metric.Shortfall {
	if c.Name != metric.Throughput || c.Limit.Form != metric.Rate || c.Cmp[0] != '>' {
		return nil
	}
	f, ok := c.Forecast(p)
	if !ok || f.AtMost()/f.Length.Seconds() >= c.Threshold() {
		return nil
	}
	return &metric.Shortfall{
		// After the baseline, a backlog that drains can raise the throughput above the offered rate.
		Certain: c.Period.BeforeFaults() || c.Period == metric.Phase("run"),
		Problem: fmt.Sprintf("the load offers only %s/s %s", quantity.ThreeDigits(f.Ops/f.Length.Seconds()), f.Period),
		Remedy:  "raise workload.load.rate, or lower the limit",
	}
}

// UsesSource reports whether one of the plan's expectations refers to a metric of these telemetry sources.
func UsesSource(p *plan.Plan, sources ...string) bool {
	return slices.ContainsFunc(p.Expect, func(e plan.Expectation) bool {
		parsed, err := Parse(e.Text)
		return err == nil && slices.Contains(sources, parsed.Series.Source)
	})
}

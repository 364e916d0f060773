package text

import (
	"fmt"
	"strings"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// describeFix returns what a mitigation (a fix) changed, and how much of the fault's client impact it removed.
func describeFix(r run.Result, f run.Fix) (what, effect string) {
	what = f.Kind
	for _, fault := range r.Faults {
		switch {
		case fault.ID != f.Fault:
		case f.Kind == "limit.raise":
			_, value, _ := strings.Cut(FormatRequested(fault.Kind, f.Requested), " ") // drop the parameter's name
			what = fault.Kind + " raised to " + value
		case f.Kind == "fault.heal":
			what = fault.Kind + " healed"
		}
	}
	switch {
	case f.Kind == "load.thin":
		what = fmt.Sprintf("load reduced to %v %%", f.Requested["to"])
	case f.Fault == "" && len(f.Requested) > 0:
		what += " " + FormatRequested(f.Kind, f.Requested)
	}
	if len(f.Nodes) > 0 {
		what += " on " + strings.Join(f.Nodes, ", ")
	}
	switch f.TookHold {
	case run.EffectAbsent:
		return what, "did not take effect"
	case run.EffectVerified:
	default:
		what += " (not verified)"
	}
	if f.Before == nil || f.Slow == nil || f.Fixed == nil {
		return what, ""
	}
	return what, formatFixMetric(f) + ", " + formatRestoredShare(f)
}

// formatFixMetric formats the client metric that a fault degraded, with three values: at the baseline, before the
// mitigation f and after it.
func formatFixMetric(f run.Fix) string {
	name := f.Lost
	show := func(p *run.Pace) string { return FormatBounded(p.P50, p.AtLeastFrom) }
	switch f.Lost {
	case "p99":
		show = func(p *run.Pace) string { return FormatBounded(p.P99, p.AtLeastFrom) }
	case "throughput":
		show = func(p *run.Pace) string { return quantity.ThreeDigits(p.Throughput) + "/s" }
	default:
		name = "p50"
	}
	return fmt.Sprintf("%s %s → %s → %s", name, show(f.Before), show(f.Slow), show(f.Fixed))
}

// formatRestoredShare returns a phrase that states how much of the lost performance the mitigation f restored.
func formatRestoredShare(f run.Fix) string {
	switch {
	case f.Regained == nil:
		return "client impact too small to measure the improvement"
	case *f.Regained < 0:
		return "performance got worse"
	}
	return fmt.Sprintf("%.0f %% of the loss recovered", min(*f.Regained, 1)*100)
}

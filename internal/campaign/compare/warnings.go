package compare

import (
	"brownout/internal/analysis/metric"
	"brownout/internal/plan"
)

// Warnings returns a warning for each primary metric that runs of one of the plans cannot measure. The plans must have
// their time slices. gates holds the --gate conditions as the user wrote them, and is empty for the default metrics.
func (e *Experiment) Warnings(gates []string, plans ...*plan.Plan) (warnings []string) {
	for i, g := range e.primaryMetrics {
		written := g.String()
		subject := written
		if i < len(gates) {
			written = gates[i]
			subject = "the gate " + written
		}
		var worst *metric.Shortfall
		for _, p := range plans {
			s := g.FindShortfall(p, measurementPolicy, "", written)
			if s != nil && (worst == nil || s.Factor > worst.Factor) {
				worst = s
			}
		}
		if worst != nil {
			if worst.Factor > 0 {
				worst.Problem += " per run"
			}
			warnings = append(warnings, worst.Warning(subject, "be inconclusive"))
		}
	}
	return warnings
}

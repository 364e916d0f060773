package sweep

import (
	"fmt"

	"brownout/internal/analysis/metric"
)

// failedPercent returns the percentage of a metric's operations that did not succeed in the valid trials of a setting.
func failedPercent(f Metric, s Setting, trials []Trial) float64 {
	var bad, all int64
	for _, v := range trials {
		if v.Excluded != "" || !v.equal(s) {
			continue
		}
		if m, ok := v.Values[f.errorsQuery().String()]; ok {
			bad += int64(m.Value)
			all += m.N
		} else if p, ok := f.phase(v); ok {
			o := p.Ops[f.opKind()]
			bad += o.Errors()
			all += o.All()
		}
	}
	return 100 * float64(bad) / float64(max(1, all))
}

// whyTooFewClients returns a warning if most of the metric's errors in a trial are operations that waited for a free
// client, or if such operations set a percentile. Otherwise it returns "".
func (f Metric) whyTooFewClients(v Trial) string {
	m := v.Values[f.Query.String()]
	if errs := v.Values[f.errorsQuery().String()]; m.SetByDropped && 2*errs.Queued > errs.Value {
		return fmt.Sprintf("the load tool dropped %.0f requests that the store could have answered in time: "+
			"give the tool more clients", errs.Queued)
	}
	if f.Name == metric.Errors && 2*m.Queued > m.Value {
		return fmt.Sprintf("%.0f of %.0f errors are operations that waited for a free client: "+
			"raise workload.load.clients, or the store's connection limit", m.Queued, m.Value)
	}
	return ""
}

package sweep

import (
	"io/fs"
	"slices"

	"brownout/internal/analysis/expect"
	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// customLatencies returns the design's latency metrics that a [run.Quantiles] lacks, such as p95 and the mean.
func (d *Design) customLatencies() (out []Metric) {
	for _, f := range d.Metrics() {
		f.Relative = false
		if f.Unit() == "ns" &&
			!slices.Contains([]string{"p50", "p90", "p99", "p999", "max"}, f.Name) {
			out = append(out, f)
		}
	}
	return out
}

// latencyKey returns the key of a metric in [Trial.Latencies].
func latencyKey(m expect.Metric, phase string) string { return m.String() + " in " + phase }

// measureLatencies sets Latencies of the trials of one run from its history.
func measureLatencies(fsys fs.FS, trials []Trial, metrics []Metric) error {
	if len(metrics) == 0 {
		return nil
	}
	ops, err := chargedOps(fsys)
	if err != nil {
		return err
	}
	for i, v := range trials {
		trials[i].Latencies = map[string]float64{}
		for _, p := range v.Phases {
			for _, f := range metrics {
				if ns, ok := f.latencyOf(ops, p); ok {
					trials[i].Latencies[latencyKey(f.Metric, p.Name)] = ns
				}
			}
		}
	}
	return ops.Close()
}

// latencyOf computes a latency metric over the operations that were due in a phase; false if there are none.
func (f Metric) latencyOf(ops *history.Table, p run.Phase) (float64, bool) {
	var h stats.Hist
	sum := 0.0
	summaries := false
	for o := range ops.During(p.Start, p.End) {
		summaries = o.Kind == history.IntervalMean
		if o.Due < p.Start || o.Due >= p.End || f.kind() != "all" && f.kind() != string(o.Kind) {
			continue
		}
		ns := o.Return - o.Due
		if f.Service {
			ns = o.Return - o.Call
		}
		h.Record(ns)
		sum += float64(ns)
	}
	if q, ok := f.Quantile(); ok { // interval summaries have no percentiles
		return float64(h.Quantile(q)), h.N() > 0 && !summaries
	}
	return sum / float64(max(h.N(), 1)), h.N() > 0
}

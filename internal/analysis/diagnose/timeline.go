package diagnose

import (
	"io/fs"

	"brownout/internal/run"
)

// Timeline returns the time breakdown of the nodes and links in up to n equal windows of a run, for a chart. Its memory
// grows with n, and not with the length of the run.
func Timeline(fsys fs.FS, n int) ([]run.Account, error) {
	fsys = OperatorView(fsys)
	o := &Observations{nodes: map[string]nodeMetrics{}}
	if err := o.readEvents(fsys); err != nil {
		return nil, err
	}
	step := max(o.loadEndTime/int64(max(n, 1)), scanWindow)
	o.resolution = step / 10
	if err := o.readTelemetry(fsys, func(int64) {}); err != nil {
		return nil, err
	}
	known := map[stackKey]codeLocation{}
	for s := range o.readStackSamples(fsys) {
		o.addStacks(s, known)
		clear(o.locations)
		clear(o.statements)
	}
	var out []run.Account
	for s := (run.Span{Start: 0, End: step}); s.End <= o.loadEndTime; s = (run.Span{Start: s.End, End: s.End + step}) {
		out = append(out, o.measureBreakdown(s).export())
	}
	return out, nil
}

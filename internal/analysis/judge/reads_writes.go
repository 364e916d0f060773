package judge

import (
	"context"
	"io/fs"
	"slices"

	"brownout/internal/analysis/judge/internal/loadmetrics"
	"brownout/internal/history"
	"brownout/internal/run"
)

// AddReadWriteLatency measures the latency of reads and of writes for res, the stored result of the run in fsys, if an
// older version left it out. It reads the run's history only in that case.
func AddReadWriteLatency(ctx context.Context, fsys fs.FS, res *run.Result) error {
	if !res.Load.Keyed() || !slices.ContainsFunc(res.Phases, lacksReadWriteLatency) {
		return nil
	}
	recording, err := OpenRecording(ctx, fsys, *res)
	if err != nil {
		return err
	}
	for i, p := range res.Phases {
		res.Phases[i].ReadWriteLatency = loadmetrics.WithMetrics(recording.rec, p).ReadWriteLatency
	}
	_, spans := timelinePeriods(res)
	for i, p := range res.Periods {
		res.Periods[i].ReadWriteLatency = loadmetrics.Tabulate(recording.rec, spans[p.ID]).ReadWriteLatency
	}
	return recording.Close()
}

// lacksReadWriteLatency reports whether a phase has reads, but not their combined latency.
func lacksReadWriteLatency(p run.Phase) bool {
	for kind, ops := range p.Ops {
		if history.Kind(kind).IsRead() && ops.Response.N > 0 {
			return p.Reads.N == 0
		}
	}
	return false
}

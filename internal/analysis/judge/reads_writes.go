package judge

import (
	"context"
	"io/fs"
	"slices"

	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// readWriteLatency returns the latency of the reads and of the writes that were due in spans.
func (rec *record) readWriteLatency(spans []run.Span) run.ReadWriteLatency {
	if !rec.plan.Load.Source().Keyed {
		return run.ReadWriteLatency{}
	}
	var reads, writes stats.Hist
	for o := range rec.opsDueIn(spans) {
		if o.Kind.IsRead() {
			reads.Record(o.Return - o.Due)
		} else {
			writes.Record(o.Return - o.Due)
		}
	}
	return run.ReadWriteLatency{Reads: quantiles(&reads), Writes: quantiles(&writes)}
}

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
		res.Phases[i].ReadWriteLatency = recording.rec.readWriteLatency([]run.Span{{Start: p.Start, End: p.End}})
	}
	_, spans := timelinePeriods(res)
	for i, p := range res.Periods {
		res.Periods[i].ReadWriteLatency = recording.rec.readWriteLatency(spans[p.ID])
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

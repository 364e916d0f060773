package judge

import (
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// countInstantFaultOverlaps handles instantaneous faults, such as a connection reset, that occurred while no operation
// was in flight. It counts the next operation as overlapping the fault, because such a fault affects the next operation
// that uses the connection, the cache or the process.
func countInstantFaultOverlaps(rec *record.Record, faults []run.Fault) {
	for i := range faults {
		f := &faults[i]
		if kind, _ := plan.LookupKind(f.Kind); !kind.Instant || f.Overlap > 0 || f.Provider == "" {
			continue
		}
		if rec.Plan.Load.IsSteered() && f.End-f.Start > minTestPause {
			continue // the test had time for a request, and gets a warning
		}
		next := rec.FindOp(run.Span{Start: f.End, End: record.AllTime.End},
			func(o *history.Op) bool { return o.Call >= f.End })
		if next == nil {
			continue
		}
		f.Overlap = 1
		if next.Outcome == history.OK {
			f.Answered = 1
		}
	}
}

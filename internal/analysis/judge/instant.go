package judge

import (
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// countInstantOverlaps counts the next operation as overlapping an instantaneous fault that fell between two
// operations. Such a fault affects the next operation that uses the connection, the cache or the process.
func (rec *record) countInstantOverlaps(faults []run.Fault) {
	for i := range faults {
		f := &faults[i]
		if kind, _ := plan.KindNamed(f.Kind); !kind.Instant || f.Overlap > 0 || f.Provider == "" {
			continue
		}
		next := rec.findOp(span{f.End, allTime.end}, func(o *history.Op) bool { return o.Call >= f.End })
		if next == nil {
			continue
		}
		f.Overlap = 1
		if next.Outcome == history.OK {
			f.Answered = 1
		}
	}
}

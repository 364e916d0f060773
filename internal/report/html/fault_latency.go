package html

import (
	"brownout/internal/history"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// maxPeriods is the number of faults for which a typical request is shown.
const maxPeriods = 40

// A period is the baseline, or the time in which a fault was active.
type period struct {
	name       string
	start, end int64
}

func (p period) has(op *history.Op) bool { return p.start <= op.Due && op.Due < p.end }

// periodsOf returns the baseline and the injected faults, and how many faults were left out.
func periodsOf(r run.Result) (out []period, omitted int) {
	for _, p := range r.Phases {
		if p.Name == "baseline" {
			out = append(out, period{p.Name, p.Start, p.End})
		}
	}
	limit := len(out) + maxPeriods
	for _, f := range r.Faults {
		if f.End > f.Start {
			out = append(out, period{faultLabel(f), f.Start, f.End})
		}
	}
	return out[:min(len(out), limit)], max(len(out)-limit, 0)
}

// periodLatencies holds the latencies of each operation in each period. It needs only the history, so every target
// has them.
type periodLatencies struct {
	periods []period
	of      map[periodKind]*stats.Hist
}

type periodKind struct {
	period int
	kind   history.Kind
}

func (l *periodLatencies) add(op *history.Op) {
	for i, p := range l.periods {
		if !p.has(op) {
			continue
		}
		key := periodKind{i, op.Kind}
		if l.of[key] == nil {
			l.of[key] = &stats.Hist{}
		}
		l.of[key].Record(op.Return - op.Due)
	}
}

// table returns the median latencies under a header row; nil if there is no fault to compare.
func (l *periodLatencies) table(kinds []history.Kind) [][]string {
	if len(l.of) == 0 || len(l.periods) == 1 && l.periods[0].name == "baseline" {
		return nil
	}
	rows := [][]string{{"during"}}
	for _, k := range kinds {
		rows[0] = append(rows[0], string(k))
	}
	for i, p := range l.periods {
		row := []string{p.name}
		for _, k := range kinds {
			cell := "–"
			if h := l.of[periodKind{i, k}]; h != nil {
				cell = quantity.Time(h.Quantile(0.5))
			}
			row = append(row, cell)
		}
		rows = append(rows, row)
	}
	return rows
}

package html

import (
	"cmp"
	"fmt"
	"sort"

	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

// maxPeriods is the maximum number of faults, load changes and actions whose latency is compared with the baseline.
const maxPeriods = 40

// A period is a part of the run whose latency is reported separately. It is either the baseline phase, or all the time
// spans in which one fault, load change or action and its repetitions were active.
type period struct {
	name  string
	spans []run.Span // sorted by time
}

// contains reports whether op was due during the period.
func (p period) contains(op *history.Op) bool {
	i := sort.Search(len(p.spans), func(i int) bool { return p.spans[i].End > op.Due })
	return i < len(p.spans) && p.spans[i].Start <= op.Due
}

// periodsOf returns the periods of the baseline, the injected faults, the scheduled load changes and the operator
// actions. omitted is the number of periods beyond maxPeriods.
func periodsOf(r run.Result) (out []period, omitted int) {
	for _, p := range r.Phases {
		if p.Name == "baseline" {
			out = append(out, period{p.Name, []run.Span{{Start: p.Start, End: p.End}}})
		}
	}
	limit := len(out) + maxPeriods
	indexByEntry := map[string]int{}
	add := func(id, name, repeated string, s run.Span) {
		entry := plan.EntryID(id)
		switch i, known := indexByEntry[entry]; {
		case s.End <= s.Start:
		case known:
			out[i].spans = append(out[i].spans, s)
			out[i].name = fmt.Sprintf("%s %s, %d times", entry, repeated, len(out[i].spans))
		default:
			indexByEntry[entry] = len(out)
			out = append(out, period{name, []run.Span{s}})
		}
	}
	for _, f := range r.Faults {
		add(f.ID, faultLabel(f), f.Kind, run.Span{Start: f.Start, End: f.End})
	}
	for _, e := range r.LoadEntries {
		add(e.ID, e.Label(), cmp.Or(e.Name, plan.LoadKind), run.Span{Start: e.Start, End: e.End})
	}
	for _, a := range r.Actions {
		add(a.ID, actionLabel(a), a.Kind, run.Span{Start: a.Start, End: a.End})
	}
	return out[:min(len(out), limit)], max(len(out)-limit, 0)
}

// periodLatencies holds a latency histogram for each kind of operation in each period. It needs only the history, so it
// is available for every target.
type periodLatencies struct {
	periods    []period
	histograms map[periodKindKey]*opstats.Distribution
}

type periodKindKey struct {
	period int
	kind   history.Kind
}

func (l *periodLatencies) add(op *history.Op, timeout int64) {
	for i, p := range l.periods {
		if !p.contains(op) {
			continue
		}
		key := periodKindKey{i, op.Kind}
		if l.histograms[key] == nil {
			l.histograms[key] = &opstats.Distribution{}
		}
		l.histograms[key].Add(opstats.LatencyRule{Timeout: timeout}.Latency(op))
	}
}

// table returns the median latencies as table rows, after a header row. It returns nil if there is no period to compare
// with the baseline.
func (l *periodLatencies) table(kinds []history.Kind) [][]string {
	if len(l.histograms) == 0 || (len(l.periods) == 1 && l.periods[0].name == "baseline") {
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
			if h := l.histograms[periodKindKey{i, k}]; h != nil {
				q := h.Quantiles()
				cell = text.FormatQuantile(q, q.P50)
			}
			row = append(row, cell)
		}
		rows = append(rows, row)
	}
	return rows
}

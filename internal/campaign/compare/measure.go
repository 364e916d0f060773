// Package compare estimates the difference between two targets from the files of paired runs.
//
// The runs of a pair share a host and alternate their load, so that host noise affects both equally. Two clusters of
// the same program still differ by a few percent for their whole life. So each pair is one sample, however many
// operations it has, and the confidence interval comes from the variation between pairs.
package compare

import (
	"io/fs"
	"slices"
	"time"

	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/judge"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// settle is how much of each slice does not count: the other cluster's last operations
// may still be under way.
const settle = 50 * time.Millisecond

// Figures returns the value of each question's metric in the judged run in fsys.
func Figures(fsys fs.FS, questions []expect.Question) ([]expect.Figure, error) {
	res, err := run.ReadResult(fsys)
	if err != nil {
		return nil, err
	}
	var p plan.Plan
	if err := run.ReadJSON(fsys, run.PlanFile, &p); err != nil {
		return nil, err
	}
	ops, err := history.ReadTable(fsys, run.HistoryFile, run.SpoolFile)
	if err != nil {
		return nil, err
	}
	r := record{p.Load.Turns, p.Load.Timeout, ops, judge.NewDeadline(ops, p.Load.Timeout)}
	n := expect.Numbers{
		Quantile: r.quantile, Mean: r.mean, Trimmed: r.trimmed, Count: r.count, Completed: r.completed,
		Length: r.length, Phases: res.Phases, Fixes: res.Fixes,
	}
	n.Summaries = res.Load.Tool != nil && res.Load.Tool.Source == run.FromIntervals
	for _, f := range res.Faults {
		n.Faults = append(n.Faults, expect.Fault{Fault: f, Fired: f.Provider != "" || f.End > 0})
	}
	n.Faults = append(n.Faults, expect.OfLoad(res.LoadEntries)...)
	n.Faults = append(n.Faults, expect.OfActions(res.Actions)...)
	figures := make([]expect.Figure, len(questions))
	for i, q := range questions {
		figures[i] = q.Measure(n)
	}
	return figures, ops.Close()
}

// A record is the load of a run.
type record struct {
	turns    *plan.Turns   // nil: it was offered all the time
	timeout  time.Duration // of the clients
	ops      *history.Table
	deadline judge.Deadline
}

// end returns when an operation ended, for its latency. One that did not succeed took at least the
// timeout: a target that refuses at once is no faster than one that never answers.
func (r record) end(o *history.Op) int64 {
	if o.Outcome == history.OK {
		return o.Return
	}
	return max(o.Return, o.Call+int64(r.timeout))
}

// counts reports whether something that happened at a time is compared.
func (r record) counts(at int64) bool {
	t := time.Duration(at)
	return r.turns == nil || r.turns.Has(t) && t%r.turns.Slice >= settle
}

func (r record) each(ops expect.Ops, spans []expect.Span, at func(*history.Op) int64, take func(*history.Op)) {
	for _, s := range expect.Union(spans) {
		for o := range r.ops.During(s.Start, s.End) {
			if t := at(o); t >= s.Start && t < s.End && r.counts(t) && (ops.Kind == "all" || ops.Kind == string(o.Kind)) {
				take(o)
			}
		}
	}
}

func due(o *history.Op) int64      { return o.Due }
func returned(o *history.Op) int64 { return o.Return }

func (r record) quantile(ops expect.Ops, service bool, q float64, spans []expect.Span) (ns, n int64) {
	var h stats.Hist
	r.each(ops, spans, due, func(o *history.Op) {
		if service {
			h.Record(r.end(o) - o.Call)
		} else {
			h.Record(r.end(o) - o.Due)
		}
	})
	return h.Quantile(q), h.N()
}

func (r record) mean(ops expect.Ops, service bool, spans []expect.Span) (ns, n int64) {
	sum := 0.0
	r.each(ops, spans, due, func(o *history.Op) {
		start := o.Due
		if service {
			start = o.Call
		}
		sum = sum + float64(r.end(o)-start)
		n = n + 1
	})
	return int64(sum / float64(max(n, 1))), n
}

func (r record) trimmed(ops expect.Ops, spans []expect.Span) (ns, n int64) {
	var all []int64
	r.each(ops, spans, due, func(o *history.Op) { all = append(all, r.end(o)-o.Due) })
	if len(all) == 0 {
		return 0, 0
	}
	slices.Sort(all)
	kept := all[:max(1, len(all)*95/100)]
	sum := int64(0)
	for _, v := range kept {
		sum += v
	}
	return sum / int64(len(kept)), int64(len(all))
}

func (r record) count(ops expect.Ops, spans []expect.Span) (c expect.Counts) {
	r.each(ops, spans, due, func(o *history.Op) {
		if r.deadline.Late(o) {
			c.Late++
		}
		if r.deadline.Queued(o) {
			c.Queued++
		}
		switch o.Outcome {
		case history.OK:
			c.OK++
		case history.Fail:
			c.Fail++
		default:
			c.Unknown++
		}
	})
	return c
}

func (r record) completed(ops expect.Ops, spans []expect.Span) (n int64) {
	r.each(ops, spans, returned, func(o *history.Op) {
		if o.Outcome == history.OK {
			n++
		}
	})
	return n
}

func (r record) length(spans []expect.Span) (ns int64) {
	for _, s := range spans {
		if r.turns == nil {
			ns += s.End - s.Start
			continue
		}
		slice := int64(r.turns.Slice)
		for at := s.Start / slice * slice; at < s.End; at += slice {
			if r.turns.Has(time.Duration(at)) {
				ns += max(0, min(at+slice, s.End)-max(at+int64(settle), s.Start))
			}
		}
	}
	return ns
}

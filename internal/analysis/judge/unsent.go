package judge

import (
	"cmp"
	"fmt"
	"iter"
	"slices"

	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/metric"
	"brownout/internal/history"
	"brownout/internal/run"
)

// Operations that were due and never sent are of two kinds: those that still waited
// for a client when the load ended, which the history has as failed, and those for
// which there was no room to wait, which it lacks. Both are errors.
// A verdict is certain if it would be the same with enough clients.

// A neverSent says how they count.
type neverSent int

const (
	asRecorded neverSent = iota
	asSlowest            // all of them, as failed after an endless time
	asSent               // they and those that were sent too late, as if sent when due: see [Deadline.ifSent]
)

// unsent reports whether an operation was never sent.
func unsent(o *history.Op) bool {
	return o.Kind == "" || o.Outcome == history.Fail && o.Return <= o.Call && o.Error != ""
}

// due yields the operations that were due or in flight in s, with the dropped ones if they count.
func (rec *record) due(s span) iter.Seq[*history.Op] {
	return func(yield func(*history.Op) bool) {
		for o := range rec.during(s.start, s.end) {
			if !yield(o) {
				return
			}
		}
		if rec.never == asSlowest && rec.dropped != nil {
			rec.dropped.During(s.start, s.end)(yield)
		}
	}
}

// dueIn yields those of them that were due in spans.
func (rec *record) dueIn(spans []metric.Span) iter.Seq[*history.Op] {
	return func(yield func(*history.Op) bool) {
		for s, has := range nearby(spans) {
			for o := range rec.due(s) {
				if has(o.Due) && !yield(o) {
					return
				}
			}
		}
	}
}

// findDropped finds when operations were due that the history lacks: the numbers of
// operations have a gap there, or end too soon.
func (rec *record) findDropped() {
	if !rec.bed.byPeriod() || rec.bed.load.Dropped == 0 {
		return
	}
	left := rec.bed.load.Dropped
	lose := func(n, from, to int64) { // evenly from one time to another
		n = min(n, left)
		left -= n
		for i := range n {
			due := from + (to-from)*(i+1)/(n+1)
			rec.dropped.Add(&history.Op{Outcome: history.Fail, Due: due, Call: due, Return: due})
		}
	}
	type mark struct{ id, due int64 }
	var last mark
	var marks []mark
	for part := range rec.parts(always) { // numbers rise with due times
		marks = marks[:0]
		for o := range rec.during(part.start, part.end) {
			if o.ID < history.Again && part.has(o.Due) {
				marks = append(marks, mark{o.ID, o.Due})
			}
		}
		slices.SortFunc(marks, func(a, b mark) int { return cmp.Compare(a.id, b.id) })
		for _, m := range marks {
			lose(max(m.id-last.id-1, 0), last.due, m.due)
			last = m
		}
	}
	lose(left, last.due, max(last.due, rec.end()))
}

// notSent says that operations which were sent too late or never might have given an expectation another verdict;
// empty if not.
func (j *judgement) notSent(p expectation, v run.Verdict) string {
	if p.err != nil || !j.rec.bed.byPeriod() {
		return ""
	}
	counted := p.countsErrors()
	if l := j.rec.bed.load; l.Dropped+l.Unsent == 0 && (!counted || j.shaken(p, v).of == ofLoad) {
		return ""
	}
	what := "never sent"
	if counted {
		what = "sent too late or never"
	}
	own, base := expect.Periods(p.Sentence, j.numbersOf())
	spans := slices.Concat(own, base)
	n := 0
	for o := range j.rec.with(asSlowest).dueIn(spans) {
		if unsent(o) || counted && j.rec.index().deadline.heldBack(o) {
			n++
		}
	}
	if n == 0 {
		return ""
	}
	for _, how := range []neverSent{asSlowest, asSent} {
		if j.as(p, func(rec *record) { rec.never = how }) != v {
			return fmt.Sprintf("%d operations scheduled in that period were %s "+
				"because all clients were busy: %s", n, what, j.rec.moreLoadAdvice(united(spans)))
		}
	}
	return ""
}

// with returns the same record, in which they count as how says.
func (rec *record) with(how neverSent) *record {
	out := *rec
	out.never = how
	return &out
}

func (p expectation) countsErrors() bool {
	return slices.Contains([]string{"errors", "fails", "unknown"}, p.Metric.Name)
}

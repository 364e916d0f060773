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

// An operation that was due can remain unsent in two ways. If it was still waiting for a client when the load ended,
// the history records it as failed. If the queue was full, it was dropped and is not in the history. Both count as
// errors. A verdict is certain if it would be the same with enough clients.

// An unsentMode selects how the metrics count operations that were never sent.
type neverSent int

const (
	asRecorded neverSent = iota
	asSlowest            // all of them count as failed, with infinite latency
	asSent               // unsent and late operations count as sent when due; see [Deadline.ifSent]
)

// isUnsent reports whether an operation was never sent.
func unsent(o *history.Op) bool {
	return o.Kind == "" || o.Outcome == history.Fail && o.Return <= o.Call && o.Error != ""
}

// opsWithDropped yields the operations that were due or in flight in s. It includes the dropped operations if
// rec.unsentMode is asSlowest.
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

// opsDueIn is like opsWithDropped, but yields only the operations that were due in spans.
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

// findDropped estimates the due times of the operations that the load generator dropped, and adds them to rec.dropped.
// They show as gaps in the operation ids, or as ids that end too soon.
func (rec *record) findDropped() {
	if !rec.bed.byPeriod() || rec.bed.load.Dropped == 0 {
		return
	}
	left := rec.bed.load.Dropped
	lose := func(n, from, to int64) { // adds n operations, evenly spaced between from and to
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
	for part := range rec.parts(always) { // ids increase with due times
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

// unsentOpsExcuse returns a reason if operations that were sent too late or never may have changed an expectation's
// verdict, or "".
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

// withUnsentMode returns a shallow copy of the record that counts unsent operations according to mode.
func (rec *record) with(how neverSent) *record {
	out := *rec
	out.never = how
	return &out
}

func (p expectation) countsErrors() bool {
	return slices.Contains([]string{"errors", "fails", "unknown"}, p.Metric.Name)
}

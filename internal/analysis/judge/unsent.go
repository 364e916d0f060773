package judge

import (
	"cmp"
	"fmt"
	"iter"
	"slices"

	"brownout/internal/analysis/expect"
	"brownout/internal/history"
	"brownout/internal/run"
)

// An operation that was due can remain unsent in two ways. If it was still waiting for a client when the load ended,
// the history records it as failed. If the queue was full, it was dropped and is not in the history. Both kinds count
// as errors. A verdict is therefore certain only if it would be the same with enough clients.

// An unsentMode selects how the metrics count operations that were never sent.
type unsentMode int

const (
	// unsentAsRecorded counts unsent operations as the history records them.
	unsentAsRecorded unsentMode = iota
	unsentAsSlowest             // every unsent operation counts as failed, with infinite latency
	// unsentAsSentOnTime counts unsent and late operations as if they had been sent when they were due; see
	// [Deadline.outcomeIfSentOnTime].
	unsentAsSentOnTime
)

// isUnsent reports whether an operation was never sent.
func isUnsent(o *history.Op) bool {
	return o.Kind == "" || (o.Outcome == history.Fail && o.Return <= o.Call && o.Error != "")
}

// opsWithDropped yields the operations that were due or in flight in s. It includes the dropped operations if
// rec.unsentMode is unsentAsSlowest.
func (rec *record) opsWithDropped(s run.Span) iter.Seq[*history.Op] {
	return func(yield func(*history.Op) bool) {
		for o := range rec.opsDuring(s.Start, s.End) {
			if !yield(o) {
				return
			}
		}
		if rec.unsentMode == unsentAsSlowest && rec.dropped != nil {
			rec.dropped.During(s.Start, s.End)(yield)
		}
	}
}

// opsDueIn is like opsWithDropped, but yields only the operations that were due in spans.
func (rec *record) opsDueIn(spans []run.Span) iter.Seq[*history.Op] {
	return func(yield func(*history.Op) bool) {
		for s, has := range groupNearbySpans(spans) {
			for o := range rec.opsWithDropped(s) {
				if has(o.Due) && !yield(o) {
					return
				}
			}
		}
	}
}

// estimateDroppedOps estimates the due times of the operations that the load generator dropped, and adds those
// operations to rec.dropped. Dropped operations are visible as gaps in the sequence of operation ids, or as ids missing
// at its end.
func (rec *record) estimateDroppedOps() {
	if !rec.testbed.hasStallTimes() || rec.testbed.load.Dropped == 0 {
		return
	}
	left := rec.testbed.load.Dropped
	addDropped := func(n, from, to int64) { // adds n operations, evenly spaced between from and to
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
	for part := range rec.splitForSorting(allTime) { // ids increase with due times
		marks = marks[:0]
		for o := range rec.opsDuring(part.Start, part.End) {
			if o.ID < history.RetryIDStep && part.Contains(o.Due) {
				marks = append(marks, mark{o.ID, o.Due})
			}
		}
		slices.SortFunc(marks, func(a, b mark) int { return cmp.Compare(a.id, b.id) })
		for _, m := range marks {
			addDropped(max(m.id-last.id-1, 0), last.due, m.due)
			last = m
		}
	}
	addDropped(left, last.due, max(last.due, rec.loadEnd()))
}

// unsentOpsExcuse returns a message if the expectation's verdict may be due to operations that were sent too late or
// never. Otherwise it returns "".
func (j *judgement) unsentOpsExcuse(p expectation, v run.Verdict) string {
	if p.err != nil || !j.rec.testbed.hasStallTimes() {
		return ""
	}
	countsErrors := p.countsErrors()
	if l := j.rec.testbed.load; l.Dropped+l.Unsent == 0 &&
		(!countsErrors || j.findDecisiveDisturbance(p, v).source == sourceLoadGenerator) {
		return ""
	}
	what := "never sent"
	if countsErrors {
		what = "sent too late or never"
	}
	own, base := expect.MeasuredPeriods(p.Expression, j.metricSource())
	spans := slices.Concat(own, base)
	n := 0
	for o := range j.rec.withUnsentMode(unsentAsSlowest).opsDueIn(spans) {
		if isUnsent(o) || (countsErrors && j.rec.index().deadline.wasSentLateOrNever(o)) {
			n++
		}
	}
	if n == 0 {
		return ""
	}
	for _, mode := range []unsentMode{unsentAsSlowest, unsentAsSentOnTime} {
		if j.verdictWithChange(p, func(rec *record) { rec.unsentMode = mode }) != v {
			return fmt.Sprintf("%d operations scheduled in that period were %s "+
				"because all clients were busy: %s", n, what, j.rec.clientWaitAdvice(mergeSpans(spans)))
		}
	}
	return ""
}

// withUnsentMode returns a shallow copy of the record that counts unsent operations according to mode.
func (rec *record) withUnsentMode(mode unsentMode) *record {
	out := *rec
	out.unsentMode = mode
	return &out
}

func (e expectation) countsErrors() bool {
	return slices.Contains([]string{"errors", "fails", "unknown"}, e.Metric.Name)
}

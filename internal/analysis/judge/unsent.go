package judge

import (
	"cmp"
	"fmt"
	"iter"
	"slices"

	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/metric"
	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/run"
)

// An operation that was due can remain unsent in three ways. If it was still waiting for a client when the load ended,
// the history records it as failed. So it does if a load tool dropped it. If the load generator's queue was full, it is
// not in the history. All count as errors. A verdict is therefore certain only if it would be the same with enough
// clients.

// An unsentMode selects how the metrics count operations that were never sent.
type unsentMode int

const (
	// unsentAsRecorded counts unsent operations as the history records them.
	unsentAsRecorded unsentMode = iota
	unsentAsSlowest             // every unsent operation counts as failed, with infinite latency
	// unsentAsSentOnTime counts unsent and late operations as if they had been sent when they were due; see
	// [Deadline.outageIfSentOnTime] and [opstats.DropModel].
	unsentAsSentOnTime
)

// opsWithDropped is like [record.opsDuring], but includes the operations that the load generator dropped.
func (rec *record) opsWithDropped(from, to int64) iter.Seq[*history.Op] {
	recorded := rec.opsDuring(from, to)
	if rec.dropped == nil || rec.dropped.Len() == 0 {
		return recorded
	}
	return concatOps(recorded, rec.dropped.During(from, to))
}

func concatOps(first, second iter.Seq[*history.Op]) iter.Seq[*history.Op] {
	return func(yield func(*history.Op) bool) {
		for o := range first {
			if !yield(o) {
				return
			}
		}
		second(yield)
	}
}

// scheduledOps is like opsWithDropped, but changes the unsent operations according to rec.unsentMode.
func (rec *record) scheduledOps(from, to int64) iter.Seq[*history.Op] {
	switch rec.unsentMode {
	case unsentAsSlowest:
		return editedCopies(rec.opsWithDropped(from, to), assumeNeverAnswered)
	case unsentAsSentOnTime:
		return editedCopies(rec.opsWithDropped(from, to), rec.assumeSentOnTime)
	}
	return rec.opsWithDropped(from, to)
}

// editedCopies yields a copy of each operation after edit has changed it.
func editedCopies(ops iter.Seq[*history.Op], edit func(*history.Op)) iter.Seq[*history.Op] {
	return func(yield func(*history.Op) bool) {
		var edited history.Op
		for o := range ops {
			edited = *o
			edit(&edited)
			if !yield(&edited) {
				return
			}
		}
	}
}

// infiniteLatency is a latency in ns that exceeds any limit, even as a part of a mean.
const infiniteLatency = 1 << 62

func assumeNeverAnswered(o *history.Op) {
	if opstats.IsUnsent(o) {
		opstats.SetLatency(o, infiniteLatency)
	}
}

func (rec *record) assumeSentOnTime(o *history.Op) {
	if o.DroppedByTool() {
		outcome, latency := rec.index().dropModel().IfSent(o.Due)
		o.Outcome = outcome
		opstats.SetLatency(o, latency)
	} else if deadline := rec.index().deadline; deadline.wasSentLateOrNever(o) {
		met := deadline.outageIfSentOnTime(o)
		o.Outcome = met.outcome
		opstats.SetLatency(o, met.took)
	}
}

func (rec *record) newDropModel() opstats.DropModel {
	recorded := opstats.Load{Ops: rec.measuredOps.During, Timeout: int64(rec.plan.Load.Timeout)}
	if t := rec.testbed.tool; t != nil && t.LinkLatency {
		recorded.RoundTrips = rec.backgroundOps.During
	}
	return opstats.NewDropModel(recorded)
}

// failedByClientWait reports whether an operation is an error only because the load had no free client for it.
func (rec *record) failedByClientWait(o *history.Op) bool {
	if o.DroppedByTool() {
		outcome, _ := rec.index().dropModel().IfSent(o.Due)
		return outcome == history.OK
	}
	return rec.index().deadline.FailedOnlyByClientWait(o)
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

// findUnsentOps returns a finding if the expectation's verdict may be due to operations that were sent too late or
// never.
func (j *judgement) findUnsentOps(p expectation, v run.Verdict) finding {
	if p.err == nil && j.rec.history.anyDroppedByTool {
		return j.findDroppedByTool(p, v)
	}
	if p.err != nil || !j.rec.testbed.hasStallTimes() {
		return finding{}
	}
	countsErrors := p.countsErrors()
	if l := j.rec.testbed.load; l.Dropped+l.Unsent == 0 && !countsErrors {
		return finding{}
	}

	// The latency of a late operation includes its wait for a client, so only its outcome is in doubt.
	what := "never sent"
	modes := []unsentMode{unsentAsSlowest}
	if countsErrors {
		what = "sent too late or never"
		modes = append(modes, unsentAsSentOnTime)
	}

	own, base := expect.MeasuredPeriods(p.Expression, j.metricSource())
	spans := mergeSpans(slices.Concat(own, base))
	unsent := []*opstats.Tally{{}}
	opstats.Load{Ops: j.rec.opsWithDropped}.Measure(spans, func(o *history.Op) []*opstats.Tally {
		if opstats.IsUnsent(o) || (countsErrors && j.rec.index().deadline.wasSentLateOrNever(o)) {
			return unsent
		}
		return nil
	})

	n := unsent[0].Counts.All()
	if n == 0 || !j.dependsOnUnsentOps(p, v, modes) {
		return finding{}
	}
	why := fmt.Sprintf("%d operations scheduled in that period were %s because all clients were busy: %s",
		n, what, j.rec.clientWaitAdvice(spans))
	return finding{run.LoadNotSent, why}
}

// explainBoundByUnsentOps changes the reason of an expectation that only has a lower bound, if that is due to requests
// that were never sent. A longer timeout would not help then.
func (j *judgement) explainBoundByUnsentOps(p expectation, e *run.Expectation) {
	onTime := j.evaluateWith(p, func(rec *record) { rec.unsentMode = unsentAsSentOnTime })
	if onTime.Reason == run.RequestsUnanswered && !j.rec.history.anyDroppedByTool {
		return
	}

	// The bound alone would have passed or failed; the unsent requests are the cause if they can change that.
	if f := cmp.Or(j.findUnsentOps(p, run.Pass), j.findUnsentOps(p, run.Fail)); f.why != "" {
		e.Why, e.Brief, e.Caveat = e.Brief, "", ""
		markInconclusive(e, f)
	}
}

// failIfUnanswered makes an inconclusive expectation fail if the clients were all waiting for a store that did not
// reply. The requests that they did send show how the others would have ended.
func (j *judgement) failIfUnanswered(p expectation, e *run.Expectation) {
	measured, _ := j.evaluate(p)
	if measured.Verdict == run.Fail || !isHarderIfSlow(p.Expression) || p.Metric.Name == metric.Throughput {
		return
	}

	onTime := j.with(func(rec *record) { rec.unsentMode = unsentAsSentOnTime })
	missed, _ := onTime.evaluate(p)
	if missed.Verdict == run.Fail && !j.rec.history.anyDroppedByTool && onTime.findInterference(p, run.Fail).why == "" {
		*e = missed
		e.Why += "; this counts the requests that waited for a client while the store did not reply"
	}
}

// findDroppedByTool is [judgement.findUnsentOps] for the requests that a load tool dropped.
func (j *judgement) findDroppedByTool(p expectation, v run.Verdict) finding {
	modes := []unsentMode{unsentAsSentOnTime}
	if _, isPercentile := p.Metric.Quantile(); isPercentile && v == run.Pass {
		modes = append(modes, unsentAsSlowest)
	}
	if !j.dependsOnUnsentOps(p, v, modes) {
		return finding{}
	}
	const why = "the result depends on requests that the load tool dropped, and may differ if the tool has more clients"
	return finding{run.LoadNotSent, why}
}

// dependsOnUnsentOps reports whether one of the modes changes the verdict v of an expectation.
func (j *judgement) dependsOnUnsentOps(p expectation, v run.Verdict, modes []unsentMode) bool {
	return slices.ContainsFunc(modes, func(mode unsentMode) bool {
		return j.evaluateWith(p, func(rec *record) { rec.unsentMode = mode }).Verdict != v
	})
}

func (e expectation) countsErrors() bool {
	return slices.Contains([]string{"errors", "fails", "unknown"}, e.Metric.Name)
}

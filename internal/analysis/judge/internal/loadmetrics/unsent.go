package loadmetrics

import (
	"cmp"
	"iter"
	"slices"

	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
)

// OpsWithDropped is like [record.Record.OpsDuring], but includes the operations that the load generator dropped.
func OpsWithDropped(rec *record.Record, from, to int64) iter.Seq[*history.Op] {
	recorded := rec.OpsDuring(from, to)
	if rec.Dropped == nil || rec.Dropped.Len() == 0 {
		return recorded
	}
	return record.ConcatOps(recorded, rec.Dropped.During(from, to))
}

// scheduledOps is like OpsWithDropped, but changes the unsent operations according to rec.UnsentMode, or the
// queued ones according to rec.NoQueue.
func scheduledOps(rec *record.Record, from, to int64) iter.Seq[*history.Op] {
	if rec.NoQueue != nil {
		return editedCopies(OpsWithDropped(rec, from, to), rec.NoQueue.AssumeSentWhenDue)
	}

	switch rec.UnsentMode {
	case record.UnsentLeftOut:
		return func(yield func(*history.Op) bool) {
			rec.OpsDuring(from, to)(func(o *history.Op) bool { return opstats.IsUnsent(o) || yield(o) })
		}
	case record.UnsentAsSlowest:
		return editedCopies(OpsWithDropped(rec, from, to), assumeNeverAnswered)
	case record.UnsentAsSentOnTime:
		return editedCopies(OpsWithDropped(rec, from, to), func(o *history.Op) { assumeSentOnTime(rec, o) })
	}
	return OpsWithDropped(rec, from, to)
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

func assumeSentOnTime(rec *record.Record, o *history.Op) {
	if o.DroppedByTool() {
		outcome, latency := rec.Index().DropModel().IfSent(o.Due)
		o.Outcome = outcome
		opstats.SetLatency(o, latency)
	} else if deadline := rec.Index().Deadline; deadline.WasSentLateOrNever(o) {
		met := deadline.OutageIfSentOnTime(o)
		o.Outcome = met.Outcome
		opstats.SetLatency(o, met.Took)
	}
}

// failedByClientWait reports whether an operation is an error only because the load had no free client for it.
func failedByClientWait(rec *record.Record, o *history.Op) bool {
	if o.DroppedByTool() {
		outcome, _ := rec.Index().DropModel().IfSent(o.Due)
		return outcome == history.OK
	}
	return rec.Index().Deadline.FailedOnlyByClientWait(o)
}

// EstimateDroppedOps estimates the due times of the operations that the load generator dropped, and adds those
// operations to rec.dropped. Dropped operations are visible as gaps in the sequence of operation ids, or as ids missing
// at its end.
func EstimateDroppedOps(rec *record.Record) {
	if !rec.Testbed.HasStallTimes() || rec.Testbed.Load.Dropped == 0 {
		return
	}
	left := rec.Testbed.Load.Dropped
	addDropped := func(n, from, to int64) { // adds n operations, evenly spaced between from and to
		n = min(n, left)
		left -= n
		for i := range n {
			due := from + (to-from)*(i+1)/(n+1)
			rec.Dropped.Add(&history.Op{Outcome: history.Fail, Due: due, Call: due, Return: due})
		}
	}
	type mark struct{ id, due int64 }
	var last mark
	var marks []mark
	for part := range rec.SplitForSorting(record.AllTime) { // ids increase with due times
		marks = marks[:0]
		for o := range rec.OpsDuring(part.Start, part.End) {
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
	addDropped(left, last.due, max(last.due, rec.LoadEnd()))
}

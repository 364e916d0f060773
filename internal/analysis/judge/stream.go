package judge

import (
	"cmp"
	"fmt"
	"iter"
	"math"
	"slices"

	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/run"
)

// The history file is parsed only once. That pass feeds the workload's checker and fills a table of the measured
// operations. Each metric is then computed by scanning one period of the table.

// allTime is the span that contains every operation.
var allTime = run.Span{Start: math.MinInt64, End: math.MaxInt64}

// A historySummary holds facts about the whole history, collected while it is read.
type historySummary struct {
	numOps         int        // number of operations in all phases
	anyReadOK      bool       // at least one read succeeded, in any phase
	unsorted       bool       // the measured operations are not sorted by call time
	lastCall       int64      // call time of the most recently read measured operation
	anyUnsent      bool       // some measured operations were never sent
	errors         errorTally // errors of the measured operations
	unknownKindErr error      // error for the first operation whose kind the workload does not have

	anyDroppedByTool  bool // a load tool dropped some requests
	clientCrashes     clientCrashes
	unfamiliarReplies unfamiliarReplies
	firstFinalReadAt  int64 // when the first final read succeeded; 0 if none did
}

// readHistory parses the history file in a single pass.
func (rec *record) readHistory() error {
	_, err := history.Scan(rec.fsys, rec.addOp, run.HistoryFile, run.SpoolFile)
	return err
}

func (rec *record) addOp(o *history.Op) {
	h := &rec.history
	h.numOps++
	h.clientCrashes.add(o)
	h.unfamiliarReplies.add(o)
	if o.Phase == history.Final && o.Outcome == history.OK {
		h.firstFinalReadAt = min(cmp.Or(h.firstFinalReadAt, o.Return), o.Return)
	}
	h.anyReadOK = h.anyReadOK || (o.Outcome == history.OK && o.Kind.IsRead())
	if h.unknownKindErr == nil && !rec.workloadHasOpKind(o.Kind) {
		h.unknownKindErr = &history.LineError{
			Line: h.numOps, Err: fmt.Errorf("workload %s has no operation %q", rec.workloadName(), o.Kind),
		}
	}
	rec.checker.Add(o)
	if o.Phase == "" {
		h.unsorted = h.unsorted || o.Call < h.lastCall
		h.lastCall = o.Call
		h.anyUnsent = h.anyUnsent || opstats.IsUnsent(o)
		h.anyDroppedByTool = h.anyDroppedByTool || o.DroppedByTool()
		h.errors.warmup = rec.plannedSpan("warmup")
		h.errors.add(o)
		rec.measuredOps.Add(o)
	} else if o.Phase == history.Background {
		rec.backgroundOps.Add(o)
	}
}

// isBackgroundKind reports whether operations of a kind run in the background instead of being scheduled by the load.
func (rec *record) isBackgroundKind(kind string) bool {
	return history.Kind(kind).Row().Background
}

// opsDuring yields the measured operations that were due or in flight at some time in [from, to], without their values.
func (rec *record) opsDuring(from, to int64) iter.Seq[*history.Op] {
	return rec.measuredOps.During(from, to)
}

// findOp returns the first measured operation in s for which match is true, or nil.
func (rec *record) findOp(s run.Span, match func(*history.Op) bool) *history.Op {
	for o := range rec.opsDuring(s.Start, s.End) {
		if match(o) {
			return o
		}
	}
	return nil
}

// firstMeasuredOp returns the first measured operation, or nil.
func (rec *record) firstMeasuredOp() *history.Op {
	return rec.findOp(allTime, func(*history.Op) bool { return true })
}

// splitForSorting divides a period into parts whose operations are few enough to sort in memory.
func (rec *record) splitForSorting(s run.Span) iter.Seq[run.Span] {
	return func(yield func(run.Span) bool) {
		for _, cut := range rec.measuredOps.SplitTimes(s.Start, s.End) {
			if !yield(run.Span{Start: s.Start, End: cut}) {
				return
			}
			s.Start = cut
		}
		yield(s)
	}
}

// opsByCallTime yields the measured operations sorted by call time. Equal times keep the file's order.
func (rec *record) opsByCallTime() iter.Seq[*history.Op] {
	if !rec.history.unsorted {
		return rec.measuredOps.All()
	}
	return func(yield func(*history.Op) bool) {
		var ops []history.Op
		for part := range rec.splitForSorting(allTime) {
			ops = ops[:0]
			for o := range rec.opsDuring(part.Start, part.End) {
				if part.Contains(o.Call) {
					ops = append(ops, *o)
				}
			}
			slices.SortStableFunc(ops, func(a, b history.Op) int { return cmp.Compare(a.Call, b.Call) })
			for i := range ops {
				if !yield(&ops[i]) {
					return
				}
			}
		}
	}
}

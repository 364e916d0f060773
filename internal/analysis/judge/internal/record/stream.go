package record

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"math"
	"slices"

	"brownout/checker"
	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/run"
)

// The history file is parsed only once. That pass feeds the workload's checker and fills a table of the measured
// operations. Each metric is then computed by scanning one period of the table.

// AllTime is the span that contains every operation.
var AllTime = run.Span{Start: math.MinInt64, End: math.MaxInt64}

// A HistorySummary holds facts about the whole history, collected while it is read.
type HistorySummary struct {
	NumOps         int        // number of operations in all phases
	Unsorted       bool       // the measured operations are not sorted by call time
	lastCall       int64      // call time of the most recently read measured operation
	AnyUnsent      bool       // some measured operations were never sent
	Errors         ErrorTally // errors of the measured operations
	UnknownKindErr error      // error for the first operation whose kind the workload does not have

	AnyDroppedByTool  bool // a load tool dropped some requests
	ClientCrashes     ClientCrashes
	UnfamiliarReplies unfamiliarReplies
	FirstFinalReadAt  int64 // when the first final read succeeded; 0 if none did

	AuditReads []run.Span // of a closed loop, whose clients send no timed request meanwhile

	SetAside       SetAside
	uncheckedLines []int // the lines of the history that the checker did not get
}

// LineOfChecked returns the line of the history that has the operation with this index among those of the checker.
func (h *HistorySummary) LineOfChecked(index int) int {
	line := index + 1
	for _, skipped := range h.uncheckedLines {
		if skipped <= line {
			line++
		}
	}
	return line
}

// ReadHistory parses the history file in a single pass.
func (rec *Record) ReadHistory() error {
	rec.History.SetAside = rec.NewSetAside()
	_, err := history.Scan(rec.Fsys, rec.AddOp, run.HistoryFile, run.SpoolFile)
	return err
}

func (rec *Record) AddOp(o *history.Op) {
	h := &rec.History
	h.NumOps++
	checked := h.SetAside.ForChecker(o)
	if checked == nil {
		h.uncheckedLines = append(h.uncheckedLines, h.NumOps)
		return
	}

	h.ClientCrashes.add(o)
	h.UnfamiliarReplies.add(o)
	if o.Phase == history.Final && o.Outcome == history.OK {
		h.FirstFinalReadAt = min(cmp.Or(h.FirstFinalReadAt, o.Return), o.Return)
	}
	if h.UnknownKindErr == nil && !rec.WorkloadHasOpKind(o.Kind) {
		h.UnknownKindErr = &history.LineError{
			Line: h.NumOps, Err: fmt.Errorf("workload %s has no operation %q", rec.WorkloadName(), o.Kind),
		}
	}
	rec.Checker.Add(checked)
	if rec.wasCrowdedOut(o) {
		return
	}

	isAuditRead := o.Phase == history.Audit && o.ID < history.LeaderReadIDBase
	if isAuditRead && rec.Plan.Load.Closed {
		h.AuditReads = append(h.AuditReads, run.Span{Start: o.Call, End: o.Return})
	}
	if o.Phase == "" {
		h.Unsorted = h.Unsorted || o.Call < h.lastCall
		h.lastCall = o.Call
		h.AnyUnsent = h.AnyUnsent || opstats.IsUnsent(o)
		h.AnyDroppedByTool = h.AnyDroppedByTool || o.DroppedByTool()
		h.Errors.warmup = rec.plannedSpan("warmup")
		h.Errors.Add(o)
		rec.MeasuredOps.Add(o)
	} else if o.Phase == history.Background && !o.IsOldLeaderRead() { // Its long wait is no outage of the store.
		rec.BackgroundOps.Add(o)
	}
}

// ExtraRequests returns the counts of the untimed requests, or nil.
func (rec *Record) ExtraRequests() *run.ExtraRequests {
	if rec.Testbed.Load == nil {
		return nil
	}
	return rec.Testbed.Load.Extra
}

// IsBackgroundKind reports whether operations of a kind run in the background instead of being scheduled by the load.
func (rec *Record) IsBackgroundKind(kind string) bool {
	return history.Kind(kind).Row().Background
}

// OpsDuring yields the measured operations that were due or in flight at some time in [from, to], without their values.
func (rec *Record) OpsDuring(from, to int64) iter.Seq[*history.Op] {
	return rec.MeasuredOps.During(from, to)
}

// FindOp returns the first measured operation in s for which match is true, or nil.
func (rec *Record) FindOp(s run.Span, match func(*history.Op) bool) *history.Op {
	for o := range rec.OpsDuring(s.Start, s.End) {
		if match(o) {
			return o
		}
	}
	return nil
}

// FirstMeasuredOp returns the first measured operation, or nil.
func (rec *Record) FirstMeasuredOp() *history.Op {
	return rec.FindOp(AllTime, func(*history.Op) bool { return true })
}

// SplitForSorting divides a period into parts whose operations are few enough to sort in memory.
func (rec *Record) SplitForSorting(s run.Span) iter.Seq[run.Span] {
	return func(yield func(run.Span) bool) {
		for _, cut := range rec.MeasuredOps.SplitTimes(s.Start, s.End) {
			if !yield(run.Span{Start: s.Start, End: cut}) {
				return
			}
			s.Start = cut
		}
		yield(s)
	}
}

// OpsByCallTime yields the measured operations sorted by call time. Equal times keep the file's order.
func (rec *Record) OpsByCallTime() iter.Seq[*history.Op] {
	if !rec.History.Unsorted {
		return rec.MeasuredOps.All()
	}
	return func(yield func(*history.Op) bool) {
		var ops []history.Op
		for part := range rec.SplitForSorting(AllTime) {
			ops = ops[:0]
			for o := range rec.OpsDuring(part.Start, part.End) {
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

func IsAcknowledgedWrite(o *history.Op) bool {
	return !o.Kind.IsRead() && o.Outcome == history.OK && !o.Aborted() && (o.Kind != history.CAS || o.Swapped)
}

// NoopChecker checks nothing. It is used for a load whose keys and values are unknown.
type NoopChecker struct{}

func (NoopChecker) Add(*history.Op) {}
func (NoopChecker) Findings(context.Context, checker.Options) ([]checker.Finding, error) {
	return nil, nil
}
func (NoopChecker) Close() {}

// Package replies examines the reads that the workload's checker did not get.
package replies

import (
	"cmp"
	"math"
	"slices"
	"sort"
	"strings"

	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/run"
)

// FindWrong returns the reads whose value no client wrote, or that an acknowledged write had replaced before the read
// was sent. A read without a result has found its key absent.
func FindWrong(rec *record.Record, reads []history.Op) ([]history.Op, error) {
	if len(reads) == 0 {
		return nil, nil
	}

	byKey := map[string]*keyWrites{}
	for _, read := range reads {
		byKey[read.Key] = &keyWrites{appliedBy: map[string]int64{}}
	}
	setAside := rec.NewSetAside()
	_, err := history.Scan(rec.Fsys, func(o *history.Op) {
		if writes := byKey[o.Key]; writes != nil && !o.Kind.IsRead() && setAside.ForChecker(o) != nil {
			writes.add(o)
		}
	}, run.HistoryFile, run.SpoolFile)

	for _, writes := range byKey {
		writes.index()
	}
	isRight := func(read history.Op) bool { return !read.MayBeCorrupt() && byKey[read.Key].explain(&read) }
	return slices.DeleteFunc(slices.Clone(reads), isRight), err
}

// keyWrites holds the writes of one key that may have taken effect.
type keyWrites struct {
	appliedBy map[string]int64 // by value; math.MaxInt64 if the outcome is unknown
	removals  []run.Span       // from the call of each to the time by which it was applied
	// acknowledged is sorted by call. After index, each End is the earliest reply among this write and the later ones.
	acknowledged []run.Span
}

func (k *keyWrites) add(write *history.Op) {
	isRejectedSwap := write.Kind == history.CAS && write.Outcome == history.OK && !write.Swapped
	if write.Outcome == history.Fail || isRejectedSwap {
		return
	}

	span := run.Span{Start: write.Call, End: math.MaxInt64}
	if write.Outcome == history.OK {
		span.End = write.Return
		k.acknowledged = append(k.acknowledged, span)
	}

	if write.Value == nil {
		k.removals = append(k.removals, span)
	} else {
		k.appliedBy[strings.Clone(*write.Value)] = span.End
	}
}

func (k *keyWrites) index() {
	slices.SortFunc(k.acknowledged, func(a, b run.Span) int { return cmp.Compare(a.Start, b.Start) })
	for i := len(k.acknowledged) - 2; i >= 0; i-- {
		k.acknowledged[i].End = min(k.acknowledged[i].End, k.acknowledged[i+1].End)
	}
}

// explain reports whether a read's value may have been the latest one at some time during the read.
func (k *keyWrites) explain(read *history.Op) bool {
	appliedBy := int64(math.MinInt64) // The key is absent at first.
	if read.Result == nil {
		for _, removal := range k.removals {
			if removal.Start <= read.Return {
				appliedBy = max(appliedBy, removal.End)
			}
		}
	} else {
		lastPart := (*read.Result)[max(strings.LastIndexByte(*read.Result, '+'), 0):] // "+a2" has produced "v1+a2"
		writtenBy, wasWritten := k.appliedBy[lastPart]
		if !wasWritten {
			return false
		}
		appliedBy = writtenBy
	}

	next := sort.Search(len(k.acknowledged), func(i int) bool { return k.acknowledged[i].Start > appliedBy })
	return next == len(k.acknowledged) || k.acknowledged[next].End >= read.Call
}

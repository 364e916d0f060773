package story

import (
	"cmp"
	"math"
	"slices"
	"time"

	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/run"
)

const (
	// maxKeyOps limits the operations of one key that are kept before a conflict, and after it.
	maxKeyOps = 20_000
	// maxLeadIn is how long before the next request an acknowledged write can lie and still begin the story.
	maxLeadIn = int64(2 * time.Second)
)

// scanHistory calls keep for a copy of each operation that isWanted selects.
func scanHistory(rec *record.Record, isWanted func(*history.Op) bool, keep func(history.Op)) {
	// The judge has read the history before, and has reported any error.
	_, _ = history.Scan(rec.Fsys, func(o *history.Op) {
		if o.Phase != history.Unchecked && isWanted(o) {
			keep(o.Clone())
		}
	}, run.HistoryFile, run.SpoolFile)
}

func readOps(rec *record.Record, ids []int64) map[int64]history.Op {
	ops := map[int64]history.Op{}
	if len(ids) > 0 {
		isWanted := func(o *history.Op) bool { return slices.Contains(ids, o.ID) }
		scanHistory(rec, isWanted, func(o history.Op) { ops[o.ID] = o })
	}
	return ops
}

// readKeys returns the operations of each key around the time that is given for it, in the order of their replies.
func readKeys(rec *record.Record, timeOfKey map[string]int64) map[string][]history.Op {
	ops := map[string][]history.Op{}
	if len(timeOfKey) == 0 {
		return ops
	}

	numLater := map[string]int{}
	isWanted := func(o *history.Op) bool {
		at, isOfKey := timeOfKey[o.Key]
		return isOfKey && (o.Return <= at || numLater[o.Key] < maxKeyOps)
	}
	scanHistory(rec, isWanted, func(o history.Op) {
		ops[o.Key] = append(ops[o.Key], o)
		if o.Return > timeOfKey[o.Key] {
			numLater[o.Key]++
		} else if len(ops[o.Key]) > 2*maxKeyOps {
			ops[o.Key] = slices.Delete(ops[o.Key], 0, maxKeyOps)
		}
	})

	for _, ofKey := range ops {
		slices.SortStableFunc(ofKey, func(a, b history.Op) int { return cmp.Compare(a.Return, b.Return) })
	}
	return ops
}

func requestEvidence(o *history.Op) run.StoryStep {
	request := &run.StoryRequest{
		Op:      o.ID,
		Kind:    string(o.Kind),
		Value:   o.Value,
		Expect:  o.Expect,
		Result:  o.Result,
		Swapped: o.Swapped,
		Outcome: string(o.Outcome),
		Call:    o.Call,
		Error:   o.Error,
		Sends:   1,
	}
	if o.Resent != nil {
		request.Sends = o.Resent.Sends
		request.FirstError = o.Resent.FirstError
	}
	return run.StoryStep{At: o.Return, Node: o.Node, IsEvidence: true, Request: request, State: &run.NodeState{}}
}

// subjectOfRequests returns the subject of operations that contradict each other. missed is the zero value unless one
// of them missed a write. ofKey has the other operations of their key too.
func subjectOfRequests(ops []history.Op, missed run.Overtaken, ofKey []history.Op) *subject {
	slices.SortStableFunc(ops, func(a, b history.Op) int { return cmp.Compare(a.Call, b.Call) })
	hasMissedWrite := missed != run.Overtaken{}
	s := &subject{hasRequests: true}

	isLeadIn := true
	for i, o := range ops {
		step := requestEvidence(&o)
		if o.Outcome == history.OK && isObservation(o.Kind) && o.Result != nil {
			step.Request.Missing = missingAppends(&o, ops, ofKey)
			step.Request.Repeated = repeatedAppends(*o.Result)
		}
		if hasMissedWrite && o.ID == missed.Op && isObservation(o.Kind) {
			step.Request.Finding = run.MissesWrite
		}

		// A write from long before only shows where the older value came from.
		isLeadIn = isLeadIn && i+2 < len(ops) && isUneventfulWrite(&o) && o.ID != missed.Write &&
			ops[i+1].Call-o.Return > maxLeadIn
		if isLeadIn {
			step.IsEvidence = false
			step.Rank = rankBetween
		}
		s.steps = append(s.steps, step)
	}

	s.begin = slices.MinFunc(s.evidence(), func(a, b run.StoryStep) int {
		return cmp.Compare(a.Request.Call, b.Request.Call)
	}).Request.Call

	read := slices.IndexFunc(ops, func(o history.Op) bool { return o.ID == missed.Op })
	write := slices.IndexFunc(ops, func(o history.Op) bool { return o.ID == missed.Write })
	if hasMissedWrite && read >= 0 && write >= 0 && ops[read].Kind == history.Get {
		s.missed = run.Span{Start: ops[write].Return, End: ops[read].Return}
		s.addOtherReads(&ops[read], &ops[write], ofKey)
	}
	s.addDissentingRead(ofKey)

	for _, step := range s.steps {
		step.Request.Result = abbreviate(step.Request.Result, ops)
		step.Request.Expect = abbreviate(step.Request.Expect, ops)
	}
	return s
}

// addDissentingRead adds the last read that another node answered before the first read of the evidence, if it agrees
// with the last one. The first read is then the odd one, which two reads alone cannot show.
func (s *subject) addDissentingRead(ofKey []history.Op) {
	witnesses := s.witnesses()
	if len(witnesses) < 2 {
		return
	}

	first, last := witnesses[0], witnesses[len(witnesses)-1]
	i := lastIndex(ofKey, func(o history.Op) bool { return isAnsweredRead(&o) && o.Return < first.Request.Call })
	if i < 0 || ofKey[i].Node == first.Node || ofKey[i].Call < s.evidence()[0].At {
		return
	}

	if result := ofKey[i].Result; isSameValue(result, last.Request.Result) && !isSameValue(result, first.Request.Result) {
		first.Request.Finding = run.Dissents
		s.addRead(&ofKey[i], "")
	}
}

func isAnsweredRead(o *history.Op) bool { return o.Kind == history.Get && o.Outcome == history.OK }

func isSameValue(a, b *string) bool { return record.ValueOrZero(a) == record.ValueOrZero(b) }

// addRead adds a read that is no part of the contradiction, but helps to place it.
func (s *subject) addRead(o *history.Op, finding run.ReadFinding) {
	step := requestEvidence(o)
	step.IsEvidence = false
	step.Rank = rankDirect
	step.Request.Finding = finding
	s.steps = append(s.steps, step)
}

func isUneventfulWrite(o *history.Op) bool {
	return !isObservation(o.Kind) && o.Outcome == history.OK && o.Resent == nil
}

// addOtherReads shows whether a write that a read has missed came back, which tells a stale read from a loss. If it
// did not, it shows when the write was last seen.
func (s *subject) addOtherReads(read, write *history.Op, ofKey []history.Op) {
	var lastSeen, lastMiss *history.Op
	overwrittenAt := firstOverwrite(read, write, ofKey)
	for i := range ofKey {
		o := &ofKey[i]
		isOverwritten := o.Return >= overwrittenAt
		isLaterRead := isAnsweredRead(o) && o.Return > read.Return

		switch {
		case isLaterRead && o.Returns(write) && (write.Value != nil || !isOverwritten):
			s.addRead(o, run.FindsWrite)
			return
		case isAnsweredRead(o) && !isLaterRead && o.Returns(write):
			lastSeen = o
		case isLaterRead && !isOverwritten && isSameValue(o.Result, read.Result):
			lastMiss = o
		}
	}

	isLastSeen := func(step run.StoryStep) bool { return step.Request.Op == lastSeen.ID }
	if lastSeen != nil && lastSeen.Return > write.Return && !slices.ContainsFunc(s.steps, isLastSeen) {
		s.addRead(lastSeen, "")
	}

	if lastMiss != nil {
		s.addRead(lastMiss, run.StillMissesWrite)
	} else if read.Phase != history.Final && hasEffectiveWriteSince(overwrittenAt, ofKey) {
		s.notes = append(s.notes, "The key was overwritten, so no later read shows whether the write came back.")
	}
}

// hasEffectiveWriteSince reports whether a write that was sent at or after a time is known to have taken effect. One
// with an unknown outcome is only if a read has returned it.
func hasEffectiveWriteSince(since int64, ofKey []history.Op) bool {
	return slices.ContainsFunc(ofKey, func(write history.Op) bool {
		if write.Call < since || !mayReplaceValue(&write) {
			return false
		}

		returnsIt := func(read history.Op) bool { return isAnsweredRead(&read) && read.Returns(&write) }
		return write.Outcome == history.OK || slices.ContainsFunc(ofKey, returnsIt)
	})
}

func mayReplaceValue(o *history.Op) bool {
	isRefused := o.Outcome == history.Fail || (o.Kind == history.CAS && !o.Swapped)
	return o.Kind != history.Get && o.Kind != history.Append && !isRefused
}

// firstOverwrite returns the earliest time at which another operation may have replaced a write that a read has missed,
// or math.MaxInt64. The writes that were acknowledged before the read do not count, since it has missed those too.
func firstOverwrite(read, write *history.Op, ofKey []history.Op) int64 {
	first := int64(math.MaxInt64)
	for _, o := range ofKey {
		isMissedToo := o.Outcome == history.OK && o.Return < read.Call
		if mayReplaceValue(&o) && o.Call > write.Call && !isMissedToo {
			first = min(first, o.Call)
		}
	}
	return first
}

package watch

import (
	"container/heap"
	"fmt"
	"math"
	"strings"

	"brownout/checker"
	"brownout/checker/internal/anomaly"
	"brownout/internal/history"
)

// A revisionChecker checks these guarantees of a store that numbers its writes:
//
//   - An operation never gets a lower revision than one that returned before its call, and a write gets a higher one.
//   - No two writes have the same revision.
//   - If revisions are consecutive, there are no more of them than writes that may have taken effect.
//   - A read returns the state at its revision; see [revisionChecker.checkSnapshot].
//
// It takes operations in call order, and keeps only those in flight and the latest writes of each key.
type revisionChecker struct {
	anomalies       anomaly.Set
	malformedErr    error
	numWithRevision int // the number of operations that returned a revision
	// numRanges is the number of completed range reads, and rangesWithoutRevision counts those that returned no
	// revision.
	numRanges, rangesWithoutRevision int

	inFlight         returnTimeHeap
	highestReturned  *operation           // the operation with the highest revision among those that have returned
	writesByRevision map[int64]*operation // the writes in flight, by revision

	expectConsecutive bool
	// unexplainedRevisions is the number of revisions up to highestReturned.revision that belong to no acknowledged
	// write.
	unexplainedRevisions int64
	unknownWrites        int64 // the number of writes with an unknown revision, which may explain such revisions

	keys     map[string]*keyState
	keyCount int // one more than the highest n among the written keys "k<n>"
}

// An operation holds the fields of a recorded read or write that the checks need.
type operation struct {
	id, dueTime, start, end int64
	kind                    history.Kind
	outcome                 history.Outcome
	key, value, node        string
	revision                int64
	// the keys and values that a write changes, without revisions; the entry of an append has no value
	changes      []Entry
	inFinalPhase bool        // set for a read or a write of the final phase, after the workload has ended
	read         *readResult // a read's result; reset to nil once it has been checked
}

func newRevisionChecker(opt Options) *revisionChecker {
	return &revisionChecker{
		expectConsecutive: opt.Consecutive, writesByRevision: map[int64]*operation{},
		keys: map[string]*keyState{},
	}
}

// decode parses an operation's payloads, and records the first payload that is malformed.
func (r *revisionChecker) decode(op *history.Op) (Query, Answer) {
	q, a, err := decode(op.Data)
	if err != nil && r.malformedErr == nil {
		r.malformedErr = fmt.Errorf("the data of operation %d (%s) is malformed: %w", op.ID, op.Kind, err)
	}
	return q, a
}

// add processes a read or a write, and returns the checker's record of it.
func (r *revisionChecker) add(op *history.Op, q Query, a Answer) *operation {
	r.finishOpsBefore(op.Call)
	c := &operation{
		id: op.ID, dueTime: op.Due, start: op.Call, end: op.Return, kind: op.Kind, outcome: op.Outcome,
		key: strings.Clone(op.Key), node: strings.Clone(op.Node), revision: max(a.Revision, 0),
		inFinalPhase: op.Phase == history.Final,
	}
	if op.Value != nil {
		c.value = strings.Clone(*op.Value)
	}
	c.changes = changesOf(c, op, q, a)
	if op.Kind == Range && op.Outcome == history.OK {
		r.numRanges++
		if c.revision == 0 && len(a.Keys) > 0 {
			r.rangesWithoutRevision++
		}
	}
	if op.Outcome == history.Fail {
		return c
	}
	r.recordWrite(c)
	if c.revision == 0 {
		if c.changes != nil {
			r.unknownWrites++
		}
		return c
	}
	r.numWithRevision++
	c.read = newReadResult(op, q, a)
	if !a.Stale {
		r.checkOrder(c)
	}
	heap.Push(&r.inFlight, c)
	return c
}

// changesOf returns the changes that an operation made or may have made to the keys, or nil if there are none.
func changesOf(c *operation, op *history.Op, q Query, a Answer) []Entry {
	switch op.Kind {
	case history.CAS:
		if op.Outcome == history.OK && !op.Swapped {
			return nil
		}
	case history.Put:
	case history.Append:
		return []Entry{{Key: c.key}}
	case history.Delete:
		if a.Absent {
			return nil
		}
	case Txn:
		all := []Entry{{Key: c.key, Value: c.value}}
		for _, key := range q.Put {
			all = append(all, Entry{Key: key, Value: c.value})
		}
		if q.Delete != "" && !a.Absent {
			all = append(all, Entry{Key: q.Delete, Deleted: true})
		}
		return all
	default:
		return nil
	}
	return []Entry{{Key: c.key, Value: c.value, Deleted: op.Value == nil}}
}

// checkOrder compares an operation's revision with the revisions of the operations that returned before its call. For a
// write, it also compares the revision with those of the writes in flight.
func (r *revisionChecker) checkOrder(c *operation) {
	f := r.highestReturned
	other := r.writesByRevision[c.revision]
	switch {
	case f != nil && f.end < c.start && c.revision < f.revision:
		r.anomalies.Add("revision fell", func() (string, []checker.Step) {
			return fmt.Sprintf("%s returned revision %d after %s had returned %d", c.node, c.revision, f.node,
				f.revision), []checker.Step{f.conflictStep(), c.conflictStep()}
		})
	case c.changes == nil:
	case other == nil && f != nil && f.end < c.start && c.revision == f.revision:
		other = f
		fallthrough
	case other != nil:
		r.anomalies.Add("revision reused", func() (string, []checker.Step) {
			return fmt.Sprintf("a write got revision %d, which another operation already had", c.revision),
				[]checker.Step{other.conflictStep(), c.conflictStep()}
		})
	default:
		r.writesByRevision[c.revision] = c
	}
}

// finishOpsBefore finishes the operations that returned before now. Every write that they can have observed is known by
// then.
func (r *revisionChecker) finishOpsBefore(now int64) {
	for len(r.inFlight) > 0 && r.inFlight[0].end < now {
		c := heap.Pop(&r.inFlight).(*operation)
		if r.highestReturned == nil || c.revision > r.highestReturned.revision {
			r.checkConsecutive(c)
			r.highestReturned = c
		}
		if r.writesByRevision[c.revision] == c {
			delete(r.writesByRevision, c.revision)
		}
		if c.read != nil {
			r.checkSnapshot(c)
			c.read = nil
		}
	}
}

// checkConsecutive checks that a write can account for each revision between the highest revision returned so far and
// c's revision.
func (r *revisionChecker) checkConsecutive(c *operation) {
	f := r.highestReturned
	if f == nil || !r.expectConsecutive {
		return
	}
	for rev := f.revision; rev < c.revision; rev++ {
		if r.writesByRevision[rev+1] != nil {
			continue
		}
		r.unexplainedRevisions++
		if r.unexplainedRevisions > r.unknownWrites {
			r.expectConsecutive = false // the counts are meaningless after a violation, so stop checking
			r.anomalies.Add("revision without a write", func() (string, []checker.Step) {
				return fmt.Sprintf("the revision grew from %d to %d, more than the acknowledged writes and the %d "+
						"with an unknown outcome explain", f.revision, c.revision, r.unknownWrites),
					[]checker.Step{f.conflictStep(), c.conflictStep()}
			})
			return
		}
	}
}

// finding finishes all operations in flight and returns the finding "revisions".
func (r *revisionChecker) finding() checker.Finding {
	r.finishOpsBefore(math.MaxInt64)
	passed := fmt.Sprintf("revisions consistent (%d operations", r.numWithRevision)
	if r.numRanges > 0 {
		passed += fmt.Sprintf(", %d range reads", r.numRanges)
	}
	c := anomaly.Check{
		Name: "revisions", Main: true, N: r.numWithRevision, Unit: "replies with a revision",
		PassedReason: passed + ")",
		Missing:      "no reply had a revision",
	}
	if r.malformedErr != nil {
		return anomaly.MalformedFinding(c.Name, r.malformedErr.Error())
	}
	if r.rangesWithoutRevision > 0 {
		c.UndecidedReason = fmt.Sprintf("%d range reads returned no revision", r.rangesWithoutRevision)
	}
	return r.anomalies.Finding(c)
}

func (o *operation) conflictStep() checker.Step {
	text := strings.Join(strings.Fields(fmt.Sprint(o.kind, " ", o.key, " ", o.value)), " ")
	switch {
	case o.outcome != history.OK:
		text += fmt.Sprintf(" on %s: outcome %s", o.node, o.outcome)
	case o.revision > 0:
		text += fmt.Sprintf(" on %s: revision %d", o.node, o.revision)
	}
	return checker.Step{Op: o.id, At: o.end, Text: text}
}

// A returnTimeHeap is a min-heap of operations, ordered by return time.
type returnTimeHeap []*operation

func (h returnTimeHeap) Len() int           { return len(h) }
func (h returnTimeHeap) Less(i, j int) bool { return h[i].end < h[j].end }
func (h returnTimeHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *returnTimeHeap) Push(c any)        { *h = append(*h, c.(*operation)) }

func (h *returnTimeHeap) Pop() any {
	c := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return c
}

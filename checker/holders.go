package checker

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"brownout/internal/history"
)

// A read that misses a write proves a contradiction, but not which kind. This file names it by what the replicas
// returned afterwards:
//
//	no replica returns the write                  lost
//	the node, or another one, returns it later    stale, on the node that missed it
//	the node never does, and its data differ      diverged, on that node
//	no read shows either                          only what contradicts
//
// A replica that refuses a read has no say, and one that forwards it repeats its leader. So an answer with the write
// always counts against a loss, but an answer without it never counts as a second proof of one.

// Replicas is what a run knows about a store's replicas, apart from its history.
type Replicas struct {
	Count int
	// Reads are further answered reads. They can show that a write exists, but never cause a violation.
	Reads []Operation
	// Differ is set if replicas that had reached the same position held different data at the end. Answers that may
	// have come from a cache do not prove that.
	Differ bool
	// Odd has the replicas whose digests then differed from most others. A write that they lack may exist elsewhere.
	Odd []string
	// Changes are the times of the restarts, elections and faults, at each of which a node may have discarded data.
	Changes []int64
	// RivalWrites has the IDs of the writes that one leader acknowledged while another one did so too.
	RivalWrites map[int64]bool
}

// SetReplicas adds to the evidence by which [Survey.Check] names violations.
func (s *Survey) SetReplicas(r Replicas) {
	s.durability.replicas = &r
	s.durability.extraReads = map[string][]op{}
	for i := range r.Reads {
		read := &r.Reads[i]
		s.durability.extraReads[read.Key] = append(s.durability.extraReads[read.Key], op{read, read.Return})
	}
}

// isByOddNode reports whether a replica in r.Odd answered a read. r may be nil.
func (r *Replicas) isByOddNode(read *history.Op) bool {
	return r != nil && slices.Contains(r.Odd, read.Node)
}

// lastAnswers holds each node's latest read of one key.
type lastAnswers map[string]*op

func (a lastAnswers) add(read *op) {
	if last := a[read.Node]; last == nil || last.Call <= read.Call {
		a[read.Node] = read
	}
}

func (a lastAnswers) nodes() []string { return slices.Sorted(maps.Keys(a)) }

// answersAtEnd returns each node's last answer for a key, from the key's first final read on.
func (d *durabilityCheck) answersAtEnd(key string, ops []op) lastAnswers {
	answers := lastAnswers{}
	final := slices.IndexFunc(ops, func(o op) bool { return o.Phase == finalPhase && o.observesState() })
	if final < 0 {
		return answers
	}

	for _, reads := range [][]op{ops, d.extraReads[key]} {
		for i := range reads {
			if reads[i].observesState() && reads[i].Call >= ops[final].Call {
				answers.add(&reads[i])
			}
		}
	}
	return answers
}

// dropHeldWrites removes from the writes that read r missed those that a replica holds at the end, and those that such
// a write has replaced. ops and w are as for [findLostWrites].
func (d *durabilityCheck) dropHeldWrites(r *op, missed []*op, answers lastAnswers, ops []op, w *valueIndex) []*op {
	for _, node := range answers.nodes() {
		answer := answers[node]
		if !slices.ContainsFunc(missed, func(x *op) bool { return d.mustSurvive(x) && answer.Returns(x.Op) }) {
			continue
		}

		stillMissed, _, _ := findLostWrites(answer, ops, w)
		missed = slices.DeleteFunc(missed, func(x *op) bool {
			isHeld := !slices.Contains(stillMissed, x)
			if isHeld && r.Phase == finalPhase {
				d.noteHeldWrite(x, r, answer, equalValues(answers[r.Node].Result, r.Result))
			}
			return isHeld
		})
	}
	return missed
}

// noteHeldWrite counts a write that a final read missed. The example is one that its node still lacks, if possible.
func (d *durabilityCheck) noteHeldWrite(write, final, answer *op, isLacking bool) {
	if d.heldWrites == nil {
		d.heldWrites = map[int64]bool{}
	}
	if d.res.Held == 0 || (isLacking && !d.res.HeldExample.IsLacking) {
		missedBy, heldBy := strings.Clone(final.Node), strings.Clone(answer.Node)
		d.res.HeldExample = HeldWrite{strings.Clone(final.Key), missedBy, heldBy, isLacking}
	}

	d.heldWrites[write.ID] = true
	d.res.Held = len(d.heldWrites)
}

// A HeldWrite is a write that a read of one node missed, and that a node returned afterwards.
type HeldWrite struct {
	Key, MissedBy, HeldBy string
	IsLacking             bool // MissedBy still lacked it in its last answer
}

func (h HeldWrite) String() string {
	missedBy := cmp.Or(h.MissedBy, "the store")
	if h.HeldBy == h.MissedBy {
		return missedBy + " was stale: it later returned that write or a newer one"
	}
	heldBy := cmp.Or(h.HeldBy, "another node")
	return fmt.Sprintf("%s was stale: %s later returned that write or a newer one", missedBy, heldBy)
}

// showsTwoCopies reports whether a write was read before any read missed it, and a node that knew the write then went
// back to an older value, without a restart, an election or a fault. That store keeps several versions, as a cache
// does, so the final read does not show what it holds.
func (d *durabilityCheck) showsTwoCopies(final, write *op, ops []op) bool {
	if d.replicas == nil || final.Result == nil {
		return false
	}

	reads := slices.Concat(ops, d.extraReads[write.Key])
	reads = slices.DeleteFunc(reads, func(o op) bool { return !o.observesState() })
	sortOps(reads)

	var seen *op
	hasKnownWrite := map[string]bool{write.Node: true}
	hasMissed := false
	for i := range reads {
		read := &reads[i]
		isSinceSeen := func(at int64) bool { return seen.Call <= at && at <= read.Return }

		switch {
		case read.Returns(write.Op) && !hasMissed:
			seen = read
			hasKnownWrite[read.Node] = true
		case read.Call <= write.ret || !equalValues(read.Result, final.Result):
		case seen != nil && seen.Return < read.Call && hasKnownWrite[read.Node]:
			return !slices.ContainsFunc(d.replicas.Changes, isSinceSeen)
		default:
			hasMissed = true
		}
	}
	return false
}

// maxSuccessors limits [laterReads.successors].
const maxSuccessors = 64

// laterReads is what the nodes returned after a read had missed a write.
type laterReads struct {
	read, write *history.Op
	// successors are the last writes that replaced the write before the read. Each counts as the write itself.
	successors []history.Op

	last    lastAnswers
	holders map[string]bool // the nodes that returned the write, and have not gone back to the read's value
}

// add takes an operation of the key. A write must precede the reads of its value.
func (l *laterReads) add(o *op) {
	replacesWrite := o.completed() && o.mayWrite() && o.Kind != history.Append && o.Call > l.write.Return
	if replacesWrite && o.Return < l.read.Call && !l.read.Returns(o.Op) {
		l.successors = append(l.successors[max(len(l.successors)-maxSuccessors+1, 0):], o.Clone())
	}
	if !o.observesState() || o.Call <= l.read.Call {
		return
	}

	read := &op{Op: new(o.Clone())}
	l.last.add(read)
	hasSuccessor := slices.ContainsFunc(l.successors, func(x history.Op) bool { return read.Returns(&x) })
	hasHeld := l.holders[read.Node] || read.Returns(l.write) || hasSuccessor
	l.holders[read.Node] = hasHeld && !l.lacks(read.Node)
}

// lacks reports whether a node's last answer is the one that missed the write.
func (l *laterReads) lacks(node string) bool {
	return l.last[node] != nil && equalValues(l.last[node].Result, l.read.Result)
}

// findHolder prefers the node that missed the write.
func (l *laterReads) findHolder() (HeldWrite, bool) {
	for _, node := range append([]string{l.read.Node}, l.last.nodes()...) {
		if l.holders[node] {
			return HeldWrite{l.read.Key, l.read.Node, node, l.lacks(l.read.Node)}, true
		}
	}
	return HeldWrite{}, false
}

// collectLaterReads returns the reads that followed each conflict in which a read missed a write, by key.
func (s *Survey) collectLaterReads(conflicts []Conflict) map[string]*laterReads {
	byKey := map[string]*laterReads{}
	for _, c := range conflicts {
		if read, write := c.missedWrite(); read != nil && write != nil {
			byKey[c.Key] = &laterReads{read: read, write: write, last: lastAnswers{}, holders: map[string]bool{}}
		}
	}
	if len(byKey) == 0 {
		return nil
	}

	for _, part := range s.store.Parts(s.batchSize) {
		for o := range part.Ops() {
			if later := byKey[o.Key]; later != nil {
				later.add(&op{Op: o})
			}
		}
	}
	for key, later := range byKey {
		for i := range s.durability.extraReads[key] {
			later.add(&s.durability.extraReads[key][i])
		}
	}
	return byKey
}

// missedWrite returns the operations that [Conflict.Overtaken] identifies, or nil.
func (c *Conflict) missedWrite() (read, write *history.Op) {
	for i := range c.Core {
		switch o := &c.Core[i]; {
		case c.Overtaken == nil:
		case o.ID == c.Overtaken.Op:
			read = o
		case o.ID == c.Overtaken.Write:
			write = o
		}
	}
	return read, write
}

// nameConflicts gives the conflicts the names that the durability check and the later reads support, and sorts them by
// those. Seen in isolation, a read that proves a loss can look merely stale, and a stale read can look like a loss.
func (s *Survey) nameConflicts(conflicts []Conflict) {
	laterByKey := s.collectLaterReads(conflicts)
	for i := range conflicts {
		s.durability.nameConflict(&conflicts[i], laterByKey[conflicts[i].Key])
	}
	slices.SortStableFunc(conflicts, s.stop.compare)
}

// nameConflict sets the label of a conflict about a missed write. later is nil unless c identifies that write.
func (d *durabilityCheck) nameConflict(c *Conflict, later *laterReads) {
	if missedAWrite := namesStaleRead(c.Label) || namesLoss(c.Label); !d.hasDurabilityReads || !missedAWrite {
		return
	}

	isLostAfterCrash := func(o history.Op) bool { return o.Outcome == history.OK && d.lostAfterCrash[o.ID] }
	if audited := slices.IndexFunc(c.Core, isLostAfterCrash); audited >= 0 && !namesLoss(c.Label) {
		c.Label = labelForLostWrite(&op{Op: &c.Core[audited]})
	}

	var held HeldWrite
	isHeld := false
	if later != nil && !d.lostAfterCrash[later.write.ID] {
		held, isHeld = later.findHolder()
	}

	switch {
	case isHeld && held.IsLacking && d.replicas != nil && d.replicas.Differ && !d.hasTwoCopies:
		c.Label = LabelDiverged
		c.Node = held.MissedBy
		c.Holders = fmt.Sprintf("%s diverged: it still lacks the write, but %s returned that write or a newer one",
			held.MissedBy, held.HeldBy)
	case isHeld:
		c.Label = labelWithoutLoss(c.Label)
		c.Node = held.MissedBy
		c.Holders = held.String()
	case !d.lostKeys[c.Key], d.hasTwoCopies:
		c.Label = labelWithoutLoss(c.Label)
	case !namesLoss(c.Label):
	case later != nil && d.replicas.isByOddNode(later.read):
		c.Label = LabelDiverged
		c.Node = later.read.Node
		c.Holders = c.Node + " diverged: its state differs from that of other replicas at the same position"
	case !d.isAnyLossConfirmed():
		c.MayBeStale = true
	case later != nil && d.replicas != nil && d.replicas.Count > 1:
		c.Holders = later.describeLoss()
	}
}

// nameSplitBrain renames a conflict between writes if a second leader acknowledged one of them.
func (r *Replicas) nameSplitBrain(c *Conflict) {
	isBetweenWrites := namesLoss(c.Label) ||
		slices.Contains([]string{"lost update", "diverging appends", labelMissingAppend}, c.Label)
	for _, o := range c.Core {
		if isBetweenWrites && r.RivalWrites[o.ID] && slices.Contains(c.Ops, o.ID) {
			c.Label = "split brain"
			c.MayBeStale = false
			c.Node = o.Node
			c.Holders = o.Node + " still acknowledged writes as a leader while its successor did so too"
		}
	}
}

// describeLoss names the nodes whose last answers lack the write. It returns "" if the key was overwritten.
func (l *laterReads) describeLoss() string {
	nodes := l.last.nodes()
	if len(nodes) == 0 || nodes[0] == "" || slices.ContainsFunc(nodes, func(n string) bool { return !l.lacks(n) }) {
		return ""
	}
	return "no replica returned the write afterwards (answers came from " + strings.Join(nodes, ", ") + ")"
}

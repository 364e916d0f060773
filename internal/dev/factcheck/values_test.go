package factcheck

import (
	"slices"
	"strings"
)

// This file says what the requests of one key prove. Each write has its own value. An append's begins with "+".

func (o *op) isRead() bool { return o.Outcome == "ok" && (o.Kind == "get" || o.Kind == "cas") }

func (o *op) isWrite() bool {
	return slices.Contains([]string{"put", "append", "delete", "cas"}, o.Kind)
}

func (o *op) isAcknowledged() bool {
	return o.isWrite() && o.Outcome == "ok" && (o.Kind != "cas" || o.Swapped)
}

func (o *op) mayHaveWritten() bool {
	return o.isAcknowledged() || (o.isWrite() && o.Outcome == "unknown")
}

// split divides a value into what was put, which is "" if nothing was, and what was appended.
func split(value *string) []string {
	if value == nil {
		return []string{""}
	}
	return strings.Split(strings.ReplaceAll(*value, "+", "\n+"), "\n")
}

// written returns the element that a write leaves. That of a delete without a tombstone is "".
func (o *op) written() string {
	if o.Value == nil {
		return ""
	}
	return *o.Value
}

func (o *op) returns(write *op) bool {
	return o.isRead() && slices.Contains(o.elements, write.written())
}

// findDone returns the time of a write's acknowledgement or of the first read that returned it, whichever is earlier.
func (r *rawRun) findDone(write *op) int64 {
	if !write.isWrite() {
		return never
	}

	for _, o := range r.opsOfKey[write.Key] {
		if (o == write && o.isAcknowledged()) || (write.Value != nil && o.returns(write)) {
			return o.Return
		}
	}
	return never
}

// misses reports whether a read returned a state from before a write that was done when the read began.
func (r *rawRun) misses(read, write *op) bool {
	if !read.isRead() || !write.mayHaveWritten() || read.returns(write) || write.done >= read.Call {
		return false
	}

	base := read.elements[0]
	ops := r.opsOfKey[read.Key]
	mayHaveReplacedIt := func(o *op) bool {
		return o.written() == base && o.mayHaveWritten() && o.Call <= read.Return && o.done >= write.Call
	}
	showsItOnBase := func(o *op) bool {
		isSwap := o == write && o.Kind == "cas"
		return base != "" && (isSwap || o.returns(write)) && o.elements[0] == base
	}

	return !slices.ContainsFunc(ops, mayHaveReplacedIt) || slices.ContainsFunc(ops, showsItOnBase)
}

func (r *rawRun) writesMissedBy(read *op) []*op {
	return filter(r.opsOfKey[read.Key], func(write *op) bool { return r.misses(read, write) })
}

func (r *rawRun) readsThatMiss(write *op) []*op {
	return filter(r.opsOfKey[write.Key], func(read *op) bool { return r.misses(read, write) })
}

func (r *rawRun) isMissed(write *op) bool {
	return slices.ContainsFunc(r.opsOfKey[write.Key], func(read *op) bool { return r.misses(read, write) })
}

// isLost reports whether a read missed a write, and no node had it when it was last asked after that.
func (r *rawRun) isLost(write *op) bool {
	misses := r.readsThatMiss(write)
	if misses == nil {
		return false
	}

	hasIt := map[string]bool{}
	for _, o := range r.opsOfKey[write.Key] {
		if o.isRead() && o.Call >= misses[0].Call {
			hasIt[o.Node] = o.returns(write)
		}
	}
	return !slices.ContainsFunc(r.nodes(), func(node string) bool { return hasIt[node] })
}

// isGoneAtEnd reports whether a final read missed a write, and no node has it or a later one. It is false if the order
// of the write and that of the final value is open.
func (r *rawRun) isGoneAtEnd(write *op) bool {
	ops := r.opsOfKey[write.Key]
	final := slices.IndexFunc(ops, func(o *op) bool { return o.Phase == "final" && r.misses(o, write) })
	if final < 0 || !r.isLost(write) {
		return false
	}

	isConcurrent := func(o *op) bool {
		return o.mayHaveWritten() && ops[final].returns(o) && o.Call <= write.done && write.Call <= o.done
	}
	lastReads := map[string]*op{}
	for _, o := range filter(ops[final:], (*op).isRead) {
		lastReads[o.Node] = o
	}
	lacksIt := func(node string) bool { return lastReads[node] == nil || r.misses(lastReads[node], write) }
	return !slices.ContainsFunc(ops, isConcurrent) && all(r.nodes(), lacksIt)
}

// isProvenLost reports whether more than a stale read speaks for a loss. The write is gone at the end, or a later write
// took effect on a value without it. If the key was overwritten after an audit read, another write must be gone.
func (r *rawRun) isProvenLost(write *op) bool {
	showsLaterWrite := func(read *op) bool {
		return slices.ContainsFunc(r.opsOfKey[write.Key], func(o *op) bool {
			return o.mayHaveWritten() && o.Call > write.done && (o == read || (o.Value != nil && read.returns(o)))
		})
	}
	isProof := func(read *op) bool {
		isConfirmedAudit := read.Phase == "audit" && slices.ContainsFunc(r.history, r.isGoneAtEnd)
		return read.Phase == "final" || isConfirmedAudit || showsLaterWrite(read)
	}
	return r.isLost(write) && slices.ContainsFunc(r.readsThatMiss(write), isProof)
}

// servesOldCopies reports whether a write was read and then missed, while nothing happened to the cluster. The final
// reads of such a store do not show what it holds.
func (r *rawRun) servesOldCopies() bool {
	changes := r.eventsOf("node.started", "leader", "fault.fired", "fault.healed", "action.started", "action.ended")

	return slices.ContainsFunc(r.history, func(write *op) bool {
		misses := r.readsThatMiss(write)
		if misses == nil {
			return false
		}

		isEarlierSight := func(o *op) bool { return o.returns(write) && o.Return < misses[0].Call }
		seen := last(filter(r.opsOfKey[write.Key], isEarlierSight))
		isBetween := func(e event) bool { return seen.Call <= e.At && e.At <= misses[0].Return }
		return seen != nil && !slices.ContainsFunc(changes, isBetween)
	})
}

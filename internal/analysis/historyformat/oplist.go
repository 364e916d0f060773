package historyformat

import "brownout/internal/history"

// maxRecentOps is the number of operations that an opList keeps in memory after an invocation, for its completion.
const maxRecentOps = 1 << 13

// A listedOp is an operation of an [opList].
type listedOp struct {
	history.Op
	index int
	// function is the :f of the invocation while the operation is in flight. After that it is "", and Op is final.
	function string
}

// An opList holds operations in the order of their invocations, although they complete in another order. It needs
// memory only for the recent operations and for those that take very long.
type opList struct {
	older  history.Sequence
	late   map[int]*listedOp // by index: the operations that were still in flight when they were added to older
	recent []*listedOp
	// keepAll keeps all operations in recent, where they can be changed after their completion.
	keepAll bool
}

// add appends o. The caller may change o for as long as it is in flight.
func (l *opList) add(o *listedOp) {
	o.index = l.older.Len() + len(l.recent)
	l.recent = append(l.recent, o)
	if len(l.recent) <= maxRecentOps || l.keepAll {
		return
	}

	oldest := l.recent[0]
	l.recent = l.recent[1:]
	l.older.Add(&oldest.Op)
	if oldest.function != "" {
		l.late[oldest.index] = oldest
	}
}

// all yields a copy of each operation, with its index. Each iteration overwrites that copy.
func (l *opList) all(yield func(*history.Op, int) bool) {
	for o, i := range l.older.All {
		if late := l.late[i]; late != nil {
			*o = late.Op
		}
		if !yield(o, i) {
			return
		}
	}

	var o history.Op
	for _, listed := range l.recent {
		o = listed.Op
		if !yield(&o, listed.index) {
			return
		}
	}
}

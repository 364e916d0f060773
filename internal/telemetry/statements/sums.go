package statements

import (
	"cmp"
	"slices"

	"brownout/internal/run"
)

// maxStatementsPerState is the number of statements in each state that one sample keeps.
const maxStatementsPerState = 8

// A waitClass is the highest byte of a backend's wait event; see PostgreSQL's wait_event.h.
type waitClass uint8

const (
	notWaiting      waitClass = 0x00
	lightweightLock waitClass = 0x01 // a lock on the server's shared memory
	objectLock      waitClass = 0x03 // a lock on a row, a table or another object of the database
	bufferPin       waitClass = 0x04
	fileIO          waitClass = 0x0A
)

func (c waitClass) state() run.StatementState {
	switch c {
	case notWaiting:
		return run.StatementOnCPU
	case lightweightLock, objectLock, bufferPin:
		return run.StatementOnLock
	case fileIO:
		return run.StatementOnDisk
	}
	return run.StatementOther
}

// An activity is a redacted statement and the state of the backend that runs it.
type activity struct {
	text  string
	state run.StatementState
}

// A snapshot is what one poll found in a node's backends.
type snapshot struct {
	backends    map[activity]int64 // the number of backends with each activity
	hasLockWait bool               // whether a backend waited for an [objectLock]
}

// sums holds the time of each activity.
type sums map[activity]run.Statement

// add adds a snapshot that stands for ns nanoseconds.
func (s sums) add(found snapshot, ns int64) {
	for a, backends := range found.backends {
		sum := s[a]
		sum.Text = a.text
		sum.State = a.state
		sum.NS += backends * ns
		if found.hasLockWait && a.state != run.StatementOnLock {
			sum.DuringLockWaitNS += ns
		}
		s[a] = sum
	}
}

// largest returns the statements with the most time in each state, in descending order of time.
func (s sums) largest() []run.Statement {
	var all []run.Statement
	for _, sum := range s {
		all = append(all, sum)
	}
	slices.SortFunc(all, func(a, b run.Statement) int {
		return cmp.Or(cmp.Compare(b.NS, a.NS), cmp.Compare(a.Text, b.Text), cmp.Compare(a.State, b.State))
	})
	var kept []run.Statement
	counts := map[run.StatementState]int{}
	for _, sum := range all {
		counts[sum.State]++
		if counts[sum.State] <= maxStatementsPerState {
			kept = append(kept, sum)
		}
	}
	return kept
}

// Package invariant checks the histories of three workloads that need no search: bank accounts, sets and counters.
// Operations may be in any order. An operation with an unknown outcome may take effect at any time after its call, or
// never.
package invariant

import (
	"fmt"

	"brownout/checker"
)

// An Op holds the fields that the operations of all three workloads have in common.
type Op struct {
	ID           int64
	Call, Return int64
	Outcome      checker.Outcome
}

func (o Op) succeeded() bool { return o.Outcome == checker.OutcomeOK }

// acknowledgedBefore reports whether o was acknowledged before next began.
func (o Op) acknowledgedBefore(next Op) bool { return o.succeeded() && o.Return < next.Call }

// explainFunc returns a function that describes an anomaly in read o, for [anomaly.Set.Add].
func (o Op) explainFunc(key, format string, args ...any) func() (string, []checker.Step) {
	return func() (string, []checker.Step) {
		text := fmt.Sprintf(format, args...)
		if key != "" {
			text = "key " + key + ": " + text
		}
		return text, []checker.Step{{Op: o.ID, At: o.Return, Text: text}}
	}
}

// groupByKey groups operations by key. The groups are in the order of their first operations.
func groupByKey[T any](ops []T, key func(T) string) (groups [][]T) {
	index := map[string]int{}
	for _, op := range ops {
		k := key(op)
		if _, known := index[k]; !known {
			index[k] = len(groups)
			groups = append(groups, nil)
		}
		groups[index[k]] = append(groups[index[k]], op)
	}
	return groups
}

// maxUnreadWriteFraction is the share of acknowledged writes that may follow the last read in workloads without a final
// read.
const maxUnreadWriteFraction = 0.05

// An unreadWriteTracker finds the acknowledged writes at the end of a key's history that no read could have checked.
type unreadWriteTracker struct {
	lastRead    *Op  // the successful read that ended last
	ackedWrites []Op // the acknowledged writes
}

func (t *unreadWriteTracker) add(op Op, read bool) {
	if !op.succeeded() {
		return
	}
	if !read {
		t.ackedWrites = append(t.ackedWrites, op)
	} else if t.lastRead == nil || op.Return > t.lastRead.Return {
		t.lastRead = &op
	}
}

// count returns the number of acknowledged writes that follow the last read.
func (t *unreadWriteTracker) count() (unread int) {
	for _, w := range t.ackedWrites {
		if t.lastRead == nil || t.lastRead.acknowledgedBefore(w) {
			unread++
		}
	}
	return unread
}

// undecidedReason explains why the check is undecided, or returns "" if it is not. The check is undecided if more than
// the fraction tolerated of the writes follow the last read. noun is the message's word for the writes, such as "adds".
func (t *unreadWriteTracker) undecidedReason(noun string, tolerated float64) string {
	unread := t.count()
	if float64(unread) <= tolerated*float64(len(t.ackedWrites)) {
		return ""
	}
	return "the history has no final read: " + describeUnread(unread, len(t.ackedWrites), noun)
}

func describeUnread(unread, acknowledged int, noun string) string {
	return fmt.Sprintf("%d of %d acknowledged %s were not read back", unread, acknowledged, noun)
}

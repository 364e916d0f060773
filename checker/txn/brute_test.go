package txn

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"brownout/checker"
	"brownout/internal/history"
)

// A databaseState maps each key to its list.
type databaseState map[string][]int64

// executionExists reports whether the transactions in rest can run at the given level. It tries every commit order and
// every snapshot, and does not use dependency graphs. states holds the database after each commit so far.
func executionExists(level Level, rest []Transaction, states []databaseState) bool {
	if !slices.ContainsFunc(rest, func(t Transaction) bool { return t.Outcome == checker.OutcomeOK }) {
		return true
	}
	snapshots := states
	if level != SnapshotIsolation {
		snapshots = states[len(states)-1:]
	}
	for i, t := range rest {
		earlier := func(u Transaction) bool { return u.Outcome == checker.OutcomeOK && u.Return < t.Call }
		if t.Outcome == checker.OutcomeFail || (level == StrictSerializable && slices.ContainsFunc(rest, earlier)) {
			continue
		}
		var next databaseState
		for j := 0; j < len(snapshots) && next == nil; j++ {
			next = executeTransaction(t, snapshots[j], states[len(states)-1])
		}
		if next != nil && executionExists(level, slices.Concat(rest[:i], rest[i+1:]), append(states, next)) {
			return true
		}
	}
	return false
}

// executeTransaction returns the state after t commits. It returns nil if a read of t differs from the snapshot, or if
// a key that t writes has changed since the snapshot.
func executeTransaction(t Transaction, snapshot, latest databaseState) databaseState {
	view := maps.Clone(snapshot)
	next := maps.Clone(latest)
	for _, s := range t.Steps {
		switch {
		case s.Append && len(snapshot[s.Key]) != len(latest[s.Key]):
			return nil
		case s.Append:
			view[s.Key] = append(slices.Clip(view[s.Key]), s.Value)
			next[s.Key] = view[s.Key]
		case t.Outcome == checker.OutcomeOK && !slices.Equal(view[s.Key], s.List):
			return nil
		}
	}
	return next
}

// corruptTransaction randomly changes one transaction's outcome or one read's result.
func corruptTransaction(r *rand.Rand, all []Transaction) {
	t := &all[r.IntN(len(all))]
	s := &t.Steps[r.IntN(len(t.Steps))]
	s.List = slices.Clone(s.List)
	switch r.IntN(5) {
	case 0:
		t.Outcome = []checker.Outcome{checker.OutcomeOK, checker.OutcomeFail, checker.OutcomeUnknown}[r.IntN(3)]
	case 1:
		slices.Reverse(s.List)
	default:
		for _, final := range all {
			if read := final.Steps[0]; final.Final && read.Key == s.Key {
				s.List = read.List[:r.IntN(len(read.List)+1)]
			}
		}
	}
}

// isAppendOrderKnown reports whether at most one transaction has an unread append to each key.
func isAppendOrderKnown(all []Transaction) bool {
	read := map[int64]bool{}
	for _, t := range all {
		for _, s := range t.Steps {
			for _, v := range s.List {
				read[v] = read[v] || (t.Outcome == checker.OutcomeOK && !s.Append)
			}
		}
	}
	unread := map[string]int64{}
	for _, t := range all {
		for _, s := range t.Steps {
			if !s.Append || read[s.Value] || t.Outcome == checker.OutcomeFail {
				continue
			}
			if id := unread[s.Key]; id != 0 && id != t.ID {
				return false
			}
			unread[s.Key] = t.ID
		}
	}
	return true
}

// compareWithBruteForce compares the checker with brute force on one random history, and returns the strongest
// isolation level that the history satisfies.
func compareWithBruteForce(t *testing.T, seed uint64) string {
	r := rand.New(rand.NewPCG(seed, 2))
	n := 2 + r.IntN(4)
	all := simulateHistory(history.IsolationLevels[r.IntN(4)], seed, n, 1+r.IntN(3), 2)
	for range r.IntN(3) {
		corruptTransaction(r, all)
	}
	if r.IntN(2) == 0 {
		all = all[:n]
	}
	var f checker.Finding
	for _, level := range []Level{SnapshotIsolation, Serializable, StrictSerializable} {
		f = findingAtLevel(t, all, level)
		legal := executionExists(level, all, []databaseState{{}})
		exact := level != SnapshotIsolation || isAppendOrderKnown(all)
		if reported := f.Verdict == checker.Illegal; (reported && legal) || (!reported && !legal && exact) {
			t.Fatalf("seed %d, %s: brute force says %t, the checker %s\n%+v", seed, level, legal, f.Why, all)
		}
	}
	return f.Strongest
}

func TestIsolationVerdictsAgreeWithBruteForceSearch(t *testing.T) {
	seen := map[string]int{}
	for seed := range uint64(2000) {
		seen[compareWithBruteForce(t, seed)]++
	}
	for _, level := range history.IsolationLevels {
		if seen[string(level)] < 10 {
			t.Errorf("too few histories have the strongest level %s: %v", level, seen)
		}
	}
}

func FuzzAgreesWithBruteForce(f *testing.F) {
	f.Add(uint64(0))
	f.Fuzz(func(t *testing.T, seed uint64) { compareWithBruteForce(t, seed) })
}

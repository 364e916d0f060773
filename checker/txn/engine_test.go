package txn

import (
	"math/rand/v2"
	"slices"
	"strconv"

	"brownout/checker"
)

// A simulatedDatabase is a database that provides exactly one isolation level. Writers lock their keys, and abort if a
// key is already locked.
type simulatedDatabase struct {
	level       Level
	random      *rand.Rand
	now         int64
	lists       []*simulatedList
	activeLists []*simulatedList
	history     []Transaction
}

type simulatedList struct {
	name        string
	values      []int64
	commitTimes []int64 // the commit time of each value
	lockHolder  *runningTransaction
	uncommitted []int64 // the uncommitted appends of the transaction that holds the lock
}

// A runningTransaction is a transaction in progress in a simulatedDatabase.
type runningTransaction struct {
	Transaction
	lists        []*simulatedList // the list that each step uses
	nextStep     int
	snapshotTime int64
}

// simulateHistory returns n transactions of the given number of clients, followed by final reads. A key is replaced by
// a new key after 32 appends.
func simulateHistory(level Level, seed uint64, n, clients, keys int) []Transaction {
	e := &simulatedDatabase{level: level, random: rand.New(rand.NewPCG(seed, 1)), activeLists: make([]*simulatedList, keys)}
	sessions := make([]*runningTransaction, clients)
	for begun := 0; len(e.history) < n; e.now++ {
		i := e.random.IntN(clients)
		if sessions[i] == nil && begun < n {
			begun++
			sessions[i] = e.beginTransaction(int64(begun))
		} else if sessions[i] != nil && e.advance(sessions[i]) {
			sessions[i] = nil
		}
	}
	for i, l := range e.lists {
		e.history = append(e.history, Transaction{
			ID: int64(n + i + 1), Call: e.now, Return: e.now + 1, Outcome: checker.OutcomeOK, Final: true,
			Steps: []Step{{Key: l.name, List: l.values}},
		})
	}
	return e.history
}

func (d *simulatedDatabase) beginTransaction(id int64) *runningTransaction {
	s := &runningTransaction{Transaction: Transaction{ID: id, Call: d.now}, snapshotTime: d.now}
	for i := range 1 + d.random.Int64N(4) {
		slot := &d.activeLists[d.random.IntN(len(d.activeLists))]
		if *slot == nil || len((*slot).values) >= 32 {
			*slot = &simulatedList{name: "k" + strconv.Itoa(len(d.lists))}
			d.lists = append(d.lists, *slot)
		}
		step := Step{Key: (*slot).name, Append: d.random.IntN(2) == 0}
		if step.Append {
			step.Value = 4*id + i
		}
		s.lists = append(s.lists, *slot)
		s.Steps = append(s.Steps, step)
	}
	if d.level == Serializable && !s.hasAppend() {
		s.snapshotTime -= 50
	}
	return s
}

func (r *runningTransaction) hasAppend() bool {
	return slices.ContainsFunc(r.Steps, func(s Step) bool { return s.Append })
}

// advance executes a step or the commit, and reports whether the transaction has ended.
func (d *simulatedDatabase) advance(s *runningTransaction) bool {
	changed := func(l *simulatedList) bool {
		return len(l.commitTimes) > 0 && l.commitTimes[len(l.commitTimes)-1] >= s.snapshotTime
	}
	if s.nextStep == len(s.Steps) {
		d.endTransaction(s, !Implies(d.level, Serializable) || !s.hasAppend() || !slices.ContainsFunc(s.lists, changed))
		return true
	}
	step := &s.Steps[s.nextStep]
	l := s.lists[s.nextStep]
	s.nextStep++
	snapshots := Implies(d.level, SnapshotIsolation)
	switch {
	case !step.Append:
		n := len(l.values)
		if snapshots {
			n, _ = slices.BinarySearch(l.commitTimes, s.snapshotTime)
		}
		step.List = l.values[:n:n]
		if l.lockHolder == s || d.level == ReadUncommitted {
			step.List = append(step.List, l.uncommitted...)
		}
	case l.lockHolder != nil && l.lockHolder != s, snapshots && changed(l):
		d.endTransaction(s, false)
		return true
	default:
		l.lockHolder = s
		l.uncommitted = append(l.uncommitted, step.Value)
	}
	return false
}

func (d *simulatedDatabase) endTransaction(s *runningTransaction, commit bool) {
	for _, l := range s.lists {
		if l.lockHolder != s {
			continue
		}
		if commit {
			l.values = append(l.values, l.uncommitted...)
			l.commitTimes = append(l.commitTimes, slices.Repeat([]int64{d.now}, len(l.uncommitted))...)
		}
		l.lockHolder = nil
		l.uncommitted = nil
	}
	s.Return = d.now
	switch {
	case d.random.IntN(20) == 0: // the client timed out long before the transaction ended
		s.Outcome = checker.OutcomeUnknown
		s.Return = s.Call
	case commit:
		s.Outcome = checker.OutcomeOK
	default:
		s.Outcome = checker.OutcomeFail
	}
	d.history = append(d.history, s.Transaction)
}

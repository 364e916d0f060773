package txn

import (
	"math/rand/v2"
	"slices"
	"strconv"

	"brownout/checker"
)

// A simulatedDatabase is a database that provides exactly one isolation level. Writers lock their keys, and abort if a
// key is already locked.
type engine struct {
	level   Level
	random  *rand.Rand
	now     int64
	lists   []*simulatedList
	active  []*simulatedList
	history []Transaction
}

type simulatedList struct {
	name    string
	values  []int64
	times   []int64 // the commit time of each value
	owner   *session
	pending []int64 // the uncommitted appends of the transaction that holds the lock
}

// A runningTransaction is a transaction in progress in a simulatedDatabase.
type session struct {
	Transaction
	lists    []*simulatedList // the list that each step uses
	next     int
	snapshot int64
}

// simulateHistory returns n transactions of the given number of clients, followed by final reads. A key is replaced by
// a new key after 32 appends.
func simulate(level Level, seed uint64, n, clients, keys int) []Transaction {
	e := &engine{level: level, random: rand.New(rand.NewPCG(seed, 1)), active: make([]*simulatedList, keys)}
	sessions := make([]*session, clients)
	for begun := 0; len(e.history) < n; e.now++ {
		i := e.random.IntN(clients)
		if sessions[i] == nil && begun < n {
			begun++
			sessions[i] = e.begin(int64(begun))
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

func (e *engine) begin(id int64) *session {
	s := &session{Transaction: Transaction{ID: id, Call: e.now}, snapshot: e.now}
	for i := range 1 + e.random.Int64N(4) {
		slot := &e.active[e.random.IntN(len(e.active))]
		if *slot == nil || len((*slot).values) >= 32 {
			*slot = &simulatedList{name: "k" + strconv.Itoa(len(e.lists))}
			e.lists = append(e.lists, *slot)
		}
		step := Step{Key: (*slot).name, Append: e.random.IntN(2) == 0}
		if step.Append {
			step.Value = 4*id + i
		}
		s.lists = append(s.lists, *slot)
		s.Steps = append(s.Steps, step)
	}
	if e.level == Serializable && !s.writes() {
		s.snapshot -= 50
	}
	return s
}

func (s *session) writes() bool {
	return slices.ContainsFunc(s.Steps, func(s Step) bool { return s.Append })
}

// advance executes a step or the commit, and reports whether the transaction has ended.
func (e *engine) advance(s *session) bool {
	changed := func(l *simulatedList) bool { return len(l.times) > 0 && l.times[len(l.times)-1] >= s.snapshot }
	if s.next == len(s.Steps) {
		e.end(s, !Implies(e.level, Serializable) || !s.writes() || !slices.ContainsFunc(s.lists, changed))
		return true
	}
	step := &s.Steps[s.next]
	l := s.lists[s.next]
	s.next++
	snapshots := Implies(e.level, SnapshotIsolation)
	switch {
	case !step.Append:
		n := len(l.values)
		if snapshots {
			n, _ = slices.BinarySearch(l.times, s.snapshot)
		}
		step.List = l.values[:n:n]
		if l.owner == s || e.level == ReadUncommitted {
			step.List = append(step.List, l.pending...)
		}
	case l.owner != nil && l.owner != s, snapshots && changed(l):
		e.end(s, false)
		return true
	default:
		l.owner = s
		l.pending = append(l.pending, step.Value)
	}
	return false
}

func (e *engine) end(s *session, commit bool) {
	for _, l := range s.lists {
		if l.owner != s {
			continue
		}
		if commit {
			l.values = append(l.values, l.pending...)
			l.times = append(l.times, slices.Repeat([]int64{e.now}, len(l.pending))...)
		}
		l.owner = nil
		l.pending = nil
	}
	s.Return = e.now
	switch {
	case e.random.IntN(20) == 0: // the client timed out long before the transaction ended
		s.Outcome = checker.OutcomeUnknown
		s.Return = s.Call
	case commit:
		s.Outcome = checker.OutcomeOK
	default:
		s.Outcome = checker.OutcomeFail
	}
	e.history = append(e.history, s.Transaction)
}

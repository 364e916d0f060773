package program

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"brownout/cluster"
	"brownout/internal/plan"
)

// A number in the answer of a leader probe has three usual meanings: the leader's {number}, its {index}, or 1 for "I
// lead". The answers of a whole replica set tell the last from the others. The rest is decided before the load.

// A numbering is the id that a store gives to n1.
type numbering int

const (
	byIndex  numbering = 0
	byNumber numbering = 1
)

// nodeWith returns the name of the replica with an id, or "".
func (first numbering) nodeWith(id int, replicas []NodeInfo) string {
	for _, n := range replicas {
		if n.Number-1+int(first) == id {
			return n.Name
		}
	}
	return ""
}

// numberingOf returns the numbering of the ids that a program gets. isKnown is false if it gets both kinds, or none.
func numberingOf(p plan.Program) (first numbering, isKnown bool) {
	text := fmt.Sprint(p.Command, p.Env, p.Files)
	gets := func(id string) bool { return strings.Contains(text, "{"+id+"}") || strings.Contains(text, "<"+id+">") }

	if gets("index") && !gets("number") {
		return byIndex, true
	}
	return byNumber, gets("number") && !gets("index")
}

// leaderNumbers interprets the numeric answers of one replica set.
type leaderNumbers struct {
	mu      sync.Mutex
	answers map[string]int // the latest of each node, if it is a number
	isFlag  bool
	areIDs  bool // rules out isFlag

	first     numbering
	isDecided bool // whether first is set
}

// translate returns the role or the node that a replica's answer means, or else the answer itself. Until the numbering
// is decided, it uses assumed.
func (l *leaderNumbers) translate(node, answer string, assumed numbering, replicas []NodeInfo) string {
	l.mu.Lock()
	defer l.mu.Unlock()

	number, err := strconv.Atoi(strings.Trim(strings.TrimSpace(answer), `"`))
	if err != nil {
		delete(l.answers, node)
		return answer
	}
	l.record(node, number, len(replicas))

	if l.isDecided {
		assumed = l.first
	}
	switch leader := assumed.nodeWith(number, replicas); {
	case l.isFlag && number == 1:
		return cluster.RoleLeader
	case l.isFlag:
		return cluster.RoleFollower
	case leader != "":
		return leader
	}
	return answer
}

// record updates isFlag. Ids also look like a flag for a moment, if n1 leads and the others answer 0 for "unknown".
func (l *leaderNumbers) record(node string, number, replicas int) {
	if l.answers == nil {
		l.answers = map[string]int{}
	}
	l.answers[node] = number

	count := map[int]int{}
	for _, answer := range l.answers {
		count[answer]++
	}
	l.areIDs = l.areIDs || number > 1 || count[1] == replicas
	l.isFlag = !l.areIDs && (l.isFlag || (count[1] == 1 && count[0] == replicas-1))
}

// isOpen reports whether the answers are numbers whose meaning is not yet known.
func (l *leaderNumbers) isOpen() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.answers) > 0 && !l.isFlag && !l.isDecided
}

// commonID returns the number that every replica answers.
func (l *leaderNumbers) commonID(replicas int) (id int, isCommon bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	ids := slices.Compact(slices.Sorted(maps.Values(l.answers)))
	if len(l.answers) < replicas || len(ids) != 1 {
		return 0, false
	}
	return ids[0], true
}

// decide sets the numbering by which id names the leader. writers are the nodes that accept writes. The error is an
// [UnknownLeaderError].
func (l *leaderNumbers) decide(id int, writers []string, p plan.Program, replicas []NodeInfo) error {
	indexed, numbered := byIndex.nodeWith(id, replicas), byNumber.nodeWith(id, replicas)
	first, isKnown := numberingOf(p)

	switch {
	case numbered == "" || slices.Equal(writers, []string{indexed}):
		first = byIndex
	case indexed == "" || slices.Equal(writers, []string{numbered}):
		first = byNumber
	case !isKnown:
		return &UnknownLeaderError{
			Why: fmt.Sprintf("target.leader got the answer %d, which means %s as a {number} and %s as an {index}",
				id, numbered, indexed),
			Remedy: "set target.leader.field to the node's role, or give the node its id with only one of these " +
				"placeholders",
		}
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	l.first = first
	l.isDecided = true
	l.areIDs = true
	return nil
}

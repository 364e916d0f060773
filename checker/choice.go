package checker

import "slices"

// A choiceSolver picks one alternative for each of several queries, and avoids all forbidden combinations. It is a SAT
// solver with conflict-driven clause learning (Marques-Silva and Sakallah 1996) and two watched literals (Chaff 2001).
// Each input clause either requires one of a query's alternatives or forbids a combination. Forbidden combinations may
// be added between calls of solve.
type chooser struct {
	questions []question
	order     []int32 // query indexes, the most recently conflicting first
	bumped    []int64 // by query: the value of conflictCount when it was last part of a conflict
	clock     int64

	clauses [][]lit
	size    int       // the total number of literals in clauses
	watched [][]int32 // by literal: the clauses that watch it
	units   []lit     // clauses with a single literal, which the next solve applies
	value   []int8    // by alternative: 1 if chosen, -1 if ruled out, 0 if unassigned
	level   []int32   // by alternative: the decision level at which it was assigned
	reason  []int32   // by alternative: the clause that forced its value, or [noClause]
	last    []bool    // by alternative: whether it was chosen when it was last assigned
	of      []int32   // by alternative: the query that it belongs to
	trail   []lit
	ends    []int // by decision level: the length of trail before the decision
	asked   []int // by decision level: the position in order before which all queries are decided
	done    int   // the number of trail entries that have been propagated
	never   bool  // set once the clauses are known to have no solution
}

// A query is a choice among the alternatives numbered first to first+n-1. The most likely alternative comes first.
type question struct{ first, n int32 }

// A literal l states that alternative l/2 is chosen if l is even, and that it is not chosen if l is odd.
type lit int32

func chosen(a int32) lit { return lit(2 * a) }
func (l lit) not() lit   { return l ^ 1 }

// noClause is the clause index that stands for no clause. decideNext also uses it for no alternative.
const unforced = -1

// addQuery adds a query with n alternatives and returns the number of its first alternative.
func (c *chooser) ask(n int) int32 {
	first := int32(len(c.value))
	q := int32(len(c.questions))
	c.questions = append(c.questions, question{first, int32(n)})
	c.order = append(c.order, q)
	c.bumped = append(c.bumped, 0)
	one := make([]lit, n)
	for i := range one {
		one[i] = chosen(first + int32(i))
		c.value = append(c.value, 0)
		c.level = append(c.level, 0)
		c.reason = append(c.reason, unforced)
		c.last = append(c.last, i == 0)
		c.of = append(c.of, q)
		c.watched = append(c.watched, nil, nil)
	}
	c.add(one)
	return first
}

// forbid adds the constraint that the given alternatives are not all chosen together.
func (c *chooser) forbid(alternatives []int32) {
	clause := make([]lit, len(alternatives))
	for i, a := range alternatives {
		clause[i] = chosen(a).not()
	}
	c.add(clause)
}

func (c *chooser) add(clause []lit) {
	c.back(0)
	switch len(clause) {
	case 0:
		c.never = true
	case 1:
		c.units = append(c.units, clause[0])
	default:
		c.watch(clause)
	}
}

func (c *chooser) watch(clause []lit) int32 {
	n := int32(len(c.clauses))
	c.size += len(clause)
	c.clauses = append(c.clauses, clause)
	c.watched[clause[0]] = append(c.watched[clause[0]], n)
	c.watched[clause[1]] = append(c.watched[clause[1]], n)
	return n
}

// truthValue returns 1 if l is true, -1 if it is false, and 0 if it is unassigned.
func (c *chooser) is(l lit) int8 {
	if l&1 == 1 {
		return -c.value[l/2]
	}
	return c.value[l/2]
}

func (c *chooser) set(l lit, why int32) {
	a := l / 2
	c.value[a] = 1 - 2*int8(l&1)
	c.last[a] = l&1 == 0
	c.level[a] = int32(len(c.ends))
	c.reason[a] = why
	c.trail = append(c.trail, l)
}

// backtrack undoes all assignments above the given decision level.
func (c *chooser) back(level int) {
	if len(c.ends) <= level {
		return
	}
	for _, l := range c.trail[c.ends[level]:] {
		c.value[l/2] = 0
	}
	c.trail = c.trail[:c.ends[level]]
	c.ends = c.ends[:level]
	c.asked = c.asked[:level]
	c.done = len(c.trail)
}

// propagate performs unit propagation. It returns a clause whose literals are all false, or noClause.
func (c *chooser) propagate() int32 {
	for ; c.done < len(c.trail); c.done++ {
		wrong := c.trail[c.done].not()
		old := c.watched[wrong]
		kept := old[:0]
		for i, n := range old {
			clause := c.clauses[n]
			if clause[0] == wrong {
				clause[0], clause[1] = clause[1], clause[0]
			}
			if c.is(clause[0]) == 1 {
				kept = append(kept, n)
				continue
			}
			if j := slices.IndexFunc(clause[2:], func(l lit) bool { return c.is(l) >= 0 }); j >= 0 {
				clause[1], clause[j+2] = clause[j+2], clause[1]
				c.watched[clause[1]] = append(c.watched[clause[1]], n)
				continue
			}
			kept = append(kept, n)
			if c.is(clause[0]) == -1 {
				c.watched[wrong] = append(kept, old[i+1:]...)
				return n
			}
			c.set(clause[0], n)
		}
		c.watched[wrong] = kept
	}
	return unforced
}

// solve chooses an alternative for every query. ok is false if that is impossible, or if stop returned true, which also
// sets stopped.
func (c *chooser) choose(stop func() bool) (ok, stopped bool) {
	c.back(0)
	c.done = 0 // clauses added since the last call have not seen the level-0 assignments
	for _, l := range c.units {
		if c.is(l) == -1 {
			c.never = true
		} else if c.is(l) == 0 {
			c.set(l, unforced)
		}
	}
	c.units = nil
	slices.SortStableFunc(c.order, func(a, b int32) int { return int(min(max(c.bumped[b]-c.bumped[a], -1), 1)) })
	for rounds := 0; !c.never; rounds++ {
		if rounds&0x3f == 0 && stop() {
			return false, true
		}
		if bad := c.propagate(); bad != unforced {
			if len(c.ends) == 0 {
				c.never = true
				break
			}
			c.learn(bad)
			continue
		}
		if !c.decide() {
			return true, false
		}
	}
	return false, false
}

// decideNext chooses an alternative for the next undecided query. It returns false if all queries are decided.
func (c *chooser) decide() bool {
	from := 0
	if n := len(c.asked); n > 0 {
		from = c.asked[n-1]
	}
	for n := from; n < len(c.order); n++ {
		q := c.order[n]
		first := c.questions[q].first
		end := c.questions[q].first + c.questions[q].n
		open := int32(unforced)
		for a := first; a < end; a++ {
			if c.value[a] == 1 {
				open = unforced
				break
			}
			if c.value[a] == 0 && (open == unforced || c.last[a] && !c.last[open]) {
				open = a
			}
		}
		if open != unforced {
			c.ends = append(c.ends, len(c.trail))
			c.asked = append(c.asked, n)
			c.set(chosen(open), unforced)
			return true
		}
	}
	return false
}

// learn analyzes a conflicting clause. It derives a new clause from the first unique implication point, backtracks, and
// assigns the literal that the new clause forces.
func (c *chooser) learn(bad int32) {
	c.clock++
	now := int32(len(c.ends))
	clause := []lit{0} // a placeholder for the asserting literal, which is found last
	seen := map[lit]bool{}
	open := 0
	at := len(c.trail)
	for why := bad; ; {
		for _, l := range c.clauses[why] {
			// skip the clause's implied literal, visited literals and level-0 assignments
			if c.is(l) == 1 || seen[l/2] || c.level[l/2] == 0 {
				continue
			}
			seen[l/2] = true
			c.bumped[c.of[l/2]] = c.clock
			if c.level[l/2] == now {
				open++
			} else {
				clause = append(clause, l)
			}
		}
		for at--; !seen[c.trail[at]/2]; at-- {
		}
		l := c.trail[at]
		open--
		if open == 0 {
			clause[0] = l.not()
			break
		}
		why = c.reason[l/2]
	}
	if len(clause) == 1 {
		c.back(0)
		c.set(clause[0], unforced)
		return
	}
	for i := 2; i < len(clause); i++ { // move the remaining literal with the highest level to index 1
		if c.level[clause[i]/2] > c.level[clause[1]/2] {
			clause[1], clause[i] = clause[i], clause[1]
		}
	}
	c.back(int(c.level[clause[1]/2]))
	c.set(clause[0], c.watch(clause))
}

// chosenIndex returns the alternative that is chosen for query q, counted from the query's first alternative.
func (c *chooser) answer(q int) int {
	first := c.questions[q].first
	for a := range c.questions[q].n {
		if c.value[first+a] == 1 {
			return int(a)
		}
	}
	return 0
}

package checker

import "slices"

// A choiceSolver picks one alternative for each of several queries, and avoids all forbidden combinations. It is a SAT
// solver with conflict-driven clause learning (Marques-Silva and Sakallah 1996) and two watched literals (Chaff 2001).
// Each input clause either requires one of a query's alternatives or forbids a combination. Forbidden combinations may
// be added between calls of solve.
type choiceSolver struct {
	queries       []solverQuery
	queryOrder    []int32 // the query indexes, starting with the query that was most recently part of a conflict
	lastConflict  []int64 // for each query, the value of conflictCount at its last conflict
	conflictCount int64

	clauses            [][]literal
	literalCount       int       // the total number of literals in clauses
	watchLists         [][]int32 // for each literal, the clauses that watch it
	unitLiterals       []literal // clauses with a single literal, which the next solve applies
	value              []int8    // for each alternative: 1 if chosen, -1 if ruled out, 0 if unassigned
	level              []int32   // for each alternative, the decision level at which it was assigned
	reason             []int32   // for each alternative, the clause that forced its value, or [noClause]
	savedPhase         []bool    // for each alternative, whether its last assignment chose it
	queryByAlternative []int32   // for each alternative, the query that it belongs to
	trail              []literal
	levelStarts        []int // for each decision level, the length of trail before the decision
	// orderPositions holds, for each decision level, the position in queryOrder before which all queries are decided.
	orderPositions []int
	numPropagated  int  // the number of trail entries that have been propagated
	unsatisfiable  bool // set once the clauses are known to have no solution
}

// A solverQuery is a choice of one of count alternatives, which are numbered consecutively from first. The most likely
// alternative comes first.
type solverQuery struct{ first, count int32 }

// A literal l states that alternative l/2 is chosen if l is even, and that it is not chosen if l is odd.
type literal int32

func chosenLiteral(a int32) literal { return literal(2 * a) }
func (l literal) negate() literal   { return l ^ 1 }

// noClause is the clause index that stands for no clause. decideNext also uses it to mean that no alternative was
// found.
const noClause = -1

// addQuery adds a query with n alternatives and returns the number of its first alternative.
func (c *choiceSolver) addQuery(n int) int32 {
	first := int32(len(c.value))
	q := int32(len(c.queries))
	c.queries = append(c.queries, solverQuery{first, int32(n)})
	c.queryOrder = append(c.queryOrder, q)
	c.lastConflict = append(c.lastConflict, 0)
	atLeastOne := make([]literal, n)
	for i := range atLeastOne {
		atLeastOne[i] = chosenLiteral(first + int32(i))
		c.value = append(c.value, 0)
		c.level = append(c.level, 0)
		c.reason = append(c.reason, noClause)
		c.savedPhase = append(c.savedPhase, i == 0)
		c.queryByAlternative = append(c.queryByAlternative, q)
		c.watchLists = append(c.watchLists, nil, nil)
	}
	c.addClause(atLeastOne)
	return first
}

// forbid adds the constraint that the given alternatives are not all chosen together.
func (c *choiceSolver) forbid(alternatives []int32) {
	clause := make([]literal, len(alternatives))
	for i, a := range alternatives {
		clause[i] = chosenLiteral(a).negate()
	}
	c.addClause(clause)
}

func (c *choiceSolver) addClause(clause []literal) {
	c.backtrack(0)
	switch len(clause) {
	case 0:
		c.unsatisfiable = true
	case 1:
		c.unitLiterals = append(c.unitLiterals, clause[0])
	default:
		c.addWatchedClause(clause)
	}
}

func (c *choiceSolver) addWatchedClause(clause []literal) int32 {
	n := int32(len(c.clauses))
	c.literalCount += len(clause)
	c.clauses = append(c.clauses, clause)
	c.watchLists[clause[0]] = append(c.watchLists[clause[0]], n)
	c.watchLists[clause[1]] = append(c.watchLists[clause[1]], n)
	return n
}

// truthValue returns 1 if l is true, -1 if it is false, and 0 if it is unassigned.
func (c *choiceSolver) truthValue(l literal) int8 {
	if l&1 == 1 {
		return -c.value[l/2]
	}
	return c.value[l/2]
}

func (c *choiceSolver) assignLiteral(l literal, reason int32) {
	a := l / 2
	c.value[a] = 1 - 2*int8(l&1)
	c.savedPhase[a] = l&1 == 0
	c.level[a] = int32(len(c.levelStarts))
	c.reason[a] = reason
	c.trail = append(c.trail, l)
}

// backtrack undoes all assignments above the given decision level.
func (c *choiceSolver) backtrack(level int) {
	if len(c.levelStarts) <= level {
		return
	}
	for _, l := range c.trail[c.levelStarts[level]:] {
		c.value[l/2] = 0
	}
	c.trail = c.trail[:c.levelStarts[level]]
	c.levelStarts = c.levelStarts[:level]
	c.orderPositions = c.orderPositions[:level]
	c.numPropagated = len(c.trail)
}

// propagate performs unit propagation. It returns a clause whose literals are all false, or noClause.
func (c *choiceSolver) propagate() int32 {
	for ; c.numPropagated < len(c.trail); c.numPropagated++ {
		falsified := c.trail[c.numPropagated].negate()
		old := c.watchLists[falsified]
		kept := old[:0]
		for i, n := range old {
			clause := c.clauses[n]
			if clause[0] == falsified {
				clause[0], clause[1] = clause[1], clause[0]
			}
			if c.truthValue(clause[0]) == 1 {
				kept = append(kept, n)
				continue
			}
			if j := slices.IndexFunc(clause[2:], func(l literal) bool { return c.truthValue(l) >= 0 }); j >= 0 {
				clause[1], clause[j+2] = clause[j+2], clause[1]
				c.watchLists[clause[1]] = append(c.watchLists[clause[1]], n)
				continue
			}
			kept = append(kept, n)
			if c.truthValue(clause[0]) == -1 {
				c.watchLists[falsified] = append(kept, old[i+1:]...)
				return n
			}
			c.assignLiteral(clause[0], n)
		}
		c.watchLists[falsified] = kept
	}
	return noClause
}

// solve chooses an alternative for every query. ok is false if that is impossible, or if stop returned true, which also
// sets stopped.
func (c *choiceSolver) solve(stop func() bool) (ok, stopped bool) {
	c.backtrack(0)
	c.numPropagated = 0 // propagate again, since new clauses have not been checked against level 0
	for _, l := range c.unitLiterals {
		if c.truthValue(l) == -1 {
			c.unsatisfiable = true
		} else if c.truthValue(l) == 0 {
			c.assignLiteral(l, noClause)
		}
	}
	c.unitLiterals = nil
	slices.SortStableFunc(c.queryOrder,
		func(a, b int32) int { return int(min(max(c.lastConflict[b]-c.lastConflict[a], -1), 1)) })
	for rounds := 0; !c.unsatisfiable; rounds++ {
		if rounds&0x3f == 0 && stop() {
			return false, true
		}
		if bad := c.propagate(); bad != noClause {
			if len(c.levelStarts) == 0 {
				c.unsatisfiable = true
				break
			}
			c.learnClause(bad)
			continue
		}
		if !c.decideNext() {
			return true, false
		}
	}
	return false, false
}

// decideNext chooses an alternative for the next undecided query. It returns false if all queries are decided.
func (c *choiceSolver) decideNext() bool {
	from := 0
	if n := len(c.orderPositions); n > 0 {
		from = c.orderPositions[n-1]
	}
	for n := from; n < len(c.queryOrder); n++ {
		q := c.queryOrder[n]
		first := c.queries[q].first
		end := c.queries[q].first + c.queries[q].count
		open := int32(noClause)
		for a := first; a < end; a++ {
			if c.value[a] == 1 {
				open = noClause
				break
			}
			if c.value[a] == 0 && (open == noClause || (c.savedPhase[a] && !c.savedPhase[open])) {
				open = a
			}
		}
		if open != noClause {
			c.levelStarts = append(c.levelStarts, len(c.trail))
			c.orderPositions = append(c.orderPositions, n)
			c.assignLiteral(chosenLiteral(open), noClause)
			return true
		}
	}
	return false
}

// learnClause analyzes a conflicting clause. It derives a new clause from the first unique implication point,
// backtracks, and assigns the literal that the new clause forces.
func (c *choiceSolver) learnClause(conflict int32) {
	c.conflictCount++
	currentLevel := int32(len(c.levelStarts))
	clause := []literal{0} // a placeholder for the asserting literal, which is found last
	seen := map[literal]bool{}
	open := 0
	at := len(c.trail)
	for why := conflict; ; {
		for _, l := range c.clauses[why] {
			// skip the clause's implied literal, visited literals and level-0 assignments
			if c.truthValue(l) == 1 || seen[l/2] || c.level[l/2] == 0 {
				continue
			}
			seen[l/2] = true
			c.lastConflict[c.queryByAlternative[l/2]] = c.conflictCount
			if c.level[l/2] == currentLevel {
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
			clause[0] = l.negate()
			break
		}
		why = c.reason[l/2]
	}
	if len(clause) == 1 {
		c.backtrack(0)
		c.assignLiteral(clause[0], noClause)
		return
	}
	for i := 2; i < len(clause); i++ { // move the remaining literal with the highest level to index 1
		if c.level[clause[i]/2] > c.level[clause[1]/2] {
			clause[1], clause[i] = clause[i], clause[1]
		}
	}
	c.backtrack(int(c.level[clause[1]/2]))
	c.assignLiteral(clause[0], c.addWatchedClause(clause))
}

// chosenIndex returns the alternative that is chosen for query q, counted from the query's first alternative.
func (c *choiceSolver) chosenIndex(q int) int {
	first := c.queries[q].first
	for a := range c.queries[q].count {
		if c.value[first+a] == 1 {
			return int(a)
		}
	}
	return 0
}

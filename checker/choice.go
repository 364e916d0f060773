package checker

import "slices"

// A chooser picks one alternative for each of several questions, such that no combination
// that was forbidden comes up. It is a solver of Boolean formulas that learns from
// dead ends (Marques-Silva and Sakallah 1996; two watched literals as in Chaff 2001), for
// formulas whose clauses either ask for one of a question's alternatives or forbid a
// combination. Forbidden combinations may be added between two calls of choose.
type chooser struct {
	questions []question
	order     []int32 // questions, the most contended first
	bumped    []int64 // by question: when it was last part of a dead end
	clock     int64

	clauses [][]lit
	size    int       // of all, in literals
	watched [][]int32 // by literal: clauses that watch it
	units   []lit     // clauses of one literal
	value   []int8    // by alternative: 1 chosen, -1 ruled out, 0 open
	level   []int32   // at which that was decided
	reason  []int32   // the clause that forced it, or [unforced]
	last    []bool    // chosen when it was last looked at
	of      []int32   // the question of each alternative
	trail   []lit
	ends    []int // of the trail, by level
	asked   []int // of order, by level: all before it are answered
	done    int   // of the trail, how much was propagated
	never   bool  // there is no choice left
}

// A question has the alternatives from first to first+n-1, the most likely first.
type question struct{ first, n int32 }

// A lit says that alternative l/2 is chosen, or that it is not if l is odd.
type lit int32

func chosen(a int32) lit { return lit(2 * a) }
func (l lit) not() lit   { return l ^ 1 }

// unforced stands for no clause.
const unforced = -1

// ask adds a question with n alternatives and returns the number of the first.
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

// forbid rules out that all of these are chosen together.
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

// is returns 1 if l holds, -1 if it does not, 0 if that is open.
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

// back forgets all that was decided above a level.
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

// propagate draws all conclusions, and returns a clause that cannot hold, or none.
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

// choose answers all questions. Not ok: that cannot be done. stop ends it early.
func (c *chooser) choose(stop func() bool) (ok, stopped bool) {
	c.back(0)
	c.done = 0 // clauses that were added since know nothing of what is certain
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

// decide answers the next open question. Not ok: unforced is open.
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

// learn finds the decision that a dead end comes from, and what it was together with.
func (c *chooser) learn(bad int32) {
	c.clock++
	now := int32(len(c.ends))
	clause := []lit{0} // the first is found last
	seen := map[lit]bool{}
	open := 0
	at := len(c.trail)
	for why := bad; ; {
		for _, l := range c.clauses[why] {
			if c.is(l) == 1 || seen[l/2] || c.level[l/2] == 0 { // what the clause concluded, or is known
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
	for i := 2; i < len(clause); i++ { // the second was decided latest of the rest
		if c.level[clause[i]/2] > c.level[clause[1]/2] {
			clause[1], clause[i] = clause[i], clause[1]
		}
	}
	c.back(int(c.level[clause[1]/2]))
	c.set(clause[0], c.watch(clause))
}

// answer returns the alternative chosen for question q, from 0.
func (c *chooser) answer(q int) int {
	first := c.questions[q].first
	for a := range c.questions[q].n {
		if c.value[first+a] == 1 {
			return int(a)
		}
	}
	return 0
}

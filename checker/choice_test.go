package checker

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// newUniformSolver returns a solver whose queries all have the same number of alternatives.
func newUniformSolver(queries, alternatives int, forbidden ...[]int32) *choiceSolver {
	c := &choiceSolver{}
	for range queries {
		c.addQuery(alternatives)
	}
	for _, f := range forbidden {
		c.forbid(f)
	}
	return c
}

// solveForAlternatives returns the chosen alternative of each query, or nil if there is no solution.
func solveForAlternatives(c *choiceSolver) []int32 {
	if ok, _ := c.solve(func() bool { return false }); !ok {
		return nil
	}
	var chosen []int32
	for q, query := range c.queries {
		chosen = append(chosen, query.first+int32(c.chosenIndex(q)))
	}
	return chosen
}

func includesCombination(chosen, combination []int32) bool {
	return !slices.ContainsFunc(combination, func(a int32) bool { return !slices.Contains(chosen, a) })
}

// allChoices returns every way to choose one alternative for each query of a uniform solver.
func allChoices(queries, alternatives int) [][]int32 {
	choices := [][]int32{nil}
	for q := range queries {
		var longer [][]int32
		for _, prefix := range choices {
			for a := range alternatives {
				longer = append(longer, append(slices.Clone(prefix), int32(q*alternatives+a)))
			}
		}
		choices = longer
	}
	return choices
}

// Each round forbids a few more random combinations, until no choice is left.
func TestSATSolverFindsASolutionWheneverOneExists(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 6))
	for round := range 80 {
		queries, alternatives := 5, 3
		if round%2 == 0 {
			queries, alternatives = 8, 2
		}
		c := newUniformSolver(queries, alternatives)
		allowed := allChoices(queries, alternatives)
		for len(allowed) > 0 {
			for range 1 + rng.IntN(8) {
				size := 2 + rng.IntN(3)
				if rng.IntN(40) == 0 {
					size = 1
				}
				var combination []int32
				for _, q := range rng.Perm(queries)[:size] {
					combination = append(combination, int32(q*alternatives+rng.IntN(alternatives)))
				}
				c.forbid(combination)
				isForbidden := func(x []int32) bool { return includesCombination(x, combination) }
				allowed = slices.DeleteFunc(allowed, isForbidden)
			}
			got := solveForAlternatives(c)
			isAllowed := slices.ContainsFunc(allowed, func(x []int32) bool { return slices.Equal(x, got) })
			if !isAllowed && (got != nil || len(allowed) > 0) {
				t.Fatalf("round %d: choice = %v, want one of %v", round, got, allowed)
			}
		}
	}
}

// newPigeonholeSolver returns a solver in which each pigeon (a query) needs a hole of its own.
func newPigeonholeSolver(pigeons, holes int32) *choiceSolver {
	c := newUniformSolver(int(pigeons), int(holes))
	for hole := range holes {
		for a := range pigeons {
			for b := range a {
				c.forbid([]int32{a*holes + hole, b*holes + hole})
			}
		}
	}
	return c
}

func TestSATSolverDecidesThePigeonholeProblem(t *testing.T) {
	if got := solveForAlternatives(newPigeonholeSolver(5, 5)); len(got) != 5 {
		t.Errorf("5 pigeons in 5 holes: choice = %v, want a hole for each", got)
	}
	if ok, stopped := newPigeonholeSolver(6, 5).solve(func() bool { return false }); ok || stopped {
		t.Errorf("6 pigeons in 5 holes: ok = %t, stopped = %t, want neither", ok, stopped)
	}
}

// The solver calls its stop function once every 64 decisions.
func TestSATSolverChecksForCancellationEvery64Decisions(t *testing.T) {
	for queries, wantStopped := range map[int]bool{63: false, 64: true} {
		polls := 0
		ok, stopped := newUniformSolver(queries, 2).solve(func() bool {
			polls++
			return polls == 2
		})
		if stopped != wantStopped || ok == wantStopped {
			t.Errorf("%d queries: ok = %t, stopped = %t, want stopped = %t", queries, ok, stopped, wantStopped)
		}
	}
}

func TestSATSolverMatchesEachReadToItsFirstAllowedWrite(t *testing.T) {
	c := newUniformSolver(3, 4, []int32{4}, []int32{0, 8}, []int32{0, 9})
	if got, want := solveForAlternatives(c), []int32{0, 5, 10}; !slices.Equal(got, want) {
		t.Errorf("choice = %v, want %v", got, want)
	}
	if want := 3*4 + 2*2; c.literalCount != want { // a clause of one literal is not stored
		t.Errorf("literalCount = %d, want %d", c.literalCount, want)
	}
}

func TestSATSolverKeepsTheStillValidPartOfItsPreviousSolution(t *testing.T) {
	c := newUniformSolver(2, 3, []int32{0, 3})
	if got, want := solveForAlternatives(c), []int32{0, 4}; !slices.Equal(got, want) {
		t.Fatalf("choice = %v, want %v", got, want)
	}
	c.forbid([]int32{0}) // this allows alternative 3 again
	if got, want := solveForAlternatives(c), []int32{1, 4}; !slices.Equal(got, want) {
		t.Errorf("next choice = %v, want %v", got, want)
	}
}

// The next solve must also decide the queries of that conflict first.
func TestSATSolverLearnsAClauseFromADeadEnd(t *testing.T) {
	// Forbidding alternative 11 forces alternative 10. Together with 0, 4 and 6, that rules out both alternatives of
	// the fifth query.
	c := newUniformSolver(6, 2, []int32{11}, []int32{0, 4, 6, 8, 10}, []int32{0, 4, 6, 9, 10})
	if got, want := solveForAlternatives(c), []int32{0, 2, 4, 7, 8, 10}; !slices.Equal(got, want) {
		t.Errorf("choice = %v, want %v", got, want)
	}
	// The learned clause lists the latest decisions first, and leaves out alternative 10, which is forced.
	want := []literal{chosenLiteral(6).negate(), chosenLiteral(4).negate(), chosenLiteral(0).negate()}
	if d := cmp.Diff(want, c.clauses[len(c.clauses)-1]); d != "" {
		t.Errorf("learned clause (-want +got):\n%s", d)
	}
	solveForAlternatives(c)
	if want := []int32{0, 2, 3, 4, 1, 5}; !slices.Equal(c.queryOrder, want) {
		t.Errorf("query order = %v, want %v", c.queryOrder, want)
	}
}

func TestSATSolverFirstTriesTheWritePreviouslyMatchedToARead(t *testing.T) {
	c := newUniformSolver(1, 3)
	c.savedPhase = []bool{false, true, true}
	if got := solveForAlternatives(c); !slices.Equal(got, []int32{1}) {
		t.Errorf("choice = %v, want [1]", got)
	}
}

func TestAddingAClauseUnassignsAllVariablesOfTheSATSolver(t *testing.T) {
	c := newUniformSolver(2, 2)
	solveForAlternatives(c)
	c.forbid([]int32{1, 3})
	if !slices.Equal(c.value, []int8{0, 0, 0, 0}) {
		t.Errorf("values = %v, want none assigned", c.value)
	}
}

func TestSATSolverRemembersThatAFormulaIsUnsatisfiable(t *testing.T) {
	c := newPigeonholeSolver(3, 2)
	solveForAlternatives(c)
	if ok, stopped := c.solve(func() bool { return true }); ok || stopped {
		t.Errorf("ok = %t, stopped = %t, want neither", ok, stopped)
	}
}

package checker

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"brownout/internal/history"
)

// An Engine selects the algorithms that decide linearizability.
type Engine string

// These are the values of [Options.Engine].
const (
	// BothEngines checks every key with the block engine, and with porcupine as far as a small budget lasts.
	BothEngines Engine = "both"
	// Porcupine lets porcupine decide alone, within [Options.Budget]. The block engine only explains violations.
	Porcupine Engine = "porcupine"
	// Blocks lets the block engine decide alone. A key whose written values repeat may then stay undecided.
	Blocks Engine = "blocks"
)

// ParseEngine returns the engine with the given name.
func ParseEngine(name string) (Engine, error) {
	if !slices.Contains([]Engine{BothEngines, Porcupine, Blocks}, Engine(name)) {
		return "", fmt.Errorf("want %s, %s or %s", BothEngines, Porcupine, Blocks)
	}
	return Engine(name), nil
}

// CheckedBy counts the keys that each engine decided. A key counts for both if both decided it.
type CheckedBy struct{ Porcupine, Blocks int }

// A Disagreement is a key on which the two engines gave opposite verdicts. It proves a defect in one of them, and says
// nothing about the store.
type Disagreement struct {
	Key               string
	Porcupine, Blocks Verdict
	Ops               []Operation // the key's history in call order, without reads that had an unknown outcome
}

// String describes the disagreement in one clause.
func (d Disagreement) String() string {
	return fmt.Sprintf("the testbed failed: its checkers disagree on key %q (porcupine: %s, blocks: %s)",
		d.Key, d.Porcupine, d.Blocks)
}

// maxDisagreements limits the histories that a result holds.
const maxDisagreements = 3

// porcupine's budget with [BothEngines]. It is counted in [searchMonitor.work] and not in wall time, so that a slow host
// checks as many keys as a fast one.
const (
	maxCrossCheckWork   = 60_000_000            // for a whole history: about two seconds
	maxQuickSearchWork  = maxCrossCheckWork / 4 // for one search, so that a hard key leaves time for the others
	maxQuickSearchBytes = 64 << 20
	workPerOp           = 60  // the cost of preparing an operation for the search
	workPerSearch       = 400 // the fixed cost of a call of porcupine
)

// A crossCheck checks the keys of one history with the selected engines, and compares their verdicts.
type crossCheck struct {
	*checkBudget
	backToBack backToBackClients
	workers    int
	workLeft   int64 // the rest of maxCrossCheckWork
}

func newCrossCheck(ctx context.Context, opt Options, backToBack backToBackClients) *crossCheck {
	return &crossCheck{newCheckBudget(ctx, opt), backToBack, opt.Workers, maxCrossCheckWork}
}

// A porcupineResult is porcupine's verdict on one key.
type porcupineResult struct {
	verdict         Verdict
	undecidedReason string
	illegal         segment // the first segment without a linearization
	busyTime        time.Duration
}

// checkKeys returns the result of each key.
func (c *crossCheck) checkKeys(keys []keyHistory) []keyResult {
	searched := make([]porcupineResult, len(keys))
	search := func(i int) { searched[i] = c.askPorcupine(&keys[i]) }
	if start := time.Now(); c.engine == BothEngines {
		forEachKey(keys, 1, search)                    // one search at a time bounds the memory, and spends the budget in a fixed order
		c.deadline = c.deadline.Add(time.Since(start)) // the block engine keeps all of its time
	} else {
		forEachKey(keys, c.workers, search)
	}

	results := make([]keyResult, len(keys))
	forEachKey(keys, c.workers, func(i int) {
		start := time.Now()
		byBlocks := keyResult{verdict: Unknown}
		if c.engine != Porcupine || searched[i].verdict == Illegal {
			byBlocks = checkKey(&keys[i], c.checkBudget, c.backToBack)
		}
		byBlocks.busyTime = time.Since(start)
		results[i] = c.reconcile(&keys[i], searched[i], byBlocks)
	})
	return results
}

// canAfford reports whether porcupine is to check a key with n operations.
func (c *crossCheck) canAfford(n int) bool {
	return c.engine == Porcupine || (c.engine == BothEngines && int64(n)*workPerOp <= c.workLeft)
}

// askPorcupine decides a key without the block engine. It only prunes unknown writes, and divides the key into
// segments and steps, none of which can change the verdict.
func (c *crossCheck) askPorcupine(k *keyHistory) (r porcupineResult) {
	if !c.canAfford(len(k.ops)) {
		return porcupineResult{verdict: Unknown}
	}
	defer func(start time.Time) { r.busyTime = time.Since(start) }(time.Now())
	c.spend(int64(len(k.ops)) * workPerOp)

	for p, runs := range segmentsWithRuns(k, findBackToBackRuns(k, c.backToBack)) {
		order := newClientOrder(p.ops, runsWithin(k.ops, runs, p.ops))
		d := c.steps.decide(p, func(step segment) decision { return c.searchWithinBudget(step, order) })

		switch d.verdict {
		case Illegal:
			return porcupineResult{verdict: Illegal, illegal: p}
		case Unknown:
			return porcupineResult{verdict: Unknown, undecidedReason: describeUndecided(d.why, p)}
		}
	}
	return porcupineResult{verdict: OK}
}

func (c *crossCheck) searchWithinBudget(p segment, order clientOrder) decision {
	limits := searchMonitor{budget: c.checkBudget, deadline: c.deadline}
	if c.engine == BothEngines {
		limits.maxWork = max(min(c.workLeft, maxQuickSearchWork), 1)
	}

	s := newSearch(p, order, limits)
	d := s.decide()
	c.spend(workPerSearch + s.work())
	return d
}

func (c *crossCheck) spend(work int64) {
	if c.engine == BothEngines {
		c.workLeft = max(c.workLeft-work, 0)
	}
}

// reconcile combines porcupine's verdict on a key with r, the block engine's result. That engine hands a key that it
// cannot decide to porcupine, with the whole of [Options.Budget].
func (c *crossCheck) reconcile(k *keyHistory, searched porcupineResult, r keyResult) keyResult {
	isDecided := r.verdict != Unknown && c.engine != Porcupine
	r.byBlocks = isDecided && r.withoutSearch
	r.byPorcupine = searched.verdict != Unknown || (isDecided && !r.withoutSearch)
	r.busyTime += searched.busyTime

	switch {
	case searched.verdict == Unknown:
		r.undecidedReason = cmp.Or(r.undecidedReason, searched.undecidedReason)
	case searched.verdict == r.verdict: // the engines agree
	case isDecided:
		r.disagreement = &Disagreement{k.key, searched.verdict, r.verdict, k.copyOps()}
		r.verdict = Unknown
	case searched.verdict == Illegal:
		r.verdict = Illegal
		r.conflict = c.unexplainedConflict(k, searched.illegal)
	default:
		r.verdict = OK
	}

	if r.verdict == Illegal && searched.verdict == Illegal && len(searched.illegal.ops) < maxDrawnOps {
		r.conflict.Excerpt = k.excerpt(searched.illegal)
	}
	return r
}

// unexplainedConflict describes a segment that only porcupine found illegal.
func (c *crossCheck) unexplainedConflict(k *keyHistory, p segment) Conflict {
	conflict := Conflict{
		Key:   k.key,
		Label: "not linearizable",
		Text:  c.describeCounterexample(k.key, k.initialState(p.initialState), diagnosis{}, p.ops),
	}
	for _, o := range p.ops {
		conflict.Ops = append(conflict.Ops, o.ID)
		conflict.At = max(conflict.At, o.Return)
	}
	return conflict
}

// excerpt returns the key's operations during a segment as a history of their own. A synthetic write by client -1 sets
// the state from which the segment starts.
func (k *keyHistory) excerpt(p segment) []history.Op {
	first, last := p.ops[0].Call, p.ops[len(p.ops)-1].Call
	ops := slices.DeleteFunc(k.copyOps(), func(o history.Op) bool { return o.Call < first || o.Call > last })
	if p.initialState == nil {
		return slices.Clone(ops) // release the rest of the key
	}

	initial := history.Op{
		ID:      -1,
		Client:  -1,
		Key:     k.key,
		Kind:    history.Put,
		Value:   p.initialState,
		Outcome: history.OK,
		Call:    first - 1,
		Return:  first - 1,
	}
	return append([]history.Op{initial}, ops...)
}

// copyOps returns the key's operations in call order.
func (k *keyHistory) copyOps() []history.Op {
	var ops []history.Op
	for _, o := range k.ops {
		ops = append(ops, *o.Op)
	}
	for _, o := range k.failedOps {
		ops = append(ops, *o)
	}
	slices.SortStableFunc(ops, func(a, b history.Op) int { return cmp.Compare(a.Call, b.Call) })
	return ops
}

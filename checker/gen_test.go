package checker

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/anishathalye/porcupine"

	"brownout/internal/history"
)

// A generatorConfig configures random histories, in which each key is a simulated register.
type generatorConfig struct {
	ops, clients, keys       int
	maxDuration              int64 // the maximum duration of an operation; small values make many timestamps equal
	maxPause                 int64 // the maximum pause between a client's operations
	withAppends, withDeletes bool
	onlyAppends              bool // generate only appends and reads
	deletesToAbsent          bool // set if deletes leave the key absent instead of writing a tombstone
	unknownRate, failRate    float64
	alphabet                 []string // the values to choose from, with repeats; if nil, every value is unique
	finalReads               bool
}

// An injectedBug is an error that the simulated register makes once in a history.
type injectedBug string

const (
	noBug           injectedBug = ""
	staleRead       injectedBug = "stale read"
	loseWrite       injectedBug = "lose an acknowledged write"
	applyTwice      injectedBug = "apply an append twice"
	phantomValue    injectedBug = "make a value up"
	applyFailed     injectedBug = "apply a failed write"
	swapOnMismatch  injectedBug = "swap without looking"
	refuseSwap      injectedBug = "refuse a match"
	dropElement     injectedBug = "forget an appended element"
	applyBeforeCall injectedBug = "take effect before the call"
	restoreOldValue injectedBug = "bring an old value back"
)

var allBugs = []injectedBug{staleRead, loseWrite, applyTwice, phantomValue, applyFailed, swapOnMismatch, refuseSwap, dropElement, applyBeforeCall, restoreOldValue}

// A plannedOp is a generated operation that has not been applied to the simulated register yet.
type plannedOp struct {
	op         history.Op
	effectTime int64 // the time at which the operation takes effect, or timeNever
	index      int
}

func ptr(s string) *string { return &s }

// generateHistory simulates clients of a register that is correct except for bug b, and returns their history. It
// returns false if the history has no operation that the bug applies to.
func generateHistory(rng *rand.Rand, c generatorConfig, b injectedBug) ([]history.Op, bool) {
	plans := planOps(rng, c)
	victim := -1
	slices.SortStableFunc(plans,
		func(a, b plannedOp) int {
			return cmp.Or(cmp.Compare(a.effectTime, b.effectTime), cmp.Compare(a.index, b.index))
		})
	if b != noBug {
		var candidates []int
		for i := range plans {
			if bugAppliesTo(b, &plans[i].op) {
				candidates = append(candidates, i)
			}
		}
		if len(candidates) == 0 {
			return nil, false
		}
		victim = candidates[rng.IntN(len(candidates))]
		if b == applyBeforeCall || b == applyFailed {
			v := &plans[victim]
			victim, v.effectTime = v.index, rng.Int64N(v.op.Call+1)
			if b == applyFailed {
				v.effectTime = v.op.Call
			}
			slices.SortStableFunc(plans,
				func(a, b plannedOp) int {
					return cmp.Or(cmp.Compare(a.effectTime, b.effectTime), cmp.Compare(a.index, b.index))
				})
			victim = slices.IndexFunc(plans, func(p plannedOp) bool { return p.index == victim })
		}
	}
	state, past := map[string]*string{}, map[string][]*string{}
	ops := make([]history.Op, len(plans))
	for i := range plans {
		p := &plans[i]
		bad := noBug
		if i == victim {
			bad = b
		}
		if p.op.Kind == history.CAS && p.op.Expect == nil && rng.IntN(4) > 0 {
			p.op.Expect = state[p.op.Key] // make most cas operations expect the current value
		}
		if p.effectTime != timeNever || bad == applyFailed {
			past[p.op.Key] = append(past[p.op.Key], state[p.op.Key])
			applyToRegister(rng, &p.op, state, past[p.op.Key], bad)
		}
		ops[p.index] = p.op
	}
	return ops, true
}

func bugAppliesTo(b injectedBug, o *history.Op) bool {
	if o.Outcome == history.Fail {
		return b == applyFailed && o.Kind != history.Get
	}
	if o.Outcome != history.OK {
		return false
	}
	switch b {
	case staleRead, phantomValue:
		return o.Kind == history.Get
	case loseWrite, applyBeforeCall, restoreOldValue:
		return o.Kind == history.Put || o.Kind == history.Append || o.Kind == history.Delete
	case applyTwice, dropElement:
		return o.Kind == history.Append
	case swapOnMismatch, refuseSwap:
		return o.Kind == history.CAS
	}
	return false
}

// applyToRegister runs one operation on the simulated state, with the given bug. past holds the key's earlier values.
func applyToRegister(rng *rand.Rand, o *history.Op, state map[string]*string, past []*string, bad injectedBug) {
	now := state[o.Key]
	set := func(v *string) { state[o.Key] = v }
	switch o.Kind {
	case history.Get:
		if bad == staleRead {
			now = past[rng.IntN(len(past))]
		}
		if bad == phantomValue {
			now = ptr("nobody wrote this")
		}
		if o.Outcome == history.OK {
			o.Result = now
		}
		return
	case history.Put, history.Delete:
		if bad == loseWrite {
			return
		}
		if bad == restoreOldValue {
			set(past[rng.IntN(len(past))])
			return
		}
		set(o.Value)
	case history.Append:
		if bad == loseWrite || bad == dropElement {
			return
		}
		set(appendToValue(now, *o.Value))
		if bad == applyTwice {
			set(appendToValue(state[o.Key], *o.Value))
		}
		if bad == restoreOldValue {
			set(past[rng.IntN(len(past))])
		}
	case history.CAS:
		match := equalValues(now, o.Expect)
		if bad == swapOnMismatch {
			match = true
		}
		if bad == refuseSwap || (bad == applyFailed && rng.IntN(2) == 0) {
			match = false
		}
		if o.Outcome == history.OK {
			o.Result, o.Swapped = now, match
		}
		if match {
			set(o.Value)
		}
	}
}

// planOps generates the operations of a history with their times and outcomes, but without their results.
func planOps(rng *rand.Rand, c generatorConfig) []plannedOp {
	type client struct {
		id   int
		free int64
	}
	clients := make([]client, c.clients)
	for i := range clients {
		clients[i] = client{i, rng.Int64N(c.maxPause + 1)}
	}
	next, last := c.clients, int64(0)
	keys := make([]string, c.keys) // share one string per key, as history parsers and recorders do
	for i := range keys {
		keys[i] = fmt.Sprintf("k%d", i)
	}
	var plans []plannedOp
	for n := range c.ops {
		cl := &clients[rng.IntN(len(clients))]
		o := history.Op{
			ID: int64(n + 1), Client: cl.id, Key: keys[rng.IntN(c.keys)], Outcome: history.OK,
			Call: cl.free, Node: "n1", Kind: randomKind(rng, c),
		}
		o.Due = o.Call
		o.Return = o.Call + rng.Int64N(c.maxDuration+1)
		switch v := randomValue(rng, c, n); o.Kind {
		case history.Put, history.Append, history.CAS:
			o.Value = &v
		case history.Delete:
			if !c.deletesToAbsent {
				o.Value = &v
			}
		}
		if o.Kind == history.CAS && rng.IntN(3) == 0 && n > 0 {
			v := randomValue(rng, c, rng.IntN(n))
			o.Expect = &v
		}
		at := o.Call + rng.Int64N(o.Return-o.Call+1)
		switch x := rng.Float64(); {
		case x < c.unknownRate:
			o.Outcome = history.Unknown
			if at = timeNever; rng.IntN(2) == 0 {
				at = o.Call + rng.Int64N(4*c.maxDuration+1)
			}
			cl.id = next
			next++
		case x < c.unknownRate+c.failRate:
			o.Outcome, at = history.Fail, timeNever
		}
		cl.free = o.Return + rng.Int64N(c.maxPause+1)
		last = max(last, cl.free)
		plans = append(plans, plannedOp{o, at, n})
	}
	if c.finalReads {
		last += 5 * c.maxDuration
		for k := range c.keys {
			n := len(plans)
			o := history.Op{
				ID: int64(n + 1), Client: next + k, Key: keys[k], Kind: history.Get, Outcome: history.OK,
				Due: last, Call: last, Return: last + 1, Node: "n1", Phase: "final",
			}
			plans = append(plans, plannedOp{o, last + 1, n})
		}
	}
	return plans
}

func randomKind(rng *rand.Rand, c generatorConfig) history.Kind {
	if c.onlyAppends {
		return []history.Kind{history.Get, history.Append}[rng.IntN(2)]
	}
	kinds := []history.Kind{history.Get, history.Get, history.Get, history.Put, history.Put, history.CAS}
	if c.withAppends {
		kinds = append(kinds, history.Append, history.Append)
	}
	if c.withDeletes {
		kinds = append(kinds, history.Delete)
	}
	return kinds[rng.IntN(len(kinds))]
}

func randomValue(rng *rand.Rand, c generatorConfig, n int) string {
	if c.alphabet != nil {
		return c.alphabet[rng.IntN(len(c.alphabet))]
	}
	return fmt.Sprintf("v%d.", n)
}

// referenceCheck reports whether a history is linearizable, using plain porcupine with an independent model and none of
// the checker's shortcuts. If a client calls an operation at the instant at which its previous operation on the key
// returned, the two stay in that order: the model's state records which operations are done.
func referenceCheck(ops []history.Op) bool { return checkWithPorcupine(ops, true) }

// referenceCheckByTime is [referenceCheck] without the order of each client's operations. It uses only timestamps.
func referenceCheckByTime(ops []history.Op) bool { return checkWithPorcupine(ops, false) }

func checkWithPorcupine(ops []history.Op, ordered bool) bool {
	type input struct {
		*history.Op
		after int64 // the ID of the operation that must come first, or 0
	}
	before := map[int64]int64{}
	byClient := slices.Clone(ops)
	slices.SortStableFunc(byClient, func(a, b history.Op) int {
		return cmp.Or(strings.Compare(a.Key, b.Key), cmp.Compare(a.Client, b.Client), cmp.Compare(a.Call, b.Call),
			cmp.Compare(a.Return, b.Return), cmp.Compare(unknownSortKey(&a), unknownSortKey(&b)))
	})
	byClient = slices.DeleteFunc(byClient, func(o history.Op) bool {
		return o.Outcome == history.Fail || (o.Outcome == history.Unknown && o.Kind == history.Get)
	})
	waited := map[int64]bool{}
	for i := 1; i < len(byClient); i++ {
		if a, b := &byClient[i-1], &byClient[i]; a.Key == b.Key && a.Client == b.Client && a.Outcome == history.OK &&
			a.Return == b.Call && ordered {
			before[b.ID], waited[a.ID] = a.ID, true
		}
	}
	var in []porcupine.Operation
	for i := range ops {
		o := &ops[i]
		if o.Outcome == history.Fail || (o.Outcome == history.Unknown && o.Kind == history.Get) {
			continue
		}
		ret := o.Return
		if o.Outcome == history.Unknown {
			ret = timeNever
		}
		in = append(in, porcupine.Operation{ClientId: o.Client, Input: input{o, before[o.ID]}, Call: o.Call, Return: ret})
	}
	text := func(s *string) string {
		if s == nil {
			return "-"
		}
		return "+" + *s
	}
	step := func(s string, o *history.Op) (bool, string) {
		known := o.Outcome == history.OK
		switch o.Kind {
		case history.Get:
			return s == text(o.Result), s
		case history.Append:
			return true, "+" + s[1:] + *o.Value
		case history.CAS:
			if o.Blind {
				return s != text(o.Expect), s
			}
			if known && text(o.Result) != s {
				return false, s
			}
			swap := s == text(o.Expect)
			if known && swap != o.Swapped {
				return false, s
			}
			if swap {
				return true, text(o.Value)
			}
			return true, s
		}
		return true, text(o.Value)
	}
	type state struct{ value, done string }
	return porcupine.CheckOperations(porcupine.Model{
		Partition: func(all []porcupine.Operation) [][]porcupine.Operation {
			byKey := map[string][]porcupine.Operation{}
			for _, o := range all {
				k := o.Input.(input).Key
				byKey[k] = append(byKey[k], o)
			}
			var out [][]porcupine.Operation
			for _, part := range byKey {
				out = append(out, part)
			}
			return out
		},
		Init: func() any { return state{value: "-"} },
		Step: func(s, in, _ any) (bool, any) {
			now, o := s.(state), in.(input)
			if o.after != 0 && !strings.Contains(now.done, fmt.Sprintf(" %d ", o.after)) {
				return false, s
			}
			ok, next := step(now.value, o.Op)
			done := now.done
			if waited[o.ID] { // keep the IDs sorted, so that equal sets give equal states
				all := append(strings.Fields(done), fmt.Sprint(o.ID))
				slices.Sort(all)
				done = " " + strings.Join(all, "  ") + " "
			}
			return ok, state{next, done}
		},
	}, in)
}

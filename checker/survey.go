package checker

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"
	"time"

	"brownout/internal/history"
)

// A Survey checks a streamed key-value history in bounded memory. It keeps the operations in a [history.Store], and
// checks a batch of keys at a time. A key that is larger than a batch, and that porcupine does not check, is checked
// with a sliding window (window.go).
//
// A history that breaks the rules of [Validate], or lists a client's operations out of order, is loaded whole.
type Survey struct {
	store        history.Store
	res          Result
	validator    *fastValidator
	mayBeInvalid bool // set once the validator has rejected an operation

	batchSize      int // the number of operations that are checked at a time
	maxWholeKeyOps int // the maximum length of a key that is loaded whole, for porcupine or to explain its conflict

	stop       stopPoint
	durability durabilityCheck
	// distantWrites holds, for each key whose long history has a violation, the writes outside the sliding window
	// whose values were read inside it.
	distantWrites map[string][]history.Op
}

// NewSurvey returns a streaming checker without operations. The caller must close it.
func NewSurvey() *Survey {
	return &Survey{
		res: Result{Model: "kv", Engine: "blocks", Verdict: OK}, validator: newFastValidator(nil), batchSize: 1 << 14,
		maxWholeKeyOps: 200_000,
		distantWrites:  map[string][]history.Op{},
	}
}

// Add adds the next operation. It does not retain o.
func (s *Survey) Add(o *history.Op) {
	s.validator.opCount++
	s.mayBeInvalid = s.mayBeInvalid || !s.validator.accept(o)
	s.res.countOp(o)
	s.store.Add(o)
	if s.stop.op != 0 && o.ID == s.stop.op {
		s.stop.key = strings.Clone(o.Key)
	}
}

// All returns the operations in the order in which they were added. It loads the whole history into memory.
func (s *Survey) All() []history.Op { return s.store.All() }

// Err returns the error from reading the temporary file, if any. After such an error, [Survey.All] is incomplete.
func (s *Survey) Err() error { return s.store.Err() }

// Close releases the temporary file that holds the operations.
func (s *Survey) Close() { s.store.Close() }

// Check decides whether the history is linearizable, like the function [Check]. No operation may be added afterwards.
func (s *Survey) Check(ctx context.Context, opt Options) (Result, error) {
	s.stop.allowsStaleReads = s.durability.staleReadsAllowed
	opt.stop = s.stop
	if s.mayBeInvalid {
		ops := s.store.All()
		res, err := Check(ctx, ops, opt)
		if err != nil {
			return Result{}, cmp.Or(s.store.Err(), err)
		}
		s.durability.addAll(ctx, ops)
		s.nameConflicts(res.Conflicts)
		return res, cmp.Or(s.store.Err(), ctx.Err())
	}
	opt = opt.withDefaults()
	all, l := newResultBuilder(s.res, opt), newCrossCheck(ctx, opt, s.validator.backToBack)
	start, timeLeft := time.Now(), opt.Budget
	// endStep ends a step of the check. The time budget is only for searches and explanations, so a step that takes
	// linear time extends the deadline by its duration.
	endStep := func(linear bool) {
		if linear {
			l.deadline = time.Now().Add(timeLeft)
		}
		start, timeLeft = time.Now(), time.Until(l.deadline)
	}
	checkBatch := func(ops []history.Op) {
		keys := splitByKey(ops)
		needsLossCheck := map[string]bool{}
		for i, a := range l.checkKeys(keys) {
			all.add(keys[i].key, &a)
			if a.verdict == OK && a.uniqueValues {
				s.durability.addCounts(s.durability.countWrites(keys[i].ops))
			} else {
				needsLossCheck[keys[i].key] = true
			}
		}
		s.durability.addAll(ctx, slices.DeleteFunc(ops, func(o history.Op) bool { return !needsLossCheck[o.Key] }))
		endStep(len(needsLossCheck) == 0)
	}
	addWindowResult := func(p *history.Part, a keyResult) {
		a.byBlocks = true
		all.add(p.Key(), &a)
	}
	s.forEachBatch(ctx, checkBatch, func(p *history.Part) {
		mayLoadWhole := p.Len() <= s.maxWholeKeyOps || opt.Engine == Porcupine
		if mayLoadWhole && l.canAfford(p.Len()) { // porcupine needs the whole key
			checkBatch(appendOps(nil, p))
			return
		}

		w := slidingWindow{
			minStepOps: s.batchSize, backToBack: s.validator.backToBack,
			writes: writeCounter{crashes: s.durability.crashes},
		}
		a := w.slide(ctx, p)
		a.busyTime = time.Since(start)
		endStep(true)
		if a.verdict == Illegal && p.Len() > s.maxWholeKeyOps {
			e := w.buildExcerpt(p)
			endStep(true)
			a = e.explain(l.checkBudget, w.backToBack)
			if a.verdict == Illegal {
				s.distantWrites[p.Key()] = e.distantWrites
				s.durability.addLongKey(ctx, p, s.batchSize)
				addWindowResult(p, a)
				return
			}
		} else if a.verdict == OK {
			s.durability.addCounts(w.writes)
			addWindowResult(p, a)
			return
		}
		checkBatch(appendOps(nil, p))
	})
	if err := cmp.Or(ctx.Err(), s.store.Err()); err != nil {
		return Result{}, err
	}
	res := all.result()
	s.nameConflicts(res.Conflicts)
	return res, nil
}

// Durability returns the result of the function [Durability] for the history. Call [Survey.Check] first.
func (s *Survey) Durability() DurabilityResult { return s.durability.result() }

// Levels returns the result of [LevelsContext] for the history. Call [Survey.Check] first. For a very long key, it
// counts only the reads whose write is nearby in the history, or is part of the key's conflict.
func (s *Survey) Levels(ctx context.Context, mode func(*history.Op) string) ([]Level, error) {
	all := newLevelAccumulator(mode, s.res.Counts.Reads)
	addBatch := func(ops []history.Op) { all.add(ctx, ops) }
	s.forEachBatch(ctx, addBatch, func(p *history.Part) {
		if p.Len() <= s.maxWholeKeyOps {
			addBatch(appendOps(nil, p))
			return
		}
		distant := s.distantWrites[p.Key()]
		for ops := range iterateChunks(p, 4*s.batchSize) {
			for _, o := range distant {
				if !slices.ContainsFunc(ops, func(x history.Op) bool { return x.ID == o.ID }) {
					ops = append(ops, o)
				}
			}
			addBatch(ops)
		}
	})
	if err := cmp.Or(ctx.Err(), s.store.Err()); err != nil {
		return nil, err
	}
	return all.result(), nil
}

// forEachBatch iterates over the whole history. It passes batches of short keys to onBatch, which may overwrite the
// slice, and each long key to onLongKey.
func (s *Survey) forEachBatch(ctx context.Context, onBatch func([]history.Op), onLongKey func(*history.Part)) {
	var ops []history.Op
	parts := s.store.Parts(s.batchSize)
	for i, p := range parts {
		switch {
		case ctx.Err() != nil:
			return
		case p.Len() > s.batchSize:
			ops = nil
			onLongKey(p)
		default:
			ops = appendOps(ops, p)
			if i+1 == len(parts) || len(ops)+parts[i+1].Len() > s.batchSize {
				onBatch(ops)
				ops = ops[:0]
			}
		}
	}
}

// appendOps appends the operations in p, a part of the stored history, to ops.
func appendOps(ops []history.Op, p *history.Part) []history.Op {
	ops = slices.Grow(ops, p.Len())
	for o := range p.Ops() {
		ops = append(ops, *o)
	}
	return ops
}

// iterateChunks yields the operations in p, n at a time. Each chunk overwrites the previous chunk.
func iterateChunks(p *history.Part, n int) iter.Seq[[]history.Op] {
	return func(yield func([]history.Op) bool) {
		ops := make([]history.Op, 0, n)
		left := p.Len()
		for o := range p.Ops() {
			ops = append(ops, *o)
			left--
			if len(ops) == n || left == 0 {
				if !yield(ops) {
					return
				}
				ops = ops[:0]
			}
		}
	}
}

package checker

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"time"

	"brownout/internal/history"
)

// A Survey checks a streamed history in bounded memory. It keeps the operations in a [history.Store], and checks a
// batch of keys at a time. A key that is larger than a batch is checked with a sliding window (window.go).
//
// A history that breaks the rules of [Validate], or lists a client's operations out of order, is loaded whole.
type Survey struct {
	store  history.Store
	res    Result
	rules  *rules
	broken bool // set once the validator has rejected an operation

	batch int // the number of operations that are checked at a time
	whole int // the maximum length of an illegal key that is loaded whole to explain its conflict

	durability durability
	far        map[string][]history.Op // by key: see [violationExcerpt.distantWrites]
}

// NewSurvey returns an empty survey. The caller closes it.
func NewSurvey() *Survey {
	return &Survey{
		res: Result{Model: "kv", Engine: "blocks", Verdict: OK}, rules: newRules(nil), batch: 1 << 14, whole: 200_000,
		far: map[string][]history.Op{},
	}
}

// Add adds the next operation. It does not retain o.
func (s *Survey) Add(o *history.Op) {
	s.rules.n++
	s.broken = s.broken || !s.rules.take(o)
	s.res.count(o)
	s.store.Add(o)
}

// All returns the operations in the order in which they were added. It loads the whole history into memory.
func (s *Survey) All() []history.Op { return s.store.All() }

// Close releases the survey's temporary file.
func (s *Survey) Close() { s.store.Close() }

// Check decides whether the history is linearizable, like the function [Check]. No operation may be added afterwards.
func (s *Survey) Check(ctx context.Context, opt Options) (Result, error) {
	if s.broken {
		ops := s.store.All()
		res, err := Check(ctx, ops, opt)
		if err != nil {
			return Result{}, cmp.Or(s.store.Err(), err)
		}
		s.durability.addAll(ctx, ops)
		s.durability.relabel(res.Conflicts)
		return res, cmp.Or(s.store.Err(), ctx.Err())
	}
	opt = opt.withDefaults()
	all, l := verdicts{res: s.res, most: opt.Keys}, newLimit(ctx, opt)
	start := time.Now()
	// The budget is for searches and explanations. Time spent in the linear-time steps extends the deadline.
	judged := func(linear bool) {
		if linear {
			l.deadline = l.deadline.Add(time.Since(start))
		}
		start = time.Now()
	}
	some := func(ops []history.Op) {
		keys := split(ops)
		hard := map[string]bool{}
		for i, a := range checkKeys(keys, s.rules.touching, l, opt.Workers) {
			all.add(keys[i].key, &a)
			if a.verdict == OK && a.unique {
				s.durability.addKept(s.durability.countWrites(keys[i].ops))
			} else {
				hard[keys[i].key] = true
			}
		}
		s.durability.addAll(ctx, slices.DeleteFunc(ops, func(o history.Op) bool { return !hard[o.Key] }))
		judged(len(hard) == 0)
	}
	s.each(ctx, some, func(p *history.Part) {
		w := window{size: s.batch, who: s.rules.touching, writes: writeCount{crashes: s.durability.crashes}}
		a := w.slide(ctx, p)
		a.busy = time.Since(start)
		judged(true)
		if a.verdict == Illegal && p.Len() > s.whole {
			e := w.evidence(p)
			judged(true)
			a = e.explain(l, w.who)
			if a.verdict == Illegal {
				s.far[p.Key()] = e.far
				s.durability.addLong(ctx, p, s.batch)
				all.add(p.Key(), &a)
				return
			}
		} else if a.verdict == OK {
			s.durability.addKept(w.writes)
			all.add(p.Key(), &a)
			return
		}
		some(load(nil, p))
	})
	if err := cmp.Or(ctx.Err(), s.store.Err()); err != nil {
		return Result{}, err
	}
	res := all.result()
	s.durability.relabel(res.Conflicts)
	return res, nil
}

// Durability returns the result of the function [Durability] for the history. Call [Survey.Check] first.
func (s *Survey) Durability() DurabilityResult { return s.durability.result() }

// Levels returns the result of [LevelsContext] for the history. Call [Survey.Check] first. For a very long key, it
// counts only the reads whose write is nearby in the history, or is part of the key's conflict.
func (s *Survey) Levels(ctx context.Context, mode func(*history.Op) string) ([]Level, error) {
	all := newLevels(mode, s.res.Counts.Reads)
	some := func(ops []history.Op) { all.add(ctx, ops) }
	s.each(ctx, some, func(p *history.Part) {
		if p.Len() <= s.whole {
			some(load(nil, p))
			return
		}
		far := s.far[p.Key()]
		for ops := range chunks(p, 4*s.batch) {
			for _, o := range far {
				if !slices.ContainsFunc(ops, func(x history.Op) bool { return x.ID == o.ID }) {
					ops = append(ops, o)
				}
			}
			some(ops)
		}
	})
	if err := cmp.Or(ctx.Err(), s.store.Err()); err != nil {
		return nil, err
	}
	return all.result(), nil
}

// forEachBatch iterates over the whole history. It passes batches of short keys to onBatch, which may overwrite the
// slice, and each long key to onLongKey.
func (s *Survey) each(ctx context.Context, some func([]history.Op), long func(*history.Part)) {
	var ops []history.Op
	parts := s.store.Parts(s.batch)
	for i, p := range parts {
		switch {
		case ctx.Err() != nil:
			return
		case p.Len() > s.batch:
			ops = nil
			long(p)
		default:
			ops = load(ops, p)
			if i+1 == len(parts) || len(ops)+parts[i+1].Len() > s.batch {
				some(ops)
				ops = ops[:0]
			}
		}
	}
}

// appendOps appends the operations of part p to ops.
func load(ops []history.Op, p *history.Part) []history.Op {
	ops = slices.Grow(ops, p.Len())
	for o := range p.Ops() {
		ops = append(ops, *o)
	}
	return ops
}

// chunks yields the operations of a part, n at a time. Each chunk overwrites the previous one.
func chunks(p *history.Part, n int) iter.Seq[[]history.Op] {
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

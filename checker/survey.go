package checker

import (
	"context"
	"time"

	"brownout/internal/history"
)

// A Survey checks a streamed history in a fraction of the memory that [Check] needs: it keeps the operations in a
// [history.Store] and decodes one key at a time.
type Survey struct {
	store  history.Store
	res    Result
	rules  *rules
	broken bool // a rule may be

	registers *registers
}

// NewSurvey returns an empty survey.
func NewSurvey() *Survey {
	r := newRules(nil)
	r.n = page // as clients' numbers may be higher than the first operations'
	return &Survey{res: Result{Model: "kv", Engine: "blocks", Verdict: OK}, rules: r, registers: newRegisters()}
}

// Add adds the next operation. It does not retain o.
func (s *Survey) Add(o *history.Op) {
	s.rules.n++
	s.broken = s.broken || !s.rules.take(o)
	s.res.count(o)
	s.registers.take(o, s.store.Add(o))
}

// All returns the operations in their order. They take about ten times the survey's memory.
func (s *Survey) All() []history.Op { return s.store.All() }

// Check decides as [Check] does whether the history is linearizable.
func (s *Survey) Check(ctx context.Context, opt Options) (Result, error) {
	if s.broken {
		return Check(ctx, s.store.All(), opt)
	}
	start := time.Now()
	var right []*answer // by place; nil: not known
	if len(s.rules.touching.some) == 0 {
		right = s.registers.decide()
	}
	s.registers = nil
	s.res.CPU += time.Since(start)
	s.store.Sort()
	keys := make([]keyed, s.store.Keys())
	for i := range keys {
		keys[i].key, keys[i].size = s.store.Key(i)
		if right != nil {
			keys[i].known = right[s.store.Place(i)]
		}
		keys[i].stored = func() []history.Op { return s.store.Ops(i) }
	}
	res := s.res
	res.Keys = len(keys)
	return res.judge(ctx, keys, s.rules.touching, opt.withDefaults())
}

// load returns the key with its operations.
func (k *keyed) load() *keyed {
	if k.stored == nil {
		return k
	}
	return &split(k.stored())[0]
}

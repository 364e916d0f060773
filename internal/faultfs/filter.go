package faultfs

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"brownout/internal/seed"
)

// A Filter selects file system calls by name and path. An empty field matches every call.
type Filter struct {
	Name string `json:"name,omitempty"` // the call's name, as in [Call.Name]; "open" also matches "create"
	File string `json:"file,omitempty"` // a glob for [MatchGlob]; a rename matches by its old or its new name
}

func (f Filter) matches(c Call) bool { return f.matchesWith(c, MatchGlob) }

func (f Filter) matchesWith(c Call, selects func(glob, file string) bool) bool {
	opensByCreating := f.Name == "open" && c.Name == "create"
	if f.Name != "" && f.Name != c.Name && !opensByCreating {
		return false
	}
	if f.File == "" || selects(f.File, c.File) {
		return true
	}
	return c.To != "" && selects(f.File, c.To)
}

// contentCalls are the names of the calls that a directory never receives.
var contentCalls = []string{"read", "write", "truncate", "fallocate"}

// matches reports whether the trigger's filter selects a call. If Previous and Name describe a sequence of calls that
// a directory can receive, such as the fsync that commits a rename, a directory's name selects only that directory.
func (t Trigger) matches(c Call) bool {
	needsRegularFile := slices.Contains(contentCalls, t.Name) || slices.Contains(contentCalls, t.Previous)
	if t.Previous == "" || needsRegularFile {
		return t.Filter.matches(c)
	}
	return t.matchesWith(c, func(glob, file string) bool { return matchGlob(glob, file, false) })
}

// ClassOf returns the class of operations for a call name such as "unlink" (see [Call.Name]). The name of a class is
// returned unchanged.
func ClassOf(name string) Op {
	switch op := Op(name); {
	case op == All || slices.Contains(Ops, op):
		return op
	case name == "create":
		return Open
	}
	return Meta
}

// Scoped is a set of fault rules that applies only to the calls that a filter selects.
type Scoped struct {
	ID     int     `json:"id"`
	Filter Filter  `json:"filter"`
	Share  float64 `json:"share,omitempty"` // probability that the rules apply to a selected call; 0 means always
	Rules  Rules   `json:"rules"`
}

// A scopedEngine is the state of one set of [Scoped] rules in an engine.
type scopedEngine struct {
	Scoped
	engine *Engine
	rng    *rand.Rand // guarded by engine.mu
	misses *missLog
}

func newScopedEngine(s Scoped, runSeed uint64, before []*scopedEngine) (_ *scopedEngine, err error) {
	previous := &scopedEngine{rng: seed.Stream(runSeed, fmt.Sprint("slowfs share ", s.ID))}
	misses := &missLog{}
	if i := slices.IndexFunc(before, func(o *scopedEngine) bool { return o.ID == s.ID }); i >= 0 {
		misses = before[i].misses
		previous = before[i]
		previous.engine.mu.Lock()
		previous = &scopedEngine{engine: previous.engine, rng: seed.Stream(previous.rng.Uint64(), "slowfs share")}
		previous.engine.mu.Unlock()
	}
	s.Rules.Seed = runSeed
	x := &scopedEngine{Scoped: s, rng: previous.rng, misses: misses}
	x.engine, err = NewEngine(s.Rules, previous.engine)
	return x, err
}

// decide adds the effects of the scoped rules on a call to d, if the filter selects the call.
func (e *scopedEngine) decide(call Call, now time.Duration, d *Decision) {
	isSelected := e.Filter.matches(call)
	hasRules := e.engine.HasRulesFor(call.Op)
	if call.Own && e.Filter.File != "" {
		e.misses.record(call, isSelected && e.engine.actsOn(call))
	}
	if !isSelected || !hasRules {
		return
	}
	if e.Share > 0 && (call.Part || !e.sampleShare()) {
		return
	}

	own := e.engine.decide(call, now)
	d.limits = append(d.limits, own.limits...)
	d.delays = append(d.delays, own.delays...)
	d.Hang = d.Hang || own.Hang
	d.Throttled = d.Throttled || own.Throttled
	d.QueuedUntil = max(d.QueuedUntil, own.QueuedUntil)
	d.Delay = min(d.Delay+own.Delay, MaxDelay)
	d.Errno = cmp.Or(d.Errno, own.Errno)
	d.FlipBits = append(d.FlipBits, own.FlipBits...)
}

// sampleShare returns true with the probability e.Share.
func (e *scopedEngine) sampleShare() bool {
	e.engine.mu.Lock()
	defer e.engine.mu.Unlock()
	return randomUnitFloat(e.rng) < e.Share
}

// anyEngineFor reports whether test is true for e, or for the engine of any [Scoped] rules that select the call.
func (e *Engine) anyEngineFor(call Call, test func(*Engine) bool) bool {
	return test(e) ||
		slices.ContainsFunc(e.scopes, func(x *scopedEngine) bool { return x.Filter.matches(call) && test(x.engine) })
}

// hasCorruption reports whether r flips bits in any file.
func (r Rules) hasCorruption() bool {
	return len(r.Corrupt) > 0 || slices.ContainsFunc(r.Scoped, func(s Scoped) bool { return s.Rules.hasCorruption() })
}

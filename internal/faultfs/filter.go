package faultfs

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"time"

	"brownout/internal/seed"
)

// A Filter selects file system calls by name and path. An empty field matches every call.
type Filter struct {
	Name string `json:"name,omitempty"` // the call's name, as in [Call.Name]; "open" also matches "create"
	File string `json:"file,omitempty"` // a glob for [MatchGlob]; a rename matches by its old or its new name
}

func (f Filter) matches(c Call) bool {
	return (f.Name == "" || f.Name == c.Name || (f.Name == "open" && c.Name == "create")) &&
		(f.File == "" || MatchGlob(f.File, pathForFilter(c.File)) ||
			(c.To != "" && MatchGlob(f.File, pathForFilter(c.To))))
}

// MatchGlob reports whether a glob matches the base name of a file or, if the glob has a slash, its path below the
// root.
func MatchGlob(glob, file string) bool {
	if !strings.Contains(glob, "/") {
		file = path.Base(file)
	}
	ok, _ := path.Match(path.Clean(glob), file)
	return ok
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

// ProbeGlobMarker returns a marker to append to the name of a probe's file. Filters treat a file with that marker as if
// its name matched glob, so that the probe experiences a fault that is limited to such files.
func ProbeGlobMarker(glob string) string {
	var name []byte
	glob = path.Clean(glob)
	for i := 0; i < len(glob); i++ {
		switch c := glob[i]; {
		case c == '\\' && i+1 < len(glob):
			i++
			name = append(name, glob[i])
		case c == '*' || c == '?':
			name = append(name, '0')
		case c == '[':
			class, _, _ := strings.Cut(glob[i:], "]")
			i += len(class)
			for c = '~'; c > ' ' && !MatchGlob(class+"]", string(c)); c-- {
			}
			fallthrough
		default:
			name = append(name, c)
		}
	}
	return "@" + hex.EncodeToString(name) + "@"
}

// pathForFilter returns the path that filters match for a file: its own path, or for a probe file the one encoded by
// [ProbeGlobMarker].
func pathForFilter(file string) string {
	if parts := strings.Split(file, "@"); !isNodeFile(file) && len(parts) == 3 {
		name, _ := hex.DecodeString(parts[1])
		return string(name)
	}
	return file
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
}

func newScopedEngine(s Scoped, runSeed uint64, before []*scopedEngine) (_ *scopedEngine, err error) {
	previous := &scopedEngine{rng: seed.Stream(runSeed, fmt.Sprint("slowfs share ", s.ID))}
	if i := slices.IndexFunc(before, func(o *scopedEngine) bool { return o.ID == s.ID }); i >= 0 {
		previous = before[i]
		previous.engine.mu.Lock()
		previous = &scopedEngine{engine: previous.engine, rng: seed.Stream(previous.rng.Uint64(), "slowfs share")}
		previous.engine.mu.Unlock()
	}
	s.Rules.Seed = runSeed
	x := &scopedEngine{Scoped: s, rng: previous.rng}
	x.engine, err = NewEngine(s.Rules, previous.engine)
	return x, err
}

// decide adds the effects of the scoped rules on a call to d, if the filter selects the call.
func (e *scopedEngine) decide(call Call, now time.Duration, d *Decision) {
	if !e.Filter.matches(call) || !e.engine.HasRulesFor(call.Op) || (e.Share > 0 && (call.Part || !e.sampleShare())) {
		return
	}
	own := e.engine.decide(call, now)
	d.hasScopedLimit = d.hasScopedLimit || e.engine.HasRateLimit(call.Op)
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

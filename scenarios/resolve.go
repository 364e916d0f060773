package scenarios

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"brownout/internal/plan"
	"brownout/internal/workload"
)

// Resolve validates a scenario and turns it into a plan, which fixes all times, parameters and operations. It is
// deterministic: for the same scenario, seed and version, [Encode] returns the same bytes. Its errors have the type
// [Errors]. A field without an effect is no error: the plan's Warnings name it.
func Resolve(s *Scenario, seed uint64, version string) (*plan.Plan, error) {
	return resolve(s, seed, version, describeOpsCached)
}

// ResolveBrief is a faster [Resolve], for callers that create many plans. The plan runs the same operations, but lists
// and hashes only the first hundred of them, which saves most of the time.
func ResolveBrief(s *Scenario, seed uint64, version string) (*plan.Plan, error) {
	return resolve(s, seed, version, func(l plan.Load, seed uint64) plan.Ops {
		return workload.DescribeFirst(l, seed, 100)
	})
}

// resolve implements [Resolve]. describe computes the plan's list and hash of the generated operations.
func resolve(s *Scenario, seed uint64, version string, describe func(plan.Load, uint64) plan.Ops) (*plan.Plan, error) {
	full := *s
	// The compose file still has to be loaded if the scenario was built in Go code. For a scenario file, parsing has
	// loaded it.
	errs := full.Target.loadCompose(s.File)
	if errs != nil {
		return nil, errs
	}
	unused := full.Workload.findUnusedFields(full.Timeline, false)
	full.Workload = full.Workload.withoutClientFields()
	full = full.withDefaults()

	warnings := slices.Clone(s.Warnings)
	isBuiltInGo := s.Hash == "" // Otherwise parsing has reported the unused fields, with their lines.
	for _, p := range append(unused, full.validateWithRemedies("")...) {
		e := &Error{File: s.File, Path: p.Path, Msg: p.Msg, Hint: p.Hint, Code: p.Code}
		if p.Code != UnusedField {
			errs = append(errs, e)
		} else if isBuiltInGo {
			warnings = append(warnings, e)
		}
	}
	if errs != nil {
		return nil, errs
	}
	full = full.withSurvivableCrashes()
	p := &plan.Plan{
		Schema: plan.Schema, Scenario: full.Name, File: full.File, SHA256: full.Hash,
		Seed: seed, Version: version, Description: strings.TrimSpace(full.Description), Tags: full.Tags,
		Target:  full.Target.toPlan(),
		Network: full.Network, Load: full.planLoad(),
		Faults: []plan.Fault{}, Expect: []plan.Expectation{}, Checks: full.checksWithDefaults(), WorkDir: full.WorkDir,
	}
	p.NeedsFailover = full.Timeline.NeedsFailover
	p.ToleratesFollowerLoss = full.Timeline.ToleratesFollowerLoss
	p.Target.Warnings = full.Target.Warnings
	if p.SHA256 == "" {
		p.SHA256 = hashScenarioValue(full)
	}
	baselineEnd := full.Timeline.Warmup + full.Timeline.Baseline
	end := baselineEnd + full.Timeline.Faulty()
	for i, f := range full.Timeline.Faults {
		r := f.resolve(baselineEnd, p.Target.ShardSlots())
		r.ID = faultID(i)
		r.When = full.Timeline.resolveTrigger(f.When, f.At, f.length(), p.Target.ShardSlots())
		p.Faults = append(p.Faults, r)
	}
	repetitionStarts := full.Timeline.repetitionStarts(seed)
	p.Actions = full.resolveActions(baselineEnd, repetitionStarts)
	firstFix := end
	for i := range full.Timeline.Fixes {
		r := full.resolveFix(&full.Timeline.Fixes[i], baselineEnd)
		r.ID = fixID(i)
		p.Fixes = append(p.Fixes, r)
		firstFix = min(firstFix, r.At)
	}
	p.Load.Thin = loadReductions(p.Fixes)
	p.Load.Entries = full.resolveLoadEntries(baselineEnd)
	full.Timeline.addRepetitions(p, repetitionStarts)
	p.Phases = phasesFromEndTimes(full.Timeline.Warmup, baselineEnd, firstFix, end, end+full.Timeline.Recovery)
	full.resolveSteering(p)
	for _, e := range full.Expect {
		p.Expect = append(p.Expect, plan.Expectation{Text: e.Text, Line: e.Line, Col: e.Col})
	}
	p.WithinGuarantees = full.isWithinGuarantees()
	if p.WithinGuarantees {
		dropPermittedExpectations(p)
	}
	if err := workload.ValidateLoad(p.Load); err != nil {
		return nil, Errors{{File: s.File, Path: "workload", Msg: err.Error()}}
	}
	registerSecrets(p, full.Secrets)
	p.Warnings = warnings.Lines()
	p.Ops = describe(p.Load, seed)
	return p, nil
}

// phasesFromEndTimes returns the phases of a run, given the end times of the phases warmup, baseline, fault, fixed and
// recovery. It omits phases of zero length.
func phasesFromEndTimes(ends ...time.Duration) []plan.Phase {
	out := []plan.Phase{}
	var start time.Duration
	for i, name := range []string{"warmup", "baseline", "fault", "fixed", "recovery"} {
		if ends[i] > start {
			out = append(out, plan.Phase{Name: name, Start: start, End: ends[i]})
		}
		start = ends[i]
	}
	return out
}

// hashScenarioValue returns the SHA-256 of s encoded as JSON. The hash identifies a scenario that was built in Go code
// and has no file.
func hashScenarioValue(s Scenario) string {
	b, err := json.Marshal(s)
	if err != nil {
		panic(fmt.Sprintf("scenarios: encode literal: %v", err)) // the scenario is plain data, which always encodes
	}
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:])
}

// maxOpsCacheEntries is the maximum number of entries in opsCache.
const maxOpsCacheEntries = 64

// An opsCacheKey holds the inputs that determine the operations of a plan.
type opsCacheKey struct {
	load string // the load encoded as JSON
	seed uint64
}

var (
	opsCacheMu sync.Mutex // guards opsCache; not held while operations are hashed
	opsCache   = map[opsCacheKey]plan.Ops{}
)

// describeOpsCached is like [workload.Describe], but caches its results. Hashing the generated operations takes most of
// the time needed to resolve a plan, and the plans of a test suite or a series of runs often have the same load.
func describeOpsCached(l plan.Load, seed uint64) plan.Ops {
	encoded, err := json.Marshal(l)
	if err != nil {
		return workload.Describe(l, seed)
	}
	key := opsCacheKey{string(encoded), seed}
	opsCacheMu.Lock()
	ops, ok := opsCache[key]
	opsCacheMu.Unlock()
	if !ok {
		ops = workload.Describe(l, seed)
		opsCacheMu.Lock()
		if len(opsCache) >= maxOpsCacheEntries {
			clear(opsCache)
		}
		opsCache[key] = ops
		opsCacheMu.Unlock()
	}
	ops.Rows = slices.Clone(ops.Rows) // copy the rows, because the plan may modify them
	return ops
}

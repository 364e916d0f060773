package scenarios

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/internal/plan"
	"brownout/internal/selector"
	"brownout/internal/target/program"
	"brownout/internal/workload"
	"brownout/internal/workload/catalog"
	"brownout/kvserver/slots"
)

// Resolve validates a scenario and turns it into a plan, which fixes all times, parameters and operations. It is
// deterministic: for the same scenario, seed and version, [Encode] returns the same bytes. Its errors have the type
// [Errors].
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

// describeNoOps returns an empty list of operations. It replaces the slow workload.Describe where the operations of a
// plan are not needed.
func describeNoOps(plan.Load, uint64) plan.Ops { return plan.Ops{} }

// resolve implements [Resolve]. describe computes the plan's list and hash of the generated operations.
func resolve(s *Scenario, seed uint64, version string, describe func(plan.Load, uint64) plan.Ops) (*plan.Plan, error) {
	full := *s
	// The compose file still has to be loaded if the scenario was built in Go code. For a scenario file, parsing has
	// loaded it.
	errs := full.Target.loadCompose(s.File)
	if errs != nil {
		return nil, errs
	}
	full = full.withDefaults()
	for _, p := range full.validateWithRemedies() {
		errs = append(errs, &Error{File: s.File, Path: p.path, Msg: p.msg, Hint: p.hint, Code: p.code})
	}
	if errs != nil {
		return nil, errs
	}
	p := &plan.Plan{
		Schema: plan.Schema, Scenario: full.Name, File: full.File, SHA256: full.Hash,
		Seed: seed, Version: version, Description: strings.TrimSpace(full.Description), Tags: full.Tags,
		Target:  full.Target.toPlan(),
		Network: full.Network, Load: full.planLoad(),
		Faults: []plan.Fault{}, Expect: []plan.Expectation{}, Checks: full.checksWithDefaults(), WorkDir: full.WorkDir,
	}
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
	if err := workload.ValidateLoad(p.Load); err != nil {
		return nil, Errors{{File: s.File, Path: "workload", Msg: err.Error()}}
	}
	registerSecrets(p, full.Secrets)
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

// resolve converts a fault to its plan form, with times that count from the start of the run and with the default
// parameters of its kind. Node selectors remain text, because the nodes' roles are known only when the fault is
// injected. A selector that names a key is changed to name that key's shard.
func (f Fault) resolve(baselineEnd time.Duration, shards plan.Slots) plan.Fault {
	k, _ := plan.LookupKind(f.Kind) // validation has checked the kind
	withShards := func(words string) string { return keysToShards(words, shards) }
	r := plan.Fault{
		Kind: f.Kind, Name: f.Name, Start: baselineEnd + f.At, End: baselineEnd + f.At + f.length(),
		On: withShards(f.On), From: withShards(f.From), To: withShards(f.To), Split: withShards(f.Split),
		Plane: f.Plane, Follow: f.Follow,
		Provider: f.Provider, Profile: withDefaultDutyCycle(f.Profile), Params: plan.Params{}, Line: f.Line,
	}
	for _, p := range k.Params {
		if v, ok := f.Params[p.Key()]; ok {
			r.Params[p.Key()] = v
		} else if p.AllowsNever && f.Params.StaysDown() {
			r.Params[p.Name] = plan.RestartNever
		} else if defaultApplies(k, p, f.Params) {
			v, err := parseParam(p, p.Default)
			if err != nil {
				panic(fmt.Sprintf("scenarios: default of %s %s: %v", k.Name, p.Name, err)) // a test parses all defaults
			}
			r.Params[p.Key()] = v
		}
	}
	if k.ProviderFor != nil {
		r.Provider = cmp.Or(k.ProviderFor(f.Params), r.Provider)
	}
	for _, p := range k.Params {
		if words := r.Params.String(p.Name); p.Type == plan.Selector && words != "" {
			r.Params[p.Name] = withShards(words)
		}
	}
	if cuts := r.Params.Cuts(); cuts != nil {
		r.Params["cut"] = cuts.Replace(withShards).String()
	}
	delete(r.Params, "graph") // [Scenario.withGraphsPlaced] has set the field of that name
	return r
}

// keysToShards replaces each key name in a node selector with the key's shard. For example, "leader of key a" may
// become "leader of shard 2".
func keysToShards(text string, shards plan.Slots) string {
	return selector.ReplaceKeysWithShards(text, func(key string) int { return shards.Shard(slots.Of(key)) })
}

// withDefaultDutyCycle returns a copy of the intensity profile p. If p is an on/off cycle without a duty cycle, the
// copy has the default duty cycle.
func withDefaultDutyCycle(p *plan.Profile) *plan.Profile {
	if p == nil {
		return nil
	}
	profile := *p
	if profile.Flap > 0 && profile.Duty == 0 {
		profile.Duty = plan.DefaultDuty
	}
	return &profile
}

// defaultApplies reports whether the default value of the omitted fault parameter p applies, considering the parameters
// that the user has given. The default does not apply if p needs another parameter that is missing, or if an
// alternative to p is given.
func defaultApplies(k plan.Kind, p plan.Param, given plan.Params) bool {
	has := func(name string) bool {
		other, _ := k.Param(name)
		return given.Has(other.Key())
	}
	return p.Default != "" && (p.OnlyWith == nil || slices.ContainsFunc(p.OnlyWith, has)) &&
		(p.DefaultUnless == "" || !has(p.DefaultUnless))
}

// planLoad converts the workload to a [plan.Load]. It sorts the operation mix into the fixed order of the workload
// kind, so that reordering the fields of a file does not change the generated operations.
func (s *Scenario) planLoad() plan.Load {
	w := s.Workload
	if !w.Source().Adjustable {
		return w.planLoadForTool()
	}
	l := plan.Load{
		Keys: int(w.Keys.Count), Dist: w.Keys.Dist, ValueSize: int(w.Value), Compression: cmp.Or(w.Compression, 1),
		Closed: w.Load.Closed, Rate: w.Load.Rate, OfMax: w.Load.OfMax / 100, Clients: w.Load.Clients,
		Kind: w.Kind, Endpoints: w.Endpoints, Timeout: w.Timeout, Retries: w.Retries,
		Backoff: max(w.Backoff, 0), Keepalive: w.Keepalive, MaxClients: w.Load.MaxClients,
		Jitter: w.Load.Jitter / 100, RetryBudget: w.Load.RetryBudget / 100, Preload: w.Keys.Preload,
	}
	l.Zipf, l.Hot = w.Keys.distributionParams()
	l.HTTP = w.planHTTPLoad()
	choseEndpoints := !w.DefaultEndpoints || w.Endpoints != selector.Leader
	l.LimitsGuarantee = s.Target.isDeclaredLinearizable() && choseEndpoints && !l.IsSpread()
	if api := s.Target.clientAPI(); api != nil && l.Kind == "" {
		l.RemovesKeys = true
		// An absent key does not identify its delete, so the checker could blame a cas for another client's stale read.
		l.CreatesKeys = api.CanCreate() && !program.AllowsStaleReads(s.Target.replicaPrograms()[0])
	}
	workloadKind, _ := catalog.ForLoad(l) // validation has checked the kind
	l.Mix = sharesInOrder(w.Mix, workloadKind.Ops)
	l.Settings = workloadKind.WithDefaults(w.Settings)
	return l
}

// distributionParams returns the exponent of a Zipf distribution, and the fraction of the operations that use the hot
// key. Each result is 0 if the keys have a different distribution.
func (k Keys) distributionParams() (zipf, hot float64) {
	switch k.Dist {
	case "zipf":
		return cmp.Or(k.Zipf, defaultZipfExponent), 0
	case plan.HotDist:
		return 0, cmp.Or(k.Hot, defaultHotKeyPercent) / 100
	}
	return 0, 0
}

// sharesInOrder returns the elements of mix that have a positive share and whose operation is in ops, in the order of
// ops.
func sharesInOrder(mix []plan.Share, ops []string) (out []plan.Share) {
	for _, kind := range ops {
		if i := slices.IndexFunc(mix, func(m plan.Share) bool { return m.Kind == kind && m.P > 0 }); i >= 0 {
			out = append(out, mix[i])
		}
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

// Encode returns the plan as JSON, in the form that is stored as plan.json.
func Encode(p *plan.Plan) []byte { return plan.Encode(p) }

package scenarios

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"brownout/internal/analysis/metric"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/workload"
	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

// Limits and defaults of timeline.load.
const (
	maxLoadEntries = 1000
	// maxPercentOfPeak is the highest rate of a load entry, in percent of the measured maximum throughput. It is above
	// 100 to allow overload.
	maxPercentOfPeak = 10_000
	defaultClients   = 16
	maxBurstClients  = 256 // upper limit for the number of clients with which a growing pool starts
)

// A LoadEntry is a temporary change of the client load, such as a burst or a ramp. A zero field leaves that property of
// the workload unchanged.
type LoadEntry struct {
	At   time.Duration // start time, counted from the end of the baseline phase
	For  time.Duration // duration; required
	Name string        // optional name by which expectations refer to the entry

	Factor float64 // rate as a multiple of the workload's rate
	Rate   float64 // rate in operations per second
	OfMax  float64 // rate in percent of the measured maximum throughput
	Idle   bool    // whether the rate is 0, so that no operations are sent

	// Mix is the fraction of each kind of operation.
	Mix   []plan.Share
	Value int64 // size of a written value in bytes
	Keys  Keys  // key distribution; a Count of N restricts the load to the workload's first N keys
	// Profile describes how the load moves from the workload's values to the entry's. If it is nil, the entry's values
	// apply throughout.
	Profile *plan.Profile
	Line    int // line number in the file
}

// loadEntryID returns the ID of the load entry at index i, such as l1.
func loadEntryID(i int) string { return "l" + strconv.Itoa(i+1) }

// loadEntriesSpec returns the spec that decodes the list timeline.load into entries.
func loadEntriesSpec(entries *[]LoadEntry, w *Workload) *spec.Spec {
	return &spec.Spec{
		Doc:      "temporary changes of the clients' load, such as a burst or a slow increase",
		MaxItems: maxLoadEntries, ItemSpec: func(int) *spec.Spec {
			*entries = append(*entries, LoadEntry{})
			e := &(*entries)[len(*entries)-1]
			profile := profileSpec(&e.Profile)
			profile.Doc = "how the load moves over time from the workload's normal load to this entry's load. By " +
				"default, the entry's load applies from its start to its end"
			rate := &spec.Spec{
				Doc: "the request rate while this entry is active. Write a multiple of the workload's rate " +
					"(`10x`), operations per second (`2000/s`), or a share of the store's measured maximum (`50% " +
					"of max`)",
				Scalar: &spec.Scalar{
					Example: "10x", Pattern: spec.RatioPattern + "|" + spec.RatePattern + "|" + spec.ZeroPattern,
					Set: e.setRate,
				},
			}
			dist := keyDistributionSpec(&e.Keys)
			keys := &spec.Spec{
				Doc:    "the keys that the clients use while this entry is active",
				Scalar: dist.Scalar, Fields: []spec.Field{
					spec.Optional("count", keyCountSpec("limits the clients to this many keys, beginning with the "+
						"workload's first key", "10", &e.Keys.Count)),
					spec.Optional("dist", dist),
					spec.Optional("hot", hotKeySpec(&e.Keys)),
				},
			}
			return &spec.Spec{
				Doc: "one change of the load", BeforeDecode: func(n *yamldoc.Node) { e.Line = n.At.Line },
				RejectedKeys: map[string]string{
					"dist":    "dist is a field of keys: write keys: {dist: zipf 1.2}",
					"hot":     "hot is a field of keys: write keys: {hot: 90%}",
					"clients": "a load entry cannot change the clients: set workload.load.clients",
				},
				Fields: []spec.Field{
					spec.Required("at", spec.Duration("the start time, counted from the end of the baseline phase",
						"2s", &e.At)),
					spec.Required("for", spec.Duration("how long the change of load lasts", "3s", &e.For)),
					spec.Optional("name", spec.WithLowerCasing(spec.Text("a name by which expectations can refer to "+
						"this entry. For example, the name `burst` allows `errors during burst < 1%`", "burst",
						&e.Name))),
					spec.Optional("rate", rate),
					spec.Optional("mix", operationMixSpec("the percentage of each kind of operation while this entry "+
						"is active. The percentages must add up to 100%", &e.Mix, w)),
					spec.Optional("value", valueSizeSpec("the size of each value that the `kv` workload writes while "+
						"this entry is active", &e.Value)),
					spec.Optional("keys", keys),
					spec.Optional("profile", profile),
				},
			}
		},
	}
}

// setRate parses a rate such as 10x, 4000/s or 80% of max, and sets the matching field of e.
func (e *LoadEntry) setRate(text string) error {
	if v, err := quantity.ParseFactor(text); err == nil {
		e.Factor = v
		e.Idle = v == 0
		return nil
	}
	r, err := quantity.ParseRate(text)
	if unit, ok := errors.AsType[*quantity.UnitError](err); ok && !strings.Contains(text, "max") {
		unit.Choices = append(unit.Choices, unit.Number+"x")
	} else if err != nil {
		return fmt.Errorf("%q is not a rate; write it as 10x, 4000/s or 80%% of max", text)
	}
	e.Rate, e.OfMax, e.Idle = r.PerS, r.OfMax, err == nil && r == quantity.Rate{}
	return err
}

// toLoadChange converts the entry to a [plan.LoadChange]. ops lists the workload's operations, and determines the order
// of the operation mix in the result.
func (e LoadEntry) toLoadChange(ops []string) plan.LoadChange {
	c := plan.LoadChange{
		Factor: e.Factor, Rate: e.Rate, OfMax: e.OfMax / 100, Idle: e.Idle, Mix: sharesInOrder(e.Mix, ops),
		ValueSize: int(e.Value), Keys: int(e.Keys.Count), Dist: e.Keys.Dist,
	}
	c.Zipf, c.Hot = e.Keys.distributionParams()
	return c
}

// resolveLoadEntries converts the entries of timeline.load to their plan form, in the order of the file. The times in
// the result count from the start of the run.
func (s *Scenario) resolveLoadEntries(baselineEnd time.Duration) (out []plan.LoadEntry) {
	workloadKind, _ := s.Workload.catalogEntry() // validation has checked the kind
	for i, e := range s.Timeline.Load {
		out = append(out, plan.LoadEntry{
			ID: loadEntryID(i), Name: e.Name, Start: baselineEnd + e.At, End: baselineEnd + e.At + e.For,
			LoadChange: e.toLoadChange(workloadKind.Ops), Profile: withDefaultDutyCycle(e.Profile), Line: e.Line,
		})
	}
	return out
}

// defaultClientCount returns the default number of clients. The number grows with the highest rate of the load entries,
// so that the clients do not limit a burst. It does not grow if the target is a user's program, because each client may
// then be a process, and the program may limit its connections.
func (s *Scenario) defaultClientCount() int {
	factor := 1.0
	base := s.Workload.Load
	if s.Target.Program != nil || s.Target.Compose != nil {
		return defaultClients
	}
	for _, e := range s.Timeline.Load {
		switch {
		case e.Rate > 0 && base.Rate > 0:
			factor = max(factor, e.Rate/base.Rate)
		case e.OfMax > 0 && base.OfMax > 0:
			factor = max(factor, e.OfMax/base.OfMax)
		case e.Factor > 0:
			factor = max(factor, e.Factor)
		}
	}
	return int(min(defaultClients*factor, maxBurstClients))
}

// maxClientPoolSize returns the size to which the client pool may grow if workload.load.clients is not set, or 0 if the
// pool does not grow. The pool adds clients only for waiting requests, so it stays near rate × latency.
func (s *Scenario) maxClientPoolSize() int {
	if s.Workload.Load.Closed || !s.Workload.Source().Adjustable {
		return 0
	}
	return maxClients
}

// entryNameRegexp matches a valid name of a timeline entry or of an HTTP request.
var entryNameRegexp = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[a-z][a-z0-9_-]{0,31}$`) })

// validateLoadEntries validates timeline.load.
func (s *Scenario) validateLoadEntries() (out []spec.Problem) {
	entries := s.Timeline.Load
	reject := func(msg, hint string) []spec.Problem {
		return []spec.Problem{{Path: "timeline.load", Msg: msg, Hint: hint, DependsOn: []string{"workload"}}}
	}
	switch {
	case len(entries) == 0:
		return nil
	case len(entries) > maxLoadEntries:
		return reject(fmt.Sprintf("%d entries; at most %d", len(entries), maxLoadEntries), "")
	case !s.Workload.Source().Adjustable:
		return reject("timeline.load cannot change the load of workload.command", "use the tool's own options")
	}
	for i, e := range entries {
		path := fmt.Sprintf("timeline.load[%d]", i)
		for _, p := range e.validate(&s.Workload) {
			p.Path = strings.TrimSuffix(spec.JoinPath(path, p.Path), ".")
			p.DependsOn = []string{path, "workload"}
			out = append(out, p)
		}
	}
	if out != nil {
		return out
	}
	return append(s.validateOverlappingLoad(), s.validateZipfTableSize()...)
}

// validate checks one load entry against the workload w. The paths of the returned problems are relative to the entry.
func (e LoadEntry) validate(w *Workload) (out []spec.Problem) {
	add := func(path, hint, format string, a ...any) {
		out = append(out, spec.Problem{Path: path, Hint: hint, Msg: fmt.Sprintf(format, a...)})
	}
	out = slices.Concat(checkTimeRange("at", e.At, maxRunDuration), checkTimeRange("for", e.For, maxRunDuration))
	if e.For >= 0 && e.For < minChangePeriod {
		add("for", "write for: 1s", "for %s is too short to be verified", quantity.Duration(e.For))
	}
	if e.Name != "" && (!entryNameRegexp().MatchString(e.Name) || metric.IsReservedWord(e.Name)) {
		add("name", "write name: burst",
			"invalid name %q; use a word of a-z, 0-9, _ and - that is not a phase or an id", e.Name)
	}
	rates := []bool{e.Factor != 0, e.Rate != 0, e.OfMax != 0, e.Idle}
	rates = slices.DeleteFunc(rates, func(set bool) bool { return !set })
	switch rate := cmp.Or(e.Rate, e.Factor*cmp.Or(w.Load.Rate, 1)); {
	case len(rates) > 0 && !w.Source().Scheduled:
		add("rate", "write workload.load: {rate: 500/s}, or change only mix, keys or value",
			"a rate in timeline.load needs an open loop, but workload.load is closed")
	case len(rates) > 1:
		add("rate", "", "the entry has more than one rate")
	case !(rate >= 0 && rate <= maxRate):
		add("rate", "", "%s is out of range (0/s to %s)", quantity.PerSecond(rate), quantity.PerSecond(maxRate))
	case !(e.OfMax >= 0 && e.OfMax <= maxPercentOfPeak):
		add("rate", "", "%s of max is out of range (0%% to %d%%)", quantity.Percent(e.OfMax), maxPercentOfPeak)
	case len(rates) == 0 && e.Mix == nil && e.Value == 0 && e.Keys == Keys{}:
		add("", "add rate, mix, value or keys, as in rate: 10x", "the entry changes nothing")
	}
	if kind, err := w.catalogEntry(); err == nil && e.Mix != nil {
		out = append(out, validateOperationMix("mix", e.Mix, kind.Ops)...)
	}
	mix := e.Mix
	if mix == nil {
		mix = w.Mix
	}
	switch {
	case e.Value < 0 || e.Value > maxValueBytes:
		add("value", "", "value size %dB is out of range (1B to %s)", e.Value, quantity.Size(maxValueBytes))
	case e.Value > 0 && w.Kind == plan.HTTPKind:
		add("value", "add a request with a larger body, and select it with mix", "the size of {value} is constant")
	case e.Value > 0 && w.Kind != "":
		add("value", "remove value", "the values of the %s workload have no size", w.Kind)
	case e.Value > 0 && sharesInOrder(mix, []string{"put", "cas"}) == nil:
		add("value", "add mix: {put: 100%}", "value applies to put and cas, and the mix has neither")
	}
	if e.Keys.Count < 0 || e.Keys.Count > w.Keys.Count {
		add("keys.count", "raise workload.keys.count",
			"%d keys is more than the workload's %d", e.Keys.Count, w.Keys.Count)
	}
	if e.Keys.Dist != "" || e.Keys.Hot != 0 {
		out = append(out, e.Keys.validateDistribution("keys.dist")...)
	}
	for _, p := range validateProfileSettings(e.Profile, e.For) {
		p.Hint = "write " + p.Remedies[0][0]
		out = append(out, p)
	}
	return out
}

// sendsOperation reports whether the workload or any load entry has a positive share of the operation op.
func (s *Scenario) sendsOperation(op string) bool {
	return sharesInOrder(s.Workload.Mix, []string{op}) != nil ||
		slices.ContainsFunc(s.Timeline.Load,
			func(e LoadEntry) bool { return sharesInOrder(e.Mix, []string{op}) != nil })
}

// combinedLoadProblem returns a problem at the given field of load entry i. It is for errors that result from the
// combination of that entry with other entries.
func combinedLoadProblem(i int, field, hint, format string, a ...any) []spec.Problem {
	return []spec.Problem{{
		Path: fmt.Sprintf("timeline.load[%d].%s", i, field), Msg: fmt.Sprintf(format, a...), Hint: hint,
		DependsOn: []string{"timeline.load", "workload"},
	}}
}

// validateOverlappingLoad checks that the request rate stays within its limits where load entries overlap, in which
// case their rate factors multiply. It checks only the times at which an entry starts or ends, because the rate peaks
// at these times. Repetitions do not overlap.
func (s *Scenario) validateOverlappingLoad() []spec.Problem {
	entries := s.Timeline.Load
	var order []int // indexes of the entries, in the order in which they apply
	var edges []time.Duration
	for i, e := range entries {
		order = append(order, i)
		edges = append(edges, e.At, e.At+e.For)
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(entries[a].At, entries[b].At) })
	slices.Sort(edges)
	for _, at := range slices.Compact(edges) {
		rate := quantity.Rate{PerS: s.Workload.Load.Rate, OfMax: s.Workload.Load.OfMax}
		var active []int
		excess := func() bool { return rate.PerS > maxRate || rate.OfMax > maxPercentOfPeak }
		// offenders lists the overlapping entries that together raise the rate above its limit. It is reset if a later
		// entry lowers the rate again.
		var offenders []int
		var reached quantity.Rate
		for _, i := range order {
			if e := &entries[i]; e.At <= at && at < e.At+e.For {
				active = append(active, i)
				rate = e.peakRate(rate)
				if !excess() {
					offenders = nil
				} else if offenders == nil {
					offenders = active
					reached = rate
				}
				// Stop at an extremely high rate, because applying further entries to it would cause rounding errors.
				if rate.PerS > maxRate*maxRate {
					break
				}
			}
		}
		if offenders != nil && len(active) > 1 {
			return excessiveRateProblem(offenders, reached)
		}
	}
	return nil
}

// peakRate returns the highest request rate during the entry. base is the rate that would apply without the entry.
func (e *LoadEntry) peakRate(base quantity.Rate) quantity.Rate {
	full := base
	switch {
	case e.Factor > 0:
		full = quantity.Rate{PerS: base.PerS * e.Factor, OfMax: base.OfMax * e.Factor}
	case e.Rate > 0 || e.OfMax > 0 || e.Idle:
		full = quantity.Rate{PerS: e.Rate, OfMax: e.OfMax}
	}
	if e.Profile != nil {
		return quantity.Rate{PerS: max(full.PerS, base.PerS), OfMax: max(full.OfMax, base.OfMax)}
	}
	return full
}

// excessiveRateProblem returns the problem for the overlapping load entries with the given indexes, which together
// reach a rate that is too high.
func excessiveRateProblem(entries []int, rate quantity.Rate) []spec.Problem {
	last := entries[len(entries)-1]
	var ids []string
	for _, i := range entries[:len(entries)-1] {
		ids = append(ids, loadEntryID(i))
	}
	subject := loadEntryID(last) + " makes"
	if ids != nil {
		subject = strings.Join(ids, ", ") + " and " + loadEntryID(last) + " overlap and make"
	}
	const hint = "factors of overlapping entries multiply; lower one, or write an absolute rate"
	if rate.PerS > maxRate {
		return combinedLoadProblem(last, "rate", hint, "%s %s; at most %s",
			subject, quantity.PerSecond(rate.PerS), quantity.PerSecond(maxRate))
	}
	return combinedLoadProblem(last, "rate", hint, "%s %s of max; at most %d%%", subject, quantity.Percent(rate.OfMax),
		maxPercentOfPeak)
}

// validateZipfTableSize limits the total size of the load generator's tables for Zipf distributions. Each distinct
// exponent needs a table with one weight for each key.
func (s *Scenario) validateZipfTableSize() []spec.Problem {
	keys := s.Workload.Keys
	base, _ := keys.distributionParams()
	seen := map[float64]bool{0: true, base: true}
	for i, e := range s.Timeline.Load {
		exponent, _ := e.Keys.distributionParams()
		seen[exponent] = true
		if tables := int64(len(seen) - 1); tables*keys.Count > workload.MaxKeys {
			return combinedLoadProblem(i, "keys", "use an exponent again, or lower workload.keys.count",
				"%d different zipf exponents over %d keys; at most %d", tables, keys.Count, workload.MaxKeys/keys.Count)
		}
	}
	return nil
}

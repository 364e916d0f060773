package scenarios

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/workload"
	"brownout/internal/workload/catalog"
	"brownout/scenarios/internal/yamldoc"
)

// Version is the version of the scenario format.
const Version = 1

// Upper limits for the values in a scenario.
const (
	maxNodes        = 25
	maxFaults       = 1000 // as many as a steered run may request
	maxFixes        = 20
	maxExpectations = 200
	maxTags         = 50
	maxClients      = 10_000
	maxRetries      = 10
	maxKeys         = 1_000_000
	maxValueBytes   = 1 << 20
	// maxRate is in operations per second.
	maxRate        = 1_000_000
	maxRunDuration = 24 * time.Hour
)

// textSpec returns a spec that stores a non-empty string unchanged in v. If allowed is not empty, the string must be
// one of its elements.
func textSpec(doc, example string, v *string, allowed ...string) *spec {
	return &spec{doc: doc, scalar: &scalarSpec{example: example, enum: allowed, set: func(s string) error {
		if s == "" {
			return errors.New("the value is empty")
		}
		*v = s
		return nil
	}}}
}

// withLowerCasing changes the scalar spec sp so that it converts its value to lower case, and returns sp.
func withLowerCasing(sp *spec) *spec {
	sp.scalar.normalize = strings.ToLower
	return sp
}

// parsedSpec returns a spec that converts a scalar with parse and stores the result in v. pattern is the regular
// expression for the JSON schema.
func parsedSpec[T any](doc, example, pattern string, v *T, parse func(string) (T, error)) *spec {
	return &spec{doc: doc, scalar: &scalarSpec{example: example, pattern: pattern, set: func(s string) error {
		got, err := parse(s)
		if err == nil {
			*v = got
		}
		return err
	}}}
}

// sizeSpec returns a spec that converts a size such as 4KiB to bytes with parse, and stores the result in v.
func sizeSpec(doc, example string, v *int64, parse func(string) (int64, error)) *spec {
	sp := parsedSpec(doc, example, sizePattern, v, parse)
	sp.scalar.normalize = quantity.AsSize
	return sp
}

// durationSpec returns a spec that parses a duration such as 2s and stores it in v.
func durationSpec(doc, example string, v *time.Duration) *spec {
	return parsedSpec(doc, example, durationPattern, v, quantity.ParseDuration)
}

// intSpec returns a spec that parses an integer in the range [lo, hi] and passes it to set. format is the format string
// for the value in an out-of-range error, such as "%d nodes".
func intSpec(doc, example, format string, lo, hi int64, set func(int)) *spec {
	l := &scalarSpec{example: example, isNumber: true, pattern: countPattern, minValue: lo, maxValue: hi}
	l.set = func(s string) error {
		v, err := strconv.ParseInt(s, 10, 64)
		if err != nil {
			v, err = quantity.ParseCount(s)
		}
		switch {
		case err != nil:
			return fmt.Errorf("%q is not an integer, such as %s", s, example)
		case v < lo || v > hi:
			return fmt.Errorf("%s is out of range (%d to %d)", fmt.Sprintf(format, v), lo, hi)
		}
		set(int(v))
		return nil
	}
	return &spec{doc: doc, scalar: l}
}

// scenarioSpec returns the spec of a whole scenario file. Decoding a file with this spec fills s.
func scenarioSpec(s *Scenario) *spec {
	return &spec{
		doc: "A brownout scenario: which faults to inject, when, and what must hold.", rejectedKeys: sweepFieldErrors(),
		beforeDecode: s.Workload.inferHTTPKind,
		fields: []field{
			{"version", true, versionSpec()},
			{"name", true, textSpec("the scenario's name, which appears in reports and in the name of the "+
				"run's directory", "slow-leader-disk", &s.Name)},
			{"extends", false, &spec{doc: "another scenario from which this one inherits its fields. Give the " +
				"name of a built-in scenario, or a path relative to this file", scalar: &scalarSpec{
				// Only a --set override reaches this function, because openDocument removes the file's own extends
				// field.
				example: "quickstart", set: func(string) error {
					return &hintedError{"extends cannot be overridden", "write extends: ${BASE:-base.yaml} in the file"}
				},
			}}},
			{"description", false, textSpec("a description of what the scenario tests, which reports show",
				"A slow disk", &s.Description)},
			{"tags", false, tagsSpec(&s.Tags)},
			{"secrets", false, stringOrListSpec("the names of variables, flags and settings whose values "+
				"brownout hides in its output, in addition to those that it recognizes as secrets",
				"LICENSE", func() *[]string { return &s.Secrets })},
			{"target", false, targetSpec(&s.Target)},
			{"network", false, networkSpec(&s.Network)},
			{"workload", false, workloadSpec(&s.Workload)},
			{"timeline", true, timelineSpec(&s.Timeline, &s.Workload)},
			{"expect", false, &spec{
				doc: "the expectations, which are conditions that the run must meet to pass, such as `errors < " +
					"1%`. brownout checks the workload's correctness properties, such as linearizability and " +
					"durability for the `kv` workload, even if you do not list them",
				maxItems: maxExpectations, itemSpec: func(int) *spec {
					s.Expect = append(s.Expect, Expectation{})
					e := &s.Expect[len(s.Expect)-1]
					sp := textSpec("an expectation", "p99(put) during disk.delay < 3x baseline", &e.Text)
					sp.beforeDecode = func(n *yamldoc.Node) {
						e.Line = n.At.Line
						e.Col = n.At.Col
					}
					return sp
				},
			}},
			{"checks", false, checksSpec(&s.Checks)},
			{"workdir", false, textSpec("the directory in which the load tool and the checks outside the nodes run, "+
				"relative to this file. The default is the directory of the scenario that you run", "..", &s.WorkDir)},
			{"seed", false, &spec{
				doc: "the number from which brownout derives its random choices. The same seed gives the same " +
					"plan (default 0)",
				scalar: &scalarSpec{example: "42", isNumber: true, maxValue: 1<<63 - 1, set: func(t string) error {
					v, err := strconv.ParseUint(strings.ReplaceAll(t, "_", ""), 10, 64)
					if err != nil {
						return fmt.Errorf("%q is not an integer from 0 to 18446744073709551615", t)
					}
					s.Seed = v
					return nil
				}},
			}},
		},
	}
}

// tagsSpec returns a spec that decodes a list of tags, or a comma-separated string of tags, and drops duplicates.
func tagsSpec(tags *[]string) *spec {
	tag := &scalarSpec{example: "disk", set: func(t string) error {
		for name := range strings.SplitSeq(t, ",") {
			name = strings.TrimSpace(name)
			if !slices.Contains(*tags, name) {
				*tags = append(*tags, name)
			}
		}
		return nil
	}}
	item := func(int) *spec { return &spec{doc: "a label", scalar: tag} }
	return &spec{
		doc: "labels for the scenario, which reports show", scalar: tag, itemSpec: item, maxItems: maxTags,
		splitScalar: func(t string) ([]string, error) { return strings.Split(t, ","), nil },
	}
}

// versionSpec returns a spec that accepts only [Version] as the version of the file format.
func versionSpec() *spec {
	return &spec{doc: "the version of the scenario file format, which must be 1", scalar: &scalarSpec{
		example: strconv.Itoa(Version), isNumber: true, minValue: Version, maxValue: Version,
		set: func(t string) error {
			if v, err := strconv.Atoi(t); err != nil || v != Version {
				return fmt.Errorf("unsupported version %s; this brownout reads version %d", t, Version)
			}
			return nil
		},
	}}
}

// useTimelineHint begins the advice for a field that tries to change the load over time. An example follows it.
const useTimelineHint = "a load that changes belongs in the timeline: write timeline.load: "

// offeredLoadSpec returns the spec that decodes workload.load into l.
func offeredLoadSpec(l *Offer) *spec {
	load := &spec{doc: "how fast the clients send requests. By default, they send at a set rate with random " +
		"(Poisson) gaps, however slowly the store replies. This is called an open loop. Write `load: closed` " +
		"to make each client wait for its reply instead", fields: []field{
		{"rate", false, parsedSpec("the number of operations per second, for all clients together. Watchers, "+
			"consumers and lease holders do not count. The default is 500/s for the `kv` workload, 100/s for "+
			"`lease` and `http`, and 200/s for the others. With a value such as `50% of max`, brownout first "+
			"measures the store's maximum throughput",
			"2000/s",
			ratePattern, new(quantity.Rate), func(t string) (quantity.Rate, error) {
				r, err := quantity.ParseRate(t)
				l.Rate = r.PerS
				l.OfMax = r.OfMax
				if err == nil && r.PerS == 0 && r.OfMax == 0 {
					err = errors.New("a rate of 0/s sends no requests")
				}
				return r, err
			})},
		{"clients", false, intSpec("the number of clients, each of which has one request in flight at a time. A "+
			"number that you set is fixed. By default, a closed loop has 16 clients. An open loop starts with at "+
			"least 16, and adds more when all are busy, until the store accepts no more connections. It can "+
			"have up to 10000 clients, or 128 client programs", "16",
			"%d clients", 1, maxClients, func(v int) { l.Clients = v })},
		{"closed", false, boolSpec("if true, each client waits for a reply before it sends its next request, "+
			"instead of sending at a set rate",
			func(v bool) { l.Closed = v })},
		{"jitter", false, parsedSpec("the percentage by which the wait before each retry (`workload.backoff`) "+
			"varies at random, up or down (default 0%)", "20%",
			percentPattern, &l.Jitter, quantity.ParsePercent)},
		{"retry_budget", false, parsedSpec("limits the retries of all clients together to this percentage of "+
			"the operations. By default, there is no such limit",
			"10%", percentPattern, &l.RetryBudget, parseRetryBudget)},
	}}
	load.scalar = &scalarSpec{
		example: "closed", enum: []string{"closed"},
		set: func(string) error { l.Closed = true; return nil },
	}

	load.rejectedKeys = map[string]string{
		"profile": useTimelineHint + "[{at: 0s, for: 10s, rate: 10x, profile: {ramp: 5s}}]",
		"ramp":    useTimelineHint + "[{at: 0s, for: 10s, rate: 10x, profile: {ramp: 5s}}]",
		"burst":   useTimelineHint + "[{at: 0s, for: 3s, rate: 10x}]",
		"retries": "write workload.retries",
		"backoff": "write workload.backoff",
	}
	return load
}

// workloadSpec returns the spec that decodes a scenario's workload field into w.
func workloadSpec(w *Workload) *spec {
	misplacedKeys := map[string]string{
		"jitter":       "write workload.load.jitter",
		"retry_budget": "write workload.load.retry_budget",
		"preload":      "write workload.keys.preload",
		"read_ratio":   "the share of reads is part of the mix: write mix: {get: 90%, put: 10%}",
		"duration":     "the timeline sets the length of a run: write timeline: {baseline: 30s}",
	}

	var written *yamldoc.Node
	var fields []field
	for _, f := range workloadFields(w) {
		fields = append(fields, field{f.name, false, f.spec})
	}
	return &spec{
		doc:          "the requests that the clients send to the system under test",
		rejectedKeys: misplacedKeys,
		fields:       slices.Concat(fields, workloadKindFields(w), httpFields(w), loadToolFields(w)),
		beforeDecode: func(n *yamldoc.Node) { written = n },
		afterDecode:  func() (string, error) { return rejectRetrySettingsWithoutRetries(written) },
	}
}

// rejectRetrySettingsWithoutRetries accepts retries: 0, with which a sweep or an override turns them off.
func rejectRetrySettingsWithoutRetries(workload *yamldoc.Node) (path string, err error) {
	if workload.Entry("retries") != nil || workload.Entry("command") != nil {
		return "", nil
	}
	for _, path := range []string{"backoff", "load.jitter", "load.retry_budget"} {
		if workload.Find(path) != nil {
			return path, problem{
				msg:  path + " has no effect without retries",
				hint: "remove it, or write workload.retries: 3",
				code: UnusedField,
			}
		}
	}
	return "", nil
}

// A workloadField is a field of a workload that does not belong to one kind of workload.
type workloadField struct {
	name string
	// appliesTo is [everyLoad], [ownClients] or [paddedValues]. Any other load refuses a value that is not the default.
	appliesTo func(w *Workload) (whyNot string)
	value     any
	spec      *spec
}

func everyLoad(*Workload) (whyNot string) { return "" }

func ownClients(w *Workload) (whyNot string) {
	if w.Tool != nil {
		return "applies to the built-in clients, not to workload.command"
	}
	return ""
}

func paddedValues(w *Workload) (whyNot string) {
	if kind, _ := catalog.ByName(w.Kind); kind.HasFixedValues {
		return "does not apply to the workload " + kind.Name + ", which chooses its own values"
	}
	return ownClients(w)
}

// workloadFields has a row for each such field. [Scenario.planLoad] copies their values into the plan.
func workloadFields(w *Workload) []workloadField {
	return []workloadField{
		{"kind", ownClients, w.Kind, textSpec("the kind of workload, which decides what the clients do and what "+
			"brownout checks (default "+catalog.Default+")", catalog.Default, &w.Kind,
			catalog.Names()...)},
		{"keys", ownClients, w.Keys, &spec{doc: "the keys that the clients read and write", fields: []field{
			{"count", false, keyCountSpec("the number of different keys, or of queues or streams in those "+
				"workloads. The default is 100, but 4 in the `lease` and `txn` workloads, and 2 in `queue` "+
				"and `stream`", "1000", &w.Keys.Count)},
			{"dist", false, keyDistributionSpec(&w.Keys)},
			{"hot", false, hotKeySpec(&w.Keys)},
			{"preload", false, boolSpec("if true, brownout writes every key once before the warm-up phase. Only "+
				"the `kv` and `watch` workloads support this",
				func(v bool) { w.Keys.Preload = v })},
		}}},
		{"value", paddedValues, w.Value, valueSizeSpec("the size of each value that the clients write (default "+
			"256B). An `append` adds at most 16B, and the `lease` and `txn` workloads refuse this field", &w.Value)},
		{"compression", paddedValues, w.Compression, parsedSpec("how well the written values compress. For example, "+
			"`3x` gives values that shrink to about a third. The default, 1x, gives random characters", "3x",
			ratioPattern, &w.Compression, parseCompression)},
		{"mix", ownClients, w.Mix, operationMixSpec("the percentage of each kind of operation, as in `{get: 90%, "+
			"put: 10%}`. The percentages must add up to 100%. The `kv` workload defaults to half get and half put",
			&w.Mix, w)},
		{"load", ownClients, w.Load, offeredLoadSpec(&w.Load)},
		{"endpoints", ownClients, w.Endpoints, withLowerCasing(textSpec(
			"the nodes to which the clients send requests. `leader` sends them to the leader. It is the "+
				"default, except that the `http` workload and the clients `http` and `s3` use `any` if the "+
				"target has no `leader`. `any` spreads the clients over the nodes of the first replica set, "+
				"`round_robin` changes the node with each request, and `nearest` uses the node with the fastest "+
				"handshake. You can also name a node or group, or write `client` to let your client program "+
				"choose",
			"leader", &w.Endpoints))},
		{"timeout", everyLoad, w.Timeout, parsedSpec("how long a client waits for the reply to an operation (default "+
			"1s). In a steered run, it is 10m, because the test decides how long to wait",
			"1s", durationPattern, &w.Timeout,
			func(t string) (time.Duration, error) {
				v, err := quantity.ParseDuration(t)
				if err == nil && v == 0 {
					err = errors.New("a timeout of 0s would fail every operation")
				}
				return v, err
			})},
		{"retries", ownClients, w.Retries, intSpec("how many times a client retries an operation of the `mix` that "+
			"failed or timed out (default 0, at most 10). Each retry is recorded as an operation of its own",
			"3",
			"%d retries", 0, maxRetries, func(v int) { w.Retries = v })},
		{"backoff", ownClients, w.Backoff, parsedSpec("the time that a client waits before its first retry. It "+
			"doubles with each further retry (default 20ms). With 0s, it retries at once", "20ms",
			durationPattern, &w.Backoff, parseBackoff)},
		{"keepalive", ownClients, w.Keepalive, keepaliveSpec(&w.Keepalive)},
	}
}

// validateUnusedFields rejects the fields that are set, but do not apply to the load.
func (w *Workload) validateUnusedFields() (out []problem) {
	unset := Scenario{Workload: Workload{Tool: w.Tool}}.withDefaults().Workload
	unset.Load.MaxClients = w.Load.MaxClients // a file cannot set it
	defaults := workloadFields(&unset)

	hint := "remove it"
	if w.Tool != nil {
		hint += ", and use the tool's own options"
	}
	for i, f := range workloadFields(w) {
		if why := f.appliesTo(w); why != "" && !reflect.DeepEqual(f.value, defaults[i].value) {
			out = append(out,
				problem{path: "workload." + f.name, msg: f.name + " " + why, hint: hint, code: UnusedField})
		}
	}
	return out
}

func parseBackoff(t string) (time.Duration, error) {
	v, err := quantity.ParseDuration(t)
	return cmp.Or(v, NoBackoff), err
}

// operationMixSpec returns a spec that decodes the percentage of each operation, such as {get: 50%, put: 50%}, into
// mix. For an HTTP workload w, the keys are the names of its requests.
func operationMixSpec(doc string, mix *[]plan.Share, w *Workload) *spec {
	share := func(k string) *spec {
		return parsedSpec("share of "+k, "50%", percentPattern, new(float64), func(t string) (float64, error) {
			p, err := quantity.ParsePercent(t)
			if e, ok := errors.AsType[*quantity.UnitError](err); ok && strings.Contains(e.Number, ".") {
				e.Choices = e.Choices[:1] // In an operation mix, 0.5 can only mean 50%, so suggest only that.
			}
			if err == nil {
				*mix = append(*mix, plan.Share{Kind: strings.ToLower(k), P: p / 100})
			}
			return p, err
		})
	}
	sp := &spec{
		ignoreCase: true, doc: doc,
		extraSchemaForms: []*spec{{doc: "http: shares by request name", specForKey: share}},
	}
	for _, k := range catalog.Ops() {
		sp.fields = append(sp.fields, field{k, false, share(k)})
	}
	sp.beforeDecode = func(*yamldoc.Node) {
		if w.Kind == plan.HTTPKind {
			sp.fields = nil
			sp.specForKey = share
		}
	}
	return sp
}

// valueSizeSpec returns a spec that decodes the size of the values that clients write, and stores it in bytes.
func valueSizeSpec(doc string, bytes *int64) *spec {
	return sizeSpec(doc, "256B", bytes, func(t string) (int64, error) {
		v, err := quantity.ParseSize(t)
		if err == nil && (v < 1 || v > maxValueBytes) {
			err = fmt.Errorf("value size %s is out of range (1B to %s)", t, quantity.Size(maxValueBytes))
		}
		return v, err
	})
}

// hotKeySpec returns a spec that decodes the percentage of the operations that use a single hot key.
func hotKeySpec(k *Keys) *spec {
	return &spec{
		doc:    "the percentage of operations that go to one single key. `hot: 90%` is short for `dist: hot 90%`",
		scalar: &scalarSpec{example: "90%", pattern: percentPattern, set: k.setHotPercent},
	}
}

// setHotPercent parses the percentage of the operations that use the hot key. It selects the hot-key distribution,
// unless a distribution other than uniform is already set.
func (k *Keys) setHotPercent(share string) error {
	v, err := quantity.ParsePercent(share)
	if err == nil && !(v > 0 && v <= 100) {
		err = fmt.Errorf("the hot key's share %s must be above 0%% and at most 100%%", share)
	}
	k.Hot = v
	if k.Dist == "" || k.Dist == "uniform" {
		k.Dist = plan.HotDist
	}
	return err
}

func parseRetryBudget(t string) (float64, error) {
	v, err := quantity.ParsePercent(t)
	if err == nil && v == 0 {
		err = &hintedError{"a retry budget of 0% allows no retry", "remove it, and set workload.retries: 0"}
	}
	return v, err
}

func parseCompression(t string) (float64, error) {
	v, err := quantity.ParseFactor(t)
	if err != nil || !(v >= 1 && v <= workload.MaxCompression) {
		return 0, fmt.Errorf("%q is not a ratio from 1x (incompressible) to %dx, such as 3x",
			t, workload.MaxCompression)
	}
	return v, nil
}

// keyCountSpec returns a spec that decodes a positive number of keys, such as 10k, into v.
func keyCountSpec(doc, example string, v *int64) *spec {
	sp := parsedSpec(doc, example, countPattern, v, func(t string) (int64, error) {
		n, err := quantity.ParseCount(t)
		if err == nil && n < 1 {
			err = fmt.Errorf("%s is less than 1", t)
		}
		return n, err
	})
	sp.scalar.isNumber = true
	sp.scalar.minValue = 1
	sp.scalar.maxValue = maxKeys
	return sp
}

// keyDistributionSpec returns a spec that decodes a key distribution, such as "zipf 0.99" or "hot 90%", into k.
func keyDistributionSpec(k *Keys) *spec {
	return &spec{
		doc: "how the clients choose keys. `uniform`, the default, chooses all keys equally often, " +
			"and `sequential` takes them in order. `zipf` with an exponent, as in `zipf 1.1`, favours a few keys. " +
			"`hot` with a percentage, as in `hot 90%`, sends that share of the operations to one key",
		scalar: &scalarSpec{
			example: "zipf 0.99", pattern: keyDistributionPattern, normalize: strings.ToLower,
			set: func(t string) error {
				name, exp, _ := strings.Cut(strings.Join(strings.Fields(t), " "), " ")
				switch {
				case name == plan.HotDist || name == "hotspot":
					k.Dist = plan.HotDist
					return k.setHotPercent(cmp.Or(exp, quantity.Percent(cmp.Or(k.Hot, defaultHotKeyPercent))))
				case k.Hot > 0 && t == "uniform":
					return nil
				case name == "zipf" || name == "zipfian":
					k.Dist = "zipf"
					k.Zipf = defaultZipfExponent
					if exp == "" {
						return nil
					}
					v, err := strconv.ParseFloat(exp, 64)
					if err != nil || !(v > 0 && v <= 10) {
						return fmt.Errorf("zipf %s: the exponent must be above 0 and at most 10, such as zipf 0.99", exp)
					}
					k.Zipf = v
					return nil
				case t == "uniform" || t == "sequential":
					k.Dist = t
					return nil
				}
				return &hintedError{fmt.Sprintf("%q is not one of uniform, sequential, zipf 0.99, hot 90%%", t), ""}
			},
		},
	}
}

// boolSpec returns a spec that parses a boolean and passes it to set.
func boolSpec(doc string, set func(bool)) *spec {
	return &spec{doc: doc, scalar: &scalarSpec{example: "true", enum: []string{"true", "false"}, isBool: true, set: func(t string) error {
		set(t == "true")
		return nil
	}}}
}

// timelineSpec returns the spec that decodes a scenario's timeline field into t. w determines which operations a load
// entry may name.
func timelineSpec(t *Timeline, w *Workload) *spec {
	return &spec{doc: "what happens when: the length of each phase of the run, and the faults, actions, fixes " +
		"and changes of load. Their start times (`at`) count from the end of the baseline phase", fields: []field{
		{"warmup", false, durationSpec("the length of the warm-up, the first phase of the load. Its measurements "+
			"are left out of comparisons. By default, there is no warm-up", "2s", &t.Warmup)},
		{"baseline", false, durationSpec("the length of the baseline, the phase without faults that later phases "+
			"are compared with. By default, there is no baseline", "6s",
			&t.Baseline)},
		{"faults", false, &spec{
			doc:      "the faults to inject, each with its time, kind and parameters",
			maxItems: maxFaults, itemSpec: func(int) *spec {
				t.Faults = append(t.Faults, Fault{})
				return faultSpec(&t.Faults[len(t.Faults)-1])
			},
		}},
		{"load", false, loadEntriesSpec(&t.Load, w)},
		{"actions", false, actionsSpec(t)},
		{"fixes", false, &spec{
			doc: "mitigations that brownout applies during or after a fault or a change of load, such as raising a " +
				"limit. The result shows how much they helped", maxItems: maxFixes,
			itemSpec: func(int) *spec {
				t.Fixes = append(t.Fixes, Fix{})
				return fixSpec(&t.Fixes[len(t.Fixes)-1])
			},
		}},
		{"repeat", false, repeatSpec(&t.Repeat)},
		{"steered", false, boolSpec("lets the load tool in `workload.command`, such as your own test, request the "+
			"faults and actions at the URL in BROWNOUT_CONTROL. The tool runs once, and the run ends with it. An "+
			"exit code other than 0 fails the run", func(v bool) { t.Steered = v })},
		{"time_limit", false, timeoutSpec("the time after which brownout stops the load tool of a steered run, "+
			"which is then inconclusive (default 10m)", &t.TimeLimit)},
		{"recovery", false, durationSpec("the length of the recovery phase, in which the load continues after "+
			"the last fault has ended. By default, there is no recovery phase", "6s", &t.Recovery)},
	}}
}

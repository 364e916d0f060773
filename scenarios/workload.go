package scenarios

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/selector"
	"brownout/internal/target/program"
	"brownout/internal/workload/catalog"
	"brownout/scenarios/internal/spec"
)

// Workload describes the client load.
type Workload struct {
	Keys  Keys
	Value int64        // size of a written value in bytes; default 256
	Mix   []plan.Share // fraction of each kind of operation, 1 in total; default half gets and half puts
	Load  Offer        // rate and number of clients; default 500 operations per second
	// Endpoints selects where requests are sent: leader (the default), any, round_robin, nearest, a node, a group, or
	// client (the client program decides).
	Endpoints string
	Timeout   time.Duration // timeout per operation; default 1s
	Retries   int           // how often a failed operation is retried; default 0
	Backoff   time.Duration // delay before the first retry, or [NoBackoff]; default 20ms if Retries is set

	Compression float64 `json:",omitempty"` // compression ratio of values; default 1 (random data)
	Kind        string  `json:",omitempty"` // workload type; "" means kv, the key-value workload

	// Settings holds the settings that only this Kind has, such as watchers, in the syntax of a scenario file.
	Settings map[string]string `json:",omitempty"`

	Keepalive time.Duration `json:",omitempty"` // TCP keepalive interval of clients; default 15s, negative for none

	NoCanaries bool `json:",omitempty"` // turns off the untimed writes to keys that are never overwritten
	// NoExtraReads turns off the untimed reads during the load.
	NoExtraReads bool `json:",omitempty"`

	Tool *plan.Tool `json:",omitempty"` // external load tool; of the other fields, only Timeout applies to it
	HTTP *HTTP      `json:",omitempty"` // requests to send if Kind is http

	// DefaultEndpoints is set by parsing if the program is declared linearizable, and Endpoints is leader only by
	// default. The guarantee then covers the reads of every replica.
	DefaultEndpoints bool `json:"-"`
}

// NoBackoff is the [Workload.Backoff] of clients that retry at once, because 0 selects the default.
const NoBackoff time.Duration = -1

// An Offer describes the offered load: how fast the clients send requests, and how many clients there are. Rate, OfMax
// and Closed are mutually exclusive.
type Offer struct {
	Rate    float64 // rate of an open loop, in operations per second
	OfMax   float64 // rate of an open loop, in percent of the measured maximum throughput
	Closed  bool    // selects a closed loop: each client waits for a response before its next request
	Clients int     // number of client connections; default 16

	// MaxClients is the number of clients to which an open loop may grow. It has a default only if Clients is 0.
	MaxClients int `json:"-"`

	Jitter      float64 `json:",omitempty"` // percent by which each retry's backoff varies, up or down
	RetryBudget float64 `json:",omitempty"` // limit for retries, in percent of the operations; 0 for no limit

	Arrivals string `json:",omitempty"` // [PoissonArrivals], which is the default, or [StratifiedArrivals]
}

// Values of [Offer.Arrivals].
const (
	PoissonArrivals    = "poisson"
	StratifiedArrivals = "stratified"
)

// workloadSpec returns the spec that decodes a scenario's workload field into w.
func workloadSpec(w *Workload) *spec.Spec {
	misplacedKeys := map[string]string{
		"jitter":       "write workload.load.jitter",
		"retry_budget": "write workload.load.retry_budget",
		"preload":      "write workload.keys.preload",
		"read_ratio":   "the share of reads is part of the mix: write mix: {get: 90%, put: 10%}",
		"duration":     "the timeline sets the length of a run: write timeline: {baseline: 30s}",
	}

	var fields []spec.Field
	for _, f := range workloadFields(w) {
		fields = append(fields, spec.Optional(f.name, f.spec))
	}
	return &spec.Spec{
		Doc:          "the requests that the clients send to the system under test",
		RejectedKeys: misplacedKeys,
		Fields:       slices.Concat(fields, workloadKindFields(w), httpFields(w), loadToolFields(w)),
	}
}

// A workloadField is a field of a workload that does not belong to one kind of workload.
type workloadField struct {
	name string
	// appliesTo is a function such as [everyLoad] or [ownClients]. With any other load, the field gets a warning.
	appliesTo func(w *Workload) (whyNot string)
	value     any
	spec      *spec.Spec
}

func everyLoad(*Workload) (whyNot string) { return "" }

func ownClients(w *Workload) (whyNot string) {
	if w.Tool != nil {
		return "applies to the built-in clients, not to workload.command"
	}
	return ""
}

func keyValueLoad(w *Workload) (whyNot string) {
	if cmp.Or(w.Kind, catalog.Default) != catalog.Default {
		return "applies only to the workload " + catalog.Default
	}
	return ownClients(w)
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
		{"kind", ownClients, w.Kind, spec.Text("the kind of workload, which decides what the clients do and what "+
			"brownout checks (default "+catalog.Default+")", catalog.Default, &w.Kind,
			catalog.Names()...)},
		{"keys", ownClients, w.Keys, &spec.Spec{Doc: "the keys that the clients read and write", Fields: []spec.Field{
			spec.Optional("count", keyCountSpec("the number of different keys, or of queues or streams in those "+
				"workloads. The default is 100, but 4 in the `lease` and `txn` workloads, and 2 in `queue` "+
				"and `stream`", "1000", &w.Keys.Count)),
			spec.Optional("dist", keyDistributionSpec(&w.Keys)),
			spec.Optional("hot", hotKeySpec(&w.Keys)),
			spec.Optional("preload", spec.Bool("if true, brownout writes every key once before the warm-up phase. "+
				"Only the `kv` and `watch` workloads support this",
				func(v bool) { w.Keys.Preload, w.Keys.ForbidsPreload = v, !v })),
		}}},
		{"value", paddedValues, w.Value, valueSizeSpec("the size of each value that the clients write (default "+
			"256B). An `append` adds at most 16B, and the `lease` and `txn` workloads ignore this field", &w.Value)},
		{"compression", paddedValues, w.Compression, spec.Parsed("how well the written values compress. For example, "+
			"`3x` gives values that shrink to about a third. The default, 1x, gives random characters", "3x",
			spec.RatioPattern, &w.Compression, parseCompression)},
		{"mix", ownClients, w.Mix, operationMixSpec("the percentage of each kind of operation, as in `{get: 90%, "+
			"put: 10%}`. The percentages must add up to 100%. The `kv` workload defaults to half get and half put. "+
			"If `client.http` describes `cas` or `delete`, each of them takes 10% from put",
			&w.Mix, w)},
		{"load", ownClients, w.Load, offeredLoadSpec(&w.Load)},
		{"endpoints", ownClients, w.Endpoints, spec.WithLowerCasing(spec.Text(
			"the nodes to which the clients send requests. `leader` sends them to the leader. It is the "+
				"default, except that the `http` workload and the clients `http` and `s3` use `any` if the "+
				"target has no `leader`. `any` spreads the clients over the nodes of the first replica set, "+
				"`round_robin` changes the node with each request, and `nearest` uses the node with the fastest "+
				"handshake. You can also name a node or group, or write `client` to let your client program "+
				"choose",
			"leader", &w.Endpoints))},
		{"timeout", everyLoad, w.Timeout, spec.Parsed("how long a client waits for the reply to an operation (default "+
			"1s). In a steered run, it is 10m, because the test decides how long to wait",
			"1s", spec.DurationPattern, &w.Timeout,
			func(t string) (time.Duration, error) {
				v, err := quantity.ParseDuration(t)
				if err == nil && v == 0 {
					err = errors.New("a timeout of 0s would fail every operation")
				}
				return v, err
			})},
		{"retries", ownClients, w.Retries, spec.Int("how many times a client retries an operation of the `mix` that "+
			"failed or timed out (default 0, at most 10). Each retry is recorded as an operation of its own",
			"3",
			"%d retries", 0, maxRetries, func(v int) { w.Retries = v })},
		{"backoff", ownClients, w.Backoff, spec.Parsed("the time that a client waits before its first retry. It "+
			"doubles with each further retry (default 20ms). With 0s, it retries at once", "20ms",
			spec.DurationPattern, &w.Backoff, parseBackoff)},
		{"keepalive", ownClients, w.Keepalive, keepaliveSpec(&w.Keepalive)},
		{"canaries", keyValueLoad, w.NoCanaries, spec.Bool("if false, the `kv` workload writes no canaries. These are "+
			"a few extra keys a second that the load never overwrites, so that they reveal lost writes (default true)",
			func(v bool) { w.NoCanaries = !v })},
		{"extra_reads", keyValueLoad, w.NoExtraReads, spec.Bool("if false, the `kv` workload sends no untimed reads "+
			"during the load. These ask followers, old and new leaders, and read a key after a crash before it is "+
			"overwritten (default true)", func(v bool) { w.NoExtraReads = !v })},
	}
}

// offeredLoadSpec returns the spec that decodes workload.load into l.
func offeredLoadSpec(l *Offer) *spec.Spec {
	load := &spec.Spec{Doc: "how fast the clients send requests. By default, they send at a set rate with random " +
		"(Poisson) gaps, however slowly the store replies. This is called an open loop. Write `load: closed` " +
		"to make each client wait for its reply instead", Fields: []spec.Field{
		spec.Optional("rate", spec.Parsed("the number of operations per second, for all clients together. Watchers, "+
			"consumers and lease holders do not count. The default is 500/s for the `kv` workload, 100/s for "+
			"`lease` and `http`, and 200/s for the others. With a value such as `50% of max`, brownout first "+
			"measures the store's maximum throughput",
			"2000/s",
			spec.RatePattern, new(quantity.Rate), func(t string) (quantity.Rate, error) {
				r, err := quantity.ParseRate(t)
				l.Rate = r.PerS
				l.OfMax = r.OfMax
				if err == nil && r.PerS == 0 && r.OfMax == 0 {
					err = errors.New("a rate of 0/s sends no requests")
				}
				return r, err
			})),
		spec.Optional("arrivals", spec.Text("when the requests of a steady open loop are due. The default is "+
			"`poisson`, but a profile uses `stratified`. That puts exactly ten requests at random times into each "+
			"ten mean gaps, so short runs repeat better. Near saturation, its queues are shorter",
			StratifiedArrivals, &l.Arrivals, PoissonArrivals, StratifiedArrivals)),
		spec.Optional("clients", spec.Int("the number of clients, each of which has one request in flight at a time. "+
			"A number that you set is fixed. By default, a closed loop has 16 clients. An open loop starts with at "+
			"least 16, and adds more when all are busy, until the store accepts no more connections. It can "+
			"have up to 10000 clients, or 128 client programs", "16",
			"%d clients", 1, maxClients, func(v int) { l.Clients = v })),
		spec.Optional("closed", spec.Bool("if true, each client waits for a reply before it sends its next request, "+
			"instead of sending at a set rate",
			func(v bool) { l.Closed = v })),
		spec.Optional("jitter", spec.Parsed("the percentage by which the wait before each retry (`workload.backoff`) "+
			"varies at random, up or down (default 0%)", "20%",
			spec.PercentPattern, &l.Jitter, quantity.ParsePercent)),
		spec.Optional("retry_budget", spec.Parsed("limits the retries of all clients together to this percentage of "+
			"the operations. By default, there is no such limit",
			"10%", spec.PercentPattern, &l.RetryBudget, parseRetryBudget)),
	}}
	load.Scalar = &spec.Scalar{
		Example: "closed", Enum: []string{"closed"},
		Set: func(string) error { l.Closed = true; return nil },
	}

	load.RejectedKeys = map[string]string{
		"profile": spec.UseTimelineHint + "[{at: 0s, for: 10s, rate: 10x, profile: {ramp: 5s}}]",
		"ramp":    spec.UseTimelineHint + "[{at: 0s, for: 10s, rate: 10x, profile: {ramp: 5s}}]",
		"burst":   spec.UseTimelineHint + "[{at: 0s, for: 3s, rate: 10x}]",
		"retries": "write workload.retries",
		"backoff": "write workload.backoff",
	}
	return load
}

// keepaliveSpec returns the spec that decodes workload.keepalive into interval. It stores -1 for "never" and "off".
func keepaliveSpec(interval *time.Duration) *spec.Spec {
	const doc = "how often brownout's own clients send a TCP keepalive, or `never` (default 15s)"
	return spec.Parsed(doc, "15s", spec.DurationPattern+"|^(never|off)$", interval,
		func(t string) (time.Duration, error) {
			if slices.Contains([]string{"never", "off"}, strings.ToLower(t)) {
				return -1, nil
			}
			v, err := quantity.ParseDuration(t)
			if err == nil && (v < time.Second || v > 9*time.Hour || v%time.Second != 0) {
				err = fmt.Errorf("keepalives cannot be sent every %s; write whole seconds from 1s to 9h, or never", t)
			}
			return v, err
		})
}

func parseBackoff(t string) (time.Duration, error) {
	v, err := quantity.ParseDuration(t)
	return cmp.Or(v, NoBackoff), err
}

func parseRetryBudget(t string) (float64, error) {
	v, err := quantity.ParsePercent(t)
	if err == nil && v == 0 {
		err = &spec.HintedError{
			Msg:  "a retry budget of 0% allows no retry",
			Hint: "remove it, and set workload.retries: 0",
		}
	}
	return v, err
}

func (w *Workload) validate() (out []spec.Problem) {
	add := func(path, format string, a ...any) {
		out = append(out, spec.Problem{Path: "workload." + path, Msg: fmt.Sprintf(format, a...)})
	}
	if w.Keys.Count < 1 || w.Keys.Count > maxKeys {
		add("keys.count", "%d keys is out of range (1 to %s)", w.Keys.Count, quantity.Count(maxKeys))
	}
	out = append(out, w.Keys.validateDistribution("workload.keys.dist")...)
	if w.Value < 1 || w.Value > maxValueBytes {
		add("value", "value size %dB is out of range (1B to %s)", w.Value, quantity.Size(maxValueBytes))
	}
	// Stop at invalid HTTP requests. The operation mix is derived from the requests, so errors about the mix would be
	// redundant.
	if bad := w.validateHTTP(); bad != nil {
		return append(out, bad...)
	}
	kind, err := w.catalogEntry()
	if w.Kind == plan.ToolKind {
		return out // validateLoadTool reports an explicitly set tool kind
	}
	if err != nil {
		return append(out, spec.ProblemAt("workload.kind", err))
	}
	out = append(out, validateOperationMix("workload.mix", w.Mix, kind.Ops)...)
	l := w.Load
	set := 0
	for _, given := range []bool{l.Rate != 0, l.OfMax != 0, l.Closed} {
		if given {
			set++
		}
	}
	switch {
	case set > 1:
		add("load", "a closed load has no rate: each client sends its next request as soon as it has a response")
	case !(l.Rate >= 0 && l.Rate <= maxRate):
		add("load.rate", "%s is out of range (0/s to %s)", quantity.PerSecond(l.Rate), quantity.PerSecond(maxRate))
	case !(l.OfMax >= 0 && l.OfMax <= 100):
		add("load.rate", "%s of max exceeds 100%%", quantity.Percent(l.OfMax))
	}
	if l.Clients < 1 || l.Clients > maxClients {
		add("load.clients", "%d clients is out of range (1 to %d)", l.Clients, maxClients)
	}
	if w.Timeout < time.Millisecond || w.Timeout > 10*time.Minute {
		add("timeout", "%v is out of range (1ms to 10m)", w.Timeout)
	}
	if w.Retries < 0 || w.Retries > maxRetries {
		add("retries", "%d retries is out of range (0 to %d)", w.Retries, maxRetries)
	}
	if !slices.Contains([]string{"", PoissonArrivals, StratifiedArrivals}, l.Arrivals) {
		add("load.arrivals", "%q is not poisson or stratified", l.Arrivals)
	}
	if !(l.Jitter >= 0 && l.Jitter <= 100) {
		add("load.jitter", "%s is out of range (0%% to 100%%)", quantity.Percent(l.Jitter))
	}
	if !(l.RetryBudget >= 0 && l.RetryBudget <= 100*maxRetries) {
		add("load.retry_budget", "%s is out of range (up to %d%%)", quantity.Percent(l.RetryBudget), 100*maxRetries)
	}
	if w.Backoff < NoBackoff || w.Backoff > time.Minute {
		add("backoff", "%v is out of range (0s to 1m)", w.Backoff)
	}
	return out
}

// findUnusedFields returns a problem with the code [UnusedField] for each field that is set, but has no effect on the
// load. The defaults must not be filled in yet.
//
// mentionsRetries is true if the file has workload.retries. A sweep or an override turns retries off with retries: 0,
// and has to keep their settings, so these get no warning then.
func (w Workload) findUnusedFields(timeline Timeline, mentionsRetries bool) (out []spec.Problem) {
	add := func(field, why, hint string) {
		p := spec.Problem{Path: "workload." + field, Msg: field + " " + why, Hint: hint, Code: UnusedField}
		out = append(out, p)
	}

	hint := "remove it"
	if w.Tool != nil {
		hint += ", and use the tool's own options"
	}
	for _, f := range workloadFields(&w) {
		if why := f.appliesTo(&w); why != "" && !reflect.ValueOf(f.value).IsZero() {
			add(f.name, why, hint)
		}
	}

	if why := ownClients(&w); why != "" {
		for _, name := range slices.Sorted(maps.Keys(w.Settings)) {
			add(name, why, hint)
		}
		return out
	}

	if w.Load.Arrivals != "" && !w.hasSteadyRate(timeline) {
		add("load.arrivals", "has no effect in a closed loop or with timeline.load", hint)
	}

	if w.Retries > 0 || mentionsRetries {
		return out
	}
	for _, setting := range []struct {
		field string
		isSet bool
	}{
		{"backoff", w.Backoff != 0},
		{"load.jitter", w.Load.Jitter != 0},
		{"load.retry_budget", w.Load.RetryBudget != 0},
	} {
		if setting.isSet {
			add(setting.field, "has no effect without retries", "remove it, or write workload.retries: 3")
		}
	}
	return out
}

// hasSteadyRate reports whether the load is an open loop that the timeline does not change.
func (w Workload) hasSteadyRate(timeline Timeline) bool {
	return !w.Load.Closed && len(timeline.Load) == 0
}

// withoutClientFields clears the fields of the built-in clients if a load tool replaces these, so that the fields
// influence neither the validation nor the plan.
func (w Workload) withoutClientFields() Workload {
	if w.Tool == nil {
		return w
	}
	return Workload{Tool: w.Tool, Timeout: w.Timeout, HTTP: w.HTTP}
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
	l.Stratified = w.Load.Arrivals == StratifiedArrivals && w.hasSteadyRate(s.Timeline)
	l.HTTP = w.planHTTPLoad()
	l.NoCanaries = w.NoCanaries && keyValueLoad(&w) == ""
	l.NoExtraReads = w.NoExtraReads && keyValueLoad(&w) == ""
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

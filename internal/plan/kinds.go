package plan

import (
	"slices"
	"strings"
)

// A Type determines how a parameter is written in a scenario and stored in [Params].
type Type string

// These are the parameter types. A parameter's key in [Params] is its name plus the type's suffix. Each comment shows a
// value as written in a scenario, then the key in Params, and the Go type of the stored value.
const (
	Duration Type = "duration" // "20ms"        → name_ns, int64
	Percent  Type = "percent"  // "30%"         → name, float64, 30 means 30 %
	BitRate  Type = "bitrate"  // "10Mbit/s"    → name_bits_per_s, int64
	ByteSize Type = "bytes"    // "64KiB"       → name_bytes, int64
	ByteRate Type = "byterate" // "1MiB/s"      → name_bytes_per_s, int64
	CPUs     Type = "cpus"     // "0", "0-1,3"  → name, string
	Word     Type = "word"     // one of [Param.Words] → name, string
	Text     Type = "text"     // anything      → name, string
	Flag     Type = "flag"     // true or false → name, bool
	Count    Type = "count"    // "8", "2k"     → name, int64
	Selector Type = "selector" // "leader"      → name, string; resolved when the fault fires

	Durations Type = "durations" // "5ms, 20ms" → name, string; see [ParseDurations]
	Rates     Type = "rates"     // "0s 1Mbit/s" → name, string; see [ParseRates]
	Ports     Type = "ports"     // "2888,3888" → name, string; see [ParsePorts]
	Links     Type = "links"     // "n1 -> n2"  → name, string; see [Params.Cuts]

	// Limit is used only by fixes. Such a parameter takes the type of the limit that the fix raises; see
	// [LimitParamOf].
	Limit Type = "limit"
)

// WorseDirection is the direction in which a parameter's value makes a fault more severe. A [Profile] scales every
// parameter that has such a direction.
type WorseDirection string

// These are the values of [WorseDirection].
const (
	HigherIsWorse WorseDirection = "higher" // higher values are worse, so severity 50% halves the value
	LowerIsWorse  WorseDirection = "lower"  // lower values are worse, as for a limit, so severity 50% doubles the value
)

// A Param is one parameter of a fault kind.
type Param struct {
	Name          string
	Type          Type
	Required      bool
	Default       string         // the default value as written in a scenario; "" if there is none
	Words         []string       // the allowed values if the type is [Word]; nil allows any value
	Min, Max      string         // the inclusive bounds as written in a scenario; "" if there is no bound
	OnlyWith      []string       // this parameter has an effect only together with one of these parameters
	Needs         string         // a parameter that must also be set if this one is
	DefaultUnless string         // an alternative parameter; if that is set, the default value does not apply
	Worse         WorseDirection // whether higher or lower values are more severe; "" if a profile does not scale the value
	AllowsNever   bool           // whether a duration may also be "never", stored under the name without _ns
	Doc           string

	Unit          string // what a [Count] counts, or [NoUnit]. With a unit such as "ops/s", a scenario may write 50/s
	AllowsCPUs    bool   // whether a percentage may also be written as a number of CPUs, so that 500m is 50%
	Phrase        string // how a result prints a percentage, as in "%s of packets"
	ExampleCaveat string // follows the example in an error's hint, if no value suits every store
}

// IsPerSecond reports whether the parameter is a count per second.
func (p Param) IsPerSecond() bool { return strings.HasSuffix(p.Unit, "/s") }

// NoUnit is the [Param.Unit] of a count whose name says what it counts, or that is not an amount.
const NoUnit = "none"

// SelectorForm identifies the fields with which a kind of fault selects its nodes or links in a scenario.
type SelectorForm string

// These are the values of [SelectorForm].
const (
	OnNodes     SelectorForm = "on"      // on: SELECTOR
	OnLinks     SelectorForm = "from,to" // from: SELECTOR, to: SELECTOR
	OnPartition SelectorForm = "cut"     // from/to, or split: "n1 | n2,n3"
	OnCalls     SelectorForm = "call"    // from: CALLERS, to: CALLEES; the client is one of the default callers
)

// A Kind describes a fault that a scenario can name: its parameters, effects and documentation. Package faults has the
// implementation, in one table row for each Kind.
type Kind struct {
	Name      string
	Doc       string
	Providers []Provider // the mechanisms that can inject the fault, in order of preference
	Mechanism string     // sentences on how the fault is injected, without the last period
	Probe     string     // sentences on how the fault is verified, without the last period
	// the condition, if any, that must hold for the fault to affect the target; shown in the docs
	Met          string
	AdminPath    string // URL path that the admin socket must serve, if the target injects the fault itself
	Alternative  string // the closest alternative to this fault, for a target that does not serve AdminPath
	Emulated     bool   // whether another provider emulates the fault if the target does not serve AdminPath
	SelectorForm SelectorForm
	Params       []Param
	Instant      bool     // whether the fault is instantaneous, and so needs no `for` duration
	OneOf        []string // parameters of which exactly one is required
	AnyOf        []string // parameters of which at least one is required

	Subsystem Subsystem
	// Effects returns what a fault with the given parameters may do. It is nil if the kind has none of the [Effects].
	Effects func(Params) Effects
	// Check returns the reasons why no mechanism could inject a fault, or no probe could verify it. It may be nil. The
	// fault has only the parameters that the scenario sets, and its length is 0 if the scenario sets none.
	Check func(Fault) []Problem
	// CheckSetup is like Check, for the reasons that lie in the rest of the scenario.
	CheckSetup func(Fault, Setup) []Problem
	// ProviderFor returns the only provider that supports the given parameters, or "". It may be nil.
	ProviderFor func(Params) string
	Advice      Advice

	// Culprit is the resource that the fault slows down, as the diagnosis names it, such as "cpu". `brownout whatif`
	// ranks the fault under it. It is "" for a fault that causes errors or crashes instead.
	Culprit           string
	LeavesBacklog     bool // whether queued work or a large heap outlasts the fault
	RestartsByDefault bool // whether a scenario may leave out both `for` and the parameter restart
	MayBeOpenEnded    bool // whether, in a running cluster, the fault without a length lasts until it is removed
}

// Setup holds the settings of a scenario on which a fault can depend.
type Setup struct {
	Config      map[string]string // target.config
	MTU, MaxMTU int               // network.mtu, and its highest value
}

// Advice holds a kind's own remedies for a fault that could not be verified. Where a field is empty, the report gives
// general advice.
type Advice struct {
	TooShort        string // what else to try, besides a longer fault
	NoAffectedCall  string // how to make the store do something that the fault affects
	LimitNotReached string // how to make the store reach the fault's limit
}

// Param returns the kind's parameter called name.
func (k Kind) Param(name string) (Param, bool) {
	for _, p := range k.Params {
		if p.Name == name {
			return p, true
		}
	}
	return Param{}, false
}

// Kinds lists all kinds of faults. Each family of faults is defined in its own file. The scenario parser, the schema,
// the docs and `brownout doctor` are derived from this list.
var Kinds = withAddressParam(withSpreadParam(withTraceOptions(slices.Concat(
	withPacketFilterParams(netKinds, "tcp", "udp"), withPacketFilterParams(netTCPKinds, "tcp"),
	cpuKinds, diskKinds, memoryKinds, processKinds, clockKinds, codeKinds, serverKinds, neighbourKinds,
	dnsKinds, requestKinds,
))))

// withSpreadParam adds the parameter "spread" to each kind of fault that recurs at an interval.
func withSpreadParam(kinds []Kind) []Kind {
	spread := Param{
		Name: "spread", Type: Duration, Max: "10m", OnlyWith: []string{"every"},
		Doc: "the amount by which each interval of `every` is made longer or shorter at random. The same seed " +
			"gives the same intervals. `every: 5s ± 2s` is short for `every: 5s` with `spread: 2s`",
	}
	for i, k := range kinds {
		every := slices.IndexFunc(k.Params, func(p Param) bool { return p.Name == "every" && p.Type == Duration })
		if every >= 0 {
			kinds[i].Params = slices.Insert(slices.Clone(k.Params), every+1, spread)
		}
	}
	return kinds
}

// LookupKind returns the kind called name.
func LookupKind(name string) (Kind, bool) {
	for _, k := range Kinds {
		if k.Name == name {
			return k, true
		}
	}
	return Kind{}, false
}

// KindsWith returns the names of the kinds that have one of the given effects by default.
func KindsWith(effects Effects) (names []string) {
	for _, k := range Kinds {
		if EffectsOf(k.Name, nil).Any(effects) {
			names = append(names, k.Name)
		}
	}
	return names
}

// FollowsRateTrace reports whether a fault with the given parameters replays recorded rates.
func (k Kind) FollowsRateTrace(given Params) bool {
	return slices.ContainsFunc(k.Params, func(p Param) bool { return p.Type == Rates && given.Has(p.Key()) })
}

package plan

import "slices"

// A Type determines how a parameter is written in a scenario and stored in [Params].
type Type string

// These are the parameter types. A parameter's key in [Params] is its name plus the type's suffix. Each comment shows a
// value as written, the key, and the stored Go type.
const (
	Duration Type = "duration" // "20ms"        → name_ns, int64
	Percent  Type = "percent"  // "30%"         → name, float64, 30 means 30 %
	BitRate  Type = "bitrate"  // "10Mbit/s"    → name_bits_per_s, int64
	ByteSize Type = "bytes"    // "64KiB"       → name_bytes, int64
	ByteRate Type = "byterate" // "1MiB/s"      → name_bytes_per_s, int64
	CPUs     Type = "cpus"     // "0", "0-1,3"  → name, string
	Word     Type = "word"     // one of Words  → name, string
	Text     Type = "text"     // anything      → name, string
	Flag     Type = "flag"     // true or false → name, bool
	Count    Type = "count"    // "8", "2k"     → name, int64
	Selector Type = "selector" // "leader"      → name, string; resolved when the fault fires

	Durations Type = "durations" // "5ms, 20ms" → name, string; see [ParseDurations]
	Rates     Type = "rates"     // "0s 1Mbit/s" → name, string; see [ParseRates]
	Ports     Type = "ports"     // "2888,3888" → name, string; see [ParsePorts]

	// Limit is only for fixes. It has the type of the limit that the fix raises; see [LimitOf].
	Limit Type = "limit"
)

// Worse is the direction in which a parameter's value makes a fault more severe. A [Profile] scales every parameter
// that has such a direction.
type Worse string

// These are the values of [Worse].
const (
	Higher Worse = "higher" // higher values are worse, so severity 50% halves the value
	Lower  Worse = "lower"  // lower values are worse, as for a limit, so severity 50% doubles the value
)

// A Param is one parameter of a fault kind.
type Param struct {
	Name     string
	Type     Type
	Required bool
	Default  string   // the default value as written in a scenario; "" if there is none
	Words    []string // allowed values of a Word; nil means any
	Min, Max string   // the inclusive bounds as written in a scenario; "" if there is no bound
	With     []string // this parameter may be set only together with one of these parameters
	Needs    string   // a parameter that must also be set if this one is
	Unless   string   // an alternative parameter; if the alternative is set, Default does not apply
	Worse    Worse    // the direction in which a profile scales the value; "" if it is not scaled
	Never    bool     // the Duration may also be "never", which is stored under the name without _ns
	Doc      string
}

// Where is the set of selectors that a kind of fault accepts.
type Where string

// These are the values of [Where].
const (
	OnNodes Where = "on"      // on: SELECTOR
	Links   Where = "from,to" // from: SELECTOR, to: SELECTOR
	Cut     Where = "cut"     // from/to, or split: "n1 | n2,n3"
)

// A Kind describes a fault that a scenario can name: its parameters and documentation. Package faults has the
// implementation, in one table row for each Kind.
type Kind struct {
	Name      string
	Doc       string
	Providers []string // values of `provider`, in order of preference
	Mechanism string   // how it is implemented; for the docs
	Probe     string   // how it is verified, independently of the mechanism; for the docs
	Met       string   // the condition under which the fault affects the target, if any; for the docs
	Asks      string   // path that the admin socket must serve, if the target injects the fault itself
	Instead   string   // closest alternative for targets that do not serve Asks
	Emulated  bool     // targets that do not serve Asks get the fault from another provider
	Where     Where
	Params    []Param
	Instant   bool     // needs no `for`
	OneOf     []string // parameters of which exactly one is required
	AnyOf     []string // parameters of which at least one is required
}

// Kinds lists all faults, one file per family. The parser, the schema, the docs and doctor are derived from it.
var Kinds = withAddressParam(withTraceOptions(slices.Concat(
	withPacketFilterParams(netKinds, "tcp", "udp"), withPacketFilterParams(netTCPKinds, "tcp"),
	cpuKinds, diskKinds, memoryKinds, processKinds, clockKinds, serverKinds, neighbourKinds,
	dnsKinds,
)))

// KindNamed returns the kind called name.
func KindNamed(name string) (Kind, bool) {
	for _, k := range Kinds {
		if k.Name == name {
			return k, true
		}
	}
	return Kind{}, false
}

// Providers maps each kind to the values of `provider`, in order of preference, so that scenarios can be validated on
// any OS. A test in package faults compares them with the implementations.
var Providers = func() map[string][]string {
	all := map[string][]string{}
	for _, k := range Kinds {
		all[k.Name] = k.Providers
	}
	return all
}()

package plan

import (
	"slices"
	"time"
)

// A Fix is one entry of timeline.fixes: a mitigation that an operator would apply while the system is slow.
type Fix struct {
	ID     string            `json:"id"` // fix1, fix2, ... in the order of the scenario file
	Kind   string            `json:"kind"`
	At     time.Duration     `json:"at_ns"`
	On     string            `json:"on,omitempty"`    // node selector; resolved when the fix is applied
	Fault  string            `json:"fault,omitempty"` // id of the fault that the fix changes: f1, f2, ...
	Params Params            `json:"params"`
	Config map[string]string `json:"config,omitempty"` // target-specific settings
	Line   int               `json:"line"`             // line in the scenario file

	// For is the minimum length of the period over which an expectation "during" this action is measured.
	For      time.Duration `json:"for_ns,omitempty"`
	Commands *Commands     `json:"commands,omitempty"`
	// When is the event at which an action starts. If it is set, At is the time at which the trigger is armed.
	When *Trigger `json:"when,omitempty"`

	Name string `json:"name,omitempty"` // the user's name for an action, which may be used in place of ID
}

// A FixKind describes a kind of fix that a scenario can name. Most kinds are implemented in package faults; the others
// are implemented by the fault scheduler (package nemesis) or by the load generator.
type FixKind struct {
	Name            string
	Doc             string
	Mechanism       string    // how the fix is implemented; shown in the docs
	Probe           string    // how the fix is verified; shown in the docs
	Example         string    // example parameters; shown in the docs
	Effect          FixEffect // the effect of the fix on an active fault
	Replaces        string    // the kind of fault, if any, that must be healed on the nodes before the fix
	SideEffects     Effects   // what an action has in common with faults
	DefaultSelector string    // default node selector; "" if the fix takes no nodes
	Config          bool      // whether the fix accepts target settings
	AdminPath       string    // URL path that the target's admin socket must serve for this fix
	Params          []Param
	AnyOf           []string // parameters of which at least one is required
}

// A FixEffect is the effect of a fix on an active fault.
type FixEffect string

// These are the values of [FixEffect].
const (
	ChangesNoFault   FixEffect = ""      // the fix changes no fault
	EndsFault        FixEffect = "ends"  // the fix heals a fault of any kind
	RaisesFaultLimit FixEffect = "limit" // the fix raises a fault's limit; see [LimitParamOf]
)

// FixKinds lists all kinds of fixes. The parser, the schema and the docs are derived from this list.
var FixKinds = slices.Concat(mitigationKinds[:2], ActionKinds, mitigationKinds[2:])

// mitigationKinds are the kinds of fixes that cannot also be used as actions.
var mitigationKinds = []FixKind{
	{
		Name:      "limit.raise",
		Doc:       "raise the limit that an active fault sets on CPU, bandwidth, disk throughput, IOPS or memory",
		Mechanism: "the active fault is updated to the new value",
		Probe: "brownout measures that the old limit can now be exceeded, or reads the new limit back from the " +
			"kernel",
		Example: "{fault: f1, to: 200%}", Effect: RaisesFaultLimit, Params: []Param{
			{
				Name: "to", Type: Limit, Required: true,
				Doc: "the new limit, in the same unit as the fault's limit, such as 200%, 100Mbit/s, 50MiB/s, " +
					"5k or 512MiB",
			},
		},
	},
	{
		Name: "fault.heal", Doc: "end a fault early, as an operator would by repairing a link or replacing a disk",
		Mechanism: "the fault is healed as at its planned end",
		Probe:     "brownout measures that the fault's effect is gone",
		Example:   "{fault: f1}", Effect: EndsFault,
	},
	{
		Name: "codec.set", AdminPath: "/codec", Replaces: "codec.switch",
		Doc:       "change the format in which kvserver encodes log entries, without a restart",
		Mechanism: "codec.switch faults on these nodes are healed, and the target uses the codec for new log entries",
		Probe:     "brownout asks each node which format it uses",
		Example:   "{codec: binary}", DefaultSelector: "all", Params: []Param{
			{
				Name: "codec", Type: Word, Required: true,
				Words: []string{"binary", "protobuf", "json", "xml", "gob", "msgpack", "avro"},
				Doc:   "the format of new log entries. The nodes can read entries in all of these formats",
			},
		},
	},
	{
		Name: "collector.set", AdminPath: "/collector",
		Doc:       "change the settings of kvserver's garbage collector (GC), without a restart",
		Mechanism: "the target sets GOGC and GOMEMLIMIT of its own runtime",
		Probe:     "brownout asks each node's runtime for its settings",
		Example:   "{on: leader, gogc: 400}", DefaultSelector: "all", Params: []Param{gogcParam, goMemLimitParam},
		AnyOf: []string{"gogc", "memory"},
	},
	{
		Name: "load.thin", Doc: "reduce the clients' load for the rest of the run",
		Mechanism: "the load generator sends at a lower rate; in a closed loop, some clients stop",
		Probe:     "brownout measures the rate of requests after the fix",
		Example:   "{to: 50%}", Params: []Param{
			{
				Name: "to", Type: Percent, Required: true, Min: "1%", Max: "99%",
				Doc: "the percentage of the scenario's load that the clients still send",
			},
		},
	},
}

// These parameters set GOGC and GOMEMLIMIT of a Go program's garbage collector.
var (
	gogcParam = Param{
		Name: "gogc", Type: Count, Unit: "%", Min: "1", Max: "10k",
		Doc: "the value of GOGC for kvserver, which is the percentage by which the heap may grow before the next " +
			"GC cycle starts",
	}
	goMemLimitParam = Param{
		Name: "memory", Type: ByteSize, Min: "1MiB", Max: "64TiB",
		Doc: "the value of GOMEMLIMIT for kvserver, which is the memory use above which the GC runs more often",
	}
)

// LookupFixKind returns the kind of fix called name.
func LookupFixKind(name string) (FixKind, bool) {
	i := slices.IndexFunc(FixKinds, func(k FixKind) bool { return k.Name == name })
	if i < 0 {
		return FixKind{}, false
	}
	return FixKinds[i], true
}

// limitParamByFaultKind maps each kind of fault whose limit a fix can raise to the parameter that holds the limit.
var limitParamByFaultKind = map[string]string{
	"cpu.quota": "percent", "net.rate": "limit", "disk.rate": "limit",
	"disk.iops": "limit", "memory.limit": "limit",
}

// LimitParamOf returns the parameter that holds the limit of a kind of fault, and whether the kind has one.
func LimitParamOf(kind string) (Param, bool) {
	k, _ := LookupKind(kind)
	i := slices.IndexFunc(k.Params, func(p Param) bool { return p.Name == limitParamByFaultKind[kind] })
	if i < 0 {
		return Param{}, false
	}
	return k.Params[i], true
}

// LimitFaultKinds returns the names of the fault kinds that set a limit, in the order of [Kinds].
func LimitFaultKinds() (names []string) {
	for _, k := range Kinds {
		if _, ok := limitParamByFaultKind[k.Name]; ok {
			names = append(names, k.Name)
		}
	}
	return names
}

// A Thin is the load shedding that a load.thin fix requests: the offered load is reduced from the time At onwards.
type Thin struct {
	At time.Duration `json:"at_ns"`
	To float64       `json:"to"` // the fraction of the load that remains, 0..1
}

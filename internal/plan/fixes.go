package plan

import (
	"slices"
	"strings"
	"time"
)

// A Fix is one entry of the timeline's fixes: what an operator would do while the
// system is slow.
type Fix struct {
	ID     string            `json:"id"` // fix1, fix2, ... in the file's order
	Kind   string            `json:"kind"`
	At     time.Duration     `json:"at_ns"`
	On     string            `json:"on,omitempty"`    // selector; resolved when the fix is applied
	Fault  string            `json:"fault,omitempty"` // that it changes: f1, f2, ...
	Params Params            `json:"params"`
	Config map[string]string `json:"config,omitempty"` // settings of the target, in its own words
	Line   int               `json:"line"`             // in the scenario file
}

// A FixKind is a fix that a scenario can name. Package faults has what applies it, but
// for those that the nemesis and the load generator apply themselves.
type FixKind struct {
	Name      string
	Doc       string
	Mechanism string // how it is done; for the docs
	Probe     string // how it is seen whether it took hold; for the docs
	Example   string // its words; for the docs
	Changes   Change // the fault that it needs
	On        string // the nodes that are meant if none are named; "" if it is for no nodes
	Config    bool   // takes settings of the target
	Asks      string // request that the target's nodes must serve on their admin socket
	Params    []Param
	AnyOf     []string // of its words at least one is to be given
}

// A Change says what a fix does to a fault in force.
type Change string

// Changes.
const (
	NoFault    Change = ""      // it leaves all of them alone
	EndsFault  Change = "ends"  // one of any kind
	LimitFault Change = "limit" // one that is a limit, see [LimitOf], gets another value
)

// FixKinds is the vocabulary of fixes. Parser, schema and docs are loops over it.
var FixKinds = []FixKind{
	{
		Name: "limit.raise", Doc: "give a limit more: CPU quota, bandwidth, bytes or operations of a disk, memory",
		Mechanism: "the mechanism of the fault gets the new value while it is in force",
		Probe:     "the fault's own probe, which must get more than the old limit allowed, or the new limit read back from the kernel",
		Example:   "{fault: f1, to: 200%}", Changes: LimitFault, Params: []Param{
			{Name: "to", Type: Limit, Required: true, Doc: "the new value, written as the fault has it: 200%, 100Mbit/s, 50MiB/s, 5k, 512MiB"},
		},
	},
	{
		Name: "fault.heal", Doc: "end a fault before its time: move the noisy neighbour away, repair the link, replace the disk",
		Mechanism: "the fault is healed as at its end",
		Probe:     "the fault's own probe, which must see it gone",
		Example:   "{fault: f1}", Changes: EndsFault,
	},
	{
		Name: "leader.move", Asks: "/transfer", Doc: "hand the leadership from a node to another, of each shard that it leads",
		Mechanism: "the target's own transfer of leadership",
		Probe:     "what all nodes say of who leads afterwards",
		Example:   "{on: leader, to: n2}", On: "leader", Params: []Param{
			{Name: "to", Type: Selector, Doc: "the new leader; if absent, the follower with the most complete log"},
		},
	},
	{
		Name: "node.restart", Asks: "/collector", Doc: "restart nodes with other settings, one after the other and leaders last, after they have handed over",
		Mechanism: "SIGTERM, and a start with the same data and the new settings, which the node keeps until the end of the run",
		Probe:     "the settings that each node tells when it is ready again",
		Example:   "{on: all, config: {lock: lockfree-read}}", On: "all", Config: true, Params: []Param{gogc, memory},
		AnyOf: []string{"config", "gogc", "memory"},
	},
	{
		Name: "codec.set", Asks: "/codec", Doc: "have nodes encode log entries with another codec, without a restart",
		Mechanism: "faults codec.switch on these nodes are healed, and from the next log entry on the target encodes with the codec",
		Probe:     "the codec that each node tells",
		Example:   "{codec: binary}", On: "all", Params: []Param{
			{Name: "codec", Type: Word, Required: true, Words: []string{"binary", "protobuf", "json", "xml", "gob", "msgpack", "avro"}, Doc: "codec of new entries; the nodes can read all of them"},
		},
	},
	{
		Name: "collector.set", Asks: "/collector", Doc: "give the garbage collector of nodes other settings, without a restart",
		Mechanism: "the target sets GOGC and GOMEMLIMIT of its own runtime",
		Probe:     "the settings that each node's runtime tells",
		Example:   "{on: leader, gogc: 400}", On: "all", Params: []Param{gogc, memory}, AnyOf: []string{"gogc", "memory"},
	},
	{
		Name: "load.thin", Doc: "offer less load from then on",
		Mechanism: "the load generator sends at a lower rate; in a closed loop, some clients stop",
		Probe:     "the operations that were due afterwards, by the history",
		Example:   "{to: 50%}", Params: []Param{
			{Name: "to", Type: Percent, Required: true, Min: "1%", Max: "99%", Doc: "share of the scenario's load that is left"},
		},
	},
}

// Settings of a Go program's collector.
var (
	gogc   = Param{Name: "gogc", Type: Count, Min: "1", Max: "10k", Doc: "GOGC: the percentage by which the heap may grow before the next collection"}
	memory = Param{Name: "memory", Type: ByteSize, Min: "1MiB", Max: "64TiB", Doc: "GOMEMLIMIT: the memory above which the collector runs more often"}
)

// FixNamed returns the kind of fix called name.
func FixNamed(name string) (FixKind, bool) {
	i := slices.IndexFunc(FixKinds, func(k FixKind) bool { return k.Name == name })
	if i < 0 {
		return FixKind{}, false
	}
	return FixKinds[i], true
}

// limits are the parameters of faults that a fix can raise.
var limits = map[string]string{"cpu.quota": "percent", "net.rate": "limit", "disk.rate": "limit", "disk.iops": "limit", "memory.limit": "limit"}

// LimitOf returns the parameter of a kind of fault that is its limit; false if it is none.
func LimitOf(kind string) (Param, bool) {
	k, _ := KindNamed(kind)
	i := slices.IndexFunc(k.Params, func(p Param) bool { return p.Name == limits[kind] })
	if i < 0 {
		return Param{}, false
	}
	return k.Params[i], true
}

// Limits are the kinds of faults that are limits, in their order.
func Limits() (names []string) {
	for _, k := range Kinds {
		if _, ok := limits[k.Name]; ok {
			names = append(names, k.Name)
		}
	}
	return names
}

// Thin says which share of a load is offered from a time on.
type Thin struct {
	At time.Duration `json:"at_ns"`
	To float64       `json:"to"` // 0..1 of the whole load
}

// FixesMarkdown is the table of all fixes, for docs/reference/scenario.md.
func FixesMarkdown() string {
	var b strings.Builder
	b.WriteString("| fix | does | seen by |\n|---|---|---|\n")
	for _, k := range FixKinds {
		b.WriteString("| `" + k.Name + ": " + k.Example + "` | " + k.Doc + " | " + k.Probe + " |\n")
	}
	b.WriteString("\n| word | of | means |\n|---|---|---|\n")
	b.WriteString("| `fault` | `limit.raise`, `fault.heal` | the fault's number in the file, as `f1`; it must be in force then |\n")
	b.WriteString("| `on` | " + strings.Join(fixesWith(func(k FixKind) bool { return k.On != "" }), ", ") + " | nodes, as for faults |\n")
	b.WriteString("| `config` | `node.restart` | settings of the target as in `target.config`, but for `log` and `shards` |\n")
	seen := map[string]bool{}
	for _, k := range FixKinds {
		for _, p := range k.Params {
			if seen[p.Name+p.Doc] {
				continue
			}
			seen[p.Name+p.Doc] = true
			of := fixesWith(func(k FixKind) bool {
				return slices.ContainsFunc(k.Params, func(o Param) bool { return o.Name == p.Name && o.Doc == p.Doc })
			})
			b.WriteString("| `" + p.Name + "` | " + strings.Join(of, ", ") + " | " + p.Doc + " |\n")
		}
	}
	return b.String()
}

func fixesWith(has func(FixKind) bool) (names []string) {
	for _, k := range FixKinds {
		if has(k) {
			names = append(names, "`"+k.Name+"`")
		}
	}
	return names
}

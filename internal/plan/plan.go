// Package plan is a scenario resolved with a seed: what shall happen, and when.
//
// The types are plain JSON without behaviour. Same scenario, seed and version
// give the same bytes; nothing in here depends on the host.
package plan

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// Schema is the version of plan.json.
const Schema = "brownout.plan/1"

// A Plan is everything that a run will do. Times count from the run's zero,
// which is the start of the warm-up, unless a field says otherwise.
type Plan struct {
	Schema      string        `json:"schema"`
	Scenario    string        `json:"scenario"`
	Description string        `json:"description,omitempty"`
	Tags        []string      `json:"tags,omitempty"`
	File        string        `json:"file"`          // as the user named it; "builtin:NAME" for embedded ones
	SHA256      string        `json:"scenario_hash"` // of the scenario file's bytes after --set
	Seed        uint64        `json:"seed"`
	Version     string        `json:"version"` // of brownout
	Target      Target        `json:"target"`
	Network     Network       `json:"network"`
	Load        Load          `json:"load"`
	Phases      []Phase       `json:"phases"` // warmup, baseline, fault, fixed, recovery, in order, without gaps
	Faults      []Fault       `json:"faults"`
	Fixes       []Fix         `json:"fixes,omitempty"`
	Expect      []Expectation `json:"expect"`
	Ops         Ops           `json:"ops"`
}

// Target is what runs on the nodes.
type Target struct {
	Kind   string            `json:"kind"` // kvserver
	Nodes  int               `json:"nodes"`
	Config map[string]string `json:"config,omitempty"` // the target's own words: log, reads, ...

	// Downstream are the settings by which nodes write through to a cache, which
	// has a box beside them; nil: there is none.
	Downstream map[string]string `json:"downstream,omitzero"`

	Program *Program `json:"program,omitempty"` // of kind exec

	Disk string `json:"disk,omitempty"` // [DiskSlowFS] or [DiskPlain]; "" leaves the choice to the run

	// Groups are the node groups in start order; Nodes is then the number of serving nodes. See [Target.NodeGroups].
	Groups []Group `json:"groups,omitempty"`
}

// A Group is a set of nodes that run the same program; see cluster.Group.
type Group struct {
	Name     string            `json:"name"`
	Count    int               `json:"count"`
	Program  *Program          `json:"program,omitempty"`  // replaces the target's kind and program
	Config   map[string]string `json:"config,omitempty"`   // overrides settings of the target
	Serves   bool              `json:"serves"`             // clients, quorum selectors and replica checks count its nodes
	Hostname string            `json:"hostname,omitempty"` // name of its only node; "" for n1, n2, ...
}

// Names of the groups that a target's Nodes and Downstream are shorthand for.
const StoreGroup, CacheGroup = "store", "cache"

// NodeGroups returns the target's groups with the shorthands resolved.
func (t Target) NodeGroups() []Group {
	groups := slices.Clone(t.Groups)
	if len(groups) == 0 {
		groups = []Group{{Name: StoreGroup, Count: t.Nodes, Serves: true}}
	}
	if t.Downstream != nil {
		groups = append(groups, Group{Name: CacheGroup, Count: 1, Hostname: CacheGroup})
	}
	return groups
}

// HurtsDisks reports whether a fault is one of disks.
func (p *Plan) HurtsDisks() bool {
	return slices.ContainsFunc(p.Faults, func(f Fault) bool { return strings.HasPrefix(f.Kind, "disk.") || f.Kind == "power.loss" })
}

// What the nodes' data lie on.
const (
	DiskSlowFS = "slowfs" // brownout's file system, which most faults of disks need
	DiskPlain  = "plain"  // the host's as it is
)

// A Program is any program as a scenario describes it. Its command, environment and files hold
// placeholders, see docs/guides/your-own-system.md; its paths count from the scenario's folder.
type Program struct {
	Command []string          `json:"command"`
	Env     map[string]string `json:"env,omitempty"`
	Files   map[string]string `json:"files,omitempty"` // contents, by path in the node's box
	Port    int               `json:"port"`            // where it listens for clients
	Client  []string          `json:"client"`          // a protocol that brownout speaks, or a command of the user's
	Ready   Question          `json:"ready,omitzero"`  // how a node is asked whether it is ready; by default, whether it accepts clients
	Leader  Question          `json:"leader,omitzero"` // how a node is asked who leads; by default, as its protocol has it
	Show    []string          `json:"show,omitempty"`  // further files and folders of the host that it needs
	Image   string            `json:"image,omitempty"` // folder of a container image's root that stands in for the host's programs

	// Guarantees are those that the scenario declares: consistency, durability.
	Guarantees map[string]string `json:"guarantees,omitempty"`
}

// A Question is asked of a node: by HTTP, or by a command in its box.
type Question struct {
	HTTP    string   `json:"http,omitempty"`  // :PORT/PATH
	Field   string   `json:"field,omitempty"` // of the JSON answer, as in status.leader; "" for all of it
	Command []string `json:"command,omitempty"`
}

// Asked reports whether there is a question.
func (q Question) Asked() bool { return q.HTTP != "" || q.Command != nil }

// Shards is how many Raft groups the target has: 1 unless its configuration says more.
func (t Target) Shards() int {
	n, err := strconv.Atoi(t.Config["shards"])
	if err != nil || n < 1 {
		return 1
	}
	return n
}

// Load is the operation stream and how it is offered.
type Load struct {
	Kind      string        `json:"kind,omitempty"` // workload's name; empty means kv
	Keys      int           `json:"keys"`
	Dist      string        `json:"dist"` // uniform, zipf, sequential
	Zipf      float64       `json:"zipf,omitempty"`
	ValueSize int           `json:"value_bytes"`
	Mix       []Share       `json:"mix"` // sums to 1
	Closed    bool          `json:"closed,omitempty"`
	Rate      float64       `json:"rate_per_s,omitempty"`  // open loop, absolute
	OfMax     float64       `json:"rate_of_max,omitempty"` // open loop, share of the calibrated maximum, 0..1
	Clients   int           `json:"clients"`               // connections (open loop) or concurrent callers (closed loop)
	Endpoints string        `json:"endpoints"`             // leader, any, nearest, or a node's name
	Timeout   time.Duration `json:"timeout_ns"`            // of one operation, from its call
	Retries   int           `json:"retries,omitempty"`     // of one that did not succeed
	Backoff   time.Duration `json:"backoff_ns,omitempty"`  // before the first of them; doubles with each further one
	Thin      []Thin        `json:"thin,omitempty"`        // by fixes, in order
	Turns     *Turns        `json:"turns,omitempty"`       // with another load on this host; nil: it is offered all the time

	// Compression is the ratio by which a value's padding compresses, 1 for none. Plans without it pad
	// with one repeated character.
	Compression float64 `json:"value_compression,omitempty"`
}

// Share is one kind of operation and its probability.
type Share struct {
	Kind string  `json:"kind"` // put, get, cas, append, delete
	P    float64 `json:"p"`
}

// Phase is an interval of the run.
type Phase struct {
	Name  string        `json:"name"` // warmup, baseline, fault, fixed, recovery
	Start time.Duration `json:"start_ns"`
	End   time.Duration `json:"end_ns"`
}

// Fault is one entry of the timeline.
type Fault struct {
	ID       string        `json:"id"` // f1, f2, ... in the file's order
	Kind     string        `json:"kind"`
	Start    time.Duration `json:"start_ns"`
	End      time.Duration `json:"end_ns"`
	On       string        `json:"on,omitempty"` // selector; resolved when the fault fires
	From     string        `json:"from,omitempty"`
	To       string        `json:"to,omitempty"`
	Split    string        `json:"split,omitempty"` // "n1 | n2,n3"
	Plane    string        `json:"plane,omitempty"` // peer, client, both
	Follow   string        `json:"follow,omitempty"`
	Provider string        `json:"provider,omitempty"` // pins one; empty means chosen by probing
	Profile  *Profile      `json:"profile,omitempty"`  // nil: the full dose all the time
	Params   Params        `json:"params"`
	Line     int           `json:"line"` // in the scenario file
}

// Expectation is one sentence of expect, kept as text; package expect parses it.
type Expectation struct {
	Text string `json:"text"`
	Line int    `json:"line"`
	Col  int    `json:"col"`
}

// Ops describes the operation stream. The stream is a pure function of Load
// and Seed, without end; Rows is its beginning, SHA256 covers the first Hashed
// operations (one JSON row a line), so that two plans can be compared.
type Ops struct {
	Unit   string `json:"unit"` // "ns", or "gaps": due times in units of the mean gap, where the rate comes from calibration
	Hashed int    `json:"hashed"`
	SHA256 string `json:"sha256"`
	Rows   []Row  `json:"rows"`
}

// Row is one planned operation.
type Row struct {
	Op    int64   `json:"op"`
	Due   float64 `json:"due"` // in Ops.Unit; 0 for a closed loop
	Kind  string  `json:"kind"`
	Key   string  `json:"key"`
	Value string  `json:"value,omitempty"` // of put, append and delete (its tombstone), and cas's new value
	Data  string  `json:"data,omitempty"`  // JSON payload of an operation that is not key-value
}

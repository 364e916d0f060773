// Package plan defines a scenario resolved with a seed: what a run will do, and when. The types are plain JSON. The
// same scenario, seed and version give the same bytes on any host.
package plan

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/internal/selector"
)

// Schema is the version of plan.json.
const Schema = "brownout.plan/1"

// A Plan is everything that a run will do. Times are relative to the start of the warm-up unless noted.
type Plan struct {
	Schema      string   `json:"schema"`
	Scenario    string   `json:"scenario"`
	Description string   `json:"description,omitempty"`
	Tags        []string `json:"tags,omitempty"`
	// the scenario's path as the user gave it; "builtin:NAME" for embedded scenarios
	File    string        `json:"file"`
	SHA256  string        `json:"scenario_hash"` // hash of the scenario file after --set
	Seed    uint64        `json:"seed"`
	Version string        `json:"version"` // brownout's version
	Target  Target        `json:"target"`
	Network Network       `json:"network"`
	Load    Load          `json:"load"`
	Phases  []Phase       `json:"phases"` // warmup, baseline, fault, fixed, recovery, in order, without gaps
	Faults  []Fault       `json:"faults"`
	Actions []Action      `json:"actions,omitempty"`
	Fixes   []Fix         `json:"fixes,omitempty"`
	Repeat  *Repeat       `json:"repeat,omitempty"`
	WhatIf  *WhatIf       `json:"whatif,omitempty"`
	Search  *Search       `json:"search,omitempty"`
	Expect  []Expectation `json:"expect"`
	Checks  []Check       `json:"checks,omitempty"`
	Ops     Ops           `json:"ops"`
}

// Target describes the system under test.
type Target struct {
	Kind   string            `json:"kind"` // name of the target, such as kvserver
	Nodes  int               `json:"nodes"`
	Config map[string]string `json:"config,omitempty"` // target-specific settings: log, reads, ...

	// Downstream holds the settings for write-through to a cache node; nil means no cache.
	Downstream map[string]string `json:"downstream,omitzero"`

	Program *Program `json:"program,omitempty"` // only for kind exec

	Disk string `json:"disk,omitempty"` // [DiskSlowFS] or [DiskPlain]; "" leaves the choice to the run

	Warnings []string `json:"warnings,omitempty"` // parts of a compose file that do not take effect

	// Groups are the node groups in start order; Nodes is then the number of serving nodes. See [Target.NodeGroups].
	Groups []Group `json:"groups,omitempty"`

	Metrics *Scrape `json:"metrics,omitempty"` // Prometheus endpoint of the serving nodes

	Setup        []Step        `json:"setup,omitempty"`
	StartTimeout time.Duration `json:"start_timeout_ns,omitempty"` // for init, readiness and setup; 0 for the default

	Resources ResourceMap `json:"resources,omitempty"` // limits that nodes have from their start
	Placement string      `json:"placement,omitempty"` // [PlacementAuto], the default, or [PlacementOff]

	Auth    *Auth    `json:"auth,omitempty"`
	TLS     *TLS     `json:"tls,omitempty"`
	Restart *Restart `json:"restart,omitempty"` // the restart policy of groups that have none of their own, except jobs
	Slots   Slots    `json:"slots,omitempty"`   // the shards of a Redis Cluster that the scenario's commands set up
}

// A Step is a command that runs once, when all nodes are ready.
type Step struct {
	On      string   `json:"on,omitempty"` // selector; "" for the first serving node
	Command []string `json:"command"`
	Retry   bool     `json:"retry,omitempty"` // repeat it until it succeeds
}

// A Group is a set of nodes that run the same program; see cluster.Group.
type Group struct {
	Name     string            `json:"name"`
	Count    int               `json:"count"`
	Program  *Program          `json:"program,omitempty"`  // replaces the target's kind and program
	Config   map[string]string `json:"config,omitempty"`   // overrides settings of the target
	Serves   bool              `json:"serves"`             // clients, quorum selectors and replica checks count its nodes
	Hostname string            `json:"hostname,omitempty"` // NAME, or NAME-1, NAME-2, ...; "" for n1, n2, ...

	Metrics *Scrape  `json:"metrics,omitempty"` // see [Target.ScrapeOf]
	Set     string   `json:"set,omitempty"`     // its replica set, if the scenario declares one; see [Target.Layout]
	Restart *Restart `json:"restart,omitempty"` // overrides the target's restart policy

	// overrides the target's kind and settings; only for groups that do not serve
	Kind  string  `json:"kind,omitempty"`
	After []After `json:"after,omitempty"`
	Job   bool    `json:"job,omitempty"` // its nodes are ready when they have exited with 0
	// counted from the group's start, in addition to the target's timeout
	StartTimeout time.Duration `json:"start_timeout_ns,omitempty"`
}

// An After delays a group's start until all nodes of another group have reached a state.
type After struct {
	Group string `json:"group"`
	Until string `json:"until,omitempty"` // default [UntilReady]
}

// Values of [After.Until].
const (
	UntilStarted   = "started"
	UntilReady     = "ready"
	UntilCompleted = "completed" // the nodes of a job have exited with 0
)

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

// Of returns the kind, program and settings that the nodes of g run.
func (t Target) Of(g Group) Target {
	resolved := Target{Kind: t.Kind, Nodes: t.Nodes, Program: cmp.Or(g.Program, t.Program), Config: map[string]string{}}
	switch {
	case g.Kind != "" && g.Kind != t.Kind:
		resolved.Kind = g.Kind
		resolved.Program = g.Program
	case g.Program != nil && g.Program.Container == nil && t.Kind != ExecKind:
		resolved.Kind = ExecKind
	default:
		maps.Copy(resolved.Config, t.Config)
	}
	maps.Copy(resolved.Config, g.Config)
	if !g.Serves {
		resolved.Nodes = g.Count
	}
	return resolved
}

// ExecKind is the kind of target that runs a [Program].
const ExecKind = "exec"

// HurtsDisks reports whether the plan has a disk fault, a power loss, or resources that limit a disk.
func (p *Plan) HurtsDisks() bool {
	return p.Target.Resources.LimitsDisk() || slices.ContainsFunc(p.Faults, func(f Fault) bool {
		return strings.HasPrefix(f.Kind, "disk.") || f.Kind == "power.loss"
	})
}

// Values of [Target.Disk].
const (
	DiskSlowFS = "slowfs" // brownout's FUSE file system, which most disk faults need
	DiskPlain  = "plain"  // the host's file system
)

// A Program is the program of an exec target. Its command, environment and files may hold placeholders (see
// docs/targets/your-own-system.md). Relative paths are resolved against the scenario's directory.
type Program struct {
	Command []string          `json:"command"`
	Env     map[string]string `json:"env,omitempty"`
	Files   map[string]string `json:"files,omitempty"` // file contents by path in the sandbox
	Port    int               `json:"port"`            // TCP port for clients
	Client  []string          `json:"client"`          // a built-in protocol, or the command of a client program
	Ready   Question          `json:"ready,omitzero"`  // readiness probe; default: Port accepts connections
	Leader  Question          `json:"leader,omitzero"` // leader query; default: that of the protocol
	Show    []string          `json:"show,omitempty"`  // extra host files and directories to mount
	Image   string            `json:"image,omitempty"` // root directory of an unpacked container image

	// how many leaders its replica set has; "" infers that from Leader
	Leaders selector.Leadership `json:"leaders,omitempty"`

	Database string `json:"database,omitempty"` // the database that an SQL client uses; "" for the client's default

	// Guarantees holds the consistency and durability guarantees that the scenario declares.
	Guarantees map[string]string `json:"guarantees,omitempty"`

	Init     []string `json:"init,omitempty"`      // runs before Command whenever the node's disk is empty
	TmpBytes int64    `json:"tmp_bytes,omitempty"` // size of /tmp; 0 for the default
	ShmBytes int64    `json:"shm_bytes,omitempty"` // size of /dev/shm

	// Container is set for a service of a compose file. Command and Env then have no placeholders.
	Container *Container `json:"container,omitempty"`
}

// A Question is a query that determines whether a node is ready or which node is the leader. At most one of HTTP,
// Command, TCP, Log and Node is set.
type Question struct {
	HTTP string `json:"http,omitempty"` // the endpoint to query, as :PORT/PATH
	// path in the JSON response, such as status.leader; "" for the whole response
	Field   string   `json:"field,omitempty"`
	Command []string `json:"command,omitempty"`
	Match   string   `json:"match,omitempty"` // regular expression for the response; its first group is the answer
	TCP     int      `json:"tcp,omitempty"`   // for readiness: a port that must accept connections
	Log     string   `json:"log,omitempty"`   // for readiness: a regular expression for a line of the process's output
	Node    string   `json:"node,omitempty"`  // for the leader: the nodes or groups that are fixed primaries

	Timeout time.Duration `json:"timeout_ns,omitempty"` // the timeout of one run of Command; 0 for the default
	// the time between two runs; 0 adapts it to the duration of a run
	Interval time.Duration `json:"interval_ns,omitempty"`

	Health *HealthSchedule `json:"health,omitempty"` // set if Command is a container's health check; nil in older plans
}

// Asked reports whether q defines a query, that is, whether HTTP, Command, TCP, Log or Node is set.
func (q Question) Asked() bool {
	return q.HTTP != "" || q.Command != nil || q.TCP != 0 || q.Log != "" || q.Node != ""
}

// Shards returns the number of shards. It is the length of Slots if that is set, or else the setting shards, or else 1.
func (t Target) Shards() int {
	if len(t.Slots) > 0 {
		return len(t.Slots)
	}
	n, err := strconv.Atoi(t.Config["shards"])
	if err != nil || n < 1 {
		return 1
	}
	return n
}

// Load describes the stream of operations and how it is sent to the target.
type Load struct {
	Kind      string  `json:"kind,omitempty"` // workload's name; empty means kv
	Keys      int     `json:"keys"`
	Dist      string  `json:"dist"` // uniform, zipf, sequential, hot
	Zipf      float64 `json:"zipf,omitempty"`
	ValueSize int     `json:"value_bytes"`
	Mix       []Share `json:"mix"` // the probability of each kind of operation; the probabilities sum to 1
	Closed    bool    `json:"closed,omitempty"`
	Rate      float64 `json:"rate_per_s,omitempty"` // the absolute rate of an open loop
	// the rate of an open loop as a fraction of the calibrated maximum, 0..1
	OfMax     float64       `json:"rate_of_max,omitempty"`
	Clients   int           `json:"clients"`              // connections (open loop) or concurrent callers (closed loop)
	Endpoints string        `json:"endpoints"`            // leader, any, round_robin, nearest, or a node's name
	Timeout   time.Duration `json:"timeout_ns"`           // timeout of one operation, from its call
	Retries   int           `json:"retries,omitempty"`    // retries of a failed operation
	Backoff   time.Duration `json:"backoff_ns,omitempty"` // delay before the first retry; doubles after each
	Thin      []Thin        `json:"thin,omitempty"`       // load reductions by fixes, in order
	Turns     *Turns        `json:"turns,omitempty"`      // time slices shared with another load; nil for a continuous load

	// MaxClients is the size to which an open loop's pool grows when all clients are busy; 0 for a fixed pool.
	MaxClients int `json:"max_clients,omitempty"`

	Preload     bool    `json:"preload,omitempty"`      // write every key before the warm-up
	Jitter      float64 `json:"jitter,omitempty"`       // share by which each backoff varies, up or down
	RetryBudget float64 `json:"retry_budget,omitempty"` // retries allowed for each operation; 0 for no limit

	// Keepalive is the TCP keepalive interval of the built-in clients: 0 for the default, negative for none.
	Keepalive time.Duration `json:"keepalive_ns,omitempty"`

	// Tool replaces the built-in load generator. Only Kind, Mix, Closed, Timeout and Turns apply to it.
	Tool *Tool `json:"tool,omitempty"`

	HTTP *HTTPLoad `json:"http,omitempty"` // set if Kind is [HTTPKind]

	// Compression is the ratio by which a value's padding compresses, 1 for none. Plans without it pad
	// with one repeated character.
	Compression float64 `json:"value_compression,omitempty"`

	Hot     float64     `json:"hot,omitempty"`     // the share of operations that go to [HotKey] under [HotDist], 0..1
	Entries []LoadEntry `json:"entries,omitempty"` // timeline.load, in the order of their starts

	// the settings specific to the workload, with defaults filled in
	Settings map[string]string `json:"settings,omitempty"`
}

// PoolSize returns the maximum number of clients that the load can have.
func (l Load) PoolSize() int { return max(l.Clients, l.MaxClients) }

// These values of [Load.Endpoints] spread a load over all nodes.
const (
	RouteAny        = "any"         // each client has a node of its own
	RouteRoundRobin = "round_robin" // each request goes to the next node
)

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
	Split    string        `json:"split,omitempty"` // the groups of a partition, such as "n1 | n2,n3"
	Plane    string        `json:"plane,omitempty"` // the affected traffic: peer, client or both
	Follow   string        `json:"follow,omitempty"`
	Provider string        `json:"provider,omitempty"` // pinned provider; empty means chosen by probing
	Profile  *Profile      `json:"profile,omitempty"`  // intensity over time; nil for constant
	Params   Params        `json:"params"`
	Line     int           `json:"line"`           // the line in the scenario file
	When     *Trigger      `json:"when,omitempty"` // the event that triggers the fault; nil if it is injected at Start
}

// Expectation is one entry of expect, as text; package expect parses it.
type Expectation struct {
	Text string `json:"text"`
	Line int    `json:"line"`
	Col  int    `json:"col"`
}

// Ops describes the operation stream, which is endless and is a pure function of Load and Seed. Rows holds the first
// operations. SHA256 covers the first Hashed operations (one JSON row per line), so that two plans can be compared.
type Ops struct {
	// the unit of due times: "ns", or "gaps" (mean gaps between operations) if calibration sets the rate
	Unit   string `json:"unit"`
	Hashed int    `json:"hashed"`
	SHA256 string `json:"sha256"`
	Rows   []Row  `json:"rows"`
}

// Row is one planned operation.
type Row struct {
	Op   int64   `json:"op"`
	Due  float64 `json:"due"` // the scheduled send time in Ops.Unit; 0 for a closed loop
	Kind string  `json:"kind"`
	Key  string  `json:"key"`
	// the value of a put or append, the new value of a cas, or a delete's tombstone
	Value string `json:"value,omitempty"`
	Data  string `json:"data,omitempty"` // JSON payload of an operation that is not key-value
}

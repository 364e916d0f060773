// Package plan defines a plan: a scenario in which all random choices have been made with a seed, and which states what
// a run will do and when. The types are plain data that encode as JSON. The same scenario, seed and version give the
// same bytes on any host.
package plan

import (
	"cmp"
	"maps"
	"path/filepath"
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
	// File is the scenario's path as the user gave it, or "builtin:NAME" for an embedded scenario.
	File    string        `json:"file"`
	SHA256  string        `json:"scenario_hash"` // hash of the scenario file with the --set overrides applied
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
	// WorkDir is where the load tool and the checks outside nodes run. It may be relative to the directory of File.
	WorkDir string `json:"workdir,omitempty"`
	Ops     Ops    `json:"ops"`

	// ComparedFaults are faults of the runs that this one is compared with. They are not injected, but the nodes get the
	// disk and the CPUs that they need.
	ComparedFaults []Fault `json:"compared_faults,omitempty"`

	// NeedsFailover is set if the run proves nothing unless an outage of the leader ends in a failover. The store must
	// then also serve while one follower is away.
	NeedsFailover bool `json:"needs_failover,omitempty"`
	// ToleratesFollowerLoss makes only that second claim.
	ToleratesFollowerLoss bool `json:"tolerates_follower_loss,omitempty"`

	// WithinGuarantees is set if an anomaly that the store's guarantees permit is shown, but is no violation.
	WithinGuarantees bool `json:"within_guarantees,omitempty"`

	// RecordCalls makes the run watch every TCP port of every node, and list the calls that it sees in its result.
	RecordCalls bool `json:"record_calls,omitempty"`

	// ActionCommands holds the scenario's target.actions, if actions can be requested while the cluster runs.
	ActionCommands map[string]*Commands `json:"action_commands,omitempty"`

	// Warnings names the fields of the scenario that have no effect, each with its file and line. It is not stored.
	Warnings []string `json:"-"`
}

// Target describes the system under test.
type Target struct {
	Kind   string            `json:"kind"` // name of the target, such as kvserver
	Nodes  int               `json:"nodes"`
	Config map[string]string `json:"config,omitempty"` // target-specific settings: log, reads, ...

	// Downstream holds the settings for write-through to a cache node; nil means no cache.
	Downstream map[string]string `json:"downstream,omitzero"`

	Program *Program `json:"program,omitempty"` // set only if Kind is [ExecKind]
	// Env holds the environment variables of a built-in store, with placeholders. A Program has its own.
	Env map[string]string `json:"env,omitempty"`

	Disk string `json:"disk,omitempty"` // such as [DiskSlowFS]; if "", brownout chooses at the start of the run

	Warnings []string `json:"warnings,omitempty"` // parts of a compose file that do not take effect

	// Groups are the node groups in start order. If Groups is set, Nodes is the number of nodes that serve clients. See
	// [Target.NodeGroups].
	Groups []Group `json:"groups,omitempty"`

	Metrics *Scrape `json:"metrics,omitempty"` // Prometheus endpoint of the serving nodes

	Setup []Step `json:"setup,omitempty"`
	// timeout for init, readiness and setup; 0 means the default
	StartTimeout time.Duration `json:"start_timeout_ns,omitempty"`

	Resources ResourceMap `json:"resources,omitempty"` // limits that nodes have from their start
	Placement string      `json:"placement,omitempty"` // [PlacementAuto], the default, or [PlacementOff]

	Auth *Auth `json:"auth,omitempty"`
	TLS  *TLS  `json:"tls,omitempty"`
	// Restart is the restart policy of the groups that have no policy of their own. It does not apply to jobs.
	Restart *Restart `json:"restart,omitempty"`
	Slots   Slots    `json:"slots,omitempty"` // the shards of a Redis Cluster that the scenario's commands set up
}

// ScenarioDir returns the directory of the scenario's file, which is the base of its relative paths.
func (p *Plan) ScenarioDir() string {
	if p.File == "" || strings.HasPrefix(p.File, "builtin:") {
		return "."
	}
	return filepath.Dir(p.File)
}

// CommandDir returns the working directory of the load tool, and of the checks outside nodes.
func (p *Plan) CommandDir() string {
	if filepath.IsAbs(p.WorkDir) {
		return p.WorkDir
	}
	return filepath.Join(p.ScenarioDir(), p.WorkDir)
}

// A Step is a command that runs once, when all nodes are ready.
type Step struct {
	On      string   `json:"on,omitempty"` // node selector; "" selects the first node that serves clients
	Command []string `json:"command"`
	Retry   bool     `json:"retry,omitempty"` // whether the command is repeated until it succeeds
}

// A Group is a set of nodes that run the same program; see cluster.Group.
type Group struct {
	Name    string            `json:"name"`
	Count   int               `json:"count"`
	Program *Program          `json:"program,omitempty"` // replaces the target's kind and program
	Config  map[string]string `json:"config,omitempty"`  // overrides settings of the target
	Env     map[string]string `json:"env,omitempty"`     // overrides variables of [Target.Env]
	// Serves is set if the group's nodes are replicas that serve clients. Only such nodes receive the load and count in
	// quorum selectors and replica checks.
	Serves bool `json:"serves"`
	// Hostname is the name of the group's only node, or the prefix of its nodes' names: NAME-1, NAME-2 and so on. If it
	// is "", the nodes are named n1, n2 and so on.
	Hostname string `json:"hostname,omitempty"`

	Metrics *Scrape `json:"metrics,omitempty"` // the nodes' Prometheus endpoint; see [Target.ScrapeOf]
	// the group's replica set, if the scenario declares one; see [Target.Layout]
	Set     string   `json:"set,omitempty"`
	Restart *Restart `json:"restart,omitempty"` // overrides the target's restart policy

	// Kind overrides the target's kind and settings. It is allowed only for groups that do not serve clients.
	Kind  string  `json:"kind,omitempty"`
	After []After `json:"after,omitempty"`
	Job   bool    `json:"job,omitempty"` // whether the nodes count as ready once they have exited with code 0
	// StartTimeout is counted from the group's start, and applies in addition to the target's timeout.
	StartTimeout time.Duration `json:"start_timeout_ns,omitempty"`
}

// An After is a start dependency: it delays a group's start until all nodes of another group have reached a state.
type After struct {
	Group string `json:"group"`
	Until string `json:"until,omitempty"` // the state to wait for; the default is [UntilReady]
}

// Values of [After.Until].
const (
	UntilStarted   = "started"
	UntilReady     = "ready"
	UntilCompleted = "completed" // the nodes of a job have exited with 0
	UntilLeader    = "leader"    // the nodes are ready, and have a leader
)

// StoreGroup and CacheGroup are the names of the implicit groups that [Target.Nodes] and [Target.Downstream] define.
const StoreGroup, CacheGroup = "store", "cache"

// NodeGroups returns the target's groups, including the implicit groups that Nodes and Downstream define.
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

// Of returns the target as it applies to the nodes of group g: the kind, program and settings that these nodes run.
func (t Target) Of(g Group) Target {
	resolved := Target{Kind: t.Kind, Nodes: t.Nodes, Program: cmp.Or(g.Program, t.Program), Config: map[string]string{}}
	env := map[string]string{}
	switch {
	case g.Kind != "" && g.Kind != t.Kind:
		resolved.Kind = g.Kind
		resolved.Program = g.Program
	case g.Program != nil && g.Program.Container == nil && t.Kind != ExecKind:
		resolved.Kind = ExecKind
	default:
		maps.Copy(resolved.Config, t.Config)
		if isCache := g.Name == CacheGroup && t.Downstream != nil; !isCache {
			maps.Copy(env, t.Env)
		}
	}
	maps.Copy(resolved.Config, g.Config)
	maps.Copy(env, g.Env)
	if len(env) > 0 {
		resolved.Env = env
	}

	resolved.Program = resolved.Program.withPositionEndpoint(t.ScrapeOf(g))
	if !g.Serves {
		resolved.Nodes = g.Count
	}
	return resolved
}

// ExecKind is the kind of target that runs a [Program].
const ExecKind = "exec"

// HurtsDisks reports whether the plan affects any node's disk, by a disk fault, a power loss, or a resource limit on a
// disk.
func (p *Plan) HurtsDisks() bool {
	return p.Target.Resources.LimitsDisk() || slices.ContainsFunc(p.Faults, func(f Fault) bool {
		return SubsystemOf(f.Kind) == SubsystemDisk
	})
}

// OnlyDelaysFsyncs reports whether the plan affects disks, but only by delaying all fsyncs of a node, with a provider
// that brownout may choose. Such a plan can run without slowfs.
func (p *Plan) OnlyDelaysFsyncs() bool {
	for _, f := range p.Faults {
		delaysAllFsyncs := f.Kind == "disk.delay" && f.Params.String("op") == "fsync" &&
			FineSelectorParam(f.Kind, f.Params) == ""
		if SubsystemOf(f.Kind) == SubsystemDisk && (!delaysAllFsyncs || f.Provider != "") {
			return false
		}
	}
	return p.HurtsDisks() && !p.Target.Resources.LimitsDisk() && !p.HasFileTriggers()
}

// WithComparedFaults returns the plan for which the nodes are set up.
func (p *Plan) WithComparedFaults() *Plan {
	all := *p
	all.Faults = slices.Concat(p.Faults, p.ComparedFaults)
	return &all
}

// Values of [Target.Disk].
const (
	DiskSlowFS = "slowfs" // brownout's FUSE file system, which most disk faults need
	DiskPlain  = "plain"  // the host's file system
	DiskFUSE   = "fuse"   // slowfs without its seccomp filter for fsyncs, which a signal can interrupt
)

// A Program is the program of an exec target. Its command, environment and files may hold placeholders (see
// docs/reference/targets.md). Relative paths are resolved against the scenario's directory.
type Program struct {
	Command []string          `json:"command"`
	Env     map[string]string `json:"env,omitempty"`
	Files   map[string]string `json:"files,omitempty"` // file contents by path in the sandbox
	Port    int               `json:"port"`            // TCP port for clients
	Client  []string          `json:"client"`          // a built-in protocol, or the command of a client program
	Ready   Question          `json:"ready,omitzero"`  // readiness probe; default: Port accepts connections
	// query that finds the leader; the default is the client protocol's own query
	Leader Question `json:"leader,omitzero"`
	// query for a replica's position; the default is the client protocol's own query
	Position Position `json:"position,omitzero"`
	// extra host files and directories to mount in the node's sandbox
	Show  []string `json:"show,omitempty"`
	Image string   `json:"image,omitempty"` // root directory of an unpacked container image

	// Leaders states how many leaders the program's replica set has. If it is "", the number is inferred from Leader.
	Leaders selector.Leadership `json:"leaders,omitempty"`

	Database string `json:"database,omitempty"` // the database that an SQL client uses; "" for the client's default

	// API is set if the built-in client for S3 or for a key-value API sends the load. Client then holds its name.
	API *ClientAPI `json:"client_api,omitempty"`

	// UnknownErrors lists the error replies after which the built-in client takes the outcome of a write as unknown.
	UnknownErrors []string `json:"unknown_errors,omitempty"`

	// Guarantees holds the consistency and durability guarantees that the scenario declares.
	Guarantees map[string]string `json:"guarantees,omitempty"`

	Init     []string `json:"init,omitempty"`      // command that runs before Command whenever the node's disk is empty
	WorkDir  string   `json:"workdir,omitempty"`   // working directory of Command and Init in the node; "" for /
	TmpBytes int64    `json:"tmp_bytes,omitempty"` // size of /tmp; 0 for the default
	ShmBytes int64    `json:"shm_bytes,omitempty"` // size of /dev/shm

	// Container is set for a service of a compose file. Command and Env then have no placeholders.
	Container *Container `json:"container,omitempty"`
}

// StaleReads is the value of the guarantee consistency with which a read may return an older value.
const StaleReads = "stale_reads"

// A Question is a query that determines whether a node is ready or which node is the leader. At most one of HTTP,
// Command, TCP, Log and Node is set.
type Question struct {
	HTTP string `json:"http,omitempty"` // the endpoint to query, as :PORT/PATH
	// Field is the path of the result in a JSON response, such as status.leader. "" selects the whole response.
	Field   string   `json:"field,omitempty"`
	Command []string `json:"command,omitempty"`
	Match   string   `json:"match,omitempty"` // regular expression for the response; its first group is the result
	TCP     int      `json:"tcp,omitempty"`   // for readiness: a port that must accept connections
	Log     string   `json:"log,omitempty"`   // a regular expression for a line of the process's output
	Node    string   `json:"node,omitempty"`  // for a leader query: the nodes or groups that are always the primaries
	// Term locates the term in the response to a leader query, or in its log line. It is a regular expression if it has
	// a parenthesis, and otherwise the path of a JSON field.
	Term string `json:"term,omitempty"`

	Timeout time.Duration `json:"timeout_ns,omitempty"` // the timeout of one execution of Command; 0 means the default
	// Interval is the time between two attempts of the query. If it is 0, the interval adapts to how long an attempt
	// takes.
	Interval time.Duration `json:"interval_ns,omitempty"`

	Health *HealthSchedule `json:"health,omitempty"` // set if Command is a container's health check; nil in older plans
}

// Asked reports whether q defines a query, that is, whether HTTP, Command, TCP, Log or Node is set.
func (q Question) Asked() bool {
	return q.HTTP != "" || q.Command != nil || q.TCP != 0 || q.Log != "" || q.Node != ""
}

// Shards returns the number of shards. It is the length of Slots if Slots is set, or else the value of the `shards`
// setting, or else 1.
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
	Kind string `json:"kind,omitempty"` // the workload's name; empty means kv
	Keys int    `json:"keys"`
	Dist string `json:"dist"` // key distribution: uniform, zipf, sequential or hot
	// Zipf is the exponent of the zipf key distribution.
	Zipf      float64 `json:"zipf,omitempty"`
	ValueSize int     `json:"value_bytes"`
	Mix       []Share `json:"mix"` // the probability of each kind of operation; the probabilities sum to 1
	// Closed is set for a closed loop, in which each client sends its next operation when the previous one has
	// returned.
	Closed bool    `json:"closed,omitempty"`
	Rate   float64 `json:"rate_per_s,omitempty"` // the absolute rate of an open-loop load
	// OfMax is the rate of an open-loop load as a fraction, 0..1, of the maximum throughput that calibration measures.
	OfMax   float64 `json:"rate_of_max,omitempty"`
	Clients int     `json:"clients"` // connections (open loop) or concurrent callers (closed loop)
	// where requests go: leader, any, round_robin, nearest, or a node's name
	Endpoints string        `json:"endpoints"`
	Timeout   time.Duration `json:"timeout_ns"`        // timeout of one operation, from its call
	Retries   int           `json:"retries,omitempty"` // how often a failed operation is retried
	// delay before the first retry; doubles with each further retry
	Backoff time.Duration `json:"backoff_ns,omitempty"`
	// the load reductions that load.thin fixes request, in time order
	Thin  []Thin `json:"thin,omitempty"`
	Turns *Turns `json:"turns,omitempty"` // time slices shared with another load; nil for a continuous load

	// MaxClients is the size to which the client pool of an open-loop load grows when all clients are busy. 0 means a
	// pool of fixed size.
	MaxClients int `json:"max_clients,omitempty"`

	Preload     bool    `json:"preload,omitempty"`      // write every key before the warm-up
	Jitter      float64 `json:"jitter,omitempty"`       // fraction by which each backoff varies at random, up or down
	RetryBudget float64 `json:"retry_budget,omitempty"` // ratio of allowed retries to operations; 0 means no limit

	// Stratified replaces the Poisson arrivals of a steady open loop; see [ArrivalsPerStratum].
	Stratified bool `json:"stratified,omitempty"`

	// Keepalive is the TCP keepalive interval of the built-in clients: 0 for the default, negative for none.
	Keepalive time.Duration `json:"keepalive_ns,omitempty"`

	// Tool is an external load tool that replaces the built-in load generator. Only Kind, Mix, Closed, Timeout and
	// Turns apply to a tool.
	Tool *Tool `json:"tool,omitempty"`

	HTTP *HTTPLoad `json:"http,omitempty"` // set if Kind is [HTTPKind]

	// Compression is the ratio by which a value's padding compresses; 1 means incompressible. If it is 0, values are
	// padded with one repeated character.
	Compression float64 `json:"value_compression,omitempty"`

	// the fraction of operations that go to [HotKey] under [HotDist], 0..1
	Hot     float64     `json:"hot,omitempty"`
	Entries []LoadEntry `json:"entries,omitempty"` // the entries of timeline.load, ordered by start time

	// RemovesKeys is set if a delete of the kv workload removes its key. Otherwise it writes a unique tombstone.
	RemovesKeys bool `json:"removes_keys,omitempty"`
	// CreatesKeys is set if a compare-and-swap expects an absent key when no client has seen a value of the key.
	CreatesKeys bool `json:"creates_keys,omitempty"`

	// LimitsGuarantee is set if the scenario declares its program linearizable, but sends the load to endpoints of its
	// own choice. The guarantee then covers only those.
	LimitsGuarantee bool `json:"limits_guarantee,omitempty"`

	// NoCanaries turns off the untimed writes of a key-value load to keys that are never overwritten.
	NoCanaries bool `json:"no_canaries,omitempty"`
	// NoExtraReads turns off its untimed reads before the end: the audit reads, and those of followers and leaders.
	NoExtraReads bool `json:"no_extra_reads,omitempty"`

	// Settings holds the workload-specific settings, with defaults filled in.
	Settings map[string]string `json:"settings,omitempty"`
}

// ArrivalsPerStratum is how many requests of a stratified load are due, at random times, within as many mean gaps.
const ArrivalsPerStratum = 10

// PoolSize returns the maximum number of clients that the load can have.
func (l Load) PoolSize() int { return max(l.Clients, l.MaxClients) }

// IsSpread reports whether the load goes to all nodes.
func (l Load) IsSpread() bool { return l.Endpoints == RouteAny || l.Endpoints == RouteRoundRobin }

// HasGets reports whether the load's mix has the operation get.
func (l Load) HasGets() bool { return slices.Contains(l.Kinds(), "get") }

// These values of [Load.Endpoints] spread a load over all nodes.
const (
	RouteAny        = "any"         // each client sends all its requests to the node assigned to it
	RouteRoundRobin = "round_robin" // each request goes to the next node
)

// Share is one kind of operation in a load's mix, and its probability.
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

// Fault is one fault in the scenario's timeline.
type Fault struct {
	ID    string        `json:"id"` // f1, f2, ... in the order of the scenario file
	Kind  string        `json:"kind"`
	Start time.Duration `json:"start_ns"`
	End   time.Duration `json:"end_ns"`
	On    string        `json:"on,omitempty"` // node selector; resolved when the fault is injected
	// From and To are the node selectors for the two ends of the affected links.
	From  string `json:"from,omitempty"`
	To    string `json:"to,omitempty"`
	Split string `json:"split,omitempty"` // the groups of a partition, such as "n1 | n2,n3"
	Plane string `json:"plane,omitempty"` // the affected traffic: peer, client or both
	// Follow is "role" if the fault moves to another node when the selected role, such as leader, does.
	Follow string `json:"follow,omitempty"`
	// the injection mechanism; if empty, one that works on the host is chosen
	Provider string   `json:"provider,omitempty"`
	Profile  *Profile `json:"profile,omitempty"` // intensity over time; nil for constant
	Params   Params   `json:"params"`
	Line     int      `json:"line"`           // the line in the scenario file
	When     *Trigger `json:"when,omitempty"` // the event that triggers the fault; nil if it is injected at Start

	Name string `json:"name,omitempty"` // the user's name for the fault, which may be used in place of ID
}

// Expectation is one entry of the scenario's `expect` list, as text. Package expect parses the text.
type Expectation struct {
	Text string `json:"text"`
	Line int    `json:"line"`
	Col  int    `json:"col"`
}

// Ops describes the stream of operations, which is endless and is a pure function of the plan's Load and Seed. Rows
// holds the first operations of the stream. SHA256 is a hash of the first Hashed operations (one JSON row per line), so
// that two plans can be compared.
type Ops struct {
	// Unit is the unit of [Row.Due]. It is "ns", or "gaps" if the rate is known only after calibration. One gap is the
	// mean time between two operations.
	Unit string `json:"unit"`
	// Hashed is the number of operations that SHA256 covers.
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
	// Value is the value of a put or append, the new value of a compare-and-swap, or the tombstone of a delete.
	Value string `json:"value,omitempty"`
	Data  string `json:"data,omitempty"` // JSON payload of an operation that is not key-value
}

// Package target is the registry of systems under test. Each target has its own package, which holds its scenario
// settings (a kind.Kind), the code that starts and queries a node (a cluster.Target), and its client (a client.Caller).
//
// Package program runs any command, and [plan.Protocols] lists the clients that it can name. Package compose resolves a
// compose file into node groups, before the plan is stored. Packages kvapi and httpload share httpclient, which sends
// each request and compares its reply with earlier ones. Package client routes requests and finds the leader.
package target

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/target/amqp"
	"brownout/internal/target/compose"
	"brownout/internal/target/etcd"
	"brownout/internal/target/httpload"
	"brownout/internal/target/install"
	"brownout/internal/target/kind"
	"brownout/internal/target/kv"
	"brownout/internal/target/kvapi"
	"brownout/internal/target/nats"
	"brownout/internal/target/program"
	"brownout/internal/target/redis"
	"brownout/internal/target/sqldb"
	"brownout/internal/target/zookeeper"
	"brownout/internal/workload"
)

// DefaultKind is the target that a scenario uses if it does not name one.
const DefaultKind = "kvserver"

// A Def defines a target. Only Kind and New are required.
type Def struct {
	kind.Kind
	New kind.Constructor
	// Dialer creates the target's clients. It is nil if the target uses the protocol of another Def (see
	// [cluster.Speaker]).
	Dialer   workload.Dialer
	Protocol string          // name of Dialer's protocol; default: the target's name
	Recipe   *install.Recipe // build recipe for "brownout target build"; nil if the target cannot be built

	// RecoveryTimeout is the time that a hunt (a random search for bugs) allows the target to recover from faults. Zero
	// selects the hunt's default.
	RecoveryTimeout time.Duration
	// ProfileHold is how long a degradation profile holds each fault, which must leave time for a failover. Zero
	// selects the profile's default.
	ProfileHold time.Duration
	// ProfileWarmup is how long a new cluster needs load until its latency is steady. Zero selects the profile's default.
	ProfileWarmup time.Duration
	// UsualEndpoints is the value of workload.endpoints that imitates the store's own client, if it is not leader.
	UsualEndpoints string
	LacksGC        bool // the store has no garbage collector, so a profile leaves out GC pauses

	DurableConfig map[string]string // settings that make writes wait for fsync; nil if the default settings already do
	// LowThresholds holds settings that make the store take snapshots and compact its files within seconds. A crashtest
	// uses them unless the scenario sets one of them.
	LowThresholds map[string]string
	// FastElections holds settings that shorten the recovery from a crash. Only a crashtest without a scenario file
	// uses them.
	FastElections map[string]string
	// Variants returns groups of --set overrides for the nth run of a hunt (a random search for bugs), chosen to
	// exercise rare code paths. unreachable names the events, such as a snapshot install, that cannot occur with those
	// overrides. Variants may be nil.
	Variants func(n int) (overrides [][]string, unreachable []string)
}

// compiledWarmup is the [Def.ProfileWarmup] of a store without a just-in-time compiler.
const compiledWarmup = 200 * time.Millisecond

// Defs is the table of all targets.
var Defs = []Def{
	{
		Kind: kv.Kind, New: kv.Open, Dialer: kv.NewDialer(), Variants: kv.HuntVariants,
		ProfileWarmup: compiledWarmup,
		LowThresholds: map[string]string{"snapshot_threshold": "32", "snapshot_interval": "50ms", "trailing_logs": "1"},
		FastElections: map[string]string{"heartbeat": "300ms", "election": "300ms", "lease": "150ms"},
	},
	{
		Kind: etcd.Kind, New: etcd.Open, Dialer: etcd.NewDialer(), Recipe: &etcd.Recipe, ProfileHold: 3 * time.Second,
		Variants:       etcd.HuntVariants,
		ProfileWarmup:  compiledWarmup,
		LowThresholds:  map[string]string{"snapshot_count": "100"},
		FastElections:  map[string]string{"heartbeat": "30ms", "election": "300ms"},
		UsualEndpoints: plan.RouteRoundRobin,
	},
	{
		Kind: redis.Kind, New: redis.Open, Dialer: redis.NewDialer(), DurableConfig: redis.DurableConfig,
		ProfileWarmup: compiledWarmup,
		LowThresholds: redis.LowThresholds, LacksGC: true,
	},
	{
		Kind: redis.ValkeyKind, New: redis.Open, DurableConfig: redis.DurableConfig,
		ProfileWarmup: compiledWarmup,
		LowThresholds: redis.LowThresholds, LacksGC: true,
	},
	{
		Kind: zookeeper.Kind, New: zookeeper.Open, Dialer: zookeeper.NewDialer(),
		LowThresholds:   map[string]string{"snap_count": "200"},
		RecoveryTimeout: 10 * time.Second, // a JVM takes seconds to start
		ProfileHold:     3 * time.Second,
		UsualEndpoints:  plan.RouteAny,
	},
	{
		Kind: nats.Kind, New: nats.Open, Dialer: nats.NewDialer(), Recipe: &nats.Recipe,
		ProfileWarmup:   compiledWarmup,
		DurableConfig:   nats.DurableConfig,
		RecoveryTimeout: 15 * time.Second, // followers wait 4 to 9 s before an election
		ProfileHold:     10 * time.Second,
		UsualEndpoints:  plan.RouteAny,
	},
	{Kind: program.Kind, New: program.Open, Dialer: program.NewDialer(), Protocol: program.LinesProtocol},
	{Kind: compose.Kind, New: compose.Open},
}

// Lookup returns the definition of the target called name, and reports whether it exists.
func Lookup(name string) (Def, bool) {
	i := slices.IndexFunc(Defs, func(d Def) bool { return d.Name == name })
	if i < 0 {
		return Def{}, false
	}
	return Defs[i], true
}

// LookupKind returns the Kind of the target called name.
func LookupKind(name string) (kind.Kind, bool) {
	d, ok := Lookup(name)
	return d.Kind, ok
}

// Names returns the names of all targets.
func Names() (names []string) {
	for _, d := range Defs {
		names = append(names, d.Name)
	}
	return names
}

// New returns the target that a plan names. Relative paths in a program are resolved against dir.
func New(t plan.Target, dir string) (cluster.Target, error) {
	if d, _ := Lookup(t.Kind); d.New != nil {
		return d.New(t, dir)
	}
	return nil, fmt.Errorf("target.kind %q: this version supports %s", t.Kind, strings.Join(Names(), ", "))
}

// NewGroups returns the node groups of a plan's target, each with its own [cluster.Target].
func NewGroups(t plan.Target, dir string) (groups []cluster.Group, err error) {
	login, err := LoadAccess(t, dir)
	if err != nil {
		return nil, err
	}
	layout := map[string]plan.Node{} // one node of each group, keyed by group name
	for _, n := range t.Layout() {
		layout[n.Group] = n
	}
	for _, g := range t.NodeGroups() {
		spec := t.Of(g)
		spec.Setup = setupStepsForGroup(t, g)
		spec.Config = settingsWithEnv(spec)
		groupTarget, err := New(spec, dir)
		if c, ok := groupTarget.(cluster.Caching); ok && err == nil && g.Serves && t.Downstream != nil {
			err = c.Through(t.Downstream)
		}
		if field, ok := errors.AsType[*kind.FieldError](err); ok && g.Program != nil {
			field.Group = g.Name
		}
		if err != nil {
			return nil, err
		}
		if !g.Job {
			g.Restart = cmp.Or(g.Restart, t.Restart)
		}
		groups = append(groups, cluster.Group{
			Access: login, Restart: g.Restart,
			Name: g.Name, Count: g.Count, Target: groupTarget, Serves: g.Serves, Hostname: g.Hostname,
			Set: layout[g.Name].Set, Leaders: layout[g.Name].Leaders,
			After: g.After, Job: g.Job, StartTimeout: g.StartTimeout,
			Env: nodeEnv(spec.Env),
		})
	}
	return groups, nil
}

// standaloneDialers maps a protocol name to its dialer, for the protocols that belong to no entry of [Defs].
var standaloneDialers = map[string]workload.Dialer{
	httpload.Protocol: httpload.NewDialer(),
	kvapi.Protocol:    kvapi.NewDialer(),
	amqp.Protocol:     amqp.NewDialer(),
	sqldb.Postgres:    sqldb.NewDialer(sqldb.Postgres),
	sqldb.MySQL:       sqldb.NewDialer(sqldb.MySQL),
}

// LookupDialer returns the dialer for a client protocol.
func LookupDialer(protocol string) (workload.Dialer, error) {
	if d, ok := standaloneDialers[protocol]; ok {
		return d, nil
	}
	for _, d := range Defs {
		if d.Dialer != nil && cmp.Or(d.Protocol, d.Name) == protocol {
			return d.Dialer, nil
		}
	}
	return nil, fmt.Errorf("target: no client for %q", protocol)
}

// LookupRecipe returns the build recipe of the target called name.
func LookupRecipe(name string) (*install.Recipe, error) {
	var names []string
	for _, d := range Defs {
		if d.Recipe != nil && d.Name == name {
			return d.Recipe, nil
		} else if d.Recipe != nil {
			names = append(names, d.Name)
		}
	}
	return nil, fmt.Errorf("%q cannot be built: want %s", name, strings.Join(names, " or "))
}

// FailoverTime returns how long a built-in store may need to replace its leader with the target's settings. It returns
// 0 for a user's program.
func FailoverTime(t plan.Target) time.Duration {
	d, _ := Lookup(t.Kind)
	if d.FailoverTime == nil {
		return d.RecoveryTimeout
	}
	return max(d.RecoveryTimeout, d.FailoverTime(d.WithDefaults(t.Config)))
}

// Guarantees returns the guarantees that a built-in target documents for its settings. For a user's program, it returns
// the guarantees that the scenario declares.
func Guarantees(t plan.Target) *run.Guarantees {
	if k, ok := LookupKind(t.Kind); ok && k.Guarantees != nil {
		return new(k.Guarantees(k.WithDefaults(t.Config), t.Nodes))
	}
	var declared map[string]string
	for _, g := range t.NodeGroups() {
		if p := t.Of(g).Program; p != nil && g.Serves && declared == nil {
			declared = p.Guarantees
		}
	}
	return new(program.Guarantees(declared))
}

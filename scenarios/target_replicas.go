package scenarios

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/selector"
	"brownout/internal/target/kind"
	"brownout/internal/target/redis"
	"brownout/internal/workload/catalog"
	"brownout/kvserver/slots"
	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

// replicaSetSpec returns a spec that decodes the name of the replica set to which a node group or a Compose service
// belongs.
func replicaSetSpec(v *string) *spec.Spec {
	return spec.Text("the name of the replica set that these nodes belong to. A replica set is a set of nodes that "+
		"hold the same data, with its own leader and quorum. You can use the name in selectors, as in `leader of "+
		"west`. By default, all replicas form one set, unless their groups name different nodes in "+
		"`leader`", "east", v)
}

// leaderCountSpec returns a spec that decodes how many leaders a replica set of the user's program has: none, one or
// many.
func leaderCountSpec(p func() *plan.Program) *spec.Spec {
	var value string
	sp := spec.Text("with `kind: exec` or `compose`, how many leaders a set of replicas has at a time. The default "+
		"is one, or as many as the field `leader` names. It is `none` if brownout has no way to find a leader",
		"many", &value,
		string(selector.NoLeader), string(selector.OneLeader), string(selector.ManyLeaders))
	parse := sp.Scalar.Set
	sp.Scalar.Set = func(t string) error {
		err := parse(t)
		p().Leaders = selector.Leadership(value)
		return err
	}
	return sp
}

// validateReplicaSets checks the replica sets and their leaders.
func (t *Target) validateReplicaSets() (out []spec.Problem) {
	planned := t.toPlan()
	nodes := planned.Layout()
	primaries := map[string][]string{} // names of the fixed primaries, by replica set
	for _, g := range planned.NodeGroups() {
		own := nodes.InGroup(g.Name)
		if own == nil {
			continue
		}
		reject := func(field, hint, format string, a ...any) {
			out = append(out,
				spec.Problem{Path: t.groupFieldPath(g, field), Msg: fmt.Sprintf(format, a...), Hint: hint})
		}
		set := own[0].Set
		outside := func(n plan.Node) bool { return n.Set != set }
		switch {
		case g.Set == "":
		case !g.Serves:
			reject("set", "remove set, or write replica: true", "%s is not a replica, so it is in no replica set",
				g.Name)
		case !selector.IsValidGroupName(set) || slices.Contains(routingKeywords, set) ||
			nodes.Named(set).Where(outside) != nil:
			reject("set", "use a-z, 0-9, _ and -, and no selector or name of other nodes",
				"%q cannot name a replica set", set)
		}
		p := planned.Of(g).Program
		if p == nil || !g.Serves {
			continue
		}
		if p.Position.Metric != "" && !p.Position.Asked() {
			reject("position", `add http: ":9100/metrics" to position, or set target.metrics`,
				"position names a metric, but no endpoint")
		}
		fixed := planned.FixedLeaders(g, nodes).Replicas()
		if primaries[set] == nil {
			primaries[set] = fixed.Names()
		}
		switch {
		case p.Leaders == selector.NoLeader && p.Leader.Asked():
			reject("leaders", "remove one of them", "leaders is none, but leader is set")
		case p.Leaders == selector.OneLeader && len(fixed) > 1:
			reject("leaders", "write leaders: many", "leaders is one, but leader names %d nodes", len(fixed))
		case p.Leaders != "" && p.Leaders != selector.NoLeader && own[0].Leaders == selector.NoLeader:
			reject("leaders", "set target.leader", "brownout cannot determine this program's leaders")
		case fixed == nil:
		case fixed.InSet(set) == nil:
			reject("leader", "write leader: "+nodes.InSet(set).Example(0), "%s is not in the replica set %s",
				p.Leader.Node, set)
		case own[0].Leaders == selector.OneLeader && !slices.Equal(primaries[set], fixed.Names()):
			reject("leader", "write leaders: many, or give the groups different sets",
				"%s and %s are both the leader of one replica set", primaries[set][0], fixed[0].Name)
		}
	}
	return out
}

// oneLeaderOverride makes the node that accepts writes the leader of a program without target.leader.
const oneLeaderOverride = "target.leaders=one"

// needsLeaderByWrites reports whether the scenario needs a leader that only test writes can find. A scenario that is
// valid without a leader keeps having none, since its store may have none.
func (doc *document) needsLeaderByWrites() bool {
	if !doc.isSilentOnLeader() {
		return false
	}

	without := doc.clone()
	without.yieldToUser()
	_, errsWithout := without.decodeAndValidate(spec.NewDecoder())
	with := without.clone()
	if errsWithout == nil || with.applyOverride(oneLeaderOverride) != nil {
		return false
	}

	// Both may have other errors. An error about leaders itself means that the client cannot send a test write.
	_, errsWith := with.decodeAndValidate(spec.NewDecoder())
	isNew := func(e *Error) bool { return spec.LastFieldName(e.Path) == "leaders" }
	return len(errsWith) < len(errsWithout) && !slices.ContainsFunc(errsWith, isNew)
}

// isSilentOnLeader reports whether the target has a client for key-value operations, and no field about its leader.
func (doc *document) isSilentOnLeader() bool {
	target := doc.root.Find("target")
	if target == nil || cmp.Or(lowerTextAt(doc.root, "workload.kind"), catalog.Default) != catalog.Default {
		return false
	}

	var hasClient, hasLeader bool
	target.EachNode(func(n *yamldoc.Node) {
		hasClient = hasClient || n.Entry("client") != nil
		hasLeader = hasLeader || n.Entry("leader") != nil || n.Entry("leaders") != nil
	})
	return hasClient && !hasLeader
}

// assumeLeaderIfNeeded adds [oneLeaderOverride] if the scenario needs it, or needed it before an override replaced its
// timeline. All runs of a search or a profile then have the same leader, and so have the scenarios that they store.
func (doc *document) assumeLeaderIfNeeded() Errors {
	if (doc.neededLeader && doc.isSilentOnLeader()) || doc.needsLeaderByWrites() {
		return doc.applyOverrides([]string{oneLeaderOverride})
	}
	return nil
}

// groupFieldPath returns the path in the scenario file at which the given field of the node group g is set.
func (t *Target) groupFieldPath(g plan.Group, field string) string {
	switch {
	case len(t.Groups) == 0, field == "leaders" && t.Program != nil && t.Program.Leaders != "":
		return "target." + field
	case isComposeService(g):
		return "target.services." + g.Program.Container.Service + "." + field
	}
	return "target.groups." + g.Name + "." + field
}

// shardsSpec returns a spec that decodes the shards of a Redis Cluster. They are written either as the number of shards
// or as a list with the first hash slot of each shard.
func shardsSpec(v *plan.Slots) *spec.Spec {
	sp := spec.Int("how a Redis Cluster that you run with `client: redis` divides its hash slots. Give the "+
		"number of shards, or the first slot of each shard. By default, brownout reads this from a `redis-cli "+
		"--cluster create` among your commands. You need it only to select or measure a single shard", "3",
		"%d shards", 1, slots.MaxShards, func(n int) { *v = redis.DefaultSlotRanges(n) })
	sp.MaxItems = slots.MaxShards
	sp.BeforeDecode = func(*yamldoc.Node) { *v = nil }
	sp.SplitScalar = func(count string) (firstSlots []string, err error) {
		err = sp.Scalar.Parse(count)
		for _, slot := range *v {
			firstSlots = append(firstSlots, strconv.Itoa(slot))
		}
		return firstSlots, err
	}
	sp.ItemSpec = func(int) *spec.Spec {
		return spec.Int("first slot of a shard", "0", "slot %d", 0, plan.SlotCount-1, func(n int) {
			*v = append(*v, n)
		})
	}
	return sp
}

// queriesRedisRoles reports whether the replicas run a user's program and brownout queries their roles with the Redis
// protocol.
func (t *Target) queriesRedisRoles() bool {
	all := t.replicaPrograms()
	return len(all) > 0 && t.clientProtocol() == redis.Protocol && !all[0].Leader.Asked() &&
		all[0].Leaders != cluster.NoLeader
}

// withInferredSlots returns t with the hash slot ranges of a Redis Cluster, which it infers from t's commands and
// files. It returns t unchanged if t declares the ranges.
func (t Target) withInferredSlots() Target {
	if t.Slots != nil || !t.queriesRedisRoles() {
		return t
	}
	var words []string
	for _, step := range t.Setup {
		words = append(words, step.Command...)
	}
	planned := t.toPlan()
	for _, g := range planned.NodeGroups() {
		if p := planned.Of(g).Program; p != nil {
			words = append(words, p.Command...)
			for _, name := range slices.Sorted(maps.Keys(p.Files)) {
				words = append(words, p.Files[name])
			}
		}
	}
	t.Slots = redis.PredictSlotRanges(strings.Join(words, " "), t.Nodes)
	return t
}

func (t *Target) validateShards(k kind.Kind) []spec.Problem {
	reject := func(field, msg, hint string) []spec.Problem {
		return []spec.Problem{{Path: "target." + field, Msg: msg, Hint: hint, DependsOn: []string{"target"}}}
	}
	_, setting := k.Setting("shards")
	shards := t.toPlan().Shards()
	switch {
	case len(t.Slots) == 0 && shards > t.Nodes && (k.Name == redis.Kind.Name || k.Name == redis.ValkeyKind.Name):
		return reject("config.shards",
			fmt.Sprintf("%d shards need a primary each, and there are %d nodes", shards, t.Nodes),
			fmt.Sprintf("write nodes: %d", min(2*shards, maxNodes)))
	case len(t.Slots) == 0:
	case setting:
		return reject("shards", "shards is a setting of "+k.Name, fmt.Sprintf("write config: {shards: %d}", shards))
	case !t.queriesRedisRoles():
		return reject("shards", "shards describes a Redis Cluster, with client: redis and without leader",
			"remove shards")
	case t.Slots[0] != 0 || !slices.IsSorted(t.Slots) || len(slices.Compact(slices.Clone(t.Slots))) < shards:
		return reject("shards", "the first slots must ascend from 0", "write shards: [0, 5461, 10923]")
	}
	return nil
}

// positionSpec returns a spec that decodes the probe for a replica's position, or the word none.
func positionSpec(position func() *plan.Position) *spec.Spec {
	sp := probeSpec("with `kind: exec` or `compose`, how brownout reads a replica's position: a number that grows "+
		"as the node applies the replicated log, and is equal on replicas that have caught up. The clients for "+
		"PostgreSQL, MySQL, Redis and etcd read it by default. Write `none` for a node without data, such as an "+
		"arbiter", func() *plan.Question { return &position().Question })
	sp.Scalar = &spec.Scalar{Example: "none", Set: func(text string) error {
		if text != "none" {
			return fmt.Errorf(`%q is neither none nor a probe such as {http: ":8080/status", field: applied_index}`, text)
		}
		*position() = plan.Position{None: true}
		return nil
	}}

	var delay, maxPause time.Duration
	sp.Fields = append(sp.Fields,
		spec.Optional("metric", spec.LazyText("the Prometheus series that holds the position, with labels if the "+
			"metric has several series. It is read from `http`, or else from the node's `metrics`",
			"raft_applied_index", func() *string { return &position().Metric })),
		spec.Optional("unit", spec.LazyText("what the probe's position counts, for the result (default entries)",
			"bytes", func() *string { return &position().Unit })),
		spec.Optional("hash", spec.LazyText("the JSON field of the same response that holds a hash of the state at that "+
			"position. Replicas that keep different hashes at one position are a violation. Read both under one lock",
			"state_hash", func() *string { return &position().Hash })),
		spec.Optional("delay", timeoutSpec("for a delayed replica, how long it waits before it applies an entry",
			&delay)),
		spec.Optional("max_pause", timeoutSpec("how long a working replica may make no progress, for example while "+
			"it receives a snapshot. It is added to the time after which a replica counts as stuck", &maxPause)),
	)

	var inherited plan.Position
	finishProbe := sp.AfterDecode
	sp.BeforeDecode = func(*yamldoc.Node) {
		inherited = *position()
		*position() = plan.Position{}
	}
	sp.AfterDecode = func() (string, error) {
		path, err := finishProbe()
		if position().IsZero() { // A group that sets only its delay keeps the target's probe.
			*position() = inherited
		}
		position().Delay = delay
		position().MaxPause = maxPause
		return path, err
	}
	return sp
}

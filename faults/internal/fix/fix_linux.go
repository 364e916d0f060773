// Package fix implements an operator's mitigations: leadership transfers, rolling restarts and runtime settings. The
// nemesis itself implements the fixes that change an active fault.
package fix

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/admin"
	"brownout/faults/internal/fault"
	"brownout/internal/plan"
)

// All is the table of fixes that act on nodes.
var All = []fault.Fix{
	{Kind: "leader.move", Lacks: fault.LacksPath("/transfer"), Apply: moveLeader, Look: leadsNot},
	{Kind: "node.restart", Lacks: lacksSettings, Apply: restart, Look: hasSettings},
	{Kind: "codec.set", Lacks: lacksSettings, Apply: setCodec, Look: hasCodec},
	{Kind: "collector.set", Lacks: fault.LacksPath("/collector"), Apply: setCollector, Look: hasCollector},
}

func lacksSettings(t cluster.Target) string {
	if _, ok := t.(cluster.Resettable); !ok {
		return "per-node settings"
	}
	return fault.LacksPath("/collector")(t)
}

// Bounds of a fix.
const (
	poll      = 20 * time.Millisecond
	moveEach  = 2 * time.Second // one attempt to hand over a shard
	moveAll   = 6 * time.Second // all of them
	seeWithin = 3 * time.Second // for all nodes to say the same
)

// led are the shards that a node leads.
func led(st []cluster.Status, node string) (shards []int) {
	for i := range cluster.Shards(st) {
		for _, s := range cluster.Shard(st, i) {
			if s.Node == node && s.Role == cluster.RoleLeader {
				shards = append(shards, i)
			}
		}
	}
	return shards
}

// moveLeader transfers every shard that the nodes lead.
func moveLeader(ctx context.Context, b *fault.Bench, nodes []*cluster.Node, f plan.Fix) error {
	ctx, cancel := context.WithTimeoutCause(ctx, moveAll, fmt.Errorf("timed out after %v", moveAll))
	defer cancel()
	for _, n := range nodes {
		shards := led(b.Statuses(ctx), n.Name())
		if len(shards) == 0 {
			return fmt.Errorf("%s is not the leader of any shard", n.Name())
		}
		if err := handOver(ctx, b, n, shards, f.Params.String("to")); err != nil {
			return err
		}
	}
	return nil
}

// handOver returns when the node named to leads all the shards; if to is empty, any node
// but from. A leader that merely stepped down may be elected again, so it is not enough
// that from no longer leads. A transfer that fails is retried.
func handOver(ctx context.Context, b *fault.Bench, from *cluster.Node, shards []int, to string) error {
	var last error
	for {
		st, moved := b.Statuses(ctx), 0
		for _, shard := range shards {
			leader, err := cluster.Select("leader", cluster.Shard(st, shard), nil)
			switch {
			case err != nil: // an election is under way
			case leader[0] == to, to == "" && leader[0] != from.Name():
				moved++
			default:
				last = transfer(ctx, b, leader[0], shard, to)
			}
		}
		if moved == len(shards) {
			return nil
		}
		if !fault.Sleep(ctx, poll) {
			return fmt.Errorf("transfer the leadership from %s: %w", from.Name(), errors.Join(context.Cause(ctx), last))
		}
	}
}

// transfer asks a shard's leader once to transfer its leadership.
func transfer(ctx context.Context, b *fault.Bench, leader string, shard int, to string) error {
	n, ok := b.Cluster.Node(leader)
	if !ok {
		return fmt.Errorf("the leader %s is not a node of the cluster", leader)
	}
	ctx, cancel := context.WithTimeout(ctx, moveEach)
	defer cancel()
	return admin.Of(n).Call(ctx, http.MethodPost, "/transfer", map[string]any{"shard": shard, "to": to}, nil)
}

// leadsNot asks all nodes which node leads each shard.
func leadsNot(ctx context.Context, b *fault.Bench, nodes []*cluster.Node, f plan.Fix) (fault.Reading, fault.Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, seeWithin)
	defer cancel()
	for {
		st := b.Statuses(ctx)
		var leaders []string
		missing := 0
		for i := range cluster.Shards(st) {
			who, err := cluster.Select("leader", cluster.Shard(st, i), nil)
			if err != nil {
				missing++
				continue
			}
			leaders = append(leaders, who...)
		}
		words := strings.Join(leaders, ", ")
		r := fault.Reading{Values: map[string]any{"leader": words}}
		stays := slices.IndexFunc(nodes, func(n *cluster.Node) bool { return slices.Contains(leaders, n.Name()) })
		switch {
		case missing == 0 && stays < 0:
			return r, fault.Answer{Yes: true, Why: words + " is now the leader"}, nil
		case fault.Sleep(ctx, poll):
		case stays >= 0:
			return r, fault.Answer{Why: nodes[stays].Name() + " is still the leader"}, nil
		default:
			return r, fault.Answer{Why: "there is no leader"}, nil
		}
	}
}

// restart starts nodes again with other settings, one after the other.
func restart(ctx context.Context, b *fault.Bench, nodes []*cluster.Node, f plan.Fix) error {
	st := b.Statuses(ctx)
	nodes = slices.Clone(nodes)
	slices.SortStableFunc(nodes, func(x, y *cluster.Node) int { return len(led(st, x.Name())) - len(led(st, y.Name())) })
	for _, n := range nodes {
		if err := restartOne(ctx, b, n, f); err != nil {
			return fmt.Errorf("restart %s: %w", n.Name(), err)
		}
	}
	return nil
}

func restartOne(ctx context.Context, b *fault.Bench, n *cluster.Node, f plan.Fix) error {
	if !n.Running() {
		return errors.New("the node is not running")
	}
	if len(f.Config) > 0 {
		if _, err := reset(n, f.Config); err != nil {
			return err
		}
	}
	keep(b, n, f)
	if len(n.Peers()) > 1 && cluster.Serves(n.Target(), "/transfer") {
		// One that cannot hand over is restarted all the same: the others elect another.
		over, cancel := context.WithTimeout(ctx, moveEach)
		_ = handOver(over, b, n, led(b.Statuses(over), n.Name()), "")
		cancel()
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	// What is begun is not cut short: a node that stays down would be a fault of its own.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), fault.HealWithin)
	defer cancel()
	if err := n.Stop(ctx); err != nil {
		return err
	}
	if err := admin.Launch(ctx, b, n); err != nil {
		return err
	}
	return b.WaitReady(ctx, n)
}

// hasSettings asks restarted nodes for their settings.
func hasSettings(ctx context.Context, b *fault.Bench, nodes []*cluster.Node, f plan.Fix) (fault.Reading, fault.Answer, error) {
	r, answer := fault.Reading{Values: map[string]any{}}, fault.Answer{Yes: true, Why: "all restarted nodes report " +
		"the new settings"}
	if f.Params.Has("gogc") || f.Params.Has("memory_bytes") {
		var err error
		if r, answer, err = hasCollector(ctx, b, nodes, f); err != nil || !answer.Yes {
			return r, answer, err
		}
	}
	if len(f.Config) == 0 {
		return r, answer, nil
	}
	settings, answer, err := inForce(ctx, b, nodes, f.Config)
	maps.Copy(r.Values, settings.Values)
	return r, answer, err
}

// reset changes the settings that a node's next start uses, and returns them in the form that the node reports.
func reset(n *cluster.Node, settings map[string]string) (map[string]string, error) {
	t, ok := n.Target().(cluster.Resettable)
	if !ok {
		return nil, fmt.Errorf("the target of %s has no per-node settings", n.Name())
	}
	return t.Reset(n, settings)
}

// inForce compares nodes' settings with those asked for.
func inForce(ctx context.Context, b *fault.Bench, nodes []*cluster.Node, asked map[string]string) (fault.Reading, fault.Answer, error) {
	values := map[string]any{}
	for _, n := range nodes {
		wanted, err := reset(n, asked)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		have, err := n.Target().(cluster.Resettable).InForce(ctx, n)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, fmt.Errorf("read the settings of %s: %w", n.Name(), err)
		}
		for _, name := range slices.Sorted(maps.Keys(asked)) {
			values[name] = have[name]
			if have[name] != wanted[name] {
				return fault.No(values, "%s has %s: %s (requested %s)", n.Name(), name, have[name], wanted[name])
			}
		}
	}
	return fault.Yes(values, "all selected nodes report the new settings")
}

// setCodec has nodes encode otherwise, also after a restart.
func setCodec(ctx context.Context, b *fault.Bench, nodes []*cluster.Node, f plan.Fix) error {
	codec := f.Params.String("codec")
	for _, n := range nodes {
		if _, err := reset(n, map[string]string{"codec": codec}); err != nil {
			return err
		}
		if err := admin.Tell(ctx, b, n.Name(), "/codec", map[string]any{"codec": codec}); err != nil {
			return fmt.Errorf("set the codec of %s: %w", n.Name(), err)
		}
	}
	return nil
}

func hasCodec(ctx context.Context, b *fault.Bench, nodes []*cluster.Node, f plan.Fix) (fault.Reading, fault.Answer, error) {
	return inForce(ctx, b, nodes, map[string]string{"codec": f.Params.String("codec")})
}

// A collector is how a node's garbage collector is set; what is 0 is left as it is.
type collector struct {
	GOGC   int64 `json:"gogc"`
	Memory int64 `json:"memory_bytes"`
}

func collectorOf(f plan.Fix) collector {
	return collector{int64(f.Params.Float("gogc")), int64(f.Params.Float("memory_bytes"))}
}

// collectors are the settings that nodes keep when they are started again.
type collectors struct {
	mu sync.Mutex
	of map[string]collector
}

func collectorsOf(b *fault.Bench) *collectors {
	return fault.Keep(b, func(b *fault.Bench) *collectors {
		c := &collectors{of: map[string]collector{}}
		b.OnStart(func(ctx context.Context, node string) error {
			c.mu.Lock()
			want := c.of[node]
			c.mu.Unlock()
			if want == (collector{}) {
				return nil
			}
			return admin.Tell(ctx, b, node, "/collector", want)
		})
		return c
	})
}

// keep notes what a node's collector is to be from its next start on.
func keep(b *fault.Bench, n *cluster.Node, f plan.Fix) {
	c := collectorsOf(b)
	c.mu.Lock()
	defer c.mu.Unlock()
	now, more := c.of[n.Name()], collectorOf(f)
	if more.GOGC > 0 {
		now.GOGC = more.GOGC
	}
	if more.Memory > 0 {
		now.Memory = more.Memory
	}
	c.of[n.Name()] = now
}

func setCollector(ctx context.Context, b *fault.Bench, nodes []*cluster.Node, f plan.Fix) error {
	for _, n := range nodes {
		keep(b, n, f)
		if err := admin.Tell(ctx, b, n.Name(), "/collector", collectorOf(f)); err != nil {
			return fmt.Errorf("change the GC settings of %s: %w", n.Name(), err)
		}
	}
	return nil
}

func hasCollector(ctx context.Context, _ *fault.Bench, nodes []*cluster.Node, f plan.Fix) (fault.Reading, fault.Answer, error) {
	want := collectorOf(f)
	values := map[string]any{}
	for _, n := range nodes {
		var have collector
		err := admin.Of(n).Call(ctx, http.MethodGet, "/collector", nil, &have)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, fmt.Errorf("read the GC settings of %s: %w", n.Name(), err)
		}
		if want.GOGC > 0 {
			values["gogc"] = have.GOGC
		}
		if want.Memory > 0 {
			values["memory_bytes"] = have.Memory
		}
		if want.GOGC > 0 && have.GOGC != want.GOGC || want.Memory > 0 && have.Memory != want.Memory {
			return fault.No(values, "%s's runtime has GOGC %d and a memory limit of %d bytes", n.Name(), have.GOGC,
				have.Memory)
		}
	}
	return fault.Yes(values, "all selected nodes report the new GC settings")
}

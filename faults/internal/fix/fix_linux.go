// Package fix implements operator actions, such as a restart or a membership change, and the fixes that change a node's
// settings. The nemesis itself implements the fixes that change an active fault.
package fix

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"

	"brownout/cluster"
	"brownout/faults/internal/admin"
	"brownout/faults/internal/fault"
	"brownout/internal/escape/secret"
	"brownout/internal/plan"
)

// All lists the implementations of all operator actions, and of the fixes that act on nodes.
var All = []fault.Fix{
	{Kind: plan.LeaderMove, Lacks: requireInterface[cluster.Transferring]("leadership transfers"), Apply: moveLeader},
	{Kind: plan.NodeRestart, Apply: restartNodes},
	{Kind: plan.MemberAdd, Lacks: requireInterface[cluster.Reconfigurable]("membership changes"), Apply: addMember},
	{
		Kind: plan.MemberRemove, Lacks: requireInterface[cluster.Reconfigurable]("membership changes"),
		Apply: removeMembers,
	},
	{Kind: plan.StoreSnapshot, Lacks: requireInterface[cluster.Maintained]("snapshots"), Apply: runMaintenance},
	{Kind: plan.StoreCompact, Lacks: requireInterface[cluster.Maintained]("compaction"), Apply: runMaintenance},
	{Kind: plan.StoreDefragment, Lacks: requireInterface[cluster.Maintained]("defragmentation"), Apply: runMaintenance},
	{Kind: plan.Exec, Apply: execOnEachNode},
	{Kind: "codec.set", Lacks: fault.RequireAdminPath("/codec"), Apply: setCodec},
	{Kind: "collector.set", Lacks: fault.RequireAdminPath("/collector"), Apply: setGCSettings},
}

// requireInterface returns a function for [fault.Fix.Lacks] that checks whether a target implements the interface T.
// what names the capability for the error message.
func requireInterface[T any](what string) func(cluster.Target) string {
	return func(t cluster.Target) string {
		if _, ok := t.(T); ok {
			return ""
		}
		return what
	}
}

// setNextSettings changes the settings that a node's next start uses, and returns them in the form that the node
// reports.
func setNextSettings(n *cluster.Node, settings map[string]string) (map[string]string, error) {
	t, ok := n.Target().(cluster.Resettable)
	if !ok {
		return nil, fmt.Errorf("the target of %s has no per-node settings", n.Name())
	}
	return t.Reset(n, settings)
}

// verifySettings checks that all nodes report the requested settings.
func verifySettings(
	ctx context.Context, nodes []*cluster.Node, requested map[string]string,
) (fault.Reading, fault.Answer, error) {
	values := map[string]any{}
	for _, n := range nodes {
		wanted, err := setNextSettings(n, requested)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		var have map[string]string
		readCtx, cancel := context.WithTimeout(ctx, transferTimeout)
		err = retry(readCtx, "read the settings of "+n.Name(), func() (err error) {
			have, err = n.Target().(cluster.Resettable).InForce(readCtx, n)
			return err
		})
		cancel()
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		for _, name := range slices.Sorted(maps.Keys(requested)) {
			values[name] = have[name]
			if have[name] != wanted[name] {
				return fault.AnswerNo(values, "%s has %s: %s (requested %s)", n.Name(), name, have[name], wanted[name])
			}
		}
	}
	var settings []string
	for _, name := range slices.Sorted(maps.Keys(values)) {
		settings = append(settings,
			fmt.Sprintf("%s: %s", name, secret.MaskAndTruncate(fmt.Sprintf("%s", values[name]), 40)))
	}
	return fault.AnswerYes(values, "all selected nodes report the new settings (%s)", strings.Join(settings, ", "))
}

// setCodec switches the codec of the nodes. The change survives a restart.
func setCodec(ctx context.Context, b *fault.Bench, nodes []*cluster.Node, f plan.Fix) (fault.VerifyFunc, error) {
	settings := map[string]string{"codec": f.Params.String("codec")}
	for _, n := range nodes {
		if _, err := setNextSettings(n, settings); err != nil {
			return nil, err
		}
		if err := admin.PostWithRetry(ctx, b, n.Name(), "/codec", settings); err != nil {
			return nil, fmt.Errorf("set the codec of %s: %w", n.Name(), err)
		}
	}
	return func(ctx context.Context) (fault.Reading, fault.Answer, error) {
		return verifySettings(ctx, nodes, settings)
	}, nil
}

// gcSettings are the settings of a node's garbage collector. A zero field leaves that setting unchanged.
type gcSettings struct {
	GOGC             int64 `json:"gogc"`
	MemoryLimitBytes int64 `json:"memory_bytes"`
}

func gcSettingsOf(f plan.Fix) gcSettings {
	return gcSettings{int64(f.Params.Float("gogc")), int64(f.Params.Float("memory_bytes"))}
}

// savedGCSettings holds the GC settings of each node, so that they can be applied again after a restart.
type savedGCSettings struct {
	mu     sync.Mutex
	byNode map[string]gcSettings
}

func savedGCSettingsOf(b *fault.Bench) *savedGCSettings {
	return fault.FamilyState(b, func(b *fault.Bench) *savedGCSettings {
		c := &savedGCSettings{byNode: map[string]gcSettings{}}
		b.OnStart(func(ctx context.Context, node string) error {
			c.mu.Lock()
			want := c.byNode[node]
			c.mu.Unlock()
			if want == (gcSettings{}) {
				return nil
			}
			return admin.PostWithRetry(ctx, b, node, "/collector", want)
		})
		return c
	})
}

// saveGCSettings records the GC settings of a fix, so that every later start of the node applies them.
func saveGCSettings(b *fault.Bench, n *cluster.Node, f plan.Fix) {
	c := savedGCSettingsOf(b)
	c.mu.Lock()
	defer c.mu.Unlock()
	saved := c.byNode[n.Name()]
	requested := gcSettingsOf(f)
	if requested.GOGC > 0 {
		saved.GOGC = requested.GOGC
	}
	if requested.MemoryLimitBytes > 0 {
		saved.MemoryLimitBytes = requested.MemoryLimitBytes
	}
	c.byNode[n.Name()] = saved
}

func setGCSettings(ctx context.Context, b *fault.Bench, nodes []*cluster.Node, f plan.Fix) (fault.VerifyFunc, error) {
	for _, n := range nodes {
		saveGCSettings(b, n, f)
		if err := admin.PostWithRetry(ctx, b, n.Name(), "/collector", gcSettingsOf(f)); err != nil {
			return nil, fmt.Errorf("change the GC settings of %s: %w", n.Name(), err)
		}
	}
	return func(ctx context.Context) (fault.Reading, fault.Answer, error) { return verifyGCSettings(ctx, nodes, f) }, nil
}

// verifyGCSettings checks that all nodes report the GC settings that f requests.
func verifyGCSettings(ctx context.Context, nodes []*cluster.Node, f plan.Fix) (fault.Reading, fault.Answer, error) {
	want := gcSettingsOf(f)
	values := map[string]any{}
	for _, n := range nodes {
		var have gcSettings
		err := admin.NewClient(n).Call(ctx, http.MethodGet, "/collector", nil, &have)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, fmt.Errorf("read the GC settings of %s: %w", n.Name(), err)
		}
		if want.GOGC > 0 {
			values["gogc"] = have.GOGC
		}
		if want.MemoryLimitBytes > 0 {
			values["memory_bytes"] = have.MemoryLimitBytes
		}
		if (want.GOGC > 0 && have.GOGC != want.GOGC) ||
			(want.MemoryLimitBytes > 0 && have.MemoryLimitBytes != want.MemoryLimitBytes) {
			return fault.AnswerNo(values, "%s's runtime has GOGC %d and a memory limit of %d bytes",
				n.Name(), have.GOGC,
				have.MemoryLimitBytes)
		}
	}
	return fault.AnswerYes(values, "all selected nodes report the new GC settings")
}

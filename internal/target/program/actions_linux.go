package program

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"brownout/cluster"
)

// An override holds the changes that actions made to a node's command and environment.
type override struct {
	command []string
	env     map[string]string
}

// A nodeOverrides holds the override of each node. It is safe for concurrent use.
type nodeOverrides struct {
	mu     sync.Mutex
	byNode map[string]override // keyed by node name
}

// swap replaces a node's override with the result of next, and returns the previous override.
func (o *nodeOverrides) swap(node string, next func(override) override) override {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.byNode == nil {
		o.byNode = map[string]override{}
	}
	before := o.byNode[node]
	o.byNode[node] = next(before)
	return before
}

// Override implements [cluster.Overridable].
func (t *Target) Override(n *cluster.Node, command []string, env map[string]string) (undo func()) {
	before := t.overrides.swap(n.Name(), func(o override) override {
		merged := map[string]string{}
		maps.Copy(merged, o.env)
		maps.Copy(merged, env)
		o.env = merged
		if command != nil {
			o.command = command
		}
		return o
	})
	return func() { t.overrides.swap(n.Name(), func(override) override { return before }) }
}

// applyOverride returns c with the changes that actions made to n.
func (t *Target) applyOverride(c cluster.Command, n *cluster.Node) cluster.Command {
	o := t.overrides.swap(n.Name(), func(o override) override { return o })
	if o.command != nil {
		c.Argv = ActionArgv(o.command, n, n)
	}
	for _, name := range slices.Sorted(maps.Keys(o.env)) {
		c.Env = slices.DeleteFunc(c.Env, func(v string) bool { return strings.HasPrefix(v, name+"=") })
		value := expandOrKeep(BindNodePlaceholders(o.env[name], n.Name()), slices.Index(n.All(), n), NodeInfos(n))
		c.Env = append(c.Env, name+"="+value)
	}
	return c
}

// Bring makes the commands of an action available on the nodes: it resolves them on the host, and adds the files that
// they need to the nodes' mounts. It does nothing for a container, which sees only its image.
func (t *Target) Bring(commands ...[]string) error {
	for _, argv := range commands {
		if len(argv) == 0 || t.spec.Container != nil {
			continue
		}
		found, _, err := t.resolveCommand(t.dir, argv, false)
		if err != nil {
			return err
		}
		t.resolvedCommands[fmt.Sprintf("%q", argv)] = found
		if t.spec.Image == "" {
			mounts, _ := Dependencies(found...)
			t.mounts = append(t.mounts, mounts...)
		}
	}
	t.mounts = slices.Compact(slices.Sorted(slices.Values(t.mounts)))
	return nil
}

// ActionArgv returns an action's command with its placeholders expanded for runner, the node that runs the command. The
// placeholders {node.name}, {node.ip} and so on refer to affected, the node that the action applies to.
func ActionArgv(argv []string, runner, affected *cluster.Node) []string {
	if t, ok := runner.Target().(interface{ withResolvedPaths([]string) []string }); ok {
		argv = t.withResolvedPaths(argv)
	}
	argv = slices.Clone(argv)
	for i, a := range argv {
		argv[i] = BindNodePlaceholders(a, affected.Name())
	}
	return ExpandArgsForNode(argv, runner)
}

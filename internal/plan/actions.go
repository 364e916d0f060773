package plan

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// An Action is one entry of timeline.actions: an operator's request to the store, such as a leadership transfer. Its ID
// is a1, a2, and so on. An action is executed like a [Fix], but needs no active fault and does not start a new phase of
// the run.
type Action = Fix

// These are the kinds of actions.
const (
	LeaderMove      = "leader.move"
	NodeRestart     = "node.restart"
	MemberAdd       = "member.add"
	MemberRemove    = "member.remove"
	StoreSnapshot   = "store.snapshot"
	StoreCompact    = "store.compact"
	StoreDefragment = "store.defragment"
	Exec            = "exec"
)

// DefaultActionDuration is the default value of an action's `for` field.
const DefaultActionDuration = time.Second

// Commands holds the commands that a scenario gives for an action. The commands may contain placeholders.
type Commands struct {
	Run    []string `json:"run,omitempty"`    // command that performs the action, instead of the target's own API call
	Verify []string `json:"verify,omitempty"` // command that exits with 0 once the action has taken effect

	// Node and Env replace the command line and environment variables of a restarted or added node.
	Node []string          `json:"node,omitempty"`
	Env  map[string]string `json:"env,omitempty"`

	StartFirst bool `json:"start_first,omitempty"` // whether member.add starts the node before it executes Run
}

// ActionKinds lists the kinds of actions. A scenario can use each of them in both timeline.actions and timeline.fixes.
var ActionKinds = []FixKind{
	{
		Name: LeaderMove, Doc: "make a node hand its leadership to another node, for every shard that it leads",
		Mechanism: "the target's own leadership transfer",
		Probe:     "brownout asks the nodes afterwards which one leads",
		Example:   "{on: leader, to: n2}", DefaultSelector: "leader", Params: []Param{
			{
				Name: "to", Type: Selector,
				Doc: "the node that becomes the leader. If you select several nodes, brownout takes a follower " +
					"among them that responds. The selectors `minority` and `majority` are not allowed here. By " +
					"default, an up-to-date follower becomes the leader",
			},
		},
	},
	{
		Name: NodeRestart, SideEffects: EndsProcess,
		Doc: "restart nodes gracefully, one at a time, optionally with other settings or another version. " +
			"Leaders are restarted last. If a built-in store can transfer leadership, brownout first tries to move " +
			"it to another node",
		Mechanism: "SIGTERM, then a start with the same data and the new settings, which last until the run ends",
		Probe: "brownout checks that each node has a new process that is ready. A follower that reports its log " +
			"position must catch up. The nodes must report the settings that you give in `config`",
		Example: `{on: all, config: {version: "3.7"}}`, DefaultSelector: "all", Config: true, Params: []Param{
			gogcParam, goMemLimitParam,
			{
				Name: "grace", Type: Duration, Min: "1ms", Max: "10m",
				Doc: "the time that a node gets to shut down after SIGTERM, before it is killed with SIGKILL " +
					"(default 10s)",
			},
			{
				Name: "pause", Type: Duration, Min: "0s", Max: "1h",
				Doc: "the time to wait after one node's restart before the next node is restarted (default 0s)",
			},
		},
	},
	{
		Name: MemberAdd, Doc: "add a new node to the cluster, or bring back a removed node with an empty disk",
		Mechanism: "the target's own membership change",
		Probe: "brownout asks the nodes for the list of members, or checks the exit codes of your commands if " +
			"you give `command`. The new node must become ready, and catch up if it reports its log position",
		Example: "{}",
	},
	{
		Name: MemberRemove, SideEffects: EndsProcess | DropsConnections,
		Doc:       "remove nodes from the cluster's membership, one at a time. The removed nodes keep their data",
		Mechanism: "the target's own membership change",
		Probe: "brownout asks the remaining nodes for the list of members. With `command`, it checks only the " +
			"exit codes of your commands",
		Example: "{on: follower}", DefaultSelector: "follower",
	},
	{
		Name: StoreSnapshot, Doc: "make the store take a snapshot or backup",
		Mechanism: "the target's own request",
		Probe: "brownout waits until a built-in store reports a new snapshot. With `command`, it checks only " +
			"the exit codes of your commands",
		Example: "{on: leader}", DefaultSelector: "leader",
	},
	{
		Name: StoreCompact, Doc: "make the store discard old log entries or revisions",
		Mechanism: "the target's own request",
		Probe: "brownout waits until kvserver's oldest log entry, etcd's compacted revision or Redis's count " +
			"of AOF rewrites changes. With `command`, it checks only the exit codes of your commands",
		Example: "{on: leader}", DefaultSelector: "leader",
	},
	{
		Name: StoreDefragment,
		Doc: "make the store rewrite its data to release free space. It does so on one node at a time, and on " +
			"the leaders last",
		Mechanism: "the target's own request",
		Probe: "brownout waits until kvserver has a new data file, or etcd's count of defragmentations " +
			"changes. With `command`, it checks only the exit codes of your commands",
		Example: "{on: all}", DefaultSelector: "all",
	},
	{
		Name: Exec, Doc: "run a command inside each selected node, one node at a time",
		Mechanism: "a process with the node's user, environment and cgroup",
		Probe:     "brownout checks the command's exit code, and that of the `verify` command if you give one",
		Example:   `{on: n1, command: "redis-cli memory purge"}`, DefaultSelector: "leader",
	},
}

// LookupActionKind returns the kind of action called name.
func LookupActionKind(name string) (FixKind, bool) {
	i := slices.IndexFunc(ActionKinds, func(k FixKind) bool { return k.Name == name })
	if i < 0 {
		return FixKind{}, false
	}
	return ActionKinds[i], true
}

// ActionID returns the id of the action at an index of timeline.actions.
func ActionID(i int) string { return "a" + strconv.Itoa(i+1) }

// Operations returns the plan's actions and fixes.
func (p *Plan) Operations() []Fix { return slices.Concat(p.Actions, p.Fixes) }

// ChangesMembers reports whether the plan adds or removes a member.
func (p *Plan) ChangesMembers() bool {
	return slices.ContainsFunc(p.Operations(),
		func(f Fix) bool { return f.Kind == MemberAdd || f.Kind == MemberRemove })
}

// Requested returns the parameters, settings and commands of an action or fix, in the form in which events and results
// show them.
func (f Fix) Requested() map[string]any {
	all := map[string]any{}
	for name, value := range f.Params {
		all[name] = value
	}
	for name, value := range f.Config {
		all[name] = value
	}
	if c := f.Commands; c != nil {
		for name, argv := range map[string][]string{"command": c.Run, "node_command": c.Node} {
			if argv != nil {
				all[name] = strings.Join(argv, " ")
			}
		}
		for name, value := range c.Env {
			all["env."+name] = value
		}
	}
	return all
}

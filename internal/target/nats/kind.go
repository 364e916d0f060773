// Package nats runs NATS with JetStream on a cluster's nodes, and reads and writes one bucket of
// its key-value store, which has a replica on each node.
package nats

import (
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/target/install"
	"brownout/internal/target/kind"
	"brownout/internal/workload/catalog"
)

// Kind describes the NATS JetStream target.
var Kind = kind.Kind{
	Name: "nats", Doc: "NATS 2 with JetStream: a key-value bucket with a replica on each node",
	Settings: settings, Check: checkSettings, Guarantees: guarantees, Detector: detector, Overrides: overrides,
	AuthForms:      []string{kind.AuthUserPassword, kind.AuthToken},
	Actions:        []string{plan.LeaderMove, plan.MemberAdd, plan.MemberRemove, plan.StoreSnapshot},
	WhyUnsupported: whyActionUnsupported,
	Workloads:      []string{"watch", catalog.Stream, catalog.Queue},
	FixedSettings:  []string{settingReads}, NoRejoinReason: "NATS does not take a removed server back within a run",
}

// whyActionUnsupported returns a message and a hint if a cluster of this size cannot perform the action.
func whyActionUnsupported(action string, _ map[string]string, nodes int) (msg, hint string) {
	if action == plan.MemberAdd && nodes == 1 {
		return "a NATS server that starts alone is not clustered", "start with target.nodes: 2 or more"
	}
	return "", ""
}

// Recipe builds NATS from its Go module.
var Recipe = install.Recipe{
	Name: "nats", Program: "nats-server", Package: "github.com/nats-io/nats-server/v2",
	KnownVersions: []string{"2.15.3"},
}

// DurableConfig holds the settings that make writes wait for fsync.
var DurableConfig = map[string]string{settingSync: syncAlways}

// Names of settings that are used in several places.
const (
	settingVersion = "version"
	settingSync    = "sync_interval"
	settingReads   = "reads"
	settingProcs   = "procs"
	settingConf    = "conf"
)

// Special values of the settings "sync_interval" and "reads".
const (
	syncAlways          = "always"
	readsFromLeader     = "leader"
	readsFromAnyReplica = "direct"
)

var settings = []kind.Setting{
	{
		Name: settingVersion, Type: kind.Text, Default: "latest",
		Doc: "the version of NATS to run, or its beginning, such as 2.15. `latest` is the newest version that " +
			"`brownout target build` has built, or else the one installed on the host",
	},
	{
		Name: settingSync, Type: kind.Text, Default: "2m",
		Doc: "how often the server fsyncs its data. With `always`, it fsyncs before it acknowledges each write",
	},
	{
		Name: settingReads, Type: kind.Enum, Choices: []string{readsFromLeader, readsFromAnyReplica},
		Default: readsFromLeader,
		Doc: "which node serves reads. With `leader`, the bucket's leader does, and a read can be stale if that " +
			"node has lost its role without noticing, as in a partition. With `direct`, any replica does, and any " +
			"read can be stale",
	},
	{
		Name: settingProcs, Min: 0, Max: 1 << 10, Default: "0",
		Doc: "the number of CPUs that each node's Go runtime uses (GOMAXPROCS). With 0, the host's CPUs are " +
			"divided among the nodes",
	},
	{
		Name: settingConf, Type: kind.Text,
		Doc: "further lines for the server's configuration file. A `jetstream` or `cluster` block adds " +
			"to brownout's own",
	},
}

// checkSettings returns an error if sync_interval is neither "always" nor a duration of at least 1 ms.
func checkSettings(config map[string]string) []kind.SettingError {
	text := config[settingSync]
	if text == "" || text == syncAlways {
		return nil
	}
	if d, err := quantity.ParseDuration(text); err != nil || d < time.Millisecond {
		return []kind.SettingError{{
			Setting: settingSync, Msg: `"` + text + `" is neither always nor a duration of at least 1ms`,
			Hint: "write always, or 10s",
		}}
	}
	return nil
}

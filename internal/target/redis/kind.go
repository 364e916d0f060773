// Package redis runs Redis or Valkey with Sentinels or as a cluster, and implements a client for the Redis protocol.
package redis

import (
	"fmt"
	"regexp"
	"time"

	"brownout/internal/plan"
	"brownout/internal/target/kind"
	"brownout/internal/workload/catalog"
)

// Kind describes the Redis target: a primary with asynchronous replicas, or a Redis Cluster.
var Kind = kind.Kind{
	Name: "redis", Client: "redis-cli -h NODE INFO replication",
	Doc:      "Redis 7 or later: a primary with replicas and Sentinel, or with shards a cluster",
	Settings: settings, Check: checkSettings, Guarantees: newGuaranteesFunc("Redis"), FailoverTime: failoverTime,
	Detector: detector, Overrides: overrides,
	Actions: actions, FixedSettings: fixedSettings, Workloads: workloads, AuthForms: authForms,
	WhyUnsupported: whyActionUnsupported,
}

// ValkeyKind is Valkey, a fork of Redis that is run and queried in the same way.
var ValkeyKind = kind.Kind{
	Name: "valkey", Client: "redis-cli -h NODE INFO replication",
	Doc:      "Valkey 8 or later: a primary with replicas and Sentinel, or with shards a cluster",
	Settings: settings, Check: checkSettings, Guarantees: newGuaranteesFunc("Valkey"), FailoverTime: failoverTime,
	Detector: detector, Overrides: overrides,
	Actions: actions, FixedSettings: fixedSettings, Workloads: workloads, AuthForms: authForms,
	WhyUnsupported: whyActionUnsupported,
}

var workloads = []string{catalog.Lease, catalog.Stream, catalog.Queue}

var authForms = []string{kind.AuthPassword, kind.AuthUserPassword, kind.AuthToken}

var actions = []string{plan.LeaderMove, plan.MemberAdd, plan.MemberRemove, plan.StoreSnapshot, plan.StoreCompact}

// fixedSettings lists the settings that a restart cannot change: those of the clients, and those that Sentinel or the
// cluster persists.
var fixedSettings = []string{
	settingWait, settingWaitTimeout, settingReads, settingFailoverTimeout, settingShards,
	settingAnnounce,
}

// DurableConfig holds the settings that make writes wait for fsync.
var DurableConfig = map[string]string{settingFsync: "always"}

// LowThresholds holds the settings that make the server rewrite its append-only file after a few hundred writes.
var LowThresholds = map[string]string{settingConf: "auto-aof-rewrite-min-size 64kb"}

// Names of settings that are used in several places.
const (
	settingFsync           = "appendfsync"
	settingWait            = "wait"
	settingWaitTimeout     = "wait_timeout"
	settingMinReplicas     = "min_replicas_to_write"
	settingReplicaLag      = "min_replicas_max_lag"
	settingDownAfter       = "down_after"
	settingFailoverTimeout = "failover_timeout"
	settingReads           = "reads"
	settingConf            = "conf"
	settingShards          = "shards"
	settingAnnounce        = "announce"
)

const (
	defaultFailoverTimeout = "5s"
	announceHostname       = "hostname" // a value of the "announce" setting
)

// Values of the "reads" setting.
const (
	readsFromPrimary = "primary"
	readsFromReplica = "replica"
)

// settings lists the settings of both Redis and Valkey.
var settings = []kind.Setting{
	{
		Name: settingFsync, Type: kind.Enum, Choices: []string{"always", "everysec", "no"}, Default: "everysec",
		Doc: "when the server fsyncs its append-only file (AOF). With `always`, it does so before it " +
			"acknowledges each write, and with `everysec` once a second. With `no`, the kernel decides when to " +
			"write the data",
	},
	{
		Name: settingWait, Min: 0, Max: 24, Default: "0",
		Doc: "the number of replicas that must acknowledge each write. The client sends the command WAIT after " +
			"each write. If too few replicas acknowledge in time, the outcome of the write is unknown",
	},
	{
		Name: settingWaitTimeout, Type: kind.Time, Min: int64(time.Millisecond), Max: int64(time.Minute),
		Default: "500ms",
		Doc:     "how long the client waits for the replicas to acknowledge a write. It needs the setting `wait`",
	},
	{
		Name: settingMinReplicas, Min: 0, Max: 24, Default: "0",
		Doc: "the number of replicas that a primary must be able to reach. With fewer, it rejects writes " +
			"(Redis's min-replicas-to-write)",
	},
	{
		Name: settingReplicaLag, Type: kind.Time, Min: int64(time.Second), Max: int64(time.Hour), Default: "10s",
		Doc: "how far a replica may lag, in whole seconds, and still count towards `min_replicas_to_write` " +
			"(Redis's min-replicas-max-lag). It needs that setting",
	},
	{
		Name: settingDownAfter, Type: kind.Time, Min: int64(10 * time.Millisecond), Max: int64(time.Hour),
		Default: "1s",
		Doc: "how long a server may fail to reply before Sentinel marks it as down (down-after-milliseconds, " +
			"which is 30s outside brownout). In a Redis Cluster, this sets cluster-node-timeout",
	},
	{
		Name: settingFailoverTimeout, Type: kind.Time, Min: int64(100 * time.Millisecond), Max: int64(time.Hour),
		Default: defaultFailoverTimeout,
		Doc: "Sentinel's time limit for a failover (failover-timeout, which is 3m outside brownout). Sentinel " +
			"retries a failed failover after twice this time",
	},
	{
		Name: settingReads, Type: kind.Enum, Choices: []string{readsFromPrimary, readsFromReplica},
		Default: readsFromPrimary,
		Doc: "whether clients send their reads to the `primary` or to a `replica`, when `workload.endpoints` " +
			"is `leader`. Reads from a replica may be stale. A Redis Cluster allows only `primary`",
	},
	{
		Name: settingShards, Min: 1, Max: 25,
		Doc: "the number of primaries. With more than 1, brownout runs a Redis Cluster instead of Sentinel, " +
			"and the remaining nodes are replicas. A Redis Cluster needs at least 3 primaries to fail over",
	},
	{
		Name: settingAnnounce, Type: kind.Enum, Choices: []string{"ip", announceHostname},
		Doc: "whether servers and Sentinels know each other by `ip` (the default) or by `hostname`. The latter " +
			"turns on resolve-hostnames and announce-hostnames. A Redis Cluster allows only `ip`",
	},
	{
		Name: settingConf, Type: kind.Text,
		Doc: "further lines for the server's configuration file. They override what the other settings put " +
			"there",
	},
}

// checkSettings returns the errors in the combination of settings, which validating each setting by itself does not
// find.
func checkSettings(config map[string]string) (out []kind.SettingError) {
	for _, s := range []struct{ name, of string }{
		{settingWaitTimeout, settingWait},
		{settingReplicaLag, settingMinReplicas},
	} {
		if config[s.name] != "" && (config[s.of] == "" || config[s.of] == "0") {
			out = append(out, kind.SettingError{
				Setting:  s.name,
				Msg:      fmt.Sprintf("%s has no effect without %s", s.name, s.of),
				IsUnused: true,
			})
		}
	}
	if d := kind.DurationSetting(config, settingReplicaLag); d%time.Second != 0 {
		out = append(out,
			kind.SettingError{
				Setting: settingReplicaLag,
				Msg:     fmt.Sprintf("%s: must be whole seconds", config[settingReplicaLag]),
			})
	}
	return append(out, checkClusterSettings(config)...)
}

func isClustered(config map[string]string) bool { return plan.Target{Config: config}.Shards() > 1 }

func checkClusterSettings(config map[string]string) (out []kind.SettingError) {
	addError := func(setting, msg, hint string) {
		out = append(out, kind.SettingError{Setting: setting, Msg: msg, Hint: hint})
	}
	switch {
	case !isClustered(config):
		if regexp.MustCompile(`(?im)^\s*cluster-enabled\s+"?yes`).MatchString(config[settingConf]) {
			addError(settingConf, "cluster-enabled needs the setting shards",
				"add shards: 3 to config; brownout show redis-cluster-failover prints an example")
		}
	case config[settingAnnounce] == announceHostname:
		addError(settingAnnounce, "the nodes of a Redis Cluster know each other by IP address", "remove announce")
	case config[settingReads] == readsFromReplica:
		addError(settingReads, "the clients of a Redis Cluster read from its primaries", "remove reads")
	case config[settingFailoverTimeout] != "" && config[settingFailoverTimeout] != defaultFailoverTimeout:
		addError(settingFailoverTimeout, "a Redis Cluster has no Sentinel",
			"remove it; down_after sets cluster-node-timeout")
	}
	return out
}

// whyActionUnsupported implements [kind.Kind.WhyUnsupported]. Membership changes are not supported in a Redis Cluster.
func whyActionUnsupported(action string, config map[string]string, _ int) (msg, hint string) {
	if isClustered(config) && (action == plan.MemberAdd || action == plan.MemberRemove) {
		return "brownout does not change the members of a Redis Cluster", "run redis-cli --cluster in an exec action"
	}
	return "", ""
}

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
	Actions: actions, FixedSettings: fixedSettings, Workloads: workloads, AuthForms: authForms,
	WhyUnsupported: whyActionUnsupported,
}

// ValkeyKind is Valkey, a fork of Redis that is run and queried in the same way.
var ValkeyKind = kind.Kind{
	Name: "valkey", Client: "redis-cli -h NODE INFO replication",
	Doc:      "Valkey 8 or later: a primary with replicas and Sentinel, or with shards a cluster",
	Settings: settings, Check: checkSettings, Guarantees: newGuaranteesFunc("Valkey"), FailoverTime: failoverTime,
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
		Doc: "fsync policy of the append-only file. always: before each acknowledgement; everysec: once a second; " +
			"no: left to the kernel",
	},
	{
		Name: settingWait, Min: 0, Max: 24, Default: "0",
		Doc: "replicas that must acknowledge a write (the client sends " +
			"WAIT after each). If fewer do so in time, the outcome is unknown",
	},
	{
		Name: settingWaitTimeout, Type: kind.Time, Min: int64(time.Millisecond), Max: int64(time.Minute),
		Default: "500ms",
		Doc:     "timeout of WAIT; requires wait",
	},
	{
		Name: settingMinReplicas, Min: 0, Max: 24, Default: "0",
		Doc: "a primary with fewer reachable replicas rejects writes (min-replicas-to-write)",
	},
	{
		Name: settingReplicaLag, Type: kind.Time, Min: int64(time.Second), Max: int64(time.Hour), Default: "10s",
		Doc: "maximum lag of a reachable replica, in whole seconds (min-replicas-max-lag); requires " +
			"min_replicas_to_write",
	},
	{
		Name: settingDownAfter, Type: kind.Time, Min: int64(10 * time.Millisecond), Max: int64(time.Hour),
		Default: "1s",
		Doc: "time without a reply after which Sentinel marks a server down (down-after-milliseconds; Redis's own " +
			"default is 30s); with shards, cluster-node-timeout",
	},
	{
		Name: settingFailoverTimeout, Type: kind.Time, Min: int64(100 * time.Millisecond), Max: int64(time.Hour),
		Default: defaultFailoverTimeout,
		Doc: "failover timeout; a failed failover is retried after twice this time (failover-timeout; Redis's own " +
			"default is 3m)",
	},
	{
		Name: settingReads, Type: kind.Enum, Choices: []string{readsFromPrimary, readsFromReplica},
		Default: readsFromPrimary,
		Doc:     "where clients with endpoints: leader send reads; replica reads may be stale",
	},
	{
		Name: settingShards, Min: 1, Max: 25,
		Doc: "primaries of a Redis Cluster, which replaces Sentinel if this is above 1. The other nodes are their " +
			"replicas; a failover needs at least 3 primaries",
	},
	{
		Name: settingAnnounce, Type: kind.Enum, Choices: []string{"ip", announceHostname},
		Doc: "how servers and Sentinels know each other; hostname sets resolve-hostnames, announce-hostnames and " +
			"the announced names. Default: ip",
	},
	{Name: settingConf, Type: kind.Text, Doc: "extra lines for the server configuration file; they override the rest"},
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
				Setting: s.name,
				Msg:     fmt.Sprintf("%s has no effect without %s", s.name, s.of),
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

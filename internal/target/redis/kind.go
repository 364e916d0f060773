// Package redis runs Redis or Valkey on a cluster's nodes, with a sentinel beside each server,
// and speaks their protocol to them and to other servers that know it.
package redis

import (
	"fmt"
	"time"

	"brownout/internal/target/kind"
)

// Kind is Redis, a store with one primary, whose replicas follow it asynchronously.
var Kind = kind.Kind{
	Name: "redis", Client: "redis-cli -h NODE INFO replication", Doc: "Redis 7 or later: a primary with replicas, and Sentinel to fail over",
	Settings: settings, Check: check, Guarantees: guarantees("Redis"), Failover: failover,
}

// ValkeyKind is Valkey, the fork of Redis, which is run and asked in the same way.
var ValkeyKind = kind.Kind{
	Name: "valkey", Client: "redis-cli -h NODE INFO replication", Doc: "Valkey 8 or later: a primary with replicas, and Sentinel to fail over",
	Settings: settings, Check: check, Guarantees: guarantees("Valkey"), Failover: failover,
}

// Durable are the settings that make writes wait for fsync.
var Durable = map[string]string{setFsync: "always"}

// Names of settings that are used in several places.
const (
	setFsync      = "appendfsync"
	setWait       = "wait"
	setWaitTime   = "wait_timeout"
	setReplicas   = "min_replicas_to_write"
	setReplicaLag = "min_replicas_max_lag"
	setDownAfter  = "down_after"
	setFailover   = "failover_timeout"
	setReads      = "reads"
	setConf       = "conf"
)

// Where reads go to.
const (
	fromPrimary = "primary"
	fromReplica = "replica"
)

// settings are those of both kinds.
var settings = []kind.Setting{
	{Name: setFsync, Form: kind.Word, Words: []string{"always", "everysec", "no"}, Default: "everysec", Doc: "when a server syncs its append-only file. always: before a write is acknowledged; everysec: once a second; no: when the kernel likes"},
	{Name: setWait, Least: 0, Most: 24, Default: "0", Doc: "number of replicas that must have a write before its client counts it as done: the client sends WAIT after each write. If fewer answer in time, the outcome is unknown"},
	{Name: setWaitTime, Form: kind.Time, Least: int64(time.Millisecond), Most: int64(time.Minute), Default: "500ms", Doc: "time limit of WAIT; needs wait"},
	{Name: setReplicas, Least: 0, Most: 24, Default: "0", Doc: "a primary with fewer replicas in reach refuses writes (min-replicas-to-write)"},
	{Name: setReplicaLag, Form: kind.Time, Least: int64(time.Second), Most: int64(time.Hour), Default: "10s", Doc: "a replica counts as in reach if the primary heard from it within this time, in whole seconds (min-replicas-max-lag); needs min_replicas_to_write"},
	{Name: setDownAfter, Form: kind.Time, Least: int64(10 * time.Millisecond), Most: int64(time.Hour), Default: "1s", Doc: "a sentinel takes a server for down that has not answered for this long (down-after-milliseconds; Redis' own default is 30s)"},
	{Name: setFailover, Form: kind.Time, Least: int64(100 * time.Millisecond), Most: int64(time.Hour), Default: "5s", Doc: "time limit for a failover; if it fails, the next attempt begins after twice this time (failover-timeout; Redis' own default is 3m)"},
	{Name: setReads, Form: kind.Word, Words: []string{fromPrimary, fromReplica}, Default: fromPrimary, Doc: "where clients with endpoints: leader send reads; those from a replica may be stale"},
	{Name: setConf, Form: kind.Text, Doc: "further lines for the servers' configuration file, which come last and so win"},
}

// check says what is wrong with settings together.
func check(config map[string]string) (out []kind.Mistake) {
	for _, s := range []struct{ name, of string }{{setWaitTime, setWait}, {setReplicaLag, setReplicas}} {
		if config[s.name] != "" && (config[s.of] == "" || config[s.of] == "0") {
			out = append(out, kind.Mistake{Setting: s.name, Msg: fmt.Sprintf("%s has no effect without %s", s.name, s.of)})
		}
	}
	if d := kind.Duration(config, setReplicaLag); d%time.Second != 0 {
		out = append(out, kind.Mistake{Setting: setReplicaLag, Msg: fmt.Sprintf("%s: the server counts in whole seconds", config[setReplicaLag])})
	}
	return out
}

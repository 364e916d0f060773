package kv

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"brownout/internal/quantity"
	"brownout/internal/target/kind"
	"brownout/kvserver/slots"
)

// Kind describes kvserver, brownout's own store.
var Kind = kind.Kind{
	Name: "kvserver", Client: "redis-cli -h NODE INFO",
	Doc:      "brownout's own replicated store, with Raft and the Redis protocol",
	Settings: settings, CacheSettings: cacheSettings, Check: checkSettings, AdminPaths: adminPaths,
	Guarantees: guarantees, FailoverTime: failoverTime, WhyUnsupported: refusalReason,
	Actions: []string{
		"leader.move", "member.add", "member.remove", "store.snapshot", "store.compact", "store.defragment",
	},
	// The existing log on disk determines these settings, so a restart cannot change them.
	FixedSettings: []string{"log", "shards"},
}

// adminPaths lists the paths that kvserver's nodes serve on their admin socket.
var adminPaths = []string{
	"/metrics", "/clock", "/debug/pprof/heap",
	"/transfer", "/codec", "/collector",
	"/fault/gcpause", "/fault/gcstorm", "/fault/lock", "/fault/codec", "/fault/clock",
}

var boolChoices = []string{"true", "false"}

// defenceOffValues maps each setting that enables one of kvserver's defences, such as load shedding, to the value that
// turns the defence off.
var defenceOffValues = map[string]string{
	"defend": "false", "drop_abandoned": "false", "max_queue_wait": "0s", "step_down_after": "0s", "hand_over": "false",
}

// settings lists the kvserver settings that are relevant to experiments. The defaults are kvserver's own.
var settings = []kind.Setting{
	{
		Name: "log", Type: kind.Enum, Choices: []string{"wal", "bolt", "memory"}, Default: "wal",
		Doc: "Raft log store; a memory log is lost when the process exits",
	},
	{
		Name: "shards", Min: 1, Max: slots.MaxShards, Default: "1",
		Doc: "number of Raft groups, each with its own keys and leader",
	},
	{
		Name: "reads", Type: kind.Enum, Choices: []string{"readindex", "lease", "local"}, Default: "readindex",
		Doc: "read mode. readindex: always linearizable; lease: linearizable unless clock rates differ or the leader " +
			"is paused; local: may be stale",
	},
	{
		Name: "codec", Type: kind.Enum, Choices: []string{
			"binary", "protobuf", "json", "xml", "gob",
			"msgpack", "avro",
		},
		Default: "binary", Doc: "codec for log entries, on disk and between nodes; every node can read all codecs",
	},
	{
		Name: "codec_bloat", Type: kind.Bytes, Min: 0, Max: 1 << 20, Default: "0B",
		Doc: "padding added to each command",
	},
	{
		Name: "codec_fields", Min: 0, Max: 1000, Default: "0",
		Doc: "unused fields of about 40 bytes added to each command",
	},
	{
		Name: "lock", Type: kind.Enum, Choices: []string{"global", "rw", "sharded", "lockfree-read"}, Default: "rw",
		Doc: "state machine lock. global: one mutex; rw: one readers-writer lock; sharded: lock_shards locks, by " +
			"key; lockfree-read: reads take no lock",
	},
	{Name: "lock_shards", Min: 1, Max: 256, Default: "16", Doc: "number of locks with lock: sharded"},
	{
		Name: "lock_dump", Type: kind.Time, Min: int64(time.Millisecond), Max: int64(time.Minute), Default: "500ms",
		Doc: "lock wait after which the node dumps all goroutine stacks to nodes/NODE/notes",
	},
	{
		Name: "mutex_profile", Min: 0, Max: 1 << 30, Default: "0",
		Doc: "mutex profile sampling: one in this many contention events; 0 disables it",
	},
	{
		Name: "block_profile", Type: kind.Time, Min: 1, Max: int64(time.Minute), Default: "1ms",
		Doc: "block profile sampling: one event per this much blocked time; disabled if unset",
	},
	{
		Name: "heartbeat", Type: kind.Time, Min: int64(5 * time.Millisecond), Max: int64(time.Minute), Default: "1s",
		Doc: "heartbeat timeout: time without a leader after which a follower starts an election",
	},
	{
		Name: "election", Type: kind.Time, Min: int64(5 * time.Millisecond), Max: int64(time.Minute), Default: "1s",
		Doc: "election timeout of a candidate; at least heartbeat",
	},
	{
		Name: "lease", Type: kind.Time, Min: int64(5 * time.Millisecond), Max: int64(time.Minute), Default: "500ms",
		Doc: "time without a quorum after which the leader steps down; at most heartbeat",
	},
	{
		Name: "commit_timeout", Type: kind.Time, Min: int64(time.Millisecond), Max: int64(time.Minute),
		Default: "50ms",
		Doc:     "interval at which an idle leader sends the commit index",
	},
	{
		Name: "rpc_timeout", Type: kind.Time, Min: int64(5 * time.Millisecond), Max: int64(10 * time.Minute),
		Default: "10s", Doc: "timeout of one RPC between nodes",
	},
	{
		Name: "peer_timeout", Type: kind.Time, Min: int64(5 * time.Millisecond), Max: int64(10 * time.Minute),
		Default: "2s", Doc: "time with unacknowledged bytes after which a peer connection is closed",
	},
	{
		Name: "timeout", Type: kind.Time, Min: int64(5 * time.Millisecond), Max: int64(10 * time.Minute),
		Default: "5s",
		Doc:     "server-side timeout of a client command",
	},
	{Name: "snapshot_threshold", Min: 1, Max: 1 << 40, Default: "8192", Doc: "log entries between snapshots"},
	{
		Name: "snapshot_interval", Type: kind.Time, Min: int64(5 * time.Millisecond), Max: int64(time.Hour),
		Default: "30s", Doc: "interval between checks for a due snapshot",
	},
	{
		Name: "trailing_logs", Min: 1, Max: 1 << 40, Default: "4096",
		Doc: "number of log entries kept after a snapshot",
	},
	{
		Name: "snapshot_bytes", Type: kind.Bytes, Min: 1 << 10, Max: 1 << 40, Default: "64MiB",
		Doc: "log size that also triggers a snapshot and is kept after it, unless the state is larger; the default " +
			"is divided among the shards",
	},
	{
		Name: "segment_bytes", Type: kind.Bytes, Min: 1 << 20, Max: 1 << 30, Default: "64MiB",
		Doc: "segment size of log: wal. Segments are preallocated, so a node notices a full disk only at the next " +
			"one; the default is divided among the shards",
	},
	{Name: "bug", Type: kind.Enum, Choices: []string{
		"none", "stale-follower-read", "unguarded-lease", "dirty-read", "ack-before-quorum", "ack-before-fsync",
		"double-apply",
		"append-lost", "cas-ignores-expected", "delete-resurrects", "reordered-apply", "short-snapshot",
		"snapshot-names", "hang-after-election",
		"vote-not-stored", "snapshot-off-by-one", "stale-term-accepted",
	}, Default: "none", Doc: "a planted bug that the checker should find; needs allow_bugs"},
	{Name: "allow_bugs", Type: kind.Enum, Choices: boolChoices, Default: "false", Doc: "allows planted bugs (see bug)"},
	{
		Name: "cache_miss", Type: kind.Time, Min: 0, Max: int64(time.Second), Default: "0s",
		Doc: "after a restart, the first read of each key takes this long, one read at a time; 0s is off",
	},
	{
		Name: "cache_timeout", Type: kind.Time, Min: int64(time.Millisecond), Max: int64(time.Minute),
		Default: "200ms",
		Doc:     "a cache miss that takes longer fails and leaves its key uncached",
	},
	{Name: "defend", Type: kind.Enum, Choices: boolChoices, Default: "false", Doc: "turns all defences on"},
	{
		Name: "drop_abandoned", Type: kind.Enum, Choices: boolChoices, Default: "false",
		Doc: "defence: drop queued writes whose client has closed its connection",
	},
	{
		Name: "max_queue_wait", Type: kind.Time, Min: 0, Max: int64(time.Minute), Default: "0s",
		Doc: "defence: refuse commands that have been queued for this long; 0s is off, or 250ms with defend",
	},
	{
		Name: "step_down_after", Type: kind.Time, Min: 0, Max: int64(time.Minute), Default: "0s",
		Doc: "defence: a leader steps down if one append to its log takes this long; 0s is off, or 1s with defend",
	},
	{
		Name: "hand_over", Type: kind.Enum, Choices: boolChoices, Default: "false",
		Doc: "defence: a leader whose disk, CPU or link is much slower than its followers' hands over",
	},
	{
		Name: "hand_over_pause", Type: kind.Time, Min: int64(time.Millisecond), Max: int64(time.Hour), Default: "5s",
		Doc: "time after a handover in which neither the old nor the new leader hands over again",
	},
	{Name: "max_batch", Min: 1, Max: 1 << 16, Default: "4096", Doc: "maximum number of writes in one log entry"},
	{
		Name: "procs", Min: 0, Max: 1 << 10, Default: "0",
		Doc: "GOMAXPROCS of each node; 0 divides the host's CPUs among the nodes",
	},
	{
		Name: "log_cache", Min: 1, Max: 1 << 16, Default: "1024",
		Doc: "number of log entries kept in memory to send to followers",
	},
	{
		Name: "log_cache_bytes", Type: kind.Bytes, Min: 1, Max: 1 << 34, Default: "32MiB",
		Doc: "maximum size of the entries in log_cache; the default is divided among the shards",
	},
}

// cacheSettings lists the settings that control how the nodes write through to a cache.
var cacheSettings = []kind.Setting{
	{
		Name: "timeout", Type: kind.Time, Min: int64(time.Millisecond), Max: int64(time.Minute), Default: "200ms",
		Doc: "timeout of one attempt",
	},
	{Name: "retries", Min: 0, Max: 100, Default: "0", Doc: "number of retries"},
	{
		Name: "backoff", Type: kind.Time, Min: 1, Max: int64(time.Minute), Default: "20ms",
		Doc: "delay before the first retry; doubles after each",
	},
	{
		Name: "on_error", Type: kind.Enum, Choices: []string{"fail", "ignore"}, Default: "fail",
		Doc: "reply after all attempts fail. fail: the write's outcome is unknown; ignore: the write succeeds",
	},
	{
		Name: "mode", Type: kind.Enum, Choices: []string{"sync", "async"}, Default: "sync",
		Doc: "sync: the reply waits for the cache write; async: it does not",
	},
}

// refusalReason explains why config does not allow an operator action. msg is empty if the action is allowed.
func refusalReason(action string, config map[string]string, _ int) (msg, hint string) {
	if action == "store.defragment" && config["log"] != "bolt" {
		return "kvserver with log: " + config["log"] + " has no free pages to release",
			"set target.config.log: bolt, or use store.compact"
	}
	return "", ""
}

// checkSettings returns the errors in the combination of settings.
func checkSettings(config map[string]string) (out []kind.SettingError) {
	addMistake := func(setting, format string, a ...any) {
		out = append(out, kind.SettingError{Setting: setting, Msg: fmt.Sprintf(format, a...)})
	}
	if config["lock_shards"] != "" && config["lock"] != "sharded" {
		addMistake("lock_shards", "lock_shards requires lock: sharded")
	}
	if b := config["bug"]; b != "" && b != "none" && config["allow_bugs"] != "true" {
		addMistake("bug", "%s is a planted bug and requires allow_bugs: true", b)
	}
	for _, name := range slices.Sorted(maps.Keys(defenceOffValues)) {
		if config["defend"] == "true" && config[name] == defenceOffValues[name] {
			addMistake(name, "defend: true turns %s on; remove defend and list the defences that you want", name)
		}
	}
	heartbeat := kind.DurationSetting(config, "heartbeat")
	if heartbeat == 0 {
		heartbeat = time.Second
	}
	if v := kind.DurationSetting(config, "election"); v != 0 && v < heartbeat {
		addMistake("election", "election %s is less than heartbeat %s", quantity.Duration(v),
			quantity.Duration(heartbeat))
	}
	if v := kind.DurationSetting(config, "lease"); v > heartbeat {
		addMistake("lease", "lease %s is more than heartbeat %s", quantity.Duration(v), quantity.Duration(heartbeat))
	}
	return out
}

// HuntVariants returns the --set overrides for one run of a hunt (a random search for bugs). Successive runs cycle
// through the read modes, log stores, snapshot rates and timeouts. unreachable names the events, such as a snapshot
// install, that cannot occur with those overrides.
func HuntVariants(run int) (out [][]string, unreachable []string) {
	const set = "target.config."
	out = [][]string{{set + "reads=" + []string{"readindex", "lease"}[run%2]}}
	// Successive runs use snapshots that truncate nearly the whole log, frequent snapshots, and rare snapshots.
	switch run % 3 {
	case 0:
		out = append(out,
			[]string{set + "snapshot_threshold=32", set + "snapshot_interval=50ms", set + "trailing_logs=1"})
		// No follower needs a snapshot, because the WAL can still read deleted entries from its newest file.
		unreachable = []string{"snapshot install"}
	case 1:
		out = append(out,
			[]string{set + "snapshot_threshold=16", set + "snapshot_interval=20ms", set + "trailing_logs=64"})
		out = append(out, []string{set + "log=bolt"})
	default:
		unreachable = []string{"snapshot install", "log truncation"}
	}
	if run%4 != 3 { // In three of four runs, make elections shorter than most faults.
		out = append(out, []string{set + "heartbeat=300ms", set + "election=300ms", set + "lease=150ms"})
	}
	return out, unreachable
}

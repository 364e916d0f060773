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
	Guarantees: guarantees, FailoverTime: failoverTime, Detector: detector, WhyUnsupported: refusalReason,
	Caveat: libraryCaveat,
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
		Doc: "where each node stores its Raft log. `wal` uses segment files and `bolt` a bbolt database. With " +
			"`memory`, the log is lost when the process exits",
	},
	{
		Name: "shards", Min: 1, Max: slots.MaxShards, Default: "1",
		Doc: "the number of shards. Each shard is a Raft group with its own keys and its own leader",
	},
	{
		Name: "reads", Type: kind.Enum, Choices: []string{"readindex", "lease", "local"}, Default: "readindex",
		Doc: "how reads are served. With `readindex`, they are linearizable. With `lease`, they are " +
			"linearizable unless a clock is faulty or the leader stalls, as in a pause. With " +
			"`local`, they may return stale values",
	},
	{
		Name: "codec", Type: kind.Enum, Choices: []string{
			"binary", "protobuf", "json", "xml", "gob",
			"msgpack", "avro",
		},
		Default: "binary",
		Doc: "the format in which log entries are encoded, on disk and between nodes. Every node can read all " +
			"formats",
	},
	{
		Name: "codec_bloat", Type: kind.Bytes, Min: 0, Max: 1 << 20, Default: "0B",
		Doc: "the padding that is added to each command in the log, to make entries larger",
	},
	{
		Name: "codec_fields", Min: 0, Max: 1000, Default: "0",
		Doc: "the number of unused fields, of about 40 bytes each, that are added to each command in the log",
	},
	{
		Name: "lock", Type: kind.Enum, Choices: []string{"global", "rw", "sharded", "lockfree-read"}, Default: "rw",
		Doc: "how a node locks its data. `global` uses one mutex, and `rw` one readers-writer lock. `sharded` " +
			"divides the keys among several locks (see `lock_shards`). With `lockfree-read`, reads take no lock",
	},
	{
		Name: "lock_shards", Min: 1, Max: 256, Default: "16",
		Doc: "the number of locks among which `lock: sharded` divides the keys",
	},
	{
		Name: "lock_dump", Type: kind.Time, Min: int64(time.Millisecond), Max: int64(time.Minute), Default: "500ms",
		Doc: "if a wait for the lock takes this long, the node writes the stacks of all goroutines to " +
			"nodes/NODE/notes in the run's directory. It writes at most 8 such files, at least 10s apart",
	},
	{
		Name: "mutex_profile", Min: 0, Max: 1 << 30, Default: "0",
		Doc: "turns on Go's mutex profile, which then records one in this many waits for a mutex. 0 turns it off",
	},
	{
		Name: "block_profile", Type: kind.Time, Min: 1, Max: int64(time.Minute), Default: "1ms",
		Doc: "turns on Go's block profile, which then records one event for this much blocked time. The " +
			"profile is off unless you set this, so the default is only a suggested value",
	},
	{
		Name: "heartbeat", Type: kind.Time, Min: int64(5 * time.Millisecond), Max: int64(time.Minute), Default: "1s",
		Doc: "how long a follower waits without hearing from a leader before it starts an election. The actual " +
			"wait is random, and up to three times as long",
	},
	{
		Name: "election", Type: kind.Time, Min: int64(5 * time.Millisecond), Max: int64(time.Minute), Default: "1s",
		Doc: "the minimum time that a candidate waits for votes before it starts a new election. It must be at least " +
			"`heartbeat`, and by default equals it",
	},
	{
		Name: "lease", Type: kind.Time, Min: int64(5 * time.Millisecond), Max: int64(time.Minute), Default: "500ms",
		Doc: "how long a leader may be out of contact with a majority before it steps down. It must be at most " +
			"`heartbeat`, and by default is half of it",
	},
	{
		Name: "commit_timeout", Type: kind.Time, Min: int64(time.Millisecond), Max: int64(time.Minute),
		Default: "50ms",
		Doc: "how often a leader without new writes tells its followers which entries are committed. The " +
			"actual interval is random, and up to twice as long",
	},
	{
		Name: "rpc_timeout", Type: kind.Time, Min: int64(5 * time.Millisecond), Max: int64(10 * time.Minute),
		Default: "10s", Doc: "how long a request from a node to another node may make no progress. A large " +
			"message or a snapshot may take any time while its bytes arrive",
	},
	{
		Name: "peer_timeout", Type: kind.Time, Min: int64(5 * time.Millisecond), Max: int64(10 * time.Minute),
		Default: "2s",
		Doc: "how long data sent to another node may stay unacknowledged before the connection is closed. By " +
			"default, it is twice `election`",
	},
	{
		Name: "timeout", Type: kind.Time, Min: int64(5 * time.Millisecond), Max: int64(10 * time.Minute),
		Default: "5s",
		Doc:     "the time after which a node gives up on a client's command",
	},
	{
		Name: "snapshot_threshold", Min: 1, Max: 1 << 40, Default: "8192",
		Doc: "the number of new log entries after which a node takes a snapshot at its next check (see " +
			"`snapshot_interval`)",
	},
	{
		Name: "snapshot_interval", Type: kind.Time, Min: int64(5 * time.Millisecond), Max: int64(time.Hour),
		Default: "30s",
		Doc: "the time between two checks of `snapshot_threshold`. The actual time is random, and up to " +
			"twice as long",
	},
	{
		Name: "trailing_logs", Min: 1, Max: 1 << 40, Default: "4096",
		Doc: "the number of log entries that a node keeps after a snapshot, if they fit into `snapshot_bytes`",
	},
	{
		Name: "snapshot_bytes", Type: kind.Bytes, Min: 1 << 10, Max: 1 << 40, Default: "64MiB",
		Doc: "a node also takes a snapshot when its log has grown by this much, and keeps at most this much of the " +
			"log afterwards. If the latest snapshot is larger, its size applies instead. The default is divided " +
			"among the shards",
	},
	{
		Name: "segment_bytes", Type: kind.Bytes, Min: 1 << 20, Max: 1 << 30, Default: "64MiB",
		Doc: "the size of each log file with `log: wal`. A file's space is allocated in advance, so a node " +
			"notices a full disk only when it needs the next file. The default is divided among the shards",
	},
	{
		Name: "bug", Type: kind.Enum, Choices: []string{
			"none", "stale-follower-read", "unguarded-lease", "dirty-read", "ack-before-quorum", "ack-before-fsync",
			"double-apply",
			"append-lost", "cas-ignores-expected", "delete-resurrects", "reordered-apply", "short-snapshot",
			"snapshot-names", "hang-after-election",
			"vote-not-stored", "snapshot-off-by-one", "stale-term-accepted",
		}, Default: "none",
		Doc: "a deliberate bug to switch on, so that you can see brownout find it. It also needs `allow_bugs: true`",
	},
	{
		Name: "allow_bugs", Type: kind.Enum, Choices: boolChoices, Default: "false",
		Doc: "must be true for the setting `bug` to be accepted",
	},
	{
		Name: "cache_miss", Type: kind.Time, Min: 0, Max: int64(time.Second), Default: "0s",
		Doc: "simulates a cold cache. After a restart, the first read of each key takes this long, and such " +
			"reads are served one at a time. 0s turns this off",
	},
	{
		Name: "cache_timeout", Type: kind.Time, Min: int64(time.Millisecond), Max: int64(time.Minute),
		Default: "200ms",
		Doc: "the time limit for a slow first read of a key (see `cache_miss`). A read that takes longer " +
			"fails, and its key stays uncached",
	},
	{
		Name: "defend", Type: kind.Enum, Choices: boolChoices, Default: "false",
		Doc: "turns on all defences against overload and slow leaders: `drop_abandoned`, `max_queue_wait`, " +
			"`step_down_after` and `hand_over`",
	},
	{
		Name: "drop_abandoned", Type: kind.Enum, Choices: boolChoices, Default: "false",
		Doc: "if true, a node drops a queued write when its client has closed the connection",
	},
	{
		Name: "max_queue_wait", Type: kind.Time, Min: 0, Max: int64(time.Minute), Default: "0s",
		Doc: "a node refuses commands that have waited in its queue for this long. 0s turns this off. With " +
			"`defend: true`, the default is 250ms",
	},
	{
		Name: "step_down_after", Type: kind.Time, Min: 0, Max: int64(time.Minute), Default: "0s",
		Doc: "a leader steps down if one append to its log takes this long, provided that a majority of the nodes " +
			"can still write. 0s turns this off. With `defend: true`, the default is 1s",
	},
	{
		Name: "hand_over", Type: kind.Enum, Choices: boolChoices, Default: "false",
		Doc: "if true, a leader hands its role to another node when its disk, CPU or network is much slower " +
			"than those of its followers",
	},
	{
		Name: "hand_over_pause", Type: kind.Time, Min: int64(time.Millisecond), Max: int64(time.Hour), Default: "5s",
		Doc: "the time after a leader has handed over its role during which neither the old nor the new leader " +
			"hands over again",
	},
	{
		Name: "max_batch", Min: 1, Max: 1 << 16, Default: "4096",
		Doc: "the maximum number of writes that the leader combines into one log entry",
	},
	{
		Name: "max_in_flight", Min: 1, Max: 64, Default: "16",
		Doc: "the maximum number of log entries that the leader has in flight, and of heartbeats for reads to each " +
			"follower. It uses more than one only while they wait for a long link. 1 turns pipelining off",
	},
	{
		Name: "leader_write", Type: kind.Enum, Choices: []string{"parallel", "first"}, Default: "parallel",
		Doc: "when the leader writes its own log: in `parallel` with sending to its followers, or `first`, as " +
			"plain hashicorp/raft does",
	},
	{
		Name: "procs", Min: 0, Max: 1 << 10, Default: "0",
		Doc: "the number of CPUs that each node's Go runtime uses (GOMAXPROCS). With 0, the host's CPUs are " +
			"divided among the nodes",
	},
	{
		Name: "log_cache", Min: 1, Max: 1 << 16, Default: "1024",
		Doc: "the number of recent log entries that a node keeps in memory, to send them to followers",
	},
	{
		Name: "log_cache_bytes", Type: kind.Bytes, Min: 1, Max: 1 << 34, Default: "32MiB",
		Doc: "the maximum total size of the log entries that `log_cache` keeps in memory. The default is " +
			"divided among the shards",
	},
}

// cacheSettings lists the settings that control how the nodes write through to a cache.
var cacheSettings = []kind.Setting{
	{
		Name: "timeout", Type: kind.Time, Min: int64(time.Millisecond), Max: int64(time.Minute), Default: "200ms",
		Doc: "the time limit for one attempt to write to the cache",
	},
	{
		Name: "retries", Min: 0, Max: 100, Default: "0",
		Doc: "how often the leader retries a failed write to the cache",
	},
	{
		Name: "backoff", Type: kind.Time, Min: 1, Max: int64(time.Minute), Default: "20ms",
		Doc: "the time that the leader waits before it first retries a write to the cache. It doubles with " +
			"each retry",
	},
	{
		Name: "on_error", Type: kind.Enum, Choices: []string{"fail", "ignore"}, Default: "fail",
		Doc: "what the client is told in `sync` mode if all attempts to write to the cache fail. With `fail`, it " +
			"gets an error, and the outcome of its write is unknown. With `ignore`, its write succeeds",
	},
	{
		Name: "mode", Type: kind.Enum, Choices: []string{"sync", "async"}, Default: "sync",
		Doc: "whether the reply to the client waits for the write to the cache (`sync`) or not (`async`)",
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
// install, at which the run should aim no fault.
func HuntVariants(run int) (out [][]string, unreachable []string) {
	const set = "target.config."
	out = [][]string{{set + "reads=" + []string{"readindex", "lease"}[run%2]}}
	// Successive runs use snapshots that truncate nearly the whole log, frequent snapshots, and rare snapshots.
	switch run % 3 {
	case 0:
		out = append(out,
			[]string{set + "snapshot_threshold=32", set + "snapshot_interval=50ms", set + "trailing_logs=1"})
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

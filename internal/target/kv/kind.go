package kv

import (
	"fmt"
	"time"

	"brownout/internal/quantity"
	"brownout/internal/target/kind"
	"brownout/kvserver/slots"
)

// Kind is kvserver, brownout's own store.
var Kind = kind.Kind{
	Name: "kvserver", Client: "redis-cli -h NODE INFO", Doc: "brownout's own replicated store, with Raft and the Redis protocol",
	Settings: settings, Cache: cacheSettings, Check: check, Admin: adminPaths,
	Guarantees: guarantees, Failover: failover,
	Fixed: []string{"log", "shards"}, // the log that is there decides them
}

// adminPaths are what its nodes serve on their admin socket.
var adminPaths = []string{
	"/metrics", "/clock", "/debug/pprof/heap",
	"/transfer", "/codec", "/collector",
	"/fault/gcpause", "/fault/gcstorm", "/fault/lock", "/fault/codec", "/fault/clock",
}

// settings are those of kvserver that an experiment is about. The defaults are its own.
var settings = []kind.Setting{
	{Name: "log", Form: kind.Word, Words: []string{"wal", "bolt", "memory"}, Default: "wal", Doc: "where the Raft log is stored; a log in memory is lost when the node ends"},
	{Name: "shards", Least: 1, Most: slots.MaxShards, Default: "1", Doc: "Raft groups, each with its share of the keys and a leader of its own"},
	{Name: "reads", Form: kind.Word, Words: []string{"readindex", "lease", "local"}, Default: "readindex", Doc: "how reads are answered; readindex is linearizable whatever happens, lease while the nodes' clocks run at the same rate, the leader is not paused and no node is made leader by force; local may be stale"},
	{Name: "codec", Form: kind.Word, Words: []string{"binary", "protobuf", "json", "xml", "gob", "msgpack", "avro"}, Default: "binary", Doc: "codec of log entries, on disks and between nodes; nodes can read all of them, whichever they write"},
	{Name: "codec_bloat", Form: kind.Bytes, Least: 0, Most: 1 << 20, Default: "0B", Doc: "padding that is added to each command"},
	{Name: "codec_fields", Least: 0, Most: 1000, Default: "0", Doc: "unused fields of about 40 bytes that are added to each command"},
	{Name: "lock", Form: kind.Word, Words: []string{"global", "rw", "sharded", "lockfree-read"}, Default: "rw", Doc: "lock that protects the state while writes are applied and reads are answered. global: one mutex; rw: one readers-writer lock; sharded: lock_shards of them, by key; lockfree-read: reads take no lock"},
	{Name: "lock_shards", Least: 1, Most: 256, Default: "16", Doc: "number of locks with lock: sharded"},
	{Name: "lock_dump", Form: kind.Time, Least: int64(time.Millisecond), Most: int64(time.Minute), Default: "500ms", Doc: "if a request waits this long for a lock of the state, the node writes the stacks of all its goroutines to nodes/NODE/notes"},
	{Name: "mutex_profile", Least: 0, Most: 1 << 30, Default: "0", Doc: "the node's mutex profile samples one in this many waits for a lock; 0 for no profile"},
	{Name: "block_profile", Form: kind.Time, Least: 1, Most: int64(time.Minute), Default: "1ms", Doc: "the node's block profile samples one event for each such time spent blocked; no profile if absent"},
	{Name: "heartbeat", Form: kind.Time, Least: int64(5 * time.Millisecond), Most: int64(time.Minute), Default: "1s", Doc: "how long a follower waits for its leader before it starts an election"},
	{Name: "election", Form: kind.Time, Least: int64(5 * time.Millisecond), Most: int64(time.Minute), Default: "1s", Doc: "how long a candidate waits for votes before it starts a new election; at least heartbeat"},
	{Name: "lease", Form: kind.Time, Least: int64(5 * time.Millisecond), Most: int64(time.Minute), Default: "500ms", Doc: "a leader that has not reached a quorum for this long steps down; at most heartbeat"},
	{Name: "commit_timeout", Form: kind.Time, Least: int64(time.Millisecond), Most: int64(time.Minute), Default: "50ms", Doc: "how often an idle leader sends the commit index to its followers"},
	{Name: "rpc_timeout", Form: kind.Time, Least: int64(5 * time.Millisecond), Most: int64(10 * time.Minute), Default: "10s", Doc: "time limit for one message between nodes and its answer"},
	{Name: "peer_timeout", Form: kind.Time, Least: int64(5 * time.Millisecond), Most: int64(10 * time.Minute), Default: "2s", Doc: "a connection between nodes is closed if bytes stay unacknowledged for this long"},
	{Name: "timeout", Form: kind.Time, Least: int64(5 * time.Millisecond), Most: int64(10 * time.Minute), Default: "5s", Doc: "time limit for one client command, inside the server"},
	{Name: "snapshot_threshold", Least: 1, Most: 1 << 40, Default: "8192", Doc: "number of log entries after which a new snapshot is made"},
	{Name: "snapshot_interval", Form: kind.Time, Least: int64(5 * time.Millisecond), Most: int64(time.Hour), Default: "30s", Doc: "how often the node checks whether a snapshot is due"},
	{Name: "trailing_logs", Least: 1, Most: 1 << 40, Default: "4096", Doc: "number of log entries kept after a snapshot"},
	{Name: "snapshot_bytes", Form: kind.Bytes, Least: 1 << 10, Most: 1 << 40, Default: "64MiB", Doc: "size of the log after which a new snapshot is made, too, and which is kept after it, unless the state is larger; the default is divided among the shards"},
	{Name: "segment_bytes", Form: kind.Bytes, Least: 1 << 20, Most: 1 << 30, Default: "64MiB", Doc: "size of each file of log: wal. A node allocates a file when it begins the file, and notices a full disk only then; the default is divided among the shards"},
	{Name: "bug", Form: kind.Word, Words: []string{
		"none", "stale-follower-read", "unguarded-lease", "dirty-read", "ack-before-quorum", "ack-before-fsync", "double-apply",
		"append-lost", "cas-ignores-expected", "delete-resurrects", "reordered-apply", "short-snapshot", "snapshot-names", "hang-after-election",
		"vote-not-stored", "snapshot-off-by-one", "stale-term-accepted",
	}, Default: "none", Doc: "a planted bug that the checker should find; needs allow_bugs"},
	{Name: "allow_bugs", Form: kind.Word, Words: []string{"true", "false"}, Default: "false", Doc: "allows planted bugs (see bug)"},
	{Name: "max_batch", Least: 1, Most: 1 << 16, Default: "4096", Doc: "largest number of writes in one log entry"},
	{Name: "procs", Least: 0, Most: 1 << 10, Default: "0", Doc: "GOMAXPROCS of each node: threads that run Go code at once; 0 divides the host's CPUs among the nodes"},
	{Name: "log_cache", Least: 1, Most: 1 << 16, Default: "1024", Doc: "number of log entries kept in memory to send to followers"},
	{Name: "log_cache_bytes", Form: kind.Bytes, Least: 1, Most: 1 << 34, Default: "32MiB", Doc: "largest size of the entries in log_cache; the default is divided among the shards"},
}

// cacheSettings are those by which its nodes write through to a cache.
var cacheSettings = []kind.Setting{
	{Name: "timeout", Form: kind.Time, Least: int64(time.Millisecond), Most: int64(time.Minute), Default: "200ms", Doc: "time limit for one attempt"},
	{Name: "retries", Least: 0, Most: 100, Default: "0", Doc: "attempts after the first"},
	{Name: "backoff", Form: kind.Time, Least: 1, Most: int64(time.Minute), Default: "20ms", Doc: "pause before the first retry; it doubles with each further one"},
	{Name: "on_error", Form: kind.Word, Words: []string{"fail", "ignore"}, Default: "fail", Doc: "answer to the client when all attempts have failed. fail: the write's outcome is unknown; ignore: the write succeeded"},
	{Name: "mode", Form: kind.Word, Words: []string{"sync", "async"}, Default: "sync", Doc: "sync: the client's answer waits for the write to the cache; async: it does not"},
}

// check says what is wrong with settings together.
func check(config map[string]string) (out []kind.Mistake) {
	bad := func(setting, format string, a ...any) {
		out = append(out, kind.Mistake{Setting: setting, Msg: fmt.Sprintf(format, a...)})
	}
	if config["lock_shards"] != "" && config["lock"] != "sharded" {
		bad("lock_shards", "lock_shards are locks of lock: sharded")
	}
	if b := config["bug"]; b != "" && b != "none" && config["allow_bugs"] != "true" {
		bad("bug", "%s is a planted bug, which allow_bugs: true must allow", b)
	}
	heartbeat := kind.Duration(config, "heartbeat")
	if heartbeat == 0 {
		heartbeat = time.Second
	}
	if v := kind.Duration(config, "election"); v != 0 && v < heartbeat {
		bad("election", "election %s is less than heartbeat %s", quantity.Duration(v), quantity.Duration(heartbeat))
	}
	if v := kind.Duration(config, "lease"); v > heartbeat {
		bad("lease", "lease %s is more than heartbeat %s", quantity.Duration(v), quantity.Duration(heartbeat))
	}
	return out
}

// Variants cycles through the read modes, log stores, snapshot rates and timeouts for the runs of a hunt.
func Variants(run int) (out [][]string, unreachable []string) {
	const set = "target.config."
	out = [][]string{{set + "reads=" + []string{"readindex", "lease"}[run%2]}}
	switch run % 3 { // snapshots that cover nearly the whole log, frequent ones, or rare ones
	case 0:
		out = append(out, []string{set + "snapshot_threshold=32", set + "snapshot_interval=50ms", set + "trailing_logs=1"})
		unreachable = []string{"snapshot install"} // a wal still serves deleted entries from its newest file
	case 1:
		out = append(out, []string{set + "snapshot_threshold=16", set + "snapshot_interval=20ms", set + "trailing_logs=64"})
		out = append(out, []string{set + "log=bolt"})
	default:
		unreachable = []string{"snapshot install", "log truncation"}
	}
	if run%4 != 3 { // elections shorter than most faults
		out = append(out, []string{set + "heartbeat=300ms", set + "election=300ms", set + "lease=150ms"})
	}
	return out, unreachable
}

package kvserver

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"brownout/kvserver/internal/keyspace"
	"brownout/kvserver/slots"
)

// Config describes one node. Zero values mean the default written beside the field.
type Config struct {
	ID     string `json:"id"`             // this node's name, as in peers
	Dir    string `json:"dir"`            // the node's data directory, private to it; created if absent
	Client string `json:"client"`         // listen address for clients (Redis protocol): host:port, or several separated by commas; redirects use the first
	Raft   string `json:"raft"`           // address for the other nodes (Raft): host:port
	Admin  string `json:"admin"`          // path of the admin Unix socket (at most about 100 bytes); "" for none
	Peers  []Peer `json:"peers"`          // all nodes at this node's first start, this one included; membership changes need no edit
	Join   bool   `json:"join,omitempty"` // start empty and wait to be added to a running cluster, instead of founding one

	Log   string `json:"log,omitempty"`   // storage of the Raft log: "wal" (default), "bolt", or "memory", which is lost when the process exits
	Reads string `json:"reads,omitempty"` // read mode: "readindex" (default), "lease", "local"
	Lock  string `json:"lock,omitempty"`  // lock that protects the state: "rw" (default), "global", "sharded", "lockfree-read"
	Kick  bool   `json:"kick,omitempty"`  // start an election at once on the node's very first start; with several shards, for this node's share of them

	Codec       string `json:"codec,omitempty"`        // codec of log entries: "binary" (default), "protobuf", "json", "xml", "gob", "msgpack", "avro"; every node can read all of them
	CodecBloat  int    `json:"codec_bloat,omitempty"`  // bytes of padding added to each command in the log; default none
	CodecFields int    `json:"codec_fields,omitempty"` // unused named fields added to each command in the log; default none

	Shards int `json:"shards,omitempty"` // number of Raft groups, each with its share of the keys; default 1; must not change after the cluster's first start

	LockShards int `json:"lock_shards,omitempty"` // number of locks with lock "sharded"; default 16

	LockDump     Duration `json:"lock_dump,omitempty"`     // if a request waits this long for a lock of the state, the stacks of all goroutines are written to dumps; default 500ms
	Dumps        string   `json:"dumps,omitempty"`         // directory for goroutine dumps; none if empty
	MutexProfile int      `json:"mutex_profile,omitempty"` // /debug/pprof/mutex samples one in this many waits for a lock; default none
	BlockProfile Duration `json:"block_profile,omitempty"` // /debug/pprof/block samples one event for each such time spent blocked; default none

	Procs int `json:"procs,omitempty"` // GOMAXPROCS; default: the host's CPUs divided by the number of peers

	LeaderWrite string `json:"leader_write,omitempty"` // when a leader writes its own log: in "parallel" with sending to its followers (default), or "first"

	Heartbeat     Duration `json:"heartbeat,omitempty"`      // how long a follower waits for its leader before it starts an election; default 1s
	Election      Duration `json:"election,omitempty"`       // how long a candidate waits for votes before it starts a new election; default: heartbeat
	Lease         Duration `json:"lease,omitempty"`          // a leader that has not reached a quorum for this long steps down; default: half of heartbeat
	CommitTimeout Duration `json:"commit_timeout,omitempty"` // how often an idle leader sends the commit index to its followers; default 50ms
	RPCTimeout    Duration `json:"rpc_timeout,omitempty"`    // a request to another node fails if it makes no progress for this long; default 10s
	PeerTimeout   Duration `json:"peer_timeout,omitempty"`   // a connection between nodes is closed if bytes stay unacknowledged for this long; default: twice election
	Timeout       Duration `json:"timeout,omitempty"`        // timeout of one client command; default 5s

	SnapshotThreshold uint64   `json:"snapshot_threshold,omitempty"` // number of log entries after which a new snapshot is made; default 8192
	SnapshotInterval  Duration `json:"snapshot_interval,omitempty"`  // how often the node checks whether a snapshot is due; default 30s
	TrailingLogs      uint64   `json:"trailing_logs,omitempty"`      // number of log entries kept after a snapshot; default 4096

	SnapshotBytes int `json:"snapshot_bytes,omitempty"` // log size in bytes that also triggers a snapshot, and that is kept after it; the state's size if that is larger; default 64 MiB divided among the shards

	// The following limits apply to each shard separately.
	MaxInFlight   int `json:"max_in_flight,omitempty"`   // most log entries in flight, and heartbeats for reads to each peer, while they wait for a long link; default 16
	MaxBatch      int `json:"max_batch,omitempty"`       // largest number of commands in one log entry; default 4096
	MaxBatchBytes int `json:"max_batch_bytes,omitempty"` // largest size of a log entry in bytes, unless a single command is larger; default 256 KiB
	MaxQueue      int `json:"max_queue,omitempty"`       // largest number of waiting writes; further ones are refused; default 65536
	MaxQueueBytes int `json:"max_queue_bytes,omitempty"` // largest size of all waiting writes in bytes; default 64 MiB
	MaxClients    int `json:"max_clients,omitempty"`     // largest number of client connections; default 32768
	LogCache      int `json:"log_cache,omitempty"`       // number of log entries kept in memory to send to followers; default 1024
	LogCacheBytes int `json:"log_cache_bytes,omitempty"` // largest size of these entries in bytes; default 32 MiB divided among the shards
	SegmentBytes  int `json:"segment_bytes,omitempty"`   // size of one wal file; default 64 MiB divided among the shards

	CacheMiss    Duration `json:"cache_miss,omitempty"`    // after a restart, the first read of each key takes this long, one read at a time; default off
	CacheTimeout Duration `json:"cache_timeout,omitempty"` // a cache miss that takes longer fails and leaves its key uncached; default 200ms

	Defend        bool     `json:"defend,omitempty"`          // turns all defences on; default off
	DropAbandoned bool     `json:"drop_abandoned,omitempty"`  // drop queued writes whose client has closed its connection; default off
	MaxQueueWait  Duration `json:"max_queue_wait,omitempty"`  // refuse commands that have been queued for this long; default off, 250ms with defend
	StepDownAfter Duration `json:"step_down_after,omitempty"` // a leader steps down if one append to its log takes this long; default off, 1s with defend
	HandOver      bool     `json:"hand_over,omitempty"`       // a leader that is much slower than its followers hands over; default off
	HandOverPause Duration `json:"hand_over_pause,omitempty"` // time after a handover in which neither node hands over again; default 5s

	Downstream *Downstream `json:"downstream,omitempty"` // a cache to which the leader also writes each key (write-through); none if absent

	Stages    string `json:"stages,omitempty"`     // file for the trace records that brownout trace reads; none if empty
	Bug       string `json:"bug,omitempty"`        // a planted bug that brownout should find; needs allow_bugs
	AllowBugs bool   `json:"allow_bugs,omitempty"` // allows planted bugs (see bug)

	LogLevel string `json:"log_level,omitempty"` // minimum log level: "trace", "debug", "info" (default), "warn", "error", or "off"
}

// A Peer is one node of the cluster as the others see it.
type Peer struct {
	ID     string `json:"id"`     // the node's name
	Raft   string `json:"raft"`   // host:port of its Raft transport
	Client string `json:"client"` // host:port to which other nodes redirect clients
}

// A Duration is a time.Duration that is written as a string, as in "1.5s".
type Duration time.Duration

// String returns d in the form of [time.Duration].
func (d Duration) String() string { return time.Duration(d).String() }

// MarshalText implements [encoding.TextMarshaler].
func (d Duration) MarshalText() ([]byte, error) { return []byte(d.String()), nil }

// UnmarshalText implements [encoding.TextUnmarshaler].
func (d *Duration) UnmarshalText(b []byte) error {
	v, err := time.ParseDuration(string(b))
	*d = Duration(v)
	return err
}

// ParseConfig parses a JSON Config and fills in defaults. It reports all errors at once, including unknown fields.
func ParseConfig(data []byte) (Config, error) {
	var c Config
	fields := map[string]json.RawMessage{}
	dec := json.NewDecoder(bytes.NewReader(data))
	if err := dec.Decode(&fields); err != nil {
		return c, fmt.Errorf("parse configuration: %w", err)
	}
	if _, err := dec.Token(); err != io.EOF {
		return c, errors.New("parse configuration: unexpected data after the closing brace")
	}
	var errs []error
	for _, name := range sortedKeys(fields) {
		one, err := json.Marshal(map[string]json.RawMessage{name: fields[name]})
		if err == nil {
			d := json.NewDecoder(bytes.NewReader(one))
			d.DisallowUnknownFields()
			err = d.Decode(&c)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %s", name, strings.TrimPrefix(err.Error(), "json: ")))
		}
	}
	c, err := c.withDefaults()
	return c, errors.Join(append(errs, err)...)
}

func sortedKeys[V any](m map[string]V) []string {
	keys := make([]string, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}

// withDefaults returns c with defaults filled in, and an error that lists every invalid setting.
func (c Config) withDefaults() (Config, error) {
	c.Log = cmp.Or(c.Log, "wal")
	c.Reads = cmp.Or(c.Reads, "readindex")
	c.Lock = cmp.Or(c.Lock, lockModeRW)
	if c.Lock == lockModeSharded {
		c.LockShards = cmp.Or(c.LockShards, 16)
	}
	c.LockDump = cmp.Or(c.LockDump, Duration(500*time.Millisecond))
	c.Codec = cmp.Or(c.Codec, codecBinary)
	c.LeaderWrite = cmp.Or(c.LeaderWrite, "parallel")
	c.Shards = cmp.Or(c.Shards, 1)
	c.Heartbeat = cmp.Or(c.Heartbeat, Duration(time.Second))
	c.Election = cmp.Or(c.Election, c.Heartbeat)
	c.Lease = cmp.Or(c.Lease, c.Heartbeat/2)
	c.CommitTimeout = cmp.Or(c.CommitTimeout, Duration(50*time.Millisecond))
	c.RPCTimeout = cmp.Or(c.RPCTimeout, Duration(10*time.Second))
	c.PeerTimeout = cmp.Or(c.PeerTimeout, 2*c.Election)
	c.Timeout = cmp.Or(c.Timeout, Duration(5*time.Second))
	c.SnapshotThreshold = cmp.Or(c.SnapshotThreshold, 8192)
	c.SnapshotInterval = cmp.Or(c.SnapshotInterval, Duration(30*time.Second))
	c.TrailingLogs = cmp.Or(c.TrailingLogs, 4096)
	c.MaxInFlight = cmp.Or(c.MaxInFlight, 16)
	c.MaxBatch = cmp.Or(c.MaxBatch, 4096)
	c.MaxBatchBytes = cmp.Or(c.MaxBatchBytes, 256<<10)
	c.MaxQueue = cmp.Or(c.MaxQueue, 1<<16)
	c.MaxQueueBytes = cmp.Or(c.MaxQueueBytes, 64<<20)
	c.MaxClients = cmp.Or(c.MaxClients, 1<<15)
	c.LogCache = cmp.Or(c.LogCache, 1024)
	shards := min(max(c.Shards, 1), slots.MaxShards)
	c.SnapshotBytes = cmp.Or(c.SnapshotBytes, 64<<20/shards)
	c.LogCacheBytes = cmp.Or(c.LogCacheBytes, 32<<20/shards)
	c.SegmentBytes = cmp.Or(c.SegmentBytes, 64<<20/shards)
	c.LogLevel = cmp.Or(c.LogLevel, "info")
	c.CacheTimeout = cmp.Or(c.CacheTimeout, Duration(200*time.Millisecond))
	if c.Defend {
		c.DropAbandoned = true
		c.HandOver = true
		c.StepDownAfter = cmp.Or(c.StepDownAfter, Duration(time.Second))
		c.MaxQueueWait = cmp.Or(c.MaxQueueWait, Duration(250*time.Millisecond))
	}
	if c.HandOver {
		c.HandOverPause = cmp.Or(c.HandOverPause, Duration(5*time.Second))
	}
	if c.Downstream != nil {
		d := c.Downstream.withDefaults()
		c.Downstream = &d
	}
	if c.Bug == noBug {
		c.Bug = ""
	}
	return c, c.check()
}

func (c Config) check() error {
	var errs []error
	bad := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }

	if c.ID == "" {
		bad("id: missing")
	}
	if c.Dir == "" && c.Log != "memory" {
		bad("dir: missing (required unless log is memory)")
	}
	for _, a := range c.clientAddrs() {
		if _, _, err := net.SplitHostPort(a); err != nil {
			bad("client: %w", err)
		}
	}
	if _, _, err := net.SplitHostPort(c.Raft); err != nil {
		bad("raft: %w", err)
	}
	if !slices.Contains([]string{"wal", "bolt", "memory"}, c.Log) {
		bad("log: %q is not one of wal, bolt, memory", c.Log)
	}
	if !slices.Contains([]string{"readindex", "lease", "local"}, c.Reads) {
		bad("reads: %q is not one of readindex, lease, local", c.Reads)
	}
	switch {
	case !slices.Contains(lockModes, c.Lock):
		bad("lock: %q is not one of %s", c.Lock, strings.Join(lockModes, ", "))
	case c.Lock != lockModeSharded && c.LockShards != 0:
		bad("lock_shards: lock is %s, and only %s has shards", c.Lock, lockModeSharded)
	case c.Lock == lockModeSharded && (c.LockShards < 1 || c.LockShards > keyspace.NumPartitions):
		bad("lock_shards: %d is not in 1..%d", c.LockShards, keyspace.NumPartitions)
	}
	if _, err := codecByName(c.Codec); err != nil {
		bad("codec: %w", err)
	}
	if !slices.Contains([]string{"parallel", "first"}, c.LeaderWrite) {
		bad("leader_write: %q is not one of parallel, first", c.LeaderWrite)
	}
	if hclog.LevelFromString(c.LogLevel) == hclog.NoLevel {
		bad("log_level: %q is not one of trace, debug, info, warn, error, off", c.LogLevel)
	}
	if err := c.checkBug(); err != nil {
		errs = append(errs, err)
	}
	if c.Downstream != nil {
		errs = append(errs, c.Downstream.check()...)
	}
	errs = append(errs, c.checkPeers()...)
	errs = append(errs, c.checkNumbers()...)
	return errors.Join(errs...)
}

func (c Config) checkPeers() (errs []error) {
	seen := map[string]bool{}
	for i, p := range c.Peers {
		if p.ID == "" || p.Raft == "" || p.Client == "" {
			errs = append(errs, fmt.Errorf("peers[%d]: id, raft and client are required", i))
		}
		for _, v := range []string{"id " + p.ID, "raft " + p.Raft} {
			if seen[v] {
				errs = append(errs, fmt.Errorf("peers[%d]: %s appears twice", i, v))
			}
			seen[v] = true
		}
		if p.ID == c.ID && p.Raft != c.Raft {
			errs = append(errs, fmt.Errorf("peers[%d]: raft is %s, but this node's raft is %s", i, p.Raft, c.Raft))
		}
	}
	if !seen["id "+c.ID] {
		errs = append(errs, fmt.Errorf("peers: %q (this node's id) is not among them", c.ID))
	}
	return errs
}

func (c Config) checkNumbers() (errs []error) {
	const minTimeout = Duration(5 * time.Millisecond) // the Raft library rejects shorter timeouts
	for _, d := range []struct {
		name string
		v    Duration
		min  Duration
	}{
		{"heartbeat", c.Heartbeat, minTimeout},
		{"election", c.Election, c.Heartbeat},
		{"lease", c.Lease, minTimeout},
		{"commit_timeout", c.CommitTimeout, Duration(time.Millisecond)},
		{"rpc_timeout", c.RPCTimeout, minTimeout},
		{"peer_timeout", c.PeerTimeout, minTimeout},
		{"timeout", c.Timeout, minTimeout},
		{"lock_dump", c.LockDump, Duration(time.Millisecond)},
		{"block_profile", c.BlockProfile, 0},
		{"max_queue_wait", c.MaxQueueWait, 0},
		{"cache_miss", c.CacheMiss, 0},
		{"cache_timeout", c.CacheTimeout, 0},
		{"step_down_after", c.StepDownAfter, 0},
		{"hand_over_pause", c.HandOverPause, 0},
		{"snapshot_interval", c.SnapshotInterval, minTimeout},
	} {
		if d.v < d.min {
			errs = append(errs, fmt.Errorf("%s: %s is less than %s", d.name, d.v, d.min))
		}
	}
	if c.Lease > c.Heartbeat {
		errs = append(errs, fmt.Errorf("lease: %s is more than heartbeat %s", c.Lease, c.Heartbeat))
	}
	for _, n := range []struct {
		name     string
		v        int
		min, max int
	}{
		{"shards", c.Shards, 1, slots.MaxShards},
		{"codec_bloat", c.CodecBloat, 0, maxPaddingBytes},
		{"codec_fields", c.CodecFields, 0, maxUnusedFields},
		{"procs", c.Procs, 0, 1 << 10},
		{"max_in_flight", c.MaxInFlight, 1, 64},
		{"max_batch", c.MaxBatch, 1, 1 << 16},
		{"max_batch_bytes", c.MaxBatchBytes, 1 << 10, 8 << 20},
		{"max_queue", c.MaxQueue, 1, 1 << 24},
		{"max_queue_bytes", c.MaxQueueBytes, 1 << 10, 1 << 34},
		{"max_clients", c.MaxClients, 1, 1 << 20},
		{"mutex_profile", c.MutexProfile, 0, 1 << 30},
		{"log_cache", c.LogCache, 1, 1 << 16},
		{"log_cache_bytes", c.LogCacheBytes, 1, 1 << 34},
		{"snapshot_bytes", c.SnapshotBytes, 1 << 10, 1 << 40},
		{"segment_bytes", c.SegmentBytes, 1 << 20, 1 << 30},
	} {
		if n.v < n.min || n.v > n.max {
			errs = append(errs, fmt.Errorf("%s: %d is not in %d..%d", n.name, n.v, n.min, n.max))
		}
	}
	return errs
}

// clientAddrs returns the addresses to serve clients on.
func (c Config) clientAddrs() []string {
	addrs := strings.Split(c.Client, ",")
	for i, a := range addrs {
		addrs[i] = strings.TrimSpace(a)
	}
	return addrs
}

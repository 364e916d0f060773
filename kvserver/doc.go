// Package kvserver is a small replicated key-value server: Raft with the Redis protocol on top. It is a standalone
// program and knows nothing of the testbed. README.md has its commands, errors, settings and limits.
//
// # Write path
//
// The front end reads a connection's pipeline (front.go, internal/resp) and parses it (resp.go, commands.go). The
// proposer batches all queued writes into one Raft entry (proposer.go, entry.go), and has several entries in flight on a
// long link (window.go). Raft stores an entry (storage.go, internal/logstore) and replicates it (internal/transport),
// every node applies it (fsm.go, sessions.go), and each command gets its reply. DEL and MSET of several keys are
// atomic; a pipeline is not.
//
// # Errors
//
// A client must be able to distinguish "not executed" from "outcome unknown":
//
//	-MOVED slot host:port  not executed; retry at that address
//	-UNAVAIL why           not executed, and never will be
//	-UNKNOWN why           may have been executed, or may still be
//	-ERR, -NOSESSION ...   rejected, not executed
//
// A write whose connection breaks before the reply is UNKNOWN too. proposer.go proves the classification of each error
// of the Raft library.
//
// # Shards
//
// Each shard (Config.Shards, at most 64) is a Raft group with its own log, state, leader and queue limits (group.go).
// Shards share the nodes, the front end and the peer connections. Keys map to shards by Redis Cluster's slots (package
// slots). On the first start, leadership is assigned round robin. All keys of a command must be on one shard, or it
// fails with -CROSSSLOT. A session belongs to the shard of its id, such as k7's for {k7}mine, and serves only that
// shard's keys. Pipelined writes to different shards may take effect in any order.
//
// # Reads
//
// See reads.go. "readindex" (the default) is linearizable regardless of clocks and scheduling. "lease" is linearizable
// only if the clocks run at the same rate, the leader is not paused during a read, and no election is forced. "local"
// may be arbitrarily stale.
//
// # Options for experiments
//
// The lock around the state (locks.go) and the codec of entries (codec.go) are configurable, to measure their cost;
// neither changes what clients may observe. An entry's first byte names its codec, so nodes and logs with different
// codecs interoperate. A leader can also write through to a cache (downstream.go): "-UNKNOWN downstream" means that the
// write is committed but the cache's state is unknown.
//
// # Limits
//
// There is no expiry, no type but strings, no TLS and no authentication. The number of shards is fixed at the first
// start. Nodes can be added and removed, one at a time (members.go).
package kvserver

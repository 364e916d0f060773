package kvserver

import (
	"bytes"

	"brownout/kvserver/internal/resp"
)

// newCommandTable returns all commands, indexed by name. Names are at most 16 bytes.
func newCommandTable() commandTable {
	t := commandTable{}
	for _, s := range commands {
		one := s
		t[s.name] = &one
	}
	return t
}

// These are the command categories that COMMAND DOCS reports as "group".
const (
	groupString     = "string"
	groupSession    = "session"
	groupConnection = "connection"
	groupServer     = "server"
	groupCluster    = "cluster"
)

// commands lists the commands of the protocol. COMMAND DOCS and the table in README.md are generated from it.
var commands = []commandSpec{
	{
		name: "get", arity: 2, kind: opGet, group: groupString, usage: "key",
		summary: "Returns the value of a key, or null if it is absent.",
	},
	{
		name: "set", arity: -3, parse: parseSet, group: groupString, usage: "key value [NX | XX] [KEEPTTL]",
		summary: "Sets a key; with NX only if it is absent, with XX only if it exists.",
	},
	{
		name: "setnx", arity: 3, kind: opSetNX, writeReply: writeSetNXReply, group: groupString, usage: "key value",
		summary: "Sets a key if it is absent; returns 1 if it did.",
	},
	{
		name: "append", arity: 3, kind: opAppend, group: groupString, usage: "key value",
		summary: "Appends to a value, or sets an absent key; returns the new length.",
	},
	{
		name: "strlen", arity: 2, kind: opStrlen, group: groupString, usage: "key",
		summary: "Returns the length of a value in bytes, or 0 if the key is absent.",
	},
	{
		name: "mget", arity: -2, kind: opMGet, group: groupString, usage: "key [key ...]",
		summary: "Reads several keys atomically.",
	},
	{
		name: "mset", arity: -3, kind: opMSet, group: groupString, usage: "key value [key value ...]",
		summary: "Sets several keys atomically.",
	},
	{
		name: "cas", arity: 4, kind: opCAS, group: groupString, usage: "key old new",
		summary: "Sets a key to new if its " +
			"value is old. Returns 1 and old, or 0 and the current value. An absent key matches no value. Not in Redis.",
	},
	{
		name: "del", arity: -2, kind: opDel, group: groupString, usage: "key [key ...]",
		summary: "Deletes keys atomically; returns how many existed.",
	},
	{name: "unlink", arity: -2, kind: opDel, group: groupString, usage: "key [key ...]", summary: "The same as DEL."},
	{
		name: "exists", arity: -2, kind: opExists, group: groupString, usage: "key [key ...]",
		summary: "How many of the keys exist; a key that is named twice counts twice.",
	},
	{
		name: "type", arity: 2, kind: opExists, writeReply: writeTypeReply, group: groupString, usage: "key",
		summary: "The type of a key's value: string, or none if the key is absent.",
	},
	{
		name: "ttl", arity: 2, kind: opExists, writeReply: writeTTLReply, group: groupString, usage: "key",
		summary: "-1, since values do not expire, or -2 if the key is absent.",
	},
	{
		name: "pttl", arity: 2, kind: opExists, writeReply: writeTTLReply, group: groupString, usage: "key",
		summary: "The same as TTL.",
	},
	{
		name: "dbsize", arity: 1, kind: opDBSize, group: groupString,
		summary: "The number of keys; with several shards, only the keys of the shards that this node leads.",
	},

	{name: "session", arity: 2, kind: opSession, group: groupSession, usage: "id", summary: "Opens a session for " +
		"idempotent retries (see ONCE); returns the sequence number of its last write. Not in Redis."},
	{
		name: "once", arity: -4, parse: parseOnce, group: groupSession, usage: "id number command [argument ...]",
		summary: "Executes a write at most once per session and sequence number (from 1); a retry returns the " +
			"earlier reply. Not in Redis.",
	},

	{
		name: "ping", arity: -1, local: pingCommand, group: groupConnection, usage: "[message]",
		summary: "Returns PONG, or the message.",
	},
	{
		name: "echo", arity: 2, local: echoCommand, group: groupConnection, usage: "message",
		summary: "Returns the message.",
	},
	{
		name: "hello", arity: -1, local: helloCommand, group: groupConnection,
		usage:   "[2 | 3 [AUTH default password] [SETNAME name]]",
		summary: "Selects the protocol version; returns the server's name, version and role.",
	},
	{
		name: "auth", arity: -2, local: authCommand, group: groupConnection, usage: "default password",
		summary: "Accepts any password for the user default, like a Redis without a password.",
	},
	{
		name: "client", arity: -2, local: clientCommand, group: groupConnection,
		usage: "ID | GETNAME | SETNAME name | SETINFO LIB-NAME | LIB-VER value | INFO | LIST | NO-EVICT ON | OFF | NO-TOUCH ON | OFF | REPLY ON | TRACKING ON OPTIN | OFF", summary: "Shows and names connections. Keys are not tracked: CLIENT CACHING is refused.",
	},
	{
		name: "select", arity: 2, local: selectCommand, group: groupConnection, usage: "0",
		summary: "Accepted for Redis clients; there is only database 0.",
	},
	{
		name: "readonly", arity: 1, runsAlone: true, local: staleReadsCommand(true), group: groupConnection,
		summary: "Serves this connection's reads from the node's local state, which may be stale.",
	},
	{
		name: "readwrite", arity: 1, runsAlone: true, local: staleReadsCommand(false), group: groupConnection,
		summary: "Ends READONLY.",
	},
	{
		name: "reset", arity: 1, runsAlone: true, local: resetCommand, group: groupConnection,
		summary: "Resets the connection to its initial state.",
	},
	{
		name: "quit", arity: -1, runsAlone: true, local: quitCommand, group: groupConnection,
		summary: "Closes the connection.",
	},

	{
		name: "info", arity: -1, local: infoCommand, group: groupServer, usage: "[section ...]",
		summary: "State and statistics of the node.",
	},
	{
		name: "time", arity: 1, local: timeCommand, group: groupServer,
		summary: "The node's clock: seconds since 1970, and microseconds.",
	},
	{
		name: "command", arity: -1, local: commandCommand, group: groupServer,
		usage:   "[COUNT | LIST | INFO [name ...] | DOCS [name ...] | GETKEYS command [argument ...]]",
		summary: "Describes the commands.",
	},
	{
		name: "config", arity: -2, local: configCommand, group: groupServer, usage: "GET name [name ...]",
		summary: "Returns the Redis settings that common tools request.",
	},

	{
		name: "cluster", arity: -2, local: clusterCommand, group: groupCluster,
		usage:   "SLOTS | SHARDS | NODES | INFO | MYID | KEYSLOT key",
		summary: "Describes the cluster as Redis Cluster does: which node leads the shard of a key.",
	},

	// Transactions are recognized so that they can be refused; see command_transaction.go.
	{name: "multi", arity: 1, isTxnControl: true, local: okCommand},
	{name: "exec", arity: 1, isTxnControl: true},
	{name: "discard", arity: 1, isTxnControl: true, local: okCommand},
}

// writeSetNXReply writes 1 or 0 where SET would reply OK or null.
func writeSetNXReply(w *resp.Writer, r *result) {
	if r.code == resOK {
		w.Number(1)
	} else {
		w.Number(0)
	}
}

func writeTypeReply(w *resp.Writer, r *result) {
	if r.number == 0 {
		w.SimpleString("none")
	} else {
		w.SimpleString("string")
	}
}

// writeTTLReply converts the result of EXISTS to a TTL: -1 if the key exists, since keys never expire, and -2 if not.
func writeTTLReply(w *resp.Writer, r *result) { w.Number(r.number - 2) }

// equalsAnyFold reports whether word equals one of the given strings, ignoring case.
func equalsAnyFold(word []byte, among ...string) bool {
	for _, s := range among {
		if bytes.EqualFold(word, []byte(s)) {
			return true
		}
	}
	return false
}

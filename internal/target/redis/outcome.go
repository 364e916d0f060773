package redis

import (
	"slices"
	"strings"

	"brownout/internal/target/client"
)

// outcomes say what an error means for the operation that it answers, by its first word. All
// of these are given before a command is carried out; what is not here may have happened.
var outcomes = map[string]client.Result{
	"READONLY": client.Moved, // a replica
	"MOVED":    client.Moved, // of a cluster, to the node that has the key

	"ASK":         client.Never, // the key is on its way to another node
	"TRYAGAIN":    client.Never,
	"CLUSTERDOWN": client.Never,
	"LOADING":     client.Never, // it reads its data from disk, or from its primary
	"MASTERDOWN":  client.Never, // a replica that may not answer from old data
	"NOREPLICAS":  client.Never, // min-replicas-to-write
	"MISCONF":     client.Never, // its disk does not take writes
	"OOM":         client.Never, // maxmemory
	"BUSY":        client.Never, // it runs a long script

	"NOAUTH":    client.Refused,
	"WRONGPASS": client.Refused,
	"NOPERM":    client.Refused,
	"WRONGTYPE": client.Refused,
}

// refusals begin errors of the general kind ERR that come before anything is done. Others may
// be a server's word for something that went wrong half-way.
var refusals = []string{
	"ERR unknown command", "ERR wrong number of arguments", "ERR syntax error", "ERR max number of clients reached", "ERR Protocol error",
	"ERR string exceeds maximum allowed size", "ERR operation not permitted",
}

// outcome says what an error means, and where else to ask if it names an address.
func outcome(text string) (result client.Result, to string) {
	// Before Redis 7, ERR wraps the error of a command in a script. These come before a script's first write.
	if strings.HasPrefix(text, "ERR Error running script") {
		for _, word := range []string{"READONLY", "OOM", "MISCONF", "NOREPLICAS"} {
			if strings.Contains(text, " -"+word+" ") {
				return outcomes[word], ""
			}
		}
	}
	f := strings.Fields(text)
	if len(f) == 0 {
		return client.Maybe, ""
	}
	result, ok := outcomes[f[0]]
	if !ok && slices.ContainsFunc(refusals, func(r string) bool { return strings.HasPrefix(text, r) }) {
		return client.Refused, ""
	}
	if !ok {
		return client.Maybe, ""
	}
	if (f[0] == "MOVED" || f[0] == "ASK") && len(f) == 3 { // MOVED slot host:port
		to = f[2]
	}
	return result, to
}

// unknownCommand reports whether the server does not know a command at all.
func unknownCommand(text string) bool {
	return strings.HasPrefix(strings.ToLower(text), "err unknown command")
}

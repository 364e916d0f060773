package redis

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"brownout/internal/target/client"
	"brownout/internal/workload"
)

// errorResults maps the first word of an error reply to the result of the operation. Redis returns all of these errors
// before it executes the command. After an unlisted error, the command may have been executed.
var errorResults = map[string]client.Result{
	"READONLY": client.Redirected, // the server is a replica
	"MOVED":    client.Redirected, // in a cluster, another node owns the key

	"ASK":         client.NotApplied, // the key is migrating to another node
	"TRYAGAIN":    client.NotApplied,
	"CLUSTERDOWN": client.NotApplied,
	"LOADING":     client.NotApplied, // the server is loading its data from disk or from its primary
	"MASTERDOWN":  client.NotApplied, // a disconnected replica is not allowed to serve stale data
	"NOREPLICAS":  client.NotApplied, // min-replicas-to-write is not met
	"MISCONF":     client.NotApplied, // the server cannot write to its disk
	"OOM":         client.NotApplied, // maxmemory is reached
	"BUSY":        client.NotApplied, // the server is running a long script

	"NOAUTH":    client.Refused,
	"WRONGPASS": client.Refused,
	"NOPERM":    client.Refused,
	"WRONGTYPE": client.Refused,
}

// refusalPrefixes lists the generic ERR errors that Redis returns before it executes a command. Any other ERR may mean
// that the command failed partway.
var refusalPrefixes = []string{
	"ERR unknown command", "ERR wrong number of arguments", "ERR syntax error", "ERR Protocol error",
	"ERR string exceeds maximum allowed size", "ERR operation not permitted",
}

// clusterDownPattern matches the CLUSTERDOWN errors of Redis itself. A Raft store with its protocol also sends that
// word if it loses its leadership during a commit, which may still succeed.
var clusterDownPattern = regexp.MustCompile(`^CLUSTERDOWN (The cluster is down|Hash slot not served)`)

// isForeignClusterDown reports whether an error reply is a CLUSTERDOWN that leaves the outcome of a write open.
func isForeignClusterDown(text string) bool {
	return strings.HasPrefix(text, "CLUSTERDOWN") && !clusterDownPattern.MatchString(text)
}

// classifyError returns the result of an operation that got the error reply text. For a redirect, it also returns the
// address to try next.
func classifyError(text string) (result client.Result, to string) {
	// Before Redis 7, a command's error inside a script is wrapped in ERR. The errors below occur before the script's
	// first write.
	if strings.HasPrefix(text, "ERR Error running script") {
		for _, word := range []string{"READONLY", "OOM", "MISCONF", "NOREPLICAS"} {
			if strings.Contains(text, " -"+word+" ") {
				return errorResults[word], ""
			}
		}
	}
	f := strings.Fields(text)
	if len(f) == 0 {
		return client.OutcomeUnknown, ""
	}
	result, ok := errorResults[f[0]]
	if !ok && slices.ContainsFunc(refusalPrefixes, func(r string) bool { return strings.HasPrefix(text, r) }) {
		return client.Refused, ""
	}
	if !ok {
		return client.OutcomeUnknown, ""
	}
	if (f[0] == "MOVED" || f[0] == "ASK") && len(f) == 3 { // the reply has the form "MOVED slot host:port"
		to = f[2]
	}
	return result, to
}

// isUnknownCommand reports whether an error reply means that the server does not implement the command.
func isUnknownCommand(text string) bool {
	return strings.HasPrefix(strings.ToLower(text), "err unknown command")
}

// ErrNoSuchCommand matches the error for a command that a server does not implement.
var ErrNoSuchCommand = errors.New("the server has no such command")

// missingCommandPattern matches how Redis, and other servers with its protocol, refuse a command that they lack.
var missingCommandPattern = regexp.MustCompile(`(?i)(unknown|unsupported|invalid) command|not (supported|implemented)`)

// markMissingCommand returns err, which also matches [ErrNoSuchCommand] if the error reply text says so.
func markMissingCommand(err error, text string) error {
	if missingCommandPattern.MatchString(text) {
		return workload.MarkError(err, ErrNoSuchCommand)
	}
	return err
}

// Package client is what clients of all targets have in common: which node to ask, when to
// ask another, and when to try again. A target adds a [Caller], which sends one operation to
// one node and says what the answer means. The clients of a cluster share one search for the
// leader (discovery.go) and their attempts to connect to a node that is down (shared.go).
//
// An operation is tried again only while it is certain that no earlier attempt of it has
// happened, nor will. A client that calls an operation failed when it may have happened makes
// the checker blame the target for the client's mistake.
package client

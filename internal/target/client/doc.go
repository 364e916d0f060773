// Package client implements routing and retries for all targets. A target adds a [Caller], which sends one operation to
// one node and classifies the reply. The clients of a cluster share leader discovery (discovery.go) and reconnection
// attempts (shared.go).
//
// An operation is retried only while no earlier attempt can have taken effect. Reporting a possibly applied operation
// as failed would make the checker blame the target for the client's mistake.
package client

// Package tool runs the user's load tool in the clients' namespace and records its requests as a history.
//
// The requests come from the tool's output if it has measurements (output.go). Otherwise they are inferred from the
// alternation of requests and replies in the TCP traffic on the clients' link (link.go). Both sources yield operations
// with the same common fields as the load generator, without keys or values. Interval summaries have no percentiles, so
// the round trips on the link are recorded in addition to them.
package tool

import (
	"time"

	"brownout/internal/history"
)

// A request is one observed request. Its times count from any fixed origin.
type request struct {
	due, call, done time.Duration
	outcome         history.Outcome
	err             string
	node            string
	client          int
	fromSummary     bool // derived from an interval summary
	noLatency       bool // derived from a summary that has no mean latency
	supplementary   bool // a round trip on the link that only supplements the summaries with its latency
}

// Package tool runs the user's load tool in the clients' namespace and records its requests as a history.
//
// The requests come from the tool's output if it has measurements (output.go), and otherwise from TCP turn-taking on
// the clients' link (link.go). Both sources yield the same envelope as the load generator, without keys or values.
// Interval summaries have no percentiles, so the round trips of the link are recorded beside them.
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
	mean            bool // derived from an interval summary
	untimed         bool // of a summary without a mean latency
	beside          bool // a round trip that only adds its latency to the summaries
}

// Package tool runs the user's load tool in the clients' network namespace and records its requests as a history.
//
// The requests come from the tool's output if it has measurements (output.go). Otherwise they are inferred from the
// alternation of requests and replies in the TCP traffic that is captured on the clients' network link (link.go). Both
// sources yield operations with the same common fields as the load generator, but without keys or values. Some tools
// print only a summary for each interval. Such summaries have no percentiles, so the captured round trips are recorded
// in addition to them.
package tool

import (
	"time"

	"brownout/internal/history"
)

// A request is one request of the load tool, as seen in its output or in its network traffic. Its times count from any
// fixed origin.
type request struct {
	// due, call and done are the times at which the request was ready to be sent, was sent, and ended.
	due, call, done time.Duration
	outcome         history.Outcome
	err             string
	node            string
	client          int
	fromSummary     bool // the request was derived from a line that summarizes an interval
	noLatency       bool // the summary that the request was derived from has no mean latency
	// supplementary marks a request from the captured traffic that is recorded only for its latency. It is not counted,
	// because the tool's summary lines already count it.
	supplementary bool
}

// Package tool runs the user's load tool in the clients' namespace and records its requests as a history.
//
// The requests come from the tool's output if it has measurements (output.go), and otherwise from TCP turn-taking on
// the clients' link (link.go). Both sources yield the same envelope as the load generator, without keys or values.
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
}

package scenarios

import (
	"time"

	"brownout/internal/plan"
	"brownout/internal/session"
	"brownout/internal/standing"
	"brownout/internal/testbed"
)

// Types of the run engine and of long-running clusters.
type (
	Pair       = session.Pair        // two runs that share a host
	DirError   = testbed.DirError    // a run directory that cannot be used
	Info       = standing.Info       // a running cluster
	NodeInfo   = standing.NodeInfo   // one of its nodes
	FaultState = standing.FaultState // one of its active faults
	Now        = standing.Now        // its live diagnosis
)

// NewPair changes two plans so that their loads alternate in time slices of the given length.
func NewPair(first, second *plan.Plan, slice time.Duration) *Pair {
	return session.NewPair(first, second, slice)
}

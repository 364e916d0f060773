package scenarios

import (
	"time"

	"brownout/internal/livecluster"
	"brownout/internal/plan"
	"brownout/internal/session"
	"brownout/internal/testbed"
)

// Types of the run engine and of long-running clusters.
type (
	Pair       = session.Pair           // two runs that share a host
	DirError   = testbed.DirError       // the error for a run directory that cannot be used
	Info       = livecluster.Info       // the description of a running cluster
	NodeInfo   = livecluster.NodeInfo   // the description of a node of a running cluster
	FaultState = livecluster.FaultState // an active fault of a running cluster
	Now        = livecluster.Now        // the live diagnosis of a running cluster
)

// NewPair changes two plans so that their loads alternate in time slices of the given length.
func NewPair(first, second *plan.Plan, slice time.Duration) *Pair {
	return session.NewPair(first, second, slice)
}

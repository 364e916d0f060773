package scenarios

import (
	"time"

	"brownout/internal/livecluster"
	"brownout/internal/plan"
	"brownout/internal/session"
	"brownout/internal/testbed"
)

// Aliases for types of the internal packages that execute runs and manage long-running clusters.
type (
	Pair       = session.Pair           // Pair synchronizes two runs that share a host in order to be compared.
	DirError   = testbed.DirError       // DirError reports that a run directory cannot be used.
	Info       = livecluster.Info       // Info describes a running cluster.
	NodeInfo   = livecluster.NodeInfo   // NodeInfo describes one node of a running cluster.
	FaultState = livecluster.FaultState // FaultState describes an active fault of a running cluster.
	Now        = livecluster.Now        // Now is the diagnosis of a running cluster at the present moment.
)

// NewPair prepares two plans for a side-by-side comparison on one host. It changes both plans so that their loads
// alternate in time slices of the given length.
func NewPair(first, second *plan.Plan, slice time.Duration) *Pair {
	return session.NewPair(first, second, slice)
}

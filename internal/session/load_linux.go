package session

import (
	"context"
	"time"

	"brownout/internal/workload"
)

// A loadSource sends the load of a run. The session calls Prepare, Run and Finish in that order. It calls Finish and
// CPUTime even if Prepare has failed or has not run. Progress, EndAt and CPUTime may be called concurrently with Run.
type loadSource interface {
	// Prepare does the work that precedes the timeline, such as writing the initial keys and measuring the store's
	// maximum rate.
	Prepare(ctx context.Context) error
	// Run sends the load until the end of the timeline.
	Run(ctx context.Context) (workload.Report, error)
	Progress() workload.Progress
	// Health reports whether the store served the requests that were sent after since; see [workload.Generator.Health].
	Health(ctx context.Context, since, now time.Duration) workload.Health
	// EndAt changes the time at which the load ends.
	EndAt(ctx context.Context, end time.Duration) error
	// CPUTime returns the CPU time of the source's processes.
	CPUTime() time.Duration
	// Processes lists the source's processes while the load runs.
	Processes() []int
	// Finish writes the history of the load's operations.
	Finish(ctx context.Context) error
}

// An onlineChecker is a [loadSource] that checks the store's data while the load runs.
type onlineChecker interface {
	Notify(workload.AuditNotice)
	Violated() <-chan workload.Violation
}

// A recoveryVerifier is a [loadSource] that sends requests after the load has ended, to verify that the store has
// recovered.
type recoveryVerifier interface {
	// closeClients closes the connections of the clients that sent the load's scheduled operations.
	closeClients(ctx context.Context) error
	// closeStatefulClients closes the connections of watchers, lease holders and consumers, and reports whether there
	// were any.
	closeStatefulClients(ctx context.Context) bool
	// verify sends the final requests, such as a read of every written key. settled is true if the nodes are ready and
	// have caught up. If settled is true but the store serves no request, verify calls record with the failure.
	verify(ctx context.Context, within time.Duration, settled bool, record func(*storeFailure)) error
}

// newLoadSource returns the plan's load source, which has sent nothing yet.
func (s *session) newLoadSource(ctx context.Context) (loadSource, error) {
	if !s.Plan.Load.Source().Adjustable {
		return &toolLoad{s: s}, nil
	}

	load, err := newGeneratedLoad(ctx, s)
	if err != nil {
		return nil, err
	}
	return load, nil
}

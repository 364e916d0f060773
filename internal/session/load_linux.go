package session

import (
	"context"
	"time"

	"brownout/internal/workload"
)

// A loadSource sends the load of a run. The session calls Prepare, Run and Finish in that order. It calls Finish and
// CPUTime even if Prepare has failed or has not run. Progress, EndAt and CPUTime may be called concurrently with Run.
type loadSource interface {
	// Prepare does the work that precedes the timeline, such as the preload and the calibration.
	Prepare(ctx context.Context) error
	// Run sends the load until the end of the timeline.
	Run(ctx context.Context) (workload.Report, error)
	Progress() workload.Progress
	// Health returns the evidence that the store serves the load; see [workload.Generator.Health].
	Health(ctx context.Context, since, now time.Duration) workload.Health
	// EndAt moves the end of the timeline.
	EndAt(ctx context.Context, end time.Duration) error
	// CPUTime returns the CPU time of the source's processes.
	CPUTime() time.Duration
	// Finish writes the history.
	Finish(ctx context.Context) error
}

// An auditor is a [loadSource] that checks the store's data during the load.
type auditor interface {
	Notify(workload.Notice)
	Violated() <-chan workload.Violation
}

// A verifier is a [loadSource] that sends requests after the load, to verify that the store has recovered.
type verifier interface {
	// closeClients closes the connections of the scheduled operations.
	closeClients(ctx context.Context) error
	// releaseActors closes the connections of watchers, lease holders and consumers, and reports whether there were
	// any.
	releaseActors(ctx context.Context) bool
	// verify does the final reads. If the store has settled but serves no request, verify passes that failure to
	// record.
	verify(ctx context.Context, within time.Duration, settled bool, record func(*storeFailure)) error
}

// openLoad returns the plan's load source, which has sent nothing yet.
func (s *session) openLoad(ctx context.Context) (loadSource, error) {
	if s.Plan.Load.Source().Adjustable {
		return newGeneratedLoad(ctx, s)
	}
	return &toolLoad{s: s}, nil
}

package session

import (
	"context"
	"fmt"
	"os"
	"time"

	"brownout/internal/run"
	"brownout/internal/testbed"
)

// guardDiskSpace reserves disk space for the run's results, and returns a context that ends when the run directory's
// file system is full.
func (s *session) guardDiskSpace(ctx context.Context) context.Context {
	s.Reserve.Grow(s.Dir, testbed.ResultReserveBytes(s.Plan))
	ctx, s.spaceGuard = testbed.StartSpaceGuard(ctx, s.Dir, s.Plan.Target.Segment(), s.events.Emit)
	return ctx
}

// minSpoolBytesPerSecond is the slowest accepted rate at which the spool, the load's temporary log of operations, is
// converted to history.jsonl.
const minSpoolBytesPerSecond = 200 << 10

// writeHistory makes the load source write history.jsonl into the space that was reserved for it.
func (s *session) writeHistory(ctx context.Context) error {
	timeout := testbed.StopTimeout
	if st, err := os.Stat(s.path(run.SpoolFile)); err == nil {
		timeout += time.Duration(st.Size()/minSpoolBytesPerSecond) * time.Second
	}
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("timeout after %v", timeout))
	defer cancel()
	s.spaceGuard.ReleaseHistory()
	return testbed.WrapStepError("write history", s.load.Finish(ctx))
}

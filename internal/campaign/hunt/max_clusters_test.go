package hunt

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"

	"brownout/internal/campaign/search"
	"brownout/internal/run"
)

// A countingTestbed records the largest number of concurrent runs.
type countingTestbed struct {
	search.Testbed
	mu            sync.Mutex
	running, peak int
}

func (c *countingTestbed) Run(ctx context.Context, r search.Round) (run.Result, error) {
	c.add(1)
	defer c.add(-1)
	return c.Testbed.Run(ctx, r)
}

func (c *countingTestbed) add(runs int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running += runs
	c.peak = max(c.peak, c.running)
}

func TestSearchRunsAtMostMaxClustersAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		testbed := &countingTestbed{Testbed: fakeTestbed(func(search.Round) (run.Result, []run.Event, error) {
			return run.Result{Verdict: run.Violation, Reason: run.WriteLost}, nil, nil
		})}
		h := newTestHunter(testbed, t.TempDir())
		h.Jobs = 4
		h.ShrinkTimeout = 0
		h.MaxClusters = 2
		report, err := h.Run(t.Context())
		if err != nil || len(report.Violations) == 0 || testbed.peak != h.MaxClusters {
			t.Errorf("%d findings with %d clusters at a time, %v; want some with 2", len(report.Violations),
				testbed.peak, err)
		}
	})
}

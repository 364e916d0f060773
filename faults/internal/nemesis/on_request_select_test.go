package nemesis

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/internal/plan"
)

// A promptEnv is a fake environment in which one node may be down.
type promptEnv struct {
	*fakeEnv
	down string
}

func (e promptEnv) Layout() []cluster.Status { return fiveNodeStatuses() }
func (e promptEnv) IsDown(node string) bool  { return node == e.down }

func (e promptEnv) StatusesDespite(ctx context.Context, _ []string) []cluster.Status {
	return e.Statuses(ctx)
}

func TestRequestWaitsForALiveLeader(t *testing.T) {
	for _, tt := range []struct{ name, down, paused, want string }{
		{"down", "n2", "n5", "n3"},
		{"paused", "", "n2", "n3"},
		{"only unreachable", "", "n5", "n2"},
	} {
		withRequester(t, func(t *testing.T, r *requester) {
			r.env = promptEnv{r.fake, tt.down}
			r.fake.statuses[1].Err = context.DeadlineExceeded
			_, err := r.Add(t.Context(), plan.Fault{Kind: "process.pause", On: tt.paused})
			r.must(err)
			leader, _ := cluster.Select("leader", r.LiveStatuses(t.Context()), nil)
			if slices.Contains(leader, "n2") != (tt.want == "n2") {
				t.Errorf("%s: the leader before the election is %v", tt.name, leader)
			}

			election := time.AfterFunc(10*second, func() { r.fake.setLeader("n3", 8) })
			defer election.Stop()
			id, err := r.Add(t.Context(), plan.Fault{Kind: "disk.delay", On: "leader"})
			r.must(err)
			if s := r.awaitWithin(id, second); !slices.Equal(s.Nodes, []string{tt.want}) {
				t.Errorf("%s: the fault is on %v, want %s", tt.name, s.Nodes, tt.want)
			}
		})
	}
}

func TestRequestToPauseADownNodeIsRefused(t *testing.T) {
	withRequester(t, func(t *testing.T, r *requester) {
		r.env = promptEnv{r.fake, "n3"}
		id, err := r.Add(t.Context(), plan.Fault{Kind: "process.pause", On: "n3"})
		if events := r.recorder.summaries(""); id != "" || !errors.Is(err, errNothingToPause) || events != nil {
			t.Errorf("Add = %q, %v; events %q", id, err, events)
		}
	})
}

func TestRequestsTakeTurnsOnlyOnASharedLink(t *testing.T) {
	const baseline = 300 * time.Millisecond // of a fakeMeter
	for other, want := range map[string]time.Duration{"n2": 2 * baseline, "n3": baseline} {
		withRequester(t, func(t *testing.T, r *requester) {
			began := time.Now()
			var adding sync.WaitGroup
			for _, to := range []string{"n2", other} {
				adding.Go(func() { _, _ = r.Add(t.Context(), plan.Fault{Kind: "net.delay", From: "n1", To: to}) })
			}
			adding.Wait()
			if took := time.Since(began); took != want || len(r.List()) != 2 {
				t.Errorf("to n2 and %s: %d faults after %v, want 2 after %v", other, len(r.List()), took, want)
			}
		})
	}
}

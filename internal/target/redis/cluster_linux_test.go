package redis

import (
	"context"
	"syscall"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/internal/dev/needs"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/target/kind"
	"brownout/internal/target/targettest"
)

// TestExternalClientsFollowAFailover kills the primary and keeps writing. The old primary must then restart as a
// replica and receive the new write.
func TestExternalClientsFollowAFailover(t *testing.T) {
	for _, k := range []kind.Kind{Kind, ValkeyKind} {
		t.Run(k.Name, func(t *testing.T) {
			needs.Host(t, needs.Root, needServerVariant(serverVariants[k.Name]))
			ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
			defer cancel()
			target, err := Open(plan.Target{Kind: k.Name, Config: map[string]string{"down_after": "500ms"}}, "")
			if err != nil {
				t.Fatal(err)
			}
			c := targettest.StartCluster(t, target, cluster.Config{})
			to := targettest.ClientConfig(c)
			client := dial(t, to)
			if rep := doWithTimeout(t, client, time.Minute, putRequest); rep.Outcome != history.OK ||
				rep.Node != "n1" {
				t.Fatalf("first write: %+v", rep)
			}
			first := c.Nodes()[0]
			if err := first.Kill(ctx, syscall.SIGKILL); err != nil {
				t.Fatal(err)
			}
			waitUntil(t, ctx, "nothing is left of the node", func() bool {
				pids, err := first.Pids() // These processes include the node's Sentinel.
				return err == nil && len(pids) == 0
			})
			// The first attempt may still go to the dead node.
			waitUntil(t, ctx, "another node takes a write", func() bool {
				return doWithTimeout(t, client, 30*time.Second,
					history.Request{Kind: history.Put, Key: "k", Value: "w"}).Node != "n1"
			})
			if err := first.Start(ctx); err != nil {
				t.Fatal(err)
			}
			waitUntil(t, ctx, "the old primary follows", func() bool {
				st := c.Statuses(ctx)[0]
				return st.Role == cluster.RoleFollower && st.Ready
			})
			to.Routing = "n1"
			if rep := doWithTimeout(t, dial(t, to), time.Minute, getRequest); rep.Node != "n1" || rep.Found == nil ||
				*rep.Found != "w" {
				t.Errorf("a read from it: %+v", rep)
			}
		})
	}
}

// waitUntil polls cond until it is true, and fails the test if ctx ends first.
func waitUntil(t *testing.T, ctx context.Context, what string, cond func() bool) {
	t.Helper()
	for !cond() {
		select {
		case <-ctx.Done():
			t.Fatalf("waited in vain until %s", what)
		case <-time.After(20 * time.Millisecond):
		}
	}
}

func TestMain(m *testing.M) {
	needs.DefaultTier()
	targettest.Main(m, Kind.Name, NewDialer())
}

package redis_test

import (
	"context"
	"net"
	"os/exec"
	"testing"
	"time"

	"brownout/internal/dev/needs"
	"brownout/internal/history"
	"brownout/internal/target/program"
	"brownout/internal/target/redis"
	"brownout/internal/target/targettest"
	"brownout/internal/workload"
)

// TestExternalLeaseStreamAndQueueOperationsWork runs the built-in client and the manual's example client program, each
// against a server on the loopback interface.
func TestExternalLeaseStreamAndQueueOperationsWork(t *testing.T) {
	needs.Host(t, needs.ProgramVersion("redis-server", "7"), needs.Python)
	dialers := map[string]workload.Dialer{"built-in": redis.NewDialer(), "example": program.NewDialer()}
	for name, dialer := range dialers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			addr := targettest.ReserveAddr(t)
			host, port, _ := net.SplitHostPort(addr)
			server := exec.CommandContext(t.Context(), "redis-server", "--bind", host, "--port", port)
			server.Dir = t.TempDir()
			if err := server.Start(); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = server.Wait() })
			var clients [2]workload.Client
			for i := range clients {
				var err error
				if clients[i], err = dialer.Dial(t.Context(), workload.Cluster{
					Endpoints: []workload.Endpoint{{Node: "n1", Addr: addr}}, Routing: "n1",
					Options: map[string]string{"argv": `["python3","../../../docs/examples/redis/client.py"]`},
				}); err != nil {
					t.Fatal(err)
				}
				defer clients[i].Close()
			}
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			if rep := clients[0].Do(ctx, history.Request{Kind: history.Get, Key: "k"}); rep.Outcome != history.OK {
				t.Fatalf("the server did not start: %v", rep.Err)
			}
			targettest.CheckLeases(t, clients[0], clients[1])
			targettest.CheckStreams(t, clients[0])
			targettest.CheckQueues(t, clients[0], clients[1])
		})
	}
}

package redis

import (
	"net"
	"os/exec"
	"testing"
	"time"

	"brownout/internal/dev/needs"
	"brownout/internal/history"
	"brownout/internal/target/program"
	"brownout/internal/target/targettest"
	"brownout/internal/workload"
)

// TestLeasesAndStreams runs the built-in client and the manual's client program, each against a server on loopback.
func TestLeasesAndStreams(t *testing.T) {
	needs.Host(t, needs.Program("redis-server"), needs.Program("python3"))
	for name, dialer := range map[string]workload.Dialer{"built-in": NewDialer(), "example": program.NewDialer()} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			free, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			addr := free.Addr().String()
			free.Close()
			host, port, _ := net.SplitHostPort(addr)
			server := exec.CommandContext(t.Context(), "redis-server", "--bind", host, "--port", port)
			server.Dir = t.TempDir()
			if err := server.Start(); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = server.Wait() })
			var clients [2]workload.Client
			for i := range clients {
				if clients[i], err = dialer.Dial(t.Context(), workload.Cluster{
					Endpoints: []workload.Endpoint{{Node: "n1", Addr: addr}}, Prefer: "n1",
					Options: map[string]string{"argv": `["python3","../../../docs/examples/redis/client.py"]`},
				}); err != nil {
					t.Fatal(err)
				}
				defer clients[i].Close()
			}
			if rep := do(t, clients[0], 20*time.Second, get); rep.Outcome != history.OK {
				t.Fatalf("the server did not start: %v", rep.Err)
			}
			targettest.Leases(t, clients[0], clients[1])
			targettest.Streams(t, clients[0])
		})
	}
}

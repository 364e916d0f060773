package faults_test

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/faults"
	"brownout/internal/clock"
	"brownout/internal/dev/needs"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/sys/netns"
	"brownout/internal/target/kv"
)

// A forkingTarget runs kvserver as the child of a shell that also has idle worker processes. onTerm holds, for each
// node, the command that its shell runs on SIGTERM.
type forkingTarget struct {
	*kv.Server
	onTerm []string
}

func (f forkingTarget) Command(n *cluster.Node) cluster.Command {
	c := f.Server.Command(n)
	script := fmt.Sprintf(`trap '%s' TERM; for i in 1 2 3 4 5 6; do sleep 999 & done; /brownout "$@" & wait`,
		f.onTerm[n.Index()])
	c.Argv = append([]string{"sh", "-c", script}, c.Argv...)
	return c
}

func startForkingCluster(t *testing.T, onTerm ...string) *cluster.Cluster {
	t.Helper()
	return startClusterWith(t, len(onTerm), nil, func(cfg *cluster.Config) {
		cfg.Target = forkingTarget{cfg.Target.(*kv.Server), onTerm}
	})
}

// On SIGTERM, the first node exits at once, the second exits late, and the third does not exit. This test must not run
// concurrently with others, because the restarts have to be on time to be verified.
func TestExclusiveSIGTERMFaultLastsUntilTheNodeRestarts(t *testing.T) {
	const grace, restart = 2 * time.Second, 300 * time.Millisecond
	c := startForkingCluster(t, "exit", "sleep 0.5; exit", "")
	var mu sync.Mutex
	events := map[run.EventType]run.Event{}
	emit := func(e run.Event) {
		mu.Lock()
		defer mu.Unlock()
		events[e.Type] = e
	}
	n, err := faults.NewNemesis(t.Context(),
		faults.Bed{Cluster: c, Clock: clock.NewWithZero(clock.MonotonicNow()), Emit: emit})
	if err != nil {
		t.Fatal(err)
	}
	err = n.Play(t.Context(), []plan.Fault{{
		ID: "f1", Kind: "process.term", On: "all", End: restart,
		Params: plan.Params{"restart_ns": int64(restart), "grace_ns": int64(grace)},
	}})
	if err := errors.Join(err, n.Close(t.Context())); err != nil {
		t.Fatal(err)
	}
	if e, failed := events[run.FaultFailed]; failed {
		t.Fatal(e.Text)
	}
	if span := time.Duration(events[run.FaultHealed].T - events[run.FaultFired].T); span < grace+restart {
		t.Errorf("the fault was active for %v, less than the shutdown and the downtime", span)
	}
	// A node that waited for n3's shutdown would be down for the grace period.
	e := events[run.FaultMeasured]
	waited := plan.Params(e.Measured).Duration("down") >= grace
	if !tookEffect(e, nil) || waited || !strings.Contains(e.Text, "; n3 did not exit within") {
		t.Errorf("verified: %s: %s", e.Bit, e.Text)
	}
}

func TestCrashLoopOfAMultiProcessNodeCountsEachCrashOnce(t *testing.T) {
	t.Parallel()
	c := startForkingCluster(t, "exit")
	loop := plan.Fault{ID: "f1", Kind: "process.crashloop", On: "n1", Start: time.Second, End: 4 * time.Second}
	loop.Params = plan.Params{"every_ns": 1000 * ms}
	if problems := runFaults(t, c, []plan.Fault{loop}); problems != nil {
		t.Error(problems)
	}
}

func TestConnectionsTimeOutOnPowerLossButCloseOnKill(t *testing.T) {
	for _, tt := range []struct {
		kind, provider string
		silent         bool
	}{
		{"process.kill", "signal", false},
		{"power.loss", "fuse", true},
		{"power.loss", "ext4", true},
		{"disk.torn", "fuse", true},
	} {
		t.Run(tt.kind+" by "+tt.provider, func(t *testing.T) {
			t.Parallel()
			needs.Host(t, needs.Root)
			if tt.provider == "ext4" {
				needs.Supported(t, cluster.ProbeLoop())
			}
			c := startClusterWith(t, 1, nil, func(cfg *cluster.Config) {
				if cfg.Loop = tt.provider == "ext4"; cfg.Loop {
					cfg.Disk = cluster.DiskPlain
				}
			})
			p := faults.NewBench(faults.Bed{Cluster: c}).Source(tt.kind, tt.provider)
			needs.Supported(t, p.Probe(t.Context()))
			conn, err := netns.Dial(t.Context(), c.ClientNetNS(), "tcp", cluster.ClientAddr(c.Target(), c.Nodes()[0]))
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			ping := func(timeout time.Duration) error {
				_ = conn.SetDeadline(time.Now().Add(timeout))
				if _, err := io.WriteString(conn, "PING\r\n"); err != nil {
					return err
				}
				_, err := io.ReadFull(conn, make([]byte, len("+PONG\r\n")))
				return err
			}
			if err := ping(10 * time.Second); err != nil {
				t.Fatal(err)
			}
			inj, err := p.Inject(t.Context(), faults.Site{Nodes: []string{"n1"}}, faults.Dose{})
			if err != nil {
				t.Fatal(err)
			}
			timeout := waitTimeout
			if tt.silent {
				timeout = 100 * time.Millisecond
			}
			if err := ping(timeout); err == nil || os.IsTimeout(err) != tt.silent {
				t.Errorf("request while the node is down: %v; want a timeout: %t", err, tt.silent)
			}
			if err := inj.Heal(t.Context()); err != nil {
				t.Fatal(err)
			}
			if err := ping(10 * time.Second); tt.silent && !errors.Is(err, syscall.ECONNRESET) {
				t.Errorf("request on the old connection after the restart: %v, want a reset", err)
			}
		})
	}
}

func TestNodePowerLossIsNotVerifiedIfTheNodeStillResponds(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	bench, site := faults.NewBench(faults.Bed{Cluster: c}), faults.Site{Nodes: []string{"n1"}}
	p := bench.Source("power.loss", "fuse")
	needs.Supported(t, p.Probe(t.Context()))
	m := newMeterWithBaseline(t.Context(), t, bench, "power.loss", site, faults.Dose{})
	inj, err := p.Inject(t.Context(), site, faults.Dose{})
	if err != nil {
		t.Fatal(err)
	}
	awaitMeasureResult(t, m, faults.Dose{}, 300*time.Millisecond, func(r measureResult) bool {
		return r.Yes && strings.Contains(r.Why, "no reply to")
	})
	if err := c.Nodes()[0].PowerOn(); err != nil {
		t.Error(err)
	}
	awaitMeasureResult(t, m, faults.Dose{}, 300*time.Millisecond, func(r measureResult) bool {
		return !r.Yes && strings.Contains(r.Why, "while it had no power")
	})
	if err := inj.Heal(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestNetworkDelayIsVerifiedDuringAPowerLoss(t *testing.T) {
	t.Parallel()
	const s = time.Second
	c := startCluster(t, 2)
	problems := runFaults(t, c, []plan.Fault{
		{ID: "f1", Kind: "power.loss", On: "n1", Start: s, End: 3 * s, Params: plan.Params{}},
		{
			ID: "f2", Kind: "net.delay", From: "n1", To: "n2", Start: 2 * s, End: 5 * s,
			Params: plan.Params{"add_ns": 50 * ms},
		},
	})
	if problems != nil {
		t.Error(problems)
	}
}

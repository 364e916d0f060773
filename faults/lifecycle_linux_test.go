package faults_test

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/faults"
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

func TestLiveSIGTERMFaultLastsUntilTheNodeRestarts(t *testing.T) {
	t.Parallel()
	if e := terminateThreeNodes(t); !showsEffect("process.term")(resultOf(e, nil)) {
		t.Errorf("verified: %s: %s", e.Bit, e.Text)
	}
}

// A node that waited for the shutdown of n3 would be down for too long to be verified.
func TestAccuracyEachNodeRestartsOnTimeAfterSIGTERM(t *testing.T) {
	needs.QuietHost(t)
	if e := terminateThreeNodes(t); e.Bit != run.EffectVerified || !strings.Contains(e.Text, "; n3 did not exit within") {
		t.Errorf("verified: %s: %s", e.Bit, e.Text)
	}
}

// terminateThreeNodes sends SIGTERM to a node that exits at once, one that exits late, and one that does not exit. It
// checks that the fault outlasts the last shutdown, and returns its measurement.
func terminateThreeNodes(t *testing.T) run.Event {
	const grace, restart = 2 * time.Second, 300 * time.Millisecond
	c := startForkingCluster(t, "exit", "sleep 0.5; exit", "")
	events := playFaults(t, c, []plan.Fault{{
		ID: "f1", Kind: "process.term", On: "all", End: restart,
		Params: plan.Params{"restart_ns": int64(restart), "grace_ns": int64(grace)},
	}})
	if e, failed := events[eventKey("f1", run.FaultFailed)]; failed {
		t.Fatal(e.Text)
	}

	span := time.Duration(events[eventKey("f1", run.FaultHealed)].T - events[eventKey("f1", run.FaultFired)].T)
	if span < grace+restart {
		t.Errorf("the fault was active for %v, less than the shutdown and the downtime", span)
	}
	return events[eventKey("f1", run.FaultMeasured)]
}

func TestLiveCrashLoopOfAMultiProcessNodeCountsEachCrashOnce(t *testing.T) {
	t.Parallel()
	bench := faults.NewBench(faults.Bed{Cluster: startForkingCluster(t, "exit")})
	params := faults.Dose{"every_ns": 1000 * ms}
	m := newMeterWithBaseline(t.Context(), t, bench, "process.crashloop", siteN1, params)

	heal := injectOnN1(t, bench, "process.crashloop", "signal", params)
	r := awaitMeasureResult(t, m, params, 500*time.Millisecond, showsEffect("process.crashloop"))
	if starts := bench.Cluster.Nodes()[0].Lives(); int(r.value("n")) > starts {
		t.Errorf("%v crashes of a node that started %d times", r.value("n"), starts)
	}

	heal()
	awaitHealed(t, m)
}

func TestLiveConnectionsTimeOutOnPowerLossButCloseOnKill(t *testing.T) {
	t.Parallel()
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
			if err := ping(waitTimeout); err != nil {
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
			if err := ping(waitTimeout); tt.silent && !errors.Is(err, syscall.ECONNRESET) {
				t.Errorf("request on the old connection after the restart: %v, want a reset", err)
			}
		})
	}
}

func TestLiveNodePowerLossIsNotVerifiedIfTheNodeStillResponds(t *testing.T) {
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

func TestLiveNetworkDelayIsMeasuredDuringAPowerLoss(t *testing.T) {
	t.Parallel()
	checkDelayDuringPowerLoss(t, showsEffect)
}

func TestAccuracyNetworkDelayIsVerifiedDuringAPowerLoss(t *testing.T) {
	needs.QuietHost(t)
	checkDelayDuringPowerLoss(t, withinTolerance)
}

func checkDelayDuringPowerLoss(t *testing.T, accept criterion) {
	const s = time.Second
	c := startCluster(t, 2)
	fs := []plan.Fault{
		{ID: "f1", Kind: "power.loss", On: "n1", Start: s, End: 3 * s, Params: plan.Params{}},
		{
			ID: "f2", Kind: "net.delay", From: "n1", To: "n2", Start: 2 * s, End: 5 * s,
			Params: plan.Params{"add_ns": 50 * ms},
		},
	}
	for i, e := range runFaults(t, c, fs) {
		if !accept(fs[i].Kind)(resultOf(e, fs[i].Params)) {
			t.Errorf("%s: verified: %s: %s", fs[i].Kind, e.Bit, e.Text)
		}
	}
}

package faults_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/faults"
	"brownout/internal/clock"
	"brownout/internal/dev/needs"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/sys/proc"
)

// An okTarget is a TCP server that replies "ok" to each line. It offers nothing that helps to verify a fault: no health
// check, no roles, no settings and no admin socket.
type okTarget struct{}

const okPort = 7007

func (okTarget) Command(*cluster.Node) cluster.Command {
	return cluster.Command{Argv: []string{"/bin/brownout", "_ok"}}
}

func (okTarget) Status(context.Context, *cluster.Node) (cluster.Status, error) {
	return cluster.Status{}, errors.ErrUnsupported
}

func (okTarget) ClientPort() int { return okPort }

// An idleTarget runs three processes that only sleep, and listens on no port.
type idleTarget struct{}

func (idleTarget) Command(*cluster.Node) cluster.Command {
	return cluster.Command{Argv: []string{"/bin/sh", "-c", "sleep 600 & sleep 600 & wait"}}
}

func (idleTarget) Status(context.Context, *cluster.Node) (cluster.Status, error) {
	return cluster.Status{}, errors.ErrUnsupported
}

// okTargetMain is the main function of an okTarget's nodes.
func okTargetMain() int {
	l, err := net.Listen("tcp", fmt.Sprint(":", okPort))
	for err == nil {
		var c net.Conn
		if c, err = l.Accept(); err == nil {
			go func() {
				defer c.Close()
				for in := bufio.NewScanner(c); in.Scan(); {
					fmt.Fprintln(c, "ok")
				}
			}()
		}
	}
	fmt.Fprintln(os.Stderr, err)
	return 1
}

func TestLiveFaultsThatNeedAnAdminSocketAreRefusedWithoutOne(t *testing.T) {
	t.Parallel()
	c := startClusterWith(t, 1, nil, withOKTarget)
	n, err := faults.NewNemesis(t.Context(),
		faults.Bed{Cluster: c, Clock: clock.StartNow(), Emit: func(run.Event) {}})
	if err != nil {
		t.Fatal(err)
	}
	for kind, missing := range map[string]string{
		"gc.storm":  "the target has no admin socket",
		"lock.hold": "the target has no admin socket",
	} {
		_, err := n.Prepare(t.Context(),
			[]plan.Fault{{ID: kind, Kind: kind, On: "n1", Params: plan.Params{"add_ns": ms, "length_ns": ms}}})
		if !errors.Is(err, errors.ErrUnsupported) || !strings.Contains(err.Error(), missing) {
			t.Errorf("%s: %v, want %q", kind, err, missing)
		}
	}
	if err := n.Close(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestAccuracyScheduledFaultsAreVerifiedWithoutAdminSocket(t *testing.T) {
	needs.QuietHost(t)
	c := startClusterWith(t, 5, nil, withOKTarget)
	const at, end = time.Second, 4 * time.Second
	checkVerified(t, runFaults(t, c, []plan.Fault{
		{ID: "f1", Kind: "process.pause", On: "n1", Start: at, End: end, Params: plan.Params{"length_ns": 200 * ms, "every_ns": 500 * ms}},
		{ID: "f2", Kind: "process.kill", On: "n2", Start: at, End: end, Params: plan.Params{"restart_ns": 300 * ms}},
		{ID: "f3", Kind: "net.delay", From: "client", To: "n3", Start: at, End: end, Params: plan.Params{"add_ns": 20 * ms}},
		{ID: "f4", Kind: "gc.pause", On: "n4", Start: at, End: end, Params: plan.Params{"length_ns": 500 * ms}},
		{ID: "f5", Kind: "process.crashloop", On: "n5", Start: at, End: end, Params: plan.Params{"every_ns": 1000 * ms}},
	}))
	t.Run("clock.offset", func(t *testing.T) {
		supportedProvider(t, faults.NewBench(faults.Bed{Cluster: c}), "clock.offset", "timens")
		checkVerified(t, runFaults(t, c, []plan.Fault{
			{ID: "f1", Kind: "clock.offset", On: "n1", Start: at, End: end, Params: plan.Params{"add_ns": 5000 * ms}},
		}))
	})
}

// An idle program is hard to distinguish from a frozen one, and a program without a port from a dead one.
func TestLivePauseAndKillAreVerifiedOnAnIdleProcess(t *testing.T) {
	t.Parallel()
	c := startClusterWith(t, 1, nil, func(cfg *cluster.Config) { cfg.Target = idleTarget{} })
	bench, site := faults.NewBench(faults.Bed{Cluster: c}), faults.Site{Nodes: []string{"n1"}}
	waitUntil(t, "the three processes", func() bool {
		pids, _ := c.Nodes()[0].Pids()
		return len(pids) >= 3
	})
	pause := faults.Dose{"length_ns": 500 * ms}
	checkNotVerified(t, bench, "process.pause", site, pause, 300*time.Millisecond, "no full stop")
	checkNotVerified(t, bench, "process.kill", site, faults.Dose{}, 100*time.Millisecond, "still alive")

	// A signal to only one of the node's processes must not be verified as a fault of the node.
	for _, partial := range []struct {
		kind   string
		signal syscall.Signal
	}{{"process.pause", syscall.SIGSTOP}, {"process.kill", syscall.SIGKILL}} {
		m := newMeterWithBaseline(t.Context(), t, bench, partial.kind, site, pause)
		pids, err := c.Nodes()[0].Pids()
		if err != nil || len(pids) < 2 {
			t.Fatalf("processes %v, %v", pids, err)
		}
		child := pids[slices.IndexFunc(pids, func(pid int) bool {
			st, _ := proc.ReadStat(pid)
			return slices.Contains(pids, st.PPID)
		})]
		_ = syscall.Kill(child, partial.signal)
		time.Sleep(pause.Duration("length"))
		_ = syscall.Kill(child, syscall.SIGCONT)
		measureCtx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		if r := measureOnce(measureCtx, t, m, pause); r.Yes || r.err != nil {
			t.Errorf("%s of one process: %q, %v", partial.kind, r.Why, r.err)
		}
		cancel()
	}

	for _, tt := range []struct {
		kind, provider, want string
		params               faults.Dose
	}{
		{"process.pause", "freezer2", "paused for", pause},
		{"process.pause", "sigstop", "paused for", pause},
		{"process.pause", "freezer1", "paused for", pause},
		{"gc.pause", "emulated", "emulated by stopping the process", pause},
		{"process.kill", "signal", "down for", faults.Dose{"restart_ns": 100 * ms}},
	} {
		p := bench.Source(tt.kind, tt.provider)
		if errors.Is(p.Probe(t.Context()), errors.ErrUnsupported) { // a host may lack one of the freezers
			continue
		}
		m := newMeterWithBaseline(t.Context(), t, bench, tt.kind, site, tt.params)
		inj, err := p.Inject(t.Context(), site, tt.params)
		if err != nil {
			t.Fatal(err)
		}
		<-inj.(interface{ Done() <-chan struct{} }).Done()
		r := awaitMeasureResult(t, m, tt.params, 100*time.Millisecond, showsEffect(tt.kind))
		if !strings.Contains(r.Why, tt.want) {
			t.Errorf("%s by %s: %q, want %q", tt.kind, tt.provider, r.Why, tt.want)
		}
		if err := inj.Heal(t.Context()); err != nil {
			t.Error(err)
		}
		awaitHealed(t, m)
	}
}

// A schedule may kill a node at the instant at which its pause ends. It then stays stopped until it has exited.
func TestLivePauseThatEndsInAKillIsMeasured(t *testing.T) {
	t.Parallel()
	c := startClusterWith(t, 1, nil, func(cfg *cluster.Config) { cfg.Target = idleTarget{} })
	bench, site := faults.NewBench(faults.Bed{Cluster: c}), faults.Site{Nodes: []string{"n1"}}
	waitUntil(t, "the three processes", func() bool {
		pids, _ := c.Nodes()[0].Pids()
		return len(pids) >= 3
	})
	pause := faults.Dose{"length_ns": 500 * ms}
	m := newMeterWithBaseline(t.Context(), t, bench, "process.pause", site, pause)
	signalNode := func(signal syscall.Signal) {
		pids, _ := c.Nodes()[0].Pids()
		for _, pid := range pids {
			_ = syscall.Kill(pid, signal)
		}
	}

	signalNode(syscall.SIGSTOP)
	whilePaused, cancel := context.WithTimeout(t.Context(), pause.Duration("length"))
	defer cancel()
	const exitTime = 80 * time.Millisecond // how long a large process needs to exit
	context.AfterFunc(whilePaused, func() { time.AfterFunc(exitTime, func() { signalNode(syscall.SIGKILL) }) })
	r := measureOnce(whilePaused, t, m, pause)

	// On a busy host, the exit can come too late for the meter.
	end, _ := whilePaused.Deadline()
	if gaveUpEarly := time.Since(end) < 2*exitTime; gaveUpEarly && !strings.Contains(r.Why, "paused for") {
		t.Errorf("the result is %q, want the length of the pause", r.Why)
	}
}

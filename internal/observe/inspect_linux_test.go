package observe

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/tracepoint"
)

// A notifyingContext calls a function whenever Done is called. Tests use it to learn when Inspect starts measuring:
// Inspect first uses its context after it has loaded the BPF programs, which can take seconds.
type notifyingContext struct {
	context.Context
	onUse func()
}

func (c notifyingContext) Done() <-chan struct{} {
	c.onUse()
	return c.Context.Done()
}

// inspectAndDiagnose inspects processes for the given time and returns the diagnosis. It calls the halfway functions in
// the middle of that time.
func inspectAndDiagnose(
	t *testing.T, length time.Duration, pids []int, cgroups []string, halfway ...func(),
) run.Diagnosis {
	t.Helper()
	processes, err := FindProcesses(pids, cgroups)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	start := sync.OnceFunc(func() {
		time.AfterFunc(length, cancel)
		for _, f := range halfway {
			time.AfterFunc(length/2, f)
		}
	})
	in, err := Inspect(notifyingContext{ctx, start}, processes)
	if err != nil {
		t.Fatal(err)
	}
	d, err := in.Diagnose()
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func TestInspectAttributesThrottlingToCPUQuotaOfParentCgroup(t *testing.T) {
	needs.Host(t, needs.Root)
	t.Parallel()
	host, err := cgroup.Discover()
	if err != nil {
		t.Fatal(err)
	}
	parent, err := host.Create(fmt.Sprintf("%sinspect-%d", cgroup.Prefix, os.Getpid()))
	needs.Supported(t, err)
	defer parent.Delete(context.WithoutCancel(t.Context()))
	defer parent.Kill()
	id := fmt.Sprintf("abcdef%010d", os.Getpid())
	container, err := parent.Child("docker-" + id + ".scope")
	if err != nil {
		t.Fatal(err)
	}
	needs.Supported(t, parent.SetCPUQuota(2, cgroup.DefaultPeriod))
	if err := container.Add(startBusyProcess(t)); err != nil {
		t.Fatal(err)
	}
	names := append(container.Paths(), container.Name(), id[:len(id)-1])
	d := inspectAndDiagnose(t, 2*time.Second, nil, names)
	if b := d.Bottleneck; b.Culprit != run.CulpritThrottling || b.Node != "/"+container.Name() ||
		!strings.Contains(strings.Join(b.Evidence, "\n"), "quota of 2 %") || len(d.Accounts[0].Nodes) != 1 {
		t.Errorf("%v: %+v, %+v", names, b, d.Accounts)
	}
	if _, err := FindProcesses(nil, []string{parent.Name(), container.Name()}); err == nil {
		t.Error("nested cgroups were accepted")
	}
}

func TestInspectReportsExitedProcessButNotIdleProcess(t *testing.T) {
	t.Parallel()
	var pids []int
	for range 2 {
		cmd := exec.CommandContext(t.Context(), "sleep", "600")
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = cmd.Wait() }) // a killed process stays a zombie until this Wait
		pids = append(pids, cmd.Process.Pid)
	}
	d := inspectAndDiagnose(t, 6*time.Second, pids, nil, func() { _ = syscall.Kill(pids[1], syscall.SIGKILL) })
	if want := fmt.Sprintf("sleep[%d]", pids[1]); len(d.Suspects) != 1 || d.Bottleneck.Culprit != run.CulpritDown ||
		d.Bottleneck.Node != want {
		t.Errorf("suspects %+v, want only the exit of %s", d.Suspects, want)
	}
	if _, err := FindProcesses(pids, nil); err == nil {
		t.Error("a zombie was accepted")
	}
}

// Both ends of the connection reply late, so every RTT sample is high although the link is fast.
func TestSlowPeerIsNotMistakenForNetworkDelay(t *testing.T) {
	needs.Host(t, needs.Root)
	t.Parallel()
	ends, err := tracepoint.OpenTCP()
	needs.Supported(t, err)
	defer ends.Close()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	server, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	const pause = 5 * time.Millisecond
	exchange := func(n int) {
		for range n {
			for _, c := range [][2]net.Conn{{client, server}, {server, client}} {
				time.Sleep(pause)
				if _, err := c[0].Write([]byte{1}); err != nil {
					t.Fatal(err)
				}
				if _, err := io.ReadFull(c[1], make([]byte, 1)); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	f := flow{server.LocalAddr().(*net.TCPAddr).AddrPort(), server.RemoteAddr().(*net.TCPAddr).AddrPort()}
	var lowerBounds, upperBounds []float64
	for range 7 {
		exchange(6)
		var b pathMeasurement
		b.localEnd, _ = ends.ReadAndReset(f.local, f.remote)
		b.remoteEnd, _ = ends.ReadAndReset(f.remote, f.local)
		low, high := b.rttBounds()
		lowerBounds, upperBounds = append(lowerBounds, float64(low)), append(upperBounds, float64(high))
	}
	slices.Sort(lowerBounds)
	if slices.Max(upperBounds) < float64(pause) || lowerBounds[0] > float64(pause)/2 {
		t.Errorf("lower bounds %v, upper bounds %v; want only the upper ones to include the pause", lowerBounds,
			upperBounds)
	}
}

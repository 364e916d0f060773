package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"brownout/cluster/internal/sandbox"
	"brownout/internal/dev/needs"
	"brownout/internal/faultfs"
	"brownout/internal/run"
)

func TestSandboxHasStandardSystemFilesAndDirectories(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	cfg, _ := testConfig(t, 2, shellTarget{mainScript: "exec sleep 1000", options: Furniture{TmpBytes: 8 << 20}})
	n := startCluster(t, cfg).Nodes()[1]
	must(t, os.WriteFile(n.Data()+"/"+faultfs.ProbeFilePrefix+"-1", nil, 0o600))
	for _, step := range [][2]string{
		{"test -s /sys/devices/system/cpu/possible && cat /sys/class/net/eth0/mtu", "1500"},
		{"grep -E '^[^ ]+ /sys[^ ]* [^ ]+ rw' /proc/mounts", ""},
		{
			"id -un; id -u n2; echo $USER ~; wc -c < /etc/machine-id",
			fmt.Sprint("brownout ", uidBase+1, " brownout /data 33"),
		},
		{"for h in localhost n1; do getent ahosts $h | cut -d' ' -f1 | uniq; done", "127.0.0.1 10.77.0.1"},
		{"for d in /tmp /dev/shm; do echo $(($(stat -fc '%b*%S' $d) >> 20)); done", "8 1024"},
		{"touch /var/run/pid /var/log/log /var/tmp/t && ls /run/pid; ls -A /data", "/run/pid"},
	} {
		wantOutput(t, n, step[0], step[1])
	}
}

// The test covers Command.Init, and the exit code, output and cgroup of commands that Exec, Poll and Step run.
func TestLiveCommandsRunInsideANodeAndReturnOutputAndExitCode(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	cfg, _ := testConfig(t, 1, shellTarget{mainScript: "exec sleep 1000", cmd: Command{
		Files: map[string][]byte{"run/conf": []byte("conf\n")},
		Init: []string{
			"sh", "-ec",
			"cat /run/conf >> /tmp/inits; echo $COLOR >> /data/f; ls /tmp/fail && exit 3; true",
		},
	}})
	cfg.Keep = &faultfs.Keep{Names: true}
	n, ctx := startCluster(t, cfg).Nodes()[0], t.Context()
	restart := func(between func() error) error {
		must(t, n.Stop(ctx))
		must(t, between())
		return n.Start(ctx)
	}
	must(t, restart(func() error { _, err := n.LoseNames(ctx); return err }))
	wantOutput(t, n, "cat /tmp/inits /data/f; touch /tmp/fail", "conf blue")
	err := restart(func() error { return os.Remove(n.Data() + "/f") })
	if want := "init failed on n1: exit code 3"; !OnlyNotReady(err) || !strings.HasPrefix(err.Error(), want) ||
		!strings.HasSuffix(err.Error(), "\n/tmp/fail") {
		t.Errorf("got %v, want %s and its output", err, want)
	}
	must(t, restart(func() error { return os.Remove(n.Root() + "/tmp/fail") }))
	wantOutput(t, n, "cat /tmp/inits /data/f", "conf conf conf blue")

	inGroup := []string{"sh", "-c", "cd /sys/fs/cgroup; cat cgroup.procs */cgroup.procs | grep -qx $$"}
	inside, _ := n.Exec(ctx, inGroup...)
	if outside, _ := n.Poll(ctx, inGroup...); inside.Code != 0 || outside.Code != 1 {
		t.Errorf("grep for the node's cgroup: Exec %+v, Poll %+v", inside, outside)
	}
	r, err := n.Exec(ctx, "sh", "-c", "sleep 1000 & seq 300000; kill -USR1 $$")
	if err != nil || r.Code != 128+int(syscall.SIGUSR1) || len(r.Stdout) != sandbox.MaxStdoutBytes ||
		!strings.HasPrefix(r.Tail, "299981\n") {
		t.Errorf("got code %d, %d bytes, tail %q, %v", r.Code, len(r.Stdout), r.Tail, err)
	}
	if r, err := n.Exec(ctx, "no-such-program"); err != nil || r.Code != 127 || !strings.Contains(r.Tail, "/usr/bin") {
		t.Errorf("a missing program: %+v, %v", r, err)
	}

	late, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		_, _ = n.Poll(ctx, "sh", "-c", "until [ -e /tmp/waits ]; do sleep 0.01; done")
	}()
	err = n.Step(late, "setup[0]", "sh", "-c", "echo waiting; touch /tmp/waits; sleep 1000")
	if !errors.Is(err, context.Canceled) || !strings.HasSuffix(err.Error(), "output:\nwaiting") {
		t.Errorf("a step that does not finish: %v", err)
	}

	// A command in a frozen node blocks, but the sandbox's init process keeps serving requests.
	freezer, err := n.Group().Freezer(1)
	if err != nil {
		freezer, err = n.Group().Freezer(2)
	}
	needs.Supported(t, err)
	must(t, freezer.Freeze(ctx))
	brief, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	if r, err := n.Exec(brief, "true"); err == nil || r.Code != -1 {
		t.Errorf("a command ran in a paused node: %+v", r)
	}
	if _, err := n.Run(ctx, "cat", "/data/f"); err != nil {
		t.Errorf("poll a paused node: %v", err)
	}
}

func TestLiveRestartPolicyRestartsACrashedNodeButNotAStoppedOne(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	cfg, ev := testConfig(t, 0, nil)
	cfg.Groups = []Group{{Name: "store", Count: 1, Serves: true, Target: shellTarget{
		mainScript: `echo >> /tmp/lives; [ $(wc -l < /tmp/lives) -gt 1 ]; trap 'exit 9' INT
			touch /tmp/ready; until rm /tmp/crash 2> /dev/null; do sleep 0.01; done; rm /tmp/ready; exit 5`,
		readyScript: "test -e /tmp/ready", cmd: Command{Restart: RestartOnFailure, StopSignal: syscall.SIGINT},
	}}}
	c := startCluster(t, cfg)
	n, ctx := c.Nodes()[0], t.Context()
	for i, faulted := range []bool{false, true} {
		c.SetRestartHooks(RestartHooks{func(string) bool { return faulted }, func(context.Context, string) {}})
		wantOutput(t, n, "touch /tmp/crash", "")
		for n.Lives() < 3+i && n.Running() {
			<-time.After(5 * time.Millisecond)
		}
		must(t, n.WaitReady(ctx))
	}
	must(t, n.Stop(ctx))
	stopCluster(t, c)
	var got []run.ExitData
	for _, e := range ev.ofType(run.NodeExited) {
		d, err := run.Unpack[run.ExitData](e)
		must(t, err)
		got = append(got, run.ExitData{Expected: d.Expected, ExitCode: d.ExitCode, Signal: d.Signal, Restarted: d.Restarted})
	}
	want := []run.ExitData{
		{Expected: true, ExitCode: 1, Restarted: true},
		{ExitCode: 5, Restarted: true},
		{Expected: true, ExitCode: 5, Restarted: true},
		{Expected: true, ExitCode: 9},
	}
	if !slices.Equal(got, want) || n.Lives() != 4 {
		t.Errorf("got exits %+v and %d starts, want %+v and 4", got, n.Lives(), want)
	}
}

func TestNodeRestartDelayFollowsTheRestartPolicy(t *testing.T) {
	const never = time.Duration(0)
	for _, tt := range []struct {
		cmd          Command
		restarts     int
		exit         sandbox.ExitInfo
		uptime, want time.Duration
	}{
		{Command{}, 0, sandbox.ExitInfo{Code: 1}, 0, never},
		{Command{Restart: RestartOnFailure}, 0, sandbox.ExitInfo{}, 0, never},
		{Command{Restart: RestartOnFailure}, 2, sandbox.ExitInfo{Signal: syscall.SIGSEGV}, 0, 4 * firstBackoff},
		{Command{Restart: RestartOnFailure, MaxRestarts: 2}, 2, sandbox.ExitInfo{Code: 1}, 0, never},
		{Command{Restart: RestartAlways}, 99, sandbox.ExitInfo{}, 0, maxBackoff},
		{Command{Restart: RestartAlways}, 99, sandbox.ExitInfo{}, backoffResetUptime, firstBackoff},
		{Command{Restart: RestartAlways, OneShot: true}, 0, sandbox.ExitInfo{}, 0, never},
	} {
		p := targetProcess{cmd: tt.cmd, restarts: tt.restarts}
		if got, ok := p.nextRestartDelay(tt.exit, tt.uptime); got != tt.want || ok != (tt.want != never) {
			t.Errorf("%+v: got %v, %t", tt, got, ok)
		}
	}
}

func TestLiveSignalDuringAStartDoesNotBecomeAKill(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	cfg, events := testConfig(t, 1, shellTarget{mainScript: "exec sleep 1000"})
	var starting atomic.Pointer[Node]
	cfg.Emit = func(e run.Event) {
		events.emit(e)
		if n := starting.Load(); n != nil && e.Type == run.NodeStarted {
			_, _ = n.signalExit(t.Context(), syscall.SIGCONT) // it stands for a signal that the program survives
		}
	}
	n := startCluster(t, cfg).Nodes()[0]
	must(t, n.Stop(t.Context()))

	starting.Store(n)
	must(t, n.Start(t.Context()))
	must(t, n.Stop(t.Context()))

	waitUntil(t, t.Context(), "second exit", func() bool { return len(events.ofType(run.NodeExited)) == 2 })
	exit, err := run.Unpack[run.ExitData](events.ofType(run.NodeExited)[1])
	if exit.Signal != "SIGTERM" {
		t.Errorf("got the exit %+v (%v), want SIGTERM", exit, err)
	}
}

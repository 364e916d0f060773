package cluster

import (
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"brownout/cluster/internal/sandbox"
	"brownout/internal/dev/needs"
	"brownout/internal/run"
	"brownout/internal/sys/tracer"
)

func TestTracerExplainsAnExitOnlyWithEvidence(t *testing.T) {
	active, ended := tracedPeriod{isActive: true}, tracedPeriod{end: time.Now().Add(-time.Hour)}
	for _, tt := range []struct {
		period tracedPeriod
		exit   sandbox.ExitInfo
		log    string
		want   bool
	}{
		{tracedPeriod{}, sandbox.ExitInfo{Signal: syscall.SIGTRAP}, "", false},
		{ended, sandbox.ExitInfo{Signal: syscall.SIGTRAP}, "", true},
		{active, sandbox.ExitInfo{Code: 133}, "", true},
		{ended, sandbox.ExitInfo{Code: 2}, "fatal error: found bad pointer in Go heap", true},
		{ended, sandbox.ExitInfo{Code: 2}, "SIGTRAP: trace trap", true},
		{active, sandbox.ExitInfo{Code: 1}, "epoll_wait: Interrupted system call", true},
		{ended, sandbox.ExitInfo{Code: 1}, "epoll_wait: Interrupted system call", false},
		{active, sandbox.ExitInfo{Code: 1}, "", false},
		{active, sandbox.ExitInfo{Signal: syscall.SIGABRT}, "Assertion `n > 0' failed.", false},
		{active, sandbox.ExitInfo{Signal: syscall.SIGSEGV}, "", false},
		{
			active,
			sandbox.ExitInfo{Code: 2},
			"panic: runtime error\n[signal SIGSEGV: segmentation violation code=0x1]",
			false,
		},
		{active, sandbox.ExitInfo{Code: 2}, "fatal error: concurrent map writes\nruntime.entersyscallblock()", false},
	} {
		n := &Node{dir: t.TempDir()}
		n.sandbox.traced = tt.period
		if err := os.WriteFile(filepath.Join(n.dir, "stderr.log"), []byte(tt.log), 0o600); err != nil {
			t.Fatal(err)
		}

		got := n.tracerMayExplain(&targetProcess{}, tt.exit)
		if got != tt.want {
			t.Errorf("%s with log %q: got %v, want %v", tt.exit, tt.log, got, tt.want)
		}
	}
}

func TestLiveGoCrashOfASupervisedWorkerIsRecordedAfterTheDetach(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	needs.Supported(t, ProbeCodeDelays(t.Context()))
	const worker = `touch /tmp/started; until [ -e /tmp/crash ]; do sleep 0.02; done; echo 'fatal error: bad pointer' >&2`
	cfg, events := testConfig(t, 1, shellTarget{mainScript: "(" + worker + "); exec sleep 1000"})
	n := startCluster(t, cfg).Nodes()[0]
	waitUntil(t, t.Context(), "the worker runs", func() bool {
		_, err := os.Stat(n.Root() + "/tmp/started")
		return err == nil
	})

	must(t, n.SetCodeDelays(t.Context(), tracer.Delays{}))
	must(t, os.WriteFile(n.Root()+"/tmp/crash", nil, 0o644))

	isCrash := func(e run.Event) bool { return e.Kind == run.TracedCrashNote }
	waitUntil(t, t.Context(), "the crash is recorded", func() bool { return slices.ContainsFunc(events.ofType(run.Note), isCrash) })
}

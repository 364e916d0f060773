package cluster

import (
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
	"brownout/internal/sys/tracer"
)

func TestTracerExplainsAnyExitUntilJustAfterTheDetach(t *testing.T) {
	detach := time.Now()
	for _, tt := range []struct {
		name            string
		period          tracedPeriod
		started, exited time.Duration // after the detach
		isCrash, want   bool
	}{
		{"never traced", tracedPeriod{}, -1, 0, true, false},
		{"still traced", tracedPeriod{isActive: true}, -1, time.Hour, false, true},
		{"just detached", tracedPeriod{end: detach}, -1, time.Second, false, true},
		{"a later exit", tracedPeriod{end: detach}, -1, time.Second + 1, false, false},
		{"a later crash", tracedPeriod{end: detach}, -1, time.Hour, true, true},
		{"a later process", tracedPeriod{end: detach}, 1, 2, true, false},
	} {
		got := tt.period.mayExplain(detach.Add(tt.started), detach.Add(tt.exited), func() bool { return tt.isCrash })
		if got != tt.want {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestTracerExplainsOnlyCrashesLongAfterTheDetach(t *testing.T) {
	for _, tt := range []struct {
		exit exitInfo
		log  string
		want bool
	}{
		{exitInfo{Signal: syscall.SIGTRAP}, "", true},
		{exitInfo{Signal: syscall.SIGFPE}, "", false},
		{exitInfo{Code: 139}, "", true},
		{exitInfo{Code: 11}, "", false},
		{exitInfo{Code: 2}, "fatal error: found bad pointer in Go heap", true},
		{exitInfo{Code: 2}, "SIGTRAP: trace trap", true},
		{exitInfo{Code: 2}, "panic: runtime error\n[signal SIGSEGV: segmentation violation code=0x1]", true},
		{exitInfo{Code: 2}, "panic: tocommit(9) is out of range", false},
	} {
		n := &Node{dir: t.TempDir()}
		n.sandbox.traced.end = time.Now().Add(-time.Hour)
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

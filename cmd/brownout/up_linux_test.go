package main

import (
	"bytes"
	"context"
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

// A runningCluster is the output of `brownout up`, and the directory in which it ran.
type runningCluster struct {
	ID    string
	Nodes []struct{ Name, Role string }
	dir   string
}

// startCluster runs `brownout up`, and stops the cluster when the test ends.
func startCluster(t *testing.T, args ...string) runningCluster {
	t.Helper()
	c := runningCluster{dir: t.TempDir()}
	stdout, stderr, code := runBrownoutIn(t, c.dir, append([]string{"up", "-o", "json"}, args...)...)
	if err := json.Unmarshal([]byte(stdout), &c); err != nil || code != 0 || c.ID == "" {
		t.Fatalf("up: exit %d, %v\n%s%s", code, err, stdout, stderr)
	}
	t.Cleanup(func() { _ = newCLICommand(context.Background(), c.dir, "down", "-c", c.ID).Run() })
	return c
}

// runBrownout runs a brownout command on this cluster. It passes the cluster's id, because other tests and the user may
// have clusters of their own.
func (c runningCluster) runBrownout(t *testing.T, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	endOfFlags := slices.Index(args, "--")
	if endOfFlags < 0 {
		endOfFlags = len(args)
	}
	return runBrownoutIn(t, c.dir, slices.Insert(args, endOfFlags, "-c", c.ID)...)
}

func TestLiveBackgroundClusterAcceptsCommandsUntilItIsStopped(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	before := listHostResources(t)
	c := startCluster(t)
	if len(c.Nodes) != 3 {
		t.Fatalf("nodes %v, want 3", c.Nodes)
	}
	id, stderr, code := c.runBrownout(t, "enter", "client", "--",
		"brownout", "fault", "add", "net.delay", "from=leader", "to=followers", "add=5ms")
	if code != 0 {
		t.Errorf("fault add: exit %d %s", code, stderr)
	}
	if out, stderr, code := c.runBrownout(t, "fault", "ls"); code != 0 || !strings.Contains(out, "net.delay") {
		t.Errorf("fault ls: exit %d %q %s", code, out, stderr)
	}
	if out, stderr, code := c.runBrownout(t, "trace", "--live", "SET key1 'value 1'"); code != 0 ||
		!strings.Contains(out, "2 of 3 nodes had the entry, which is a quorum") || !strings.Contains(out,
		"during h1 net.delay") || strings.Contains(out, "is not covered by any trace record") {
		t.Errorf("trace --live: exit %d\n%s%s", code, out, stderr)
	}
	if out, stderr, code := c.runBrownout(t, "trace", "--live", "GET key1", "-o", "json"); code != 0 ||
		!strings.Contains(out, "confirm leadership") || !strings.Contains(stderr, `"value 1"`) {
		t.Errorf("trace --live of a read: exit %d\n%s%s", code, out, stderr)
	}
	if _, stderr, code := c.runBrownout(t, "trace", "--live", "PING"); code != 2 ||
		!strings.Contains(stderr, "CAS key old new") {
		t.Errorf("trace --live PING: exit %d %s", code, stderr)
	}
	if _, stderr, code := c.runBrownout(t, "fault", "rm", strings.TrimSpace(id)); code != 0 {
		t.Errorf("fault rm: exit %d %s", code, stderr)
	}
	if out, stderr, code := c.runBrownout(t, "enter", "n2", "--", "/bin/hostname"); code != 0 ||
		strings.TrimSpace(out) != "n2" {
		t.Errorf("enter n2: exit %d %q %s", code, out, stderr)
	}
	if _, _, code := c.runBrownout(t, "enter", "n2", "--", "/bin/sh", "-c", "exit 7"); code != 7 {
		t.Errorf("enter passes on exit %d, want 7", code)
	}
	if _, stderr, code := c.runBrownout(t, "down"); code != 0 {
		t.Errorf("down: exit %d %s", code, stderr)
	}
	checkNothingIsLeft(t, before)
}

// Which answer is correct depends on the host's other load.
func TestLiveDiagnoseCommandObservesARunningCluster(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	c := startCluster(t, "--nodes", "1")
	checkOutput(t, c.dir, "ls", c.ID)

	d, code := runForJSON[run.Diagnosis](t, c.dir, "diagnose", "-c", c.ID, "--live", "--once")
	if code != 0 || d.Answer == "" {
		t.Errorf("diagnose --live: exit %d, %+v", code, d)
	}
}

// On a busy host, the nodes wait longer for a CPU than for the disk, and the diagnosis correctly names the CPU.
func TestAccuracyLiveDiagnosisNamesTheSlowDiskOfTheLeader(t *testing.T) {
	needs.QuietHost(t)
	needs.Host(t, needs.Root)
	c := startCluster(t)
	cmd := newCLICommand(t.Context(), c.dir, "diagnose", "-c", c.ID, "--live", "-o", "json", "--for", "2m")
	var errOut bytes.Buffer
	cmd.Stderr = &errOut
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	answers := json.NewDecoder(out)
	await := func(what string, is func(run.Diagnosis) bool) {
		for {
			var d run.Diagnosis
			if err := answers.Decode(&d); err != nil {
				t.Errorf("no answer is %s: %v\n%s", what, err, errOut.String())
				return
			}
			if is(d) {
				return
			}
			t.Log(d.Text)
		}
	}
	await("none", func(d run.Diagnosis) bool { return d.Answer == run.AnswerNoSlowdown })
	if _, stderr, code := c.runBrownout(t, "fault", "add", "disk.delay", "on=leader", "op=fsync",
		"add=20ms"); code != 0 {
		t.Errorf("fault add: exit %d %s", code, stderr)
	}
	await("disk on the leader", func(d run.Diagnosis) bool {
		return d.Answer == run.AnswerSingleCause && d.Suspects[0].Culprit == run.CulpritDisk &&
			d.Suspects[0].Role == "leader"
	})
	_ = cmd.Process.Signal(syscall.SIGINT)
	if err := cmd.Wait(); err != nil {
		t.Errorf("after Ctrl-C: %v\n%s", err, errOut.String())
	}
}

// The commands enter, probe and pcap must accept the name "cache", the cache server that the store writes through to,
// in place of a node.
func TestLiveCommandsAcceptTheCacheServerInPlaceOfANodeName(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	before := listHostResources(t)
	c := startCluster(t, "downstream-slow")
	if out, stderr, code := c.runBrownout(t, "enter", "cache", "--", "/bin/hostname"); code != 0 ||
		strings.TrimSpace(out) != "cache" {
		t.Errorf("enter cache: exit %d %q %s", code, out, stderr)
	}
	if _, stderr, code := c.runBrownout(t, "fault", "add", "net.delay", "from=n2", "to=cache", "add=20ms"); code != 0 {
		t.Errorf("fault add: exit %d %s", code, stderr)
	}
	out, stderr, code := c.runBrownout(t, "probe", "n2", "cache", "--for", "500ms", "--goodput", "0s", "-o", "json")
	var paths []struct {
		From string `json:"from"`
		To   string `json:"to"`
		Sent int    `json:"sent"`
		Lost int    `json:"lost"`
		Min  int64  `json:"min_ns"`
	}
	if err := json.Unmarshal([]byte(out), &paths); err != nil || code != 0 || len(paths) != 2 {
		t.Fatalf("probe n2 cache: exit %d %s %s", code, out, stderr)
	}
	for _, p := range paths {
		if p.Sent == 0 || p.Lost == p.Sent {
			t.Errorf("%s to %s: %d of %d probes lost", p.From, p.To, p.Lost, p.Sent)
		}
		if slow := p.Min >= (20 * time.Millisecond).Nanoseconds(); slow != (p.To == "cache") {
			t.Errorf("%s to %s takes %v at least; only the way to the cache has 20ms", p.From, p.To,
				time.Duration(p.Min))
		}
	}
	file := filepath.Join(c.dir, "x.pcapng")
	capture := newCLICommand(t.Context(), c.dir, "pcap", "-c", c.ID, "n2-cache", "-o", file, "--for", "2s")
	var errOut strings.Builder
	capture.Stderr = &errOut
	if err := capture.Start(); err != nil {
		t.Fatal(err)
	}
	captured := make(chan error, 1)
	go func() { captured <- capture.Wait() }()
	for len(captured) == 0 {
		if _, stderr, code := c.runBrownout(t, "probe", "cache", "n2", "--for", "1s", "--goodput", "0s"); code != 0 {
			t.Fatalf("probe cache n2: exit %d %s", code, stderr)
		}
	}
	if err := <-captured; err != nil || strings.HasPrefix(errOut.String(), "0 frames") {
		t.Errorf("pcap n2-cache: %v %s", err, errOut.String())
	}
	if _, stderr, code := c.runBrownout(t, "probe", "n2", "cash"); code != 2 ||
		!strings.Contains(stderr, "n1, n2, n3, cache and client") {
		t.Errorf("probe n2 cash: exit %d %s", code, stderr)
	}
	if _, stderr, code := c.runBrownout(t, "down"); code != 0 {
		t.Errorf("down: exit %d %s", code, stderr)
	}
	checkNothingIsLeft(t, before)
}

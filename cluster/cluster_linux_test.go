package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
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
	"brownout/internal/sys/netns"
	"brownout/internal/undo"
)

var lastTestID atomic.Int64

// testContext returns a context that ends after a minute, or with the test.
func testContext(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// inspectNode returns what the node's program sees of its sandbox. The program also tries to read forbiddenPaths.
func inspectNode(t *testing.T, ctx context.Context, n *Node, forbiddenPaths ...string) sandboxView {
	t.Helper()
	answer, err := sendTestCommand(ctx, n, "inspect "+strings.Join(forbiddenPaths, " "))
	if err != nil {
		t.Fatalf("%s: %v", n.Name(), err)
	}
	var view sandboxView
	if err := json.Unmarshal([]byte(answer), &view); err != nil {
		t.Fatalf("%s: %v", n.Name(), err)
	}
	return view
}

// The test also checks that nodes reach each other only through the switch.
func TestEachNodeHasItsOwnNamespacesUserDiskAndCgroup(t *testing.T) {
	needs.Host(t, needs.Root)
	ctx := testContext(t)
	cfg, ev := testConfig(t, 3, testTarget{})
	c := startCluster(t, cfg)
	own := map[string]string{}
	for _, ns := range []string{"net", "mnt", "pid", "uts", "ipc"} {
		own[ns], _ = os.Readlink("/proc/self/ns/" + ns)
	}
	seen := map[string]string{}
	for _, n := range c.Nodes() {
		if got, err := sendTestCommand(ctx, n, "write secret of-"+n.Name()); err != nil || got != "<nil>" {
			t.Fatalf("%s writes to its disk: %s, %v", n.Name(), got, err)
		}
	}
	for i, n := range c.Nodes() {
		other := c.Nodes()[(i+1)%3]
		view := inspectNode(t, ctx, n, filepath.Join(other.Dir(), "data/secret"), sandbox.PrivateDir+"/disk/secret",
			"/proc/1/environ", cfg.Dir+"/cleanup.json")
		if view.UID != uidBase+i || view.GID != uidBase+i {
			t.Errorf("%s runs as %d:%d, want its own user %d", n.Name(), view.UID, view.GID, uidBase+i)
		}
		if view.Host != n.Name() {
			t.Errorf("%s calls itself %q", n.Name(), view.Host)
		}
		if view.Caps != "0000000000000000" || view.Bounding != "0000000000000000" || view.NoNewPrivs != "1" {
			t.Errorf("%s has capabilities %s, bounding %s, no_new_privs %s", n.Name(), view.Caps, view.Bounding,
				view.NoNewPrivs)
		}
		if want := []int{1, view.PID}; !slices.Equal(view.Pids, want) {
			t.Errorf("%s sees processes %v, want its init and itself: %v", n.Name(), view.Pids, want)
		}
		for ns, inode := range view.Namespaces {
			if inode == "" || inode == own[ns] || seen[inode] != "" {
				t.Errorf("%s has the %s namespace %s of %q", n.Name(), ns, inode, seen[inode]+" or the host")
			}
			seen[inode] = n.Name()
		}
		if len(view.OwnedByOthers) > 0 {
			t.Errorf("%s can read %v", n.Name(), view.OwnedByOthers)
		}
		for _, fd := range view.Fds {
			if strings.Contains(fd, "cgroup") || strings.Contains(fd, "tasks") || strings.HasSuffix(fd, "box.log") {
				t.Errorf("%s inherited %s", n.Name(), fd)
			}
		}
		if view.Conf != n.Name() {
			t.Errorf("%s has the file %q of its command", n.Name(), view.Conf)
		}
		if !view.UsrIsReadOnly {
			t.Errorf("%s may write to the host's /usr", n.Name())
		}
		for _, line := range []string{"10.77.0.1 n1\n", "fd77::3 ip6-n3\n", "10.77.0.4 client\n"} {
			if !strings.Contains(view.Hosts, line) {
				t.Errorf("%s: /etc/hosts lacks %q: %q", n.Name(), line, view.Hosts)
			}
		}
		if b, err := os.ReadFile(n.Data() + "/secret"); err != nil || string(b) != "of-"+n.Name() {
			t.Errorf("%s's disk seen from the host: %q, %v", n.Name(), b, err)
		}
		if b, err := os.ReadFile(filepath.Join(n.Dir(), "data/secret")); err != nil || string(b) != "of-"+n.Name() {
			t.Errorf("%s's backing: %q, %v", n.Name(), b, err)
		}
		if view.DataFS == "" || (cfg.Disk != DiskPlain && !strings.HasPrefix(view.DataFS, "fuse")) {
			t.Errorf("%s has %q at /data, want the slow file system", n.Name(), view.DataFS)
		}
		pids, err := n.Pids()
		if err != nil || len(pids) != 1 {
			t.Fatalf("pids of %s = %v, %v; want the target alone in its cgroup", n.Name(), pids, err)
		}
		if cmd, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pids[0])); !strings.Contains(string(cmd), "_target") {
			t.Errorf("pid %d of %s is %q", pids[0], n.Name(), cmd)
		}
	}
	for _, from := range c.Nodes() {
		for _, to := range c.Nodes() {
			for _, addr := range []string{to.Name() + ":7000", "[" + to.IP6().String() + "]:7000"} {
				if got, err := sendTestCommand(ctx, from, "dial "+addr); err != nil || got != "hello from "+to.Name() {
					t.Errorf("%s dials %s: %q, %v", from.Name(), addr, got, err)
				}
			}
		}
	}
	table, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/route", c.Nodes()[0].InitPid()))
	_, routes, _ := strings.Cut(string(table), "\n")
	if f := strings.Fields(routes); err != nil || len(f) != 11 || f[1] == "00000000" {
		t.Errorf("n1 has routes beyond the switch: %q, %v", routes, err)
	}
	conn, err := netns.Dial(ctx, c.ClientNetNS(), "tcp", c.Nodes()[2].IP4().String()+":7000")
	if err != nil {
		t.Errorf("the client dials n3: %v", err)
	} else {
		conn.Close()
	}
	for name, want := range map[string]int{"n1": 0, "n3": 2, ClientName: 3} {
		if got, ok := c.Index(name); got != want || !ok {
			t.Errorf("index of %s = %d, %v; want %d", name, got, ok, want)
		}
	}
	mounts, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil || strings.Contains(string(mounts), cfg.Dir) || strings.Contains(string(mounts), "slowfs") {
		t.Errorf("the host sees a mount of ours (%v):\n%s", err, mounts)
	}
	if got := len(ev.ofType(run.NodeReady)); got != 3 {
		t.Errorf("%d nodes told that they are ready, want 3", got)
	}
	if got := ev.ofType(run.LeaderChanged); len(got) != 1 || got[0].Node != "n1" || c.Leaders()[0] != "n1" {
		t.Errorf("leader events = %v, leader %q; want n1 once", got, c.Leaders()[0])
	}
}

func TestKilledNodeKeepsItsDataAndCanBeRestarted(t *testing.T) {
	needs.Host(t, needs.Root)
	ctx := testContext(t)
	cfg, ev := testConfig(t, 1, testTarget{})
	c := startCluster(t, cfg)
	n, _ := c.Node("n1")
	if got, err := sendTestCommand(ctx, n, "write k v1"); err != nil || got != "<nil>" {
		t.Fatalf("write: %s, %v", got, err)
	}
	if got, err := sendTestCommand(ctx, n, "child"); err != nil || !strings.HasSuffix(got, "<nil>") {
		t.Fatalf("child: %s, %v", got, err)
	}
	if pids, err := n.Pids(); err != nil || len(pids) != 2 {
		t.Fatalf("pids = %v, %v; want the target and its child", pids, err)
	}
	if err := n.Start(ctx); err == nil {
		t.Error("a running node was started again")
	}
	for _, end := range []struct {
		name string
		do   func() error
		data map[string]any
	}{
		{"kill -9", func() error { return n.Kill(ctx, syscall.SIGKILL) }, map[string]any{"expected": true, "code": 0, "signal": "SIGKILL"}},
		{"stop", func() error { return n.Stop(ctx) }, map[string]any{"expected": true, "code": 2, "signal": "SIGTERM"}},
	} {
		if err := end.do(); err != nil {
			t.Fatalf("%s: %v", end.name, err)
		}
		if n.Running() {
			t.Errorf("%s: it still runs", end.name)
		}
		pids, err := n.Pids()
		for until := time.Now().Add(time.Minute); len(pids) != 0 && time.Now().Before(until); pids, err = n.Pids() {
			time.Sleep(time.Millisecond) // the target's child was killed too, and init is about to reap it
		}
		if err != nil || len(pids) != 0 {
			t.Errorf("%s: pids = %v, %v; want the child gone, too", end.name, pids, err)
		}
		exits := ev.ofType(run.NodeExited)
		last := exits[len(exits)-1]
		if last.Node != "n1" || last.Data["expected"] != true || last.Data["signal"] != end.data["signal"] {
			t.Errorf("%s: event %+v", end.name, last)
		}
		if st := c.Statuses(ctx); st[0].Err == nil {
			t.Errorf("%s: status %+v of a node that does not run", end.name, st[0])
		}
		if err := n.Start(ctx); err != nil {
			t.Fatalf("start after %s: %v", end.name, err)
		}
		if err := n.WaitReady(ctx); err != nil {
			t.Fatalf("start after %s: %v", end.name, err)
		}
		if got, err := sendTestCommand(ctx, n, "read k"); err != nil || got != "v1 <nil>" {
			t.Errorf("after %s it reads %q, %v", end.name, got, err)
		}
	}
	if n.LogTail(1) != "listening" {
		t.Errorf("log ends with %q", n.LogTail(1))
	}
}

func TestUnexpectedNodeExitIsReportedWithItsCause(t *testing.T) {
	needs.Host(t, needs.Root)
	for _, tt := range []struct{ name, words, want, log string }{
		{"the program exits with a code", "exit 7", "exit code 7", "listening"},
		{"the program panics", "panic", "exit code 2", "panic: as asked"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			ctx := testContext(t)
			cfg, ev := testConfig(t, 1, testTarget{})
			c := startCluster(t, cfg)
			_, _ = sendTestCommand(ctx, c.Nodes()[0], tt.words)
			waitUntil(t, ctx, "the event", func() bool { return len(ev.ofType(run.NodeExited)) > 0 })
			e := ev.ofType(run.NodeExited)[0]
			if !strings.HasPrefix(e.Text, tt.want) || e.Data["expected"] != false || e.Node != "n1" {
				t.Errorf("event = %+v, want %q, not expected", e, tt.want)
			}
			if b, _ := os.ReadFile(filepath.Join(c.Nodes()[0].Dir(), "stderr.log")); tt.words == "panic" &&
				!strings.Contains(string(b), tt.log) {
				t.Errorf("stderr.log = %q, want %q", b, tt.log)
			}
			if err := c.WaitReady(ctx); err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("WaitReady = %v, want it to say %q", err, tt.want)
			}
		})
	}
}

// waitUntil polls ok until it returns true, and fails the test if ctx ends first.
func waitUntil(t *testing.T, ctx context.Context, what string, ok func() bool) {
	t.Helper()
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for !ok() {
		select {
		case <-ctx.Done():
			t.Fatalf("no %s: %v", what, context.Cause(ctx))
		case <-tick.C:
		}
	}
}

func TestLiveFailedClusterStartReportsTheCauseAndCleansUp(t *testing.T) {
	needs.Host(t, needs.Root)
	for _, tt := range []struct {
		name    string
		target  Target
		timeout time.Duration
		want    []string
	}{
		{
			"a target that crashes",
			testTarget{args: []string{"crash"}},
			time.Minute,
			[]string{"exited before it was ready: exit code 3", "bad configuration: no such thing"},
		},
		{
			"a target that never gets ready",
			testTarget{args: []string{"sulk"}},
			3 * time.Second, // includes building the sandboxes
			[]string{"n1 is not ready", "not within 3s", "waiting for a quorum that never comes"},
		},
		{
			"a program that does not exist",
			missingProgramTarget{},
			time.Minute,
			[]string{"start n", "execute /usr/bin/no-such-program", "no such file"},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			cfg, _ := testConfig(t, 2, tt.target)
			cfg.Ready = tt.timeout
			c, err := Up(t.Context(), cfg)
			if c != nil || err == nil {
				t.Fatalf("Up = %v, %v; want an error", c, err)
			}
			for _, part := range tt.want {
				if !strings.Contains(err.Error(), part) {
					t.Errorf("err = %v\nwant it to say %q", err, part)
				}
			}
			for _, r := range resourcesOfRun(t, cfg.ID) {
				t.Errorf("left behind: %+v", r)
			}
		})
	}
}

func TestClusterCreatesAnUndoJournalByDefault(t *testing.T) {
	needs.Host(t, needs.Root)
	cfg, _ := testConfig(t, 1, testTarget{})
	cfg.Journal = nil
	cfg.Dir = filepath.Join(cfg.Dir, "new")
	c, err := Up(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Down(testContext(t)); err != nil {
		t.Fatal(err)
	}
	journal, err := os.ReadFile(filepath.Join(cfg.Dir, run.CleanupFile))
	if err != nil || !strings.Contains(string(journal), string(undo.StateReverted)) {
		t.Errorf("the journal shows no reverted change: %s, %v", journal, err)
	}
	for _, r := range resourcesOfRun(t, cfg.ID) {
		t.Errorf("left behind: %+v", r)
	}
}

// A missingProgramTarget is a target whose program does not exist.
type missingProgramTarget struct{ testTarget }

func (missingProgramTarget) Command(*Node) Command {
	return Command{Argv: []string{"/usr/bin/no-such-program"}}
}

// resourcesOfRun returns the host resources that belong to the run id, whether or not that run is still alive.
func resourcesOfRun(t *testing.T, id string) []undo.Record {
	t.Helper()
	found, err := undo.FindLeftovers(t.Context(), true)
	if err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(found, func(r undo.Record) bool {
		o, ok := undo.ParseOwner(r.Run)
		return !ok || o.ID != id
	})
}

func TestNodeStartsEvenIfContextIsCancelled(t *testing.T) {
	needs.Host(t, needs.Root)
	ctx := testContext(t)
	cfg, _ := testConfig(t, 1, testTarget{})
	n := startCluster(t, cfg).Nodes()[0]
	if err := n.Kill(ctx, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	cancelled, cancel := context.WithCancel(ctx)
	cancel()
	if err := errors.Join(n.Start(cancelled), n.WaitReady(ctx), n.Kill(ctx, syscall.SIGKILL)); err != nil {
		t.Error(err)
	}
}

func TestOOMKillIsReportedAsOutOfMemory(t *testing.T) {
	needs.Host(t, needs.Root)
	ctx := testContext(t)
	cfg, ev := testConfig(t, 1, testTarget{})
	c := startCluster(t, cfg)
	n := c.Nodes()[0]
	dir, version, err := n.Group().Dir("memory")
	needs.Supported(t, err)
	file := map[int]string{1: "memory.limit_in_bytes", 2: "memory.max"}[version]
	if err := os.WriteFile(filepath.Join(dir, file), []byte("67108864"), 0); err != nil {
		t.Fatal(err)
	}
	_, _ = sendTestCommand(ctx, n, "eat")
	waitUntil(t, ctx, "exit", func() bool { return len(ev.ofType(run.NodeExited)) > 0 })
	e := ev.ofType(run.NodeExited)[0]
	if !strings.HasPrefix(e.Text, "killed by SIGKILL (out of memory)") || e.Data["expected"] != false {
		t.Errorf("event = %+v", e)
	}
}

func TestDiskFaultDelaysFsyncOnOneNodeOnly(t *testing.T) {
	needs.Host(t, needs.Root)
	ctx := testContext(t)
	cfg, _ := testConfig(t, 2, testTarget{})
	c := startCluster(t, cfg)
	n := c.Nodes()[0]
	write := func(n *Node) time.Duration {
		began := time.Now()
		if got, err := sendTestCommand(ctx, n, "write k v"); err != nil || got != "<nil>" {
			t.Fatalf("write: %s, %v", got, err)
		}
		return time.Since(began)
	}
	write(n)
	const add = 150 * time.Millisecond
	if err := n.SetDisk(ctx,
		faultfs.Rules{Delay: map[faultfs.Op][]faultfs.Delay{faultfs.Fsync: {{Add: add}}}}); err != nil {
		t.Fatal(err)
	}
	if d := write(n); d < add {
		t.Errorf("a synced write took %v under a delay of %v", d, add)
	}
	st, err := n.DiskStats(ctx)
	if op := st.Ops[faultfs.Fsync]; err != nil || op.Delayed != 1 || op.Delay < add || op.N < 2 {
		t.Errorf("statistics of fsync = %+v, %v; want one delayed by %v", op, err, add)
	}
	if st, err := c.Nodes()[1].DiskStats(ctx); err != nil || st.Ops[faultfs.Fsync].Delayed != 0 {
		t.Errorf("the other node's disk: %+v, %v", st, err)
	}
	if err := n.SetDisk(ctx, faultfs.Rules{Delay: map[faultfs.Op][]faultfs.Delay{"seek": {{}}}}); err == nil {
		t.Error("rules that are wrong were taken")
	}
	if err := n.SetDisk(ctx,
		faultfs.Rules{Delay: map[faultfs.Op][]faultfs.Delay{faultfs.Fsync: {{Add: time.Minute}}}}); err != nil {
		t.Fatal(err)
	}
	stuck, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	if got, err := sendTestCommand(stuck, n, "write k v"); err == nil {
		t.Errorf("a write under a delay of a minute came back: %s", got)
	}
	if err := n.Kill(ctx, syscall.SIGKILL); err != nil { // a process that waits for a slow disk must be killable
		t.Error(err)
	}
	if err := n.SetDisk(ctx, faultfs.Rules{}); err != nil {
		t.Error(err)
	}
	if err := errors.Join(n.Start(ctx), n.WaitReady(ctx)); err != nil {
		t.Error(err)
	}
	write(n)
	if err := n.SetDisk(ctx,
		faultfs.Rules{Delay: map[faultfs.Op][]faultfs.Delay{faultfs.Fsync: {{Add: time.Minute}}}}); err != nil {
		t.Fatal(err)
	}
	stuck, cancel = context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	_, _ = sendTestCommand(stuck, n, "write k v")
	stopCluster(t, c) // Down must also work while a disk operation is in progress
}

func TestDiskFaultsAreUnsupportedOnAPlainDisk(t *testing.T) {
	needs.Host(t, needs.Root)
	ctx := testContext(t)
	cfg, _ := testConfig(t, 1, testTarget{})
	cfg.Disk = DiskPlain
	c := startCluster(t, cfg)
	if in := inspectNode(t, ctx, c.Nodes()[0]); strings.HasPrefix(in.DataFS, "fuse") {
		t.Errorf("/data is %s", in.DataFS)
	}
	if err := c.Nodes()[0].SetDisk(ctx, faultfs.Rules{}); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("SetDisk = %v", err)
	}
	if _, err := c.Nodes()[0].DiskStats(ctx); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("DiskStats = %v", err)
	}
}

func TestLiveClusterShutdownRemovesNodesInFrozenCgroups(t *testing.T) {
	needs.Host(t, needs.Root)
	for _, version := range []int{1, 2} {
		t.Run(fmt.Sprintf("by cgroup v%d", version), func(t *testing.T) {
			ctx := testContext(t)
			cfg, _ := testConfig(t, 2, testTarget{})
			c := startCluster(t, cfg)
			f, err := c.Nodes()[1].Group().Freezer(version)
			needs.Supported(t, err)
			if err := f.Freeze(ctx); err != nil {
				t.Fatal(err)
			}
			st := c.Statuses(ctx)
			if st[0].Err != nil || st[1].Err == nil {
				t.Errorf("statuses = %+v; want only the frozen one not to answer", st)
			}
			stopCluster(t, c)
			if got := resourcesOfRun(t, cfg.ID); len(got) > 0 {
				t.Errorf("left behind: %+v", got)
			}
		})
	}
}

// The test simulates a host without free user IDs. The node must then run as root, but without capabilities.
func TestNodeRunningAsRootHasNoCapabilities(t *testing.T) {
	needs.Host(t, needs.Root)
	ctx := testContext(t)
	cfg, _ := testConfig(t, 1, testTarget{})
	cfg.simulateNoFreeUIDs = true
	c := startCluster(t, cfg)
	in := inspectNode(t, ctx, c.Nodes()[0], sandbox.PrivateDir+"/disk/x", "/etc/shadow")
	if in.UID != 0 || in.Caps != "0000000000000000" || in.Bounding != "0000000000000000" || in.NoNewPrivs != "1" {
		t.Errorf("uid %d has capabilities %s, bounding %s, no_new_privs %s", in.UID, in.Caps, in.Bounding,
			in.NoNewPrivs)
	}
	if got := c.Mechanisms()["uid"]; !strings.HasPrefix(got, "root without capabilities") {
		t.Errorf("mechanism = %q", got)
	}
	if got, err := sendTestCommand(ctx, c.Nodes()[0], "write k v"); err != nil || got != "<nil>" {
		t.Errorf("write: %s, %v", got, err)
	}
}

func TestWatchEmitsAnEventForEveryChangeOfLeaderOrTerm(t *testing.T) {
	needs.Host(t, needs.Root)
	ctx := testContext(t)
	reported := new(atomic.Pointer[Status])
	reported.Store(&Status{Leader: "n1", Term: 1})
	cfg, ev := testConfig(t, 3, testTarget{reportedLeader: reported})
	c := startCluster(t, cfg)
	watch, stop := context.WithCancel(ctx)
	done := make(chan error, 1)
	go func() { done <- c.Watch(watch) }()
	for i, st := range []Status{{Leader: "n3", Term: 2}, {Leader: "n3", Term: 4}, {Leader: "", Term: 4}} {
		reported.Store(&st)
		waitUntil(t, ctx, "leader event", func() bool { return len(ev.ofType(run.LeaderChanged)) == i+2 })
		e := ev.ofType(run.LeaderChanged)[i+1]
		if e.Node != st.Leader || c.Leaders()[0] != st.Leader ||
			(st.Leader != "" && e.Data["term"] != float64(st.Term)) {
			t.Errorf("event %+v, leader %q; want %+v", e, c.Leaders()[0], st)
		}
	}
	stop()
	if err := <-done; err != nil {
		t.Errorf("Watch = %v", err)
	}
}

func TestLiveTwoClustersRunIndependently(t *testing.T) {
	needs.Host(t, needs.Root)
	ctx := testContext(t)
	one, _ := testConfig(t, 2, testTarget{})
	two, _ := testConfig(t, 2, testTarget{})
	a, b := startCluster(t, one), startCluster(t, two)
	for _, c := range []*Cluster{a, b} {
		for _, n := range c.Nodes() {
			if got, err := sendTestCommand(ctx, n, "write k "+c.cfg.ID); err != nil || got != "<nil>" {
				t.Errorf("%s of %s: %s, %v", n.Name(), c.cfg.ID, got, err)
			}
		}
	}
	stopCluster(t, a)
	if got := resourcesOfRun(t, one.ID); len(got) > 0 {
		t.Errorf("left behind by the first: %+v", got)
	}
	for _, n := range b.Nodes() {
		if got, err := sendTestCommand(ctx, n, "read k"); err != nil || got != two.ID+" <nil>" {
			t.Errorf("after the first went down, %s of the second reads %q, %v", n.Name(), got, err)
		}
	}
	if _, err := Up(ctx, two); err == nil {
		t.Error("a second cluster of the same run id came up")
	} else if got, err := sendTestCommand(ctx, b.Nodes()[0], "status"); err != nil || got != "ready" {
		t.Errorf("after that the first one is %q, %v", got, err)
	}
}

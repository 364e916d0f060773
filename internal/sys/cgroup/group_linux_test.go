package cgroup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/dev/needs"
	"brownout/internal/sys/cgroup/cgrouptest"
	"brownout/internal/sys/proc"
)

var spinSink int

// TestMain runs the tests, or acts as one of their helper processes if BROWNOUT_TEST_CHILD is set.
func TestMain(m *testing.M) {
	cgrouptest.Main()
	if os.Getenv("BROWNOUT_TEST_CHILD") != "" {
		// Wait until the test has moved this process to its group, so that its children start there too.
		_, _ = os.Stdin.Read(make([]byte, 1))
	}
	switch os.Getenv("BROWNOUT_TEST_CHILD") {
	case "spin": // burns CPU until killed
		fmt.Println("ready")
		for n := 0; ; n++ {
			spinSink = n
		}
	case "tick": // prints the gap of a 1 ms ticker whenever it exceeds 30 ms
		last := time.Now()
		fmt.Println("ready") // printed after the clock is read, so that a freeze right after it counts as a gap
		for now := range time.Tick(time.Millisecond) {
			if now = time.Now(); now.Sub(last) > 30*time.Millisecond {
				fmt.Println(now.Sub(last).Microseconds())
			}
			last = now
		}
	case "tree": // starts a child process that outlives its parent
		c := exec.Command("/proc/self/exe")
		c.Env = append(os.Environ(), "BROWNOUT_TEST_CHILD=spin")
		c.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
		_ = c.Start()
		fmt.Println("ready")
		time.Sleep(time.Hour) // the runtime would treat an empty select as a deadlock and exit
	case "forks": // starts short-lived processes until killed
		for {
			c := exec.Command("/proc/self/exe", "-test.run=^$")
			c.Env = []string{}
			_ = c.Run()
		}
	case "write": // writes to a device, bypassing the page cache
		fmt.Println("ready")
		f, err := os.OpenFile(os.Getenv("BROWNOUT_TEST_DEVICE"), os.O_WRONLY|unix.O_DIRECT, 0)
		if err != nil {
			panic(err)
		}
		page, err := unix.Mmap(-1, 0, 1<<20, unix.PROT_READ, unix.MAP_PRIVATE|unix.MAP_ANON)
		if err != nil {
			panic(err)
		}
		for err == nil {
			_, err = f.WriteAt(page, 0)
		}
		panic(err)
	}
	os.Exit(m.Run())
}

func testHost(t *testing.T) *Host {
	t.Helper()
	needs.Host(t, needs.Root)
	h, err := Discover()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := h.Controller("cpu"); err != nil {
		needs.Host(t, needs.Need{Name: "cgroup", Probe: func() error { return err }})
	}
	return h
}

var groupCounter atomic.Int32

// uniqueGroupName returns a name in the format that runs use, bo-ID-PID-STARTTIME, so that a concurrent cleanup of dead
// runs' groups sees that the owner is alive.
func uniqueGroupName(tb testing.TB) string {
	startTime, err := proc.StartTime(os.Getpid())
	if err != nil {
		tb.Fatal(err)
	}
	return fmt.Sprintf("bo-test%d-%d-%d", groupCounter.Add(1), os.Getpid(), startTime)
}

// testGroup creates a group that is deleted when the test ends.
func testGroup(t *testing.T, h *Host) *Group {
	t.Helper()
	g, err := h.Create(uniqueGroupName(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := g.Delete(context.Background()); err != nil {
			t.Errorf("clean up: %v", err)
		}
		for _, p := range g.Paths() {
			if _, err := os.Lstat(p); !errors.Is(err, os.ErrNotExist) {
				t.Errorf("%s is left", p)
			}
		}
	})
	return g
}

// startHelper runs a helper process in g and waits until it is ready. mode selects its behaviour; see TestMain.
func startHelper(t *testing.T, g *Group, mode string) (*exec.Cmd, io.Reader) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	cmd := exec.CommandContext(ctx, "/proc/self/exe")
	cmd.Env = append(os.Environ(), "BROWNOUT_TEST_CHILD="+mode, "GOMAXPROCS=1")
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	placed, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	v2, err := g.V2Dir()
	if err != nil {
		t.Fatal(err)
	}
	if v2 != nil {
		defer v2.Close()
		cmd.SysProcAttr.UseCgroupFD, cmd.SysProcAttr.CgroupFD = true, int(v2.Fd())
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cancel(); _ = cmd.Wait() })
	if err := g.Add(cmd.Process.Pid); err != nil {
		t.Fatal(err)
	}
	if err := placed.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadFull(out, make([]byte, len("ready\n"))); err != nil {
		t.Fatal(err)
	}
	return cmd, out
}

func TestDiscoverFindsControllersOnThisHost(t *testing.T) {
	h := testHost(t)
	t.Logf("%s: %v", h.Mode(), h.Controllers())
	if h.Mode() == "" || len(h.Controllers()) == 0 {
		t.Error("nothing found")
	}
}

func TestCreatedCgroupCanBeOpenedButNotCreatedAgain(t *testing.T) {
	h := testHost(t)
	g := testGroup(t, h)
	for _, p := range g.Paths() {
		if _, err := os.Stat(filepath.Join(p, "cgroup.procs")); err != nil {
			t.Error(err)
		}
	}
	if _, err := h.Create(g.Name()); !errors.Is(err, os.ErrExist) {
		t.Errorf("create again = %v, want exists", err)
	}
	if names, err := h.List(); err != nil || !slices.Contains(names, g.Name()) {
		t.Errorf("List = %v, %v; want %s in it", names, err, g.Name())
	}
	n1, err := g.Child("n1")
	if err != nil {
		t.Fatal(err)
	}
	again, err := h.Open(n1.Name())
	if err != nil || !slices.Equal(again.Paths(), n1.Paths()) {
		t.Errorf("Open = %v, %v", again, err)
	}
	if _, err := h.Open(g.Name() + "/n2"); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("Open of none = %v, want not exist", err)
	}
	if _, err := h.Create("elsewhere"); err == nil {
		t.Error("a group outside of ours was made")
	}
}

// The test moves a single thread into a cgroup and starts a process from it. A node's init process does the same, so
// that its child is subject to the cgroup's limits while init itself is not.
func TestChildProcessInheritsCgroupOfParentThread(t *testing.T) {
	h := testHost(t)
	g := testGroup(t, h)
	files, err := g.TasksFiles()
	if err != nil {
		t.Fatal(err)
	}
	if len(files) == 0 {
		t.Skip("needs a v1 hierarchy: this host has v2 alone")
	}
	v2, err := g.V2Dir()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("/proc/self/exe")
	cmd.Env = append(os.Environ(), "BROWNOUT_TEST_CHILD=spin")
	cmd.SysProcAttr = &syscall.SysProcAttr{}
	if v2 != nil {
		defer v2.Close()
		cmd.SysProcAttr.UseCgroupFD, cmd.SysProcAttr.CgroupFD = true, int(v2.Fd())
	}
	done := make(chan error)
	go func() {
		// Use a dedicated thread that exits afterwards and is not the main thread; see proc.RunOnDisposableThread.
		done <- onSpareThread(func() error {
			for _, f := range files {
				_, err := f.WriteString("0")
				if err := errors.Join(err, f.Close()); err != nil {
					return err
				}
			}
			return cmd.Start()
		})
	}()
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	defer cmd.Wait()
	defer cmd.Process.Kill()
	ps, err := g.Pids()
	if err != nil || !slices.Contains(ps, cmd.Process.Pid) {
		t.Errorf("pids = %v, %v; want %d in it", ps, err, cmd.Process.Pid)
	}
	for _, p := range g.Paths() {
		if ps, err := readPids(nil, filepath.Join(p, "cgroup.procs")); err != nil ||
			!slices.Contains(ps, cmd.Process.Pid) {
			t.Errorf("%s holds %v, %v; want %d in it", p, ps, err, cmd.Process.Pid)
		}
	}
}

func TestCPUQuotaThrottlesUntilCleared(t *testing.T) {
	h := testHost(t)
	g := testGroup(t, h)
	n, err := g.Child("n1")
	if err != nil {
		t.Fatal(err)
	}
	startHelper(t, n, "spin")
	stat := func() Stat {
		s, err := n.Stat()
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	await := func(what string, holds func(Stat) bool) Stat {
		for end := time.Now().Add(time.Minute); !holds(stat()); time.Sleep(10 * time.Millisecond) {
			if time.Now().After(end) {
				t.Fatalf("no %s within a minute: %+v", what, stat())
			}
		}
		return stat()
	}

	const quota = 5 // percent of one CPU
	if err := n.SetCPUQuota(quota, 100*time.Millisecond); err != nil {
		t.Fatal(err)
	}
	if q, err := n.CPUQuota(); err != nil || q.Percent() != quota {
		t.Errorf("quota = %v, %v; want %d%%", q, err, quota)
	}
	began := time.Now()
	before := stat()
	after := await("throttling in 10 periods", func(s Stat) bool { return s.Throttled >= before.Throttled+10 })
	if used := 100 * float64(after.Usage-before.Usage) / float64(time.Since(began)); used <= 0 || used > 2*quota {
		t.Errorf("with the quota it got %.2f%%", used)
	}

	if err := n.ClearCPUQuota(); err != nil {
		t.Fatal(err)
	}
	lifted := stat() // more periods may have been throttled since the last sample
	end := await("CPU time of 10 quotas", func(s Stat) bool { return s.Usage >= lifted.Usage+50*time.Millisecond })
	// Verify that the quota is gone by the kernel's throttle count, since the CPU usage depends on the host's other
	// load. Allow one more throttled period, which was in progress when the quota was cleared.
	if end.Throttled > lifted.Throttled+1 {
		t.Errorf("throttled in %d periods after the quota was taken away", end.Throttled-lifted.Throttled)
	}
	if after.ThrottledTime == before.ThrottledTime {
		t.Errorf("throttled %d times, %v", after.Throttled-before.Throttled, after.ThrottledTime-before.ThrottledTime)
	}
	if !after.Has.CPU || !after.Has.Throttling || !after.Has.Memory || after.MemoryBytes == 0 {
		t.Errorf("counted: %+v, %d bytes", after.Has, after.MemoryBytes)
	}
	if after.Has.Pressure && end.CPU.Some.Total == 0 {
		t.Error("no CPU pressure in a group that was throttled")
	}
	if _, err := n.Child("x"); err == nil && h.Mode() == V2 {
		t.Error("a group with processes handed on its controllers")
	}
}

func TestSetCPUQuotaRejectsOnlyInvalidQuotas(t *testing.T) {
	g := testGroup(t, testHost(t))
	for _, tt := range []struct {
		percent float64
		period  time.Duration
	}{{0, 100 * time.Millisecond}, {5, 10 * time.Millisecond}, {50, 2 * time.Second}, {50, 0}} {
		if err := g.SetCPUQuota(tt.percent, tt.period); err == nil {
			t.Errorf("quota of %v%% in %v was accepted", tt.percent, tt.period)
		}
	}
	if q, err := g.CPUQuota(); err != nil || q.Quota >= 0 {
		t.Errorf("quota = %v, %v; want none", q, err)
	}
	// Alternate between long and short periods. The kernel would refuse some of these changes if they were made in one
	// step.
	for _, tt := range []struct {
		percent float64
		period  time.Duration
	}{{10, time.Second}, {90, 10 * time.Millisecond}, {150, time.Second}, {100, time.Millisecond}} {
		if err := g.SetCPUQuota(tt.percent, tt.period); err != nil {
			t.Error(err)
		}
	}
}

// The helper process reports the gaps between its ticks. A freeze must cause a gap of about its own length.
func TestFreezePausesProcessUntilThaw(t *testing.T) {
	h := testHost(t)
	for _, version := range []int{2, 1} {
		t.Run(fmt.Sprintf("v%d", version), func(t *testing.T) {
			g := testGroup(t, h)
			f, err := g.Freezer(version)
			needs.Supported(t, err)
			_, out := startHelper(t, g, "tick")
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			if err := f.Freeze(ctx); err != nil {
				t.Fatal(err)
			}
			begin := time.Now()
			if is, err := f.Frozen(); !is || err != nil {
				t.Errorf("frozen = %v, %v", is, err)
			}
			time.Sleep(300 * time.Millisecond)
			held := time.Since(begin)
			if err := f.Thaw(ctx); err != nil {
				t.Fatal(err)
			}
			if is, err := f.Frozen(); is || err != nil {
				t.Errorf("frozen = %v, %v after the thaw", is, err)
			}
			var longest time.Duration
			gaps := make(chan int)
			go func() {
				defer close(gaps)
				for {
					var us int
					if _, err := fmt.Fscanln(out, &us); err != nil {
						return
					}
					gaps <- us
				}
			}()
			for end := time.After(20 * time.Second); longest < held*9/10; {
				select {
				case us, ok := <-gaps:
					if !ok {
						t.Fatal("the helper ended")
					}
					longest = max(longest, time.Duration(us)*time.Microsecond)
				case <-end:
					t.Fatalf("longest gap %v, frozen for %v", longest, held)
				}
			}
			t.Logf("frozen for %v, gap %v", held, longest)
			if err := g.Delete(ctx); err != nil { // kills the helper, which ends the reader goroutine above
				t.Error(err)
			}
			for range gaps {
			}
		})
	}
}

func TestDeleteKillsRunningAndFrozenProcesses(t *testing.T) {
	h := testHost(t)
	for _, frozen := range []int{0, 1, 2} {
		t.Run(fmt.Sprintf("freezer v%d", frozen), func(t *testing.T) {
			g := testGroup(t, h)
			n, err := g.Child("n1")
			if err != nil {
				t.Fatal(err)
			}
			startHelper(t, n, "tree")
			awaitPids(t, g, 2) // the helper's child process appears a moment later
			if frozen != 0 {
				f, err := n.Freezer(frozen)
				needs.Supported(t, err)
				if err := f.Freeze(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			ps, err := g.Pids()
			if err != nil || len(ps) != 2 {
				t.Fatalf("pids = %v, %v; want two", ps, err)
			}
			begin := time.Now()
			if err := g.Delete(t.Context()); err != nil {
				t.Fatal(err)
			}
			t.Logf("deleted in %v", time.Since(begin))
			for _, p := range ps {
				if err := unix.Kill(p, 0); err == nil {
					if b, _ := os.ReadFile("/proc/" + strconv.Itoa(p) + "/wchan"); len(b) > 0 && !isZombie(p) {
						t.Errorf("process %d lives", p)
					}
				}
			}
			if err := g.Delete(t.Context()); err != nil {
				t.Errorf("delete again = %v", err)
			}
		})
	}
}

// awaitPids waits until n processes are in g.
func awaitPids(t *testing.T, g *Group, n int) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		ps, err := g.Pids()
		if err == nil && len(ps) == n {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("pids = %v, %v; want %d", ps, err, n)
		}
	}
}

func isZombie(pid int) bool {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return true
	}
	for i := len(b) - 1; i >= 0; i-- {
		if b[i] == ')' {
			return b[i+2] == 'Z' || b[i+2] == 'X'
		}
	}
	return false
}

func BenchmarkStat(b *testing.B) {
	needs.Host(b, needs.Root)
	h, err := Discover()
	if err != nil {
		b.Fatal(err)
	}
	g, err := h.Create(uniqueGroupName(b))
	if err != nil {
		b.Fatal(err)
	}
	defer g.Delete(context.Background())
	for b.Loop() {
		if _, err := g.Stat(); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkCreateDelete(b *testing.B) {
	needs.Host(b, needs.Root)
	h, err := Discover()
	if err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		g, err := h.Create(uniqueGroupName(b))
		if err != nil {
			b.Fatal(err)
		}
		if err := g.Delete(context.Background()); err != nil {
			b.Fatal(err)
		}
	}
}

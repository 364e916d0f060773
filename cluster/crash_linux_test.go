package cluster

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"brownout/internal/dev/needs"
	"brownout/internal/faultfs"
	"brownout/internal/run"
	"brownout/internal/seed"
	"brownout/internal/undo"
)

// imageEnv is the environment variable that holds the path of a container image. If it is set, the clusters that
// supervisorMain starts include a container.
const imageEnv = "TEST_IMAGE"

// supervisorMain starts and stops clusters below a directory until it is killed. With the argument "stuck" it calls
// holdStuckCluster instead.
func supervisorMain(args []string) int {
	dir, disk := args[0], args[1]
	if disk == "stuck" {
		fmt.Println(holdStuckCluster(dir))
		return 1
	}
	for i := 0; ; i++ {
		fmt.Println("begin")
		if err := runOneCluster(filepath.Join(dir, strconv.Itoa(i)), disk); err != nil {
			fmt.Println(err)
			return 1
		}
		fmt.Println("end")
	}
}

// runOneCluster starts a cluster in dir, lets it run for 20 ms and takes it down.
func runOneCluster(dir, disk string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	j, err := undo.CreateJournal(filepath.Join(dir, run.CleanupFile), undo.Revert)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	app := shellTarget{
		mainScript: "echo x > /layer; echo x > /vol/x; exec sleep 1000",
		options: Furniture{Container: &Container{
			Root: os.Getenv(imageEnv), Mounts: []Mount{{Kind: MountVolume, Source: "vol", Target: "/vol"}},
		}},
	}
	groups := []Group{
		{Name: "store", Count: 2, Target: testTarget{}, Serves: true},
		{Name: "app", Count: 1, Target: app},
	}
	if os.Getenv(imageEnv) == "" {
		groups[1].Target = testTarget{}
	}
	c, err := Up(ctx, Config{ID: "crash", Dir: dir, Groups: groups, Journal: j, Disk: disk})
	if err != nil {
		return err
	}
	select {
	case <-ctx.Done():
	case <-time.After(20 * time.Millisecond):
	}
	if err := c.Down(ctx); err != nil {
		return err
	}
	return j.Unwind()
}

// holdStuckCluster holds a cluster in the states that are hardest to clean up: one target is blocked on a hung disk,
// and the others are frozen.
func holdStuckCluster(dir string) error {
	j, err := undo.CreateJournal(filepath.Join(dir, run.CleanupFile), undo.Revert)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	c, err := Up(ctx, Config{ID: "crash", Dir: dir, Nodes: 3, Target: testTarget{}, Journal: j})
	if err != nil {
		return err
	}
	if err := c.Switch().Prepare(ctx); err != nil {
		return err
	}
	n := c.Nodes()
	probeFile, err := os.Create(filepath.Join(n[0].Data(), "ours"))
	if err != nil {
		return err
	}
	if err := n[0].SetDisk(ctx, faultfs.Rules{Hang: []faultfs.Op{faultfs.All}}); err != nil {
		return err
	}
	go func() { _, _ = sendTestCommand(ctx, n[0], "write k v") }()
	for {
		if st, err := n[0].DiskStats(ctx); err != nil || st.Waiting > 0 {
			break
		}
	}
	// Make this process block on the hung disk too, as it would while it verifies a disk fault.
	go func() { _ = probeFile.Sync() }()
	for {
		if st, err := n[0].DiskStats(ctx); err != nil || st.Waiting > 1 {
			break
		}
	}
	for i, version := range []int{1, 2} {
		f, err := n[i+1].Group().Freezer(version)
		if err == nil {
			err = f.Freeze(ctx)
		}
		if err != nil && !errors.Is(err, errors.ErrUnsupported) {
			return err
		}
	}
	fmt.Println("stuck")
	<-ctx.Done()
	return ctx.Err()
}

// A supervisorProcess is a child process that runs clusters (see supervisorMain) until the test kills it.
type supervisorProcess struct {
	cmd *exec.Cmd
	out *bufio.Reader
}

func startSupervisor(t *testing.T, mode string) *supervisorProcess {
	t.Helper()
	cmd := exec.Command("/proc/self/exe", "_supervisor", t.TempDir(), mode)
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	return &supervisorProcess{cmd: cmd, out: bufio.NewReader(out)}
}

// expectLine fails the test unless the supervisor's next line of output is want.
func (p *supervisorProcess) expectLine(t *testing.T, want string) {
	t.Helper()
	line, err := p.out.ReadString('\n')
	if err != nil || strings.TrimSpace(line) != want {
		t.Fatalf("supervisor says %q (%v), want %q", line, err, want)
	}
}

// kill sends SIGKILL to the supervisor's whole process group, as a shell or the timeout command does.
func (p *supervisorProcess) kill() {
	_ = syscall.Kill(-p.cmd.Process.Pid, syscall.SIGKILL)
	_ = p.cmd.Wait()
}

// supervisorLeftovers lists the processes and cgroups on this host that belong to the supervisor with this PID.
func supervisorLeftovers(pid int) []string {
	var found []string
	dirs, _ := os.ReadDir("/proc")
	for _, d := range dirs {
		if _, err := strconv.Atoi(d.Name()); err != nil {
			continue
		}
		env, _ := os.ReadFile("/proc/" + d.Name() + "/environ")
		if bytes.Contains(env, fmt.Appendf(nil, "-%d-", pid)) && bytes.Contains(env, []byte(undo.RunEnvVar)) {
			cmd, _ := os.ReadFile("/proc/" + d.Name() + "/cmdline")
			found = append(found, fmt.Sprintf("process %s %q", d.Name(), cmd))
		}
	}
	return append(found, supervisorCgroups(pid)...)
}

func supervisorCgroups(pid int) (found []string) {
	// The first pattern matches the layout of cgroup v2, and the second that of v1.
	for _, at := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/*"} {
		groups, _ := filepath.Glob(fmt.Sprintf("%s/bo-crash-%d-*", at, pid))
		found = append(found, groups...)
	}
	return found
}

// hostResources lists the host's links and loop devices, and the mounts that a cluster could have created.
func hostResources() []string {
	var view []string
	links, _ := net.Interfaces()
	for _, l := range links {
		view = append(view, "link "+l.Name)
	}
	mounts, _ := os.ReadFile("/proc/self/mountinfo")
	for line := range strings.Lines(string(mounts)) {
		if f := strings.Fields(line); strings.Contains(f[4], "TestExclusiveKilled") ||
			strings.Contains(line, "slowfs") || strings.Contains(line, "net:[") {
			view = append(view, line)
		}
	}
	loops, _ := filepath.Glob("/sys/block/loop*/loop/backing_file")
	return append(view, loops...)
}

func TestExclusiveKilledSupervisorLeavesNoResourcesOnTheHost(t *testing.T) {
	needs.Host(t, needs.Root)
	if checkContainerSupport() == nil {
		t.Setenv(imageEnv, buildTestImage(t))
	}
	before := hostResources()
	v := startSupervisor(t, DiskSlowFS)
	v.expectLine(t, "begin")
	began := time.Now()
	v.expectLine(t, "end")
	v.expectLine(t, "begin")
	v.expectLine(t, "end")
	whole := time.Since(began) / 2
	v.kill()
	rounds := 20
	if testing.Short() {
		rounds = 6
	}
	rng := seed.Stream(uint64(time.Now().UnixNano()), "kill")
	var slowest time.Duration
	for i := range rounds {
		v := startSupervisor(t, DiskSlowFS)
		v.expectLine(t, "begin")
		at := time.Duration(rng.Uint64() % uint64(whole+whole/4))
		<-time.After(at)
		v.kill()
		killed := time.Now()
		left := waitForCleanup(v.cmd.Process.Pid)
		slowest = max(slowest, time.Since(killed))
		if len(left) > 0 {
			t.Fatalf("round %d: killed %v after its begin, left behind:\n%s", i, at, strings.Join(left, "\n"))
		}
	}
	t.Logf("%d kills within %v of an up, hold and down: all traces gone after at most %v", rounds,
		whole+whole/4, slowest)
	if after := hostResources(); !slices.Equal(before, after) {
		t.Errorf("the host showed\n%s\nand shows\n%s", strings.Join(before, "\n"), strings.Join(after, "\n"))
	}
	found, err := undo.FindLeftovers(t.Context(), false)
	for _, r := range found {
		if strings.Contains(r.Run, "-crash-") {
			t.Errorf("Find: %+v, %v", r, err)
		}
	}
}

// waitForCleanup waits up to a minute until nothing is left of a killed supervisor, and returns what remains.
func waitForCleanup(pid int) (left []string) {
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(time.Minute); ; <-tick.C {
		if left = supervisorLeftovers(pid); len(left) == 0 || time.Now().After(end) {
			return left
		}
	}
}

func TestClusterIsCleanedUpIfKilledDuringFaults(t *testing.T) {
	needs.Host(t, needs.Root)
	v := startSupervisor(t, "stuck")
	v.expectLine(t, "stuck")
	if len(supervisorLeftovers(v.cmd.Process.Pid)) == 0 {
		t.Error("there is nothing to leave behind")
	}
	v.kill()
	killed := time.Now()
	if left := waitForCleanup(v.cmd.Process.Pid); len(left) > 0 {
		t.Errorf("left behind:\n%s", strings.Join(left, "\n"))
	}
	t.Logf("all traces gone after %v", time.Since(killed))
}

// The test takes the cluster down without healing the disk first.
func TestClusterShutdownKillsAProcessBlockedOnAHungDisk(t *testing.T) {
	needs.Host(t, needs.Root)
	ctx := testContext(t)
	cfg, _ := testConfig(t, 1, testTarget{})
	c, err := Up(ctx, cfg)
	if err != nil {
		t.Fatal(err)
	}
	n := c.Nodes()[0]
	if err := n.SetDisk(ctx, faultfs.Rules{Hang: []faultfs.Op{faultfs.All}}); err != nil {
		t.Error(err)
	}
	go func() { _, _ = sendTestCommand(ctx, n, "write k v") }()
	for {
		st, err := n.DiskStats(ctx)
		if err != nil {
			t.Fatal(errors.Join(err, c.Down(ctx)))
		}
		if st.Waiting > 0 {
			break
		}
	}
	pids, err := n.Pids()
	if err != nil || len(pids) == 0 {
		t.Errorf("Pids = %v, %v", pids, err)
	}
	began := time.Now()
	stopCluster(t, c)
	t.Logf("down after %v", time.Since(began))
	for _, pid := range pids {
		if err := syscall.Kill(pid, 0); !errors.Is(err, syscall.ESRCH) {
			t.Errorf("process %d of the node is still there: %v", pid, err)
		}
	}
	if got := resourcesOfRun(t, cfg.ID); len(got) != 0 {
		t.Errorf("left behind: %+v", got)
	}
}

// The test kills both the supervisor and its reaper, the process that would clean up after it.
func TestExclusiveCleanupWorksAfterAllProcessesAreKilled(t *testing.T) {
	needs.Host(t, needs.Root)
	rounds := 10
	if testing.Short() {
		rounds = 2
	}
	rng := seed.Stream(uint64(time.Now().UnixNano()), "kill")
	swept := 0
	for range rounds {
		v := startSupervisor(t, DiskSlowFS)
		v.expectLine(t, "begin")
		pid := v.cmd.Process.Pid
		for ctx := testContext(t); len(supervisorCgroups(pid)) == 0; time.Sleep(time.Millisecond) {
			must(t, ctx.Err())
		}
		time.Sleep(time.Duration(rng.Uint64() % uint64(90*time.Millisecond)))
		_ = syscall.Kill(pid, syscall.SIGSTOP) // suspend the supervisor so that it cannot start another cleanup process
		if reaper := findReaperPID(pid); reaper != 0 {
			_ = syscall.Kill(reaper, syscall.SIGKILL)
		}
		v.kill()
		found, err := undo.RemoveLeftovers(t.Context(), false)
		if err != nil {
			t.Errorf("sweep: %v", err)
		}
		for _, r := range found {
			if strings.Contains(r.Name, fmt.Sprintf("-%d-", pid)) {
				swept++
			}
		}
		if left := supervisorLeftovers(pid); len(left) > 0 {
			t.Errorf("after the sweep: %s", strings.Join(left, "\n"))
		}
	}
	if swept == 0 {
		t.Errorf("no kill left anything to sweep in %d rounds: the test kills at the wrong time", rounds)
	}
	t.Logf("%d of %d kills left cgroups; all swept", swept, rounds)
}

// findReaperPID returns the PID of the cleanup process that belongs to the supervisor with the given PID, or 0 if there
// is none.
func findReaperPID(pid int) int {
	dirs, _ := os.ReadDir("/proc")
	for _, d := range dirs {
		cmd, _ := os.ReadFile("/proc/" + d.Name() + "/cmdline")
		if argv := strings.Split(string(cmd), "\x00"); len(argv) > 2 && argv[1] == "_reaper" &&
			strings.Contains(argv[2], fmt.Sprintf("-%d-", pid)) {
			n, _ := strconv.Atoi(d.Name())
			return n
		}
	}
	return 0
}

func TestExclusiveCleanupOfLeftoversDoesNotAffectARunningCluster(t *testing.T) {
	needs.Host(t, needs.Root)
	ctx := testContext(t)
	cfg, _ := testConfig(t, 1, testTarget{})
	c := startCluster(t, cfg)
	if _, err := undo.RemoveLeftovers(ctx, false); err != nil {
		t.Errorf("sweep: %v", err)
	}
	if got, err := sendTestCommand(ctx, c.Nodes()[0], "status"); err != nil || got != "ready" {
		t.Errorf("after a sweep the node is %q, %v", got, err)
	}
	if got := resourcesOfRun(t, cfg.ID); len(got) == 0 {
		t.Error("Find with all does not see the live cluster")
	}
}

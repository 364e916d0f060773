package undo

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"brownout/internal/dev/needs"
	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/cgroup/cgrouptest"
	"brownout/internal/sys/link"
	"brownout/internal/sys/mount"
	"brownout/internal/sys/netns"
)

func TestMain(m *testing.M) {
	cgrouptest.Main()
	if dir := os.Getenv("UNDO_TEST_MOUNTS"); dir != "" {
		if err := mountAndRevert(dir); err != nil {
			fmt.Println(err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	os.Exit(m.Run())
}

// startSleepProcess starts a process that sleeps, and kills it when the test ends.
func startSleepProcess(t *testing.T) *exec.Cmd {
	t.Helper()
	cmd := exec.Command("sleep", "60")
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	return cmd
}

func TestRevertKillsAProcessOnlyIfItsStartTimeMatches(t *testing.T) {
	cmd := startSleepProcess(t)
	born, ok := liveStartTime(cmd.Process.Pid)
	if !ok {
		t.Fatal("it does not live")
	}
	pid := strconv.Itoa(cmd.Process.Pid)
	if err := Revert(Record{Kind: KindProcess, Name: pid, Born: born + 1}); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("another life of the pid: %v, want that it is gone", err)
	}
	if _, ok := liveStartTime(cmd.Process.Pid); !ok {
		t.Fatal("a process that was not recorded was killed")
	}
	if err := Revert(Record{Kind: KindProcess, Name: pid, Born: born}); err != nil {
		t.Error(err)
	}
	if err := Revert(Record{Kind: KindProcess, Name: pid, Born: born}); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the second time: %v, want that it is gone", err)
	}
	for _, name := range []string{"1", "0", "-1", "x", ""} {
		if err := Revert(Record{Kind: KindProcess, Name: name}); err == nil || errors.Is(err, os.ErrNotExist) {
			t.Errorf("pid %q: %v, want a refusal", name, err)
		}
	}
}

func TestRevertRefusesResourcesThatBrownoutDidNotCreate(t *testing.T) {
	for _, r := range []Record{
		{Kind: KindCgroup, Name: "system.slice"},
		{Kind: KindCgroup, Name: "bo-x/../system.slice"},
		{Kind: KindMount, Name: "/proc"},
		{Kind: KindLink, Name: "lo"},
		{Kind: "file", Name: "/etc/passwd"},
	} {
		if err := Revert(r); err == nil || errors.Is(err, os.ErrNotExist) {
			t.Errorf("Revert(%+v) = %v, want a refusal", r, err)
		}
	}
	for _, r := range []Record{
		{Kind: KindCgroup, Name: "bo-none-1-1"},
		{Kind: KindMount, Name: "/no/such/mount"},
		{Kind: KindLink, Name: "bo-none"},
		{Kind: KindLoopDevice, Name: "/dev/loop999"},
	} {
		if err := Revert(r); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("Revert(%+v) = %v, want that it is gone", r, err)
		}
	}
}

func TestRevertRemovesCgroupsAndKillsTheirProcesses(t *testing.T) {
	needs.Host(t, needs.Root)
	host, err := cgroup.Discover()
	if err != nil {
		t.Fatal(err)
	}
	o, err := CurrentOwner("undo" + strconv.Itoa(os.Getpid()))
	if err != nil {
		t.Fatal(err)
	}
	if o.InUse() {
		t.Fatal("in use before it was made")
	}
	g, err := host.Create(o.String())
	needs.Supported(t, err)
	t.Cleanup(func() { _ = g.Delete(context.Background()) })
	child, err := g.Child("n1")
	if err != nil {
		t.Fatal(err)
	}
	cmd := startSleepProcess(t)
	if err := child.Add(cmd.Process.Pid); err != nil {
		t.Fatal(err)
	}
	if err := child.Freeze(t.Context()); err != nil {
		t.Fatal(err)
	}
	if !o.InUse() || !o.Alive() {
		t.Error("not in use, or we are not alive")
	}
	find := func(all bool) bool {
		found, err := FindLeftovers(t.Context(), all)
		if err != nil {
			t.Fatal(err)
		}
		return slices.ContainsFunc(found, func(r Record) bool { return r.Name == o.String() })
	}
	if find(false) {
		t.Error("Find reports what belongs to the living")
	}
	if !find(true) {
		t.Error("Find does not report it even if all is asked for")
	}
	if err := Revert(Record{Kind: KindCgroup, Name: o.String()}); err != nil {
		t.Error(err)
	}
	_ = cmd.Wait()
	for _, p := range g.Paths() {
		if _, err := os.Stat(p); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s is still there (%v)", p, err)
		}
	}
}

// A helper process is recognized by its first argument together with its environment.
func TestOrphanedHelperProcessesAreFound(t *testing.T) {
	needs.Host(t, needs.Root)
	// This owner stands for a process that has exited, and whose pid now belongs to another process.
	dead := Owner{ID: "gone", PID: os.Getpid(), Born: 1}
	self, err := CurrentOwner("here")
	if err != nil {
		t.Fatal(err)
	}
	env := func(o fmt.Stringer) []string { return []string{RunEnvVar + "=" + o.String()} }
	// The fake helpers are shells that wait for input. Their first argument is the name of a script.
	dir := t.TempDir()
	// Write the scripts only once, because a shell may be about to read them.
	for _, script := range []string{"_init", "_target"} {
		if err := os.WriteFile(filepath.Join(dir, script), []byte("read x\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	helper := func(arg string, env []string) int {
		cmd := exec.Command("/bin/sh", arg)
		cmd.Env, cmd.Dir = env, dir
		// The shell exits with the test, when its stdin closes. A parent death signal would fire when the starting
		// thread exits, which in Go can happen at any time.
		if _, err := cmd.StdinPipe(); err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
		return cmd.Process.Pid
	}
	orphan := helper("_init", env(dead))
	others := map[string]int{
		"a helper of a live run":                     helper("_init", env(self)),
		"a process with only a helper's arguments":   helper("_init", nil),
		"a process with only a helper's environment": helper("_target", env(dead)),
		"a helper with a malformed run name":         helper("_init", []string{RunEnvVar + "=x"}),
	}
	has := func(pid int) bool {
		found, err := FindLeftovers(t.Context(), false)
		if err != nil {
			t.Fatal(err)
		}
		return slices.ContainsFunc(found,
			func(r Record) bool { return r.Kind == KindProcess && r.Name == strconv.Itoa(pid) })
	}
	for end := time.Now().Add(time.Minute); !has(orphan) && time.Now().Before(end); {
	}
	if !has(orphan) {
		t.Error("the orphan was not found")
	}
	for name, pid := range others {
		if has(pid) {
			t.Errorf("%s was found", name)
		}
	}
}

func TestRevertDeletesNetworkLinksThatBrownoutCreated(t *testing.T) {
	needs.Host(t, needs.Root)
	ns, err := netns.New()
	if err != nil {
		t.Fatal(err)
	}
	defer ns.Close()
	conn, err := link.OpenIn(ns)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if err := conn.AddBridge("bo-test", 7, 1500); err != nil {
		t.Fatal(err)
	}
	err = netns.Do(ns, func() error {
		if err := Revert(Record{Kind: KindLink, Name: "bo-test"}); err != nil {
			t.Error(err)
		}
		if _, err := net.InterfaceByName("bo-test"); err == nil {
			t.Error("it is still there")
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// mountAndRevert creates one brownout mount and one unrelated mount, tries to revert both, and prints the results. It
// must run in its own mount namespace.
func mountAndRevert(dir string) error {
	if err := mount.MakePrivate(); err != nil {
		return err
	}
	ours, others := filepath.Join(dir, "with space"), filepath.Join(dir, "others")
	for _, d := range []string{ours, others} {
		if err := os.Mkdir(d, 0o755); err != nil {
			return err
		}
	}
	if err := syscall.Mount("bo-disk", ours, "tmpfs", 0, ""); err != nil {
		return err
	}
	if err := syscall.Mount("bystander", others, "tmpfs", 0, ""); err != nil {
		return err
	}
	found, err := FindLeftovers(context.Background(), true)
	fmt.Println("found", slices.ContainsFunc(found,
		func(r Record) bool { return r.Kind == KindMount && r.Name == ours }),
		slices.ContainsFunc(found, func(r Record) bool { return r.Name == others }), err)
	fmt.Println("revert", Revert(Record{Kind: KindMount, Name: ours}),
		Revert(Record{Kind: KindMount, Name: others}) != nil)
	left, err := mount.ListMountPoints(dir)
	fmt.Println("left", len(left), err)
	return nil
}

func TestRevertUnmountsOnlyMountsThatBrownoutCreated(t *testing.T) {
	needs.Host(t, needs.Root)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, "/proc/self/exe")
	cmd.Env = append(os.Environ(), "UNDO_TEST_MOUNTS="+t.TempDir())
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	out, err := cmd.CombinedOutput()
	if want := "found true false <nil>\nrevert <nil> true\nleft 1 <nil>\n"; err != nil || string(out) != want {
		t.Errorf("inside: %s(%v)\nwant %s", out, err, want)
	}
}

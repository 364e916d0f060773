package cgroup

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/dev/needs"
	"brownout/internal/sys/cgroup/cgrouptest"
	"brownout/internal/sys/proc"
)

// TestCgroupsCanBeCreatedInsideAContainer checks that a container's processes move to [ContainerLeaf] while brownout's
// groups exist, and move back afterwards. It re-executes the test binary as the first process of a container.
func TestCgroupsCanBeCreatedInsideAContainer(t *testing.T) {
	if os.Getenv(inContainerEnv) != "" {
		runContainerChecks(t)
		return
	}
	needs.Host(t, needs.Root)
	h, err := Discover()
	if err != nil {
		t.Fatal(err)
	}
	v2 := h.v2Hierarchy()
	needs.Host(t, needs.Need{Name: "cgroup2", Check: func() string {
		if v2 == nil || len(v2.controllers) == 0 {
			return "no hierarchy of v2 with a controller"
		}
		return ""
	}})
	dir := filepath.Join(v2.dir, uniqueGroupName(t))
	cmd, err := cgrouptest.Container(t.Context(), dir, "/proc/self/exe",
		"-test.run=^TestCgroupsCanBeCreatedInsideAContainer$", "-test.v")
	if err != nil {
		t.Fatal(err)
	}
	cmd.Env = append(os.Environ(), inContainerEnv+"=1")
	out, err := cmd.CombinedOutput()
	if err != nil || !bytes.Contains(out, []byte("--- PASS: TestCgroupsCanBeCreatedInsideAContainer")) {
		t.Errorf("%v\n%s", err, out)
	}
	// A child of the container's first process may still be exiting.
	err = unix.Rmdir(dir)
	for deadline := time.Now().Add(10 * time.Second); errors.Is(err, unix.EBUSY) && time.Now().Before(deadline); {
		time.Sleep(time.Millisecond)
		err = unix.Rmdir(dir)
	}
	if err != nil {
		t.Errorf("remove the container's group: %v", err)
	}
}

const inContainerEnv = "BROWNOUT_TEST_CONTAINER"

func runContainerChecks(t *testing.T) {
	h, err := Discover()
	if err != nil {
		t.Fatal(err)
	}
	top := h.v2Hierarchy()
	if len(top.delegatedControllers()) == 0 { // the host has the usual controllers in v1, so use any that v2 offers
		usedControllers = append(usedControllers, top.controllers...)
	}
	state := func() string {
		t.Helper()
		ps, err := listMemberPIDs(top.dir)
		on, err2 := proc.ReadFile(filepath.Join(top.dir, "cgroup.subtree_control"))
		es, err3 := filepath.Glob(filepath.Join(top.dir, Prefix+"*"))
		if err := errors.Join(err, err2, err3); err != nil {
			t.Fatal(err)
		}
		return fmt.Sprintf("here %v, handed on %d, groups %d", slices.Contains(ps, os.Getpid()),
			len(strings.Fields(string(on))), len(es))
	}
	const before = "here true, handed on 0, groups 0"
	want := func(when, what string) {
		t.Helper()
		if got := state(); got != what {
			t.Errorf("%s: %s, want %s", when, got, what)
		}
	}
	want("at first", before)

	// Start a helper process that forks continuously, as a shell might.
	forks := exec.Command("/proc/self/exe")
	forks.Env = append(os.Environ(), "BROWNOUT_TEST_CHILD=forks")
	if stdin, err := forks.StdinPipe(); err != nil || forks.Start() != nil || stdin.Close() != nil {
		t.Fatal("cannot start the process that forks", err)
	}
	defer func() { _ = forks.Process.Kill(); _ = forks.Wait() }()

	const several = 4
	groups := make([]*Group, several)
	var wg sync.WaitGroup
	for i := range groups {
		name := uniqueGroupName(t)
		wg.Go(func() {
			g, err := h.Create(name)
			if err == nil {
				_, err = g.Child("n1")
			}
			if err != nil {
				t.Error(err)
			}
			groups[i] = g
		})
	}
	wg.Wait()
	if t.Failed() {
		return
	}
	want("with runs", fmt.Sprintf("here false, handed on %d, groups %d", len(top.delegatedControllers()), several+1))
	if err := h.Restore(); err != nil {
		t.Error(err)
	}
	want("restored too early",
		fmt.Sprintf("here false, handed on %d, groups %d", len(top.delegatedControllers()), several+1))
	for _, g := range groups {
		wg.Go(func() {
			if err := g.Delete(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	want("after the last run", before)

	// Simulate a run that was killed after it created the leaf, but before it created its group.
	if err := top.moveToLeaf(); err != nil {
		t.Fatal(err)
	}
	want("killed early", "here false, handed on 0, groups 1")
	if err := h.Restore(); err != nil {
		t.Fatal(err)
	}
	want("cleaned", before)
	if err := h.Restore(); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("restored twice: %v", err)
	}

	// Controllers stay enabled while a group that brownout did not create uses them.
	g, err := h.Create(uniqueGroupName(t))
	if err != nil {
		t.Fatal(err)
	}
	other := filepath.Join(top.dir, "other")
	if err := errors.Join(os.Mkdir(other, 0o755),
		write(filepath.Join(other, "cgroup.subtree_control"), "+"+top.delegatedControllers()[0])); err != nil {
		t.Fatal(err)
	}
	if err := g.Delete(t.Context()); err != nil {
		t.Error(err)
	}
	want("beside a group that uses controllers",
		fmt.Sprintf("here false, handed on %d, groups 1", len(top.delegatedControllers())))
	if err := h.Restore(); !errors.Is(err, errControllersInUse) {
		t.Errorf("restore beside a group that uses controllers: %v", err)
	}
	if err := errors.Join(unix.Rmdir(other), h.Restore()); err != nil {
		t.Error(err)
	}
	want("at the end", before)
}

// brownout may move the processes of a cgroup only if its own process is in that cgroup or below it.
func TestProcessesOfUnrelatedCgroupsAreNotMoved(t *testing.T) {
	for _, tt := range []struct {
		own, root string
		want      bool
	}{
		{"/", "/", true},
		{"/bo-init", "/", true},
		{"/../other", "/", false},
		{"/docker/x", "/docker/x", true},
		{"/docker/x/bo-init", "/docker/x", true},
		{"/docker/xy", "/docker/x", false},
		{"", "/", false}, // the process's cgroup is unknown
	} {
		if got := isAtOrBelow(tt.own, tt.root); got != tt.want {
			t.Errorf("below(%q, %q) = %v", tt.own, tt.root, got)
		}
	}
	if why := (&hierarchy{dir: "/sys/fs/cgroup", root: "/"}).whyNotMovable(); why == "" {
		t.Error("processes of a group that we are not in may be moved")
	}
}

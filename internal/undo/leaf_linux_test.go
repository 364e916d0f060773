package undo

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"brownout/internal/dev/needs"
	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/cgroup/cgrouptest"
)

// The test simulates a run inside a container that was killed before it created its own cgroup. Such a run leaves the
// container's processes in the leaf cgroup into which it had moved them.
func TestRevertMovesContainerProcessesBackToTheirOriginalCgroup(t *testing.T) {
	if os.Getenv("UNDO_TEST_CONTAINER") != "" {
		const top = "/sys/fs/cgroup"
		leaf := filepath.Join(top, cgroup.ContainerLeaf)
		if err := errors.Join(os.Mkdir(leaf, 0o755), os.WriteFile(filepath.Join(leaf, "cgroup.procs"), []byte("0"),
			0)); err != nil {
			t.Fatal(err)
		}
		r := Record{Kind: KindCgroup, Name: cgroup.ContainerLeaf}
		if found, err := FindLeftovers(t.Context(), false); err != nil || !slices.Contains(found, r) {
			t.Errorf("found %v, %v", found, err)
		}
		if err := Revert(r); err != nil {
			t.Error(err)
		}
		here, err := os.ReadFile(filepath.Join(top, "cgroup.procs"))
		if _, gone := os.Stat(leaf); err != nil || len(here) == 0 || !errors.Is(gone, os.ErrNotExist) {
			t.Errorf("at the top is %q, %v; the leaf: %v", here, err, gone)
		}
		return
	}
	var top string
	needs.Host(t, needs.Root, needs.Need{Name: "cgroup2", Check: func() string {
		for _, top = range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/unified"} {
			if _, err := os.Stat(filepath.Join(top, "cgroup.controllers")); err == nil {
				return ""
			}
		}
		return "no hierarchy of v2"
	}})
	own, err := CurrentOwner("testleaf")
	if err != nil {
		t.Fatal(err)
	}
	group := filepath.Join(top, own.String())
	cmd, err := cgrouptest.Container(t.Context(), group, "/proc/self/exe", "-test.run=^"+t.Name()+"$", "-test.v")
	if err != nil {
		t.Fatal(err)
	}
	cmd.Env = append(os.Environ(), "UNDO_TEST_CONTAINER=1")
	if out, err := cmd.CombinedOutput(); err != nil || !bytes.Contains(out, []byte("--- PASS: "+t.Name())) {
		t.Errorf("%v\n%s", err, out)
	}
	if err := unix.Rmdir(group); err != nil {
		t.Error(err)
	}
}

package cgroup

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/dev/needs"
	"brownout/internal/sys/dm"
)

// testDevice attaches a file to a loop device until the test ends.
func testDevice(t *testing.T) (path string, dev uint64) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "disk")
	if err := errors.Join(os.WriteFile(file, nil, 0o600), os.Truncate(file, 1<<20)); err != nil {
		t.Fatal(err)
	}
	loop, err := dm.AttachLoop(file)
	needs.Supported(t, err)
	t.Cleanup(func() { loop.Close() })
	var st unix.Stat_t
	if err := unix.Stat(loop.Path(), &st); err != nil {
		t.Fatal(err)
	}
	return loop.Path(), st.Rdev
}

// At this limit the helper's write would take minutes, and no signal interrupts it. Delete must remove the limit first.
func TestDeleteKillsProcessBlockedOnThrottledIO(t *testing.T) {
	g := testGroup(t, testHost(t))
	path, dev := testDevice(t)
	needs.Supported(t, g.SetIOLimit(dev, IOLimit{WriteBytes: 4096}))
	t.Setenv("BROWNOUT_TEST_DEVICE", path)
	startHelper(t, g, "write")
	time.Sleep(200 * time.Millisecond)
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	if err := g.Delete(ctx); err != nil {
		t.Errorf("Delete = %v", err)
	}
}

func TestSetIOLimitRoundTripsThroughKernel(t *testing.T) {
	g := testGroup(t, testHost(t))
	_, dev := testDevice(t)
	for _, l := range []IOLimit{{WriteBytes: 1 << 20}, {ReadBytes: 4096, ReadOps: 2, WriteOps: 20}, {}} {
		needs.Supported(t, g.SetIOLimit(dev, l))
		if got, err := g.IOLimit(dev); got != l || err != nil {
			t.Errorf("limits = %+v, %v; want %+v", got, err, l)
		}
	}
}

func TestIOLimitParsersSelectTheRequestedDevice(t *testing.T) {
	const text = "7:1 rbps=max wbps=5 riops=max wiops=max\n7:11 rbps=4096 wbps=max riops=max wiops=20\n"
	if got, err := parseIOMax(text, "7:11", "wiops"); got != 20 || err != nil {
		t.Errorf("wiops of 7:11 = %d, %v; want 20", got, err)
	}
	if got, err := parseIOMax(text, "7:11", "wbps"); got != 0 || err != nil {
		t.Errorf("wbps of 7:11 = %d, %v; want none", got, err)
	}
	if got, err := parseThrottleLimit("7:1 5\n7:11 4096\n", "7:11"); got != 4096 || err != nil {
		t.Errorf("7:11 = %d, %v; want 4096", got, err)
	}
}

func TestIOWeightIsWrittenOnlyToTheFilesThatExist(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "io.weight")
	g := &Group{dirs: []groupDir{{path: dir}}}
	if err := errors.Join(os.WriteFile(file, []byte("100"), 0o644), g.MultiplyIOWeight(8)); err != nil {
		t.Fatal(err)
	}

	got, _ := os.ReadFile(file)
	if files, _ := os.ReadDir(dir); string(got) != "800" || len(files) != 1 {
		t.Errorf("the weight is %q, and the files are %v", got, files)
	}
}

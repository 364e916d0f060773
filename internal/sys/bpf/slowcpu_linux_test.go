package bpf

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"brownout/internal/dev/needs"
	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/proc"
)

func TestCPUSlowdownAttachesToEveryCPUAndListsItsCgroups(t *testing.T) {
	needs.Host(t, needs.Root)
	cpus := proc.AllowedCPUs()
	s, err := NewCPUSlowdown(cpus, 1)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if len(s.timerFDs) != len(cpus) {
		t.Errorf("%d timers on %d CPUs", len(s.timerFDs), len(cpus))
	}

	const id = uint64(1) << 62 // no cgroup has this id
	isListed := func() bool { return s.slowedCgroups.Lookup(id, new(uint32)) == nil }
	if err := s.Add(id); err != nil || !isListed() {
		t.Errorf("Add = %v, and the kernel lists the cgroup: %v", err, isListed())
	}
	for range 2 { // removing a missing cgroup is not an error
		if err := s.Remove(id); err != nil || isListed() {
			t.Errorf("Remove = %v, and the kernel lists the cgroup: %v", err, isListed())
		}
	}
}

// Even CPU time depends on the host's load: work takes more of it while the sibling hyperthread is busy.
func TestAccuracyCPUSlowdownAffectsOnlyProcessesInTheSelectedCgroup(t *testing.T) {
	needs.QuietHost(t)
	needs.Host(t, needs.Root, needs.Program("sh"))
	host, err := cgroup.Discover()
	needs.Supported(t, err)
	group, err := host.Create(fmt.Sprintf("bo-test-slow-%d", os.Getpid()))
	needs.Supported(t, err)
	defer group.Delete(context.Background())
	dir, err := group.V2Dir()
	if err == nil && dir == nil {
		err = fmt.Errorf("no cgroup v2 hierarchy: %w", errors.ErrUnsupported)
	}
	needs.Supported(t, err)
	defer dir.Close()
	var st syscall.Stat_t
	if err := syscall.Fstat(int(dir.Fd()), &st); err != nil {
		t.Fatal(err)
	}
	s, err := NewCPUSlowdown(proc.AllowedCPUs(), 1)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	work := func(inside bool) time.Duration {
		cmd := exec.Command("sh", "-c", "i=0; while [ $i -lt 20000 ]; do i=$((i+1)); done")
		cmd.SysProcAttr = &syscall.SysProcAttr{UseCgroupFD: inside, CgroupFD: int(dir.Fd())}
		if err := cmd.Run(); err != nil {
			t.Fatal(err)
		}
		return cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	}
	// keep the minimum of several runs, since noise only adds time
	slowed, outside, restored := time.Hour, time.Hour, time.Hour
	for range 8 {
		if err := s.Add(st.Ino); err != nil {
			t.Fatal(err)
		}
		slowed, outside = min(slowed, work(true)), min(outside, work(false))
		if err := s.Remove(st.Ino); err != nil {
			t.Fatal(err)
		}
		restored = min(restored, work(true))
	}
	t.Logf("CPU time: slowed %v, outside %v, restored %v", slowed, outside, restored)
	if slowed < max(outside, restored)*14/10 {
		t.Error("want twice the CPU time while slowed")
	}
}

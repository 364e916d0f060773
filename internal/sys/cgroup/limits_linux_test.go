package cgroup

import (
	"errors"
	"testing"
	"time"

	"brownout/internal/dev/needs"
)

// The test covers CPU shares, CPU burst and cpusets.
func TestCPUSettingsAcceptOnlyValidValues(t *testing.T) {
	g := testGroup(t, testHost(t))
	needs.Supported(t, g.SetCPUShares(MaxShares))
	if err := g.SetCPUShares(MaxShares + 1); err == nil {
		t.Error("too many shares were taken")
	}
	if err := g.SetCPUQuota(50, 100*time.Millisecond); err != nil {
		t.Fatal(err)
	}
	if err := g.SetCPUBurst(20 * time.Millisecond); err != nil && !errors.Is(err, errors.ErrUnsupported) {
		t.Error(err)
	}
	if err := g.SetCPUBurst(60 * time.Millisecond); err == nil {
		t.Error("a burst beyond the quota was taken")
	}
	if err := g.SetCPUBurst(0); err != nil {
		t.Error(err)
	}
	all, err := g.CPUs()
	needs.Supported(t, err)
	startHelper(t, g, "spin") // the kernel restricts cpuset changes more if the group has processes
	if err := g.SetCPUs("0"); err != nil {
		t.Fatal(err)
	}
	if got, err := g.CPUs(); got != "0" || err != nil {
		t.Errorf("CPUs = %q, %v; want 0", got, err)
	}
	if err := g.SetCPUs("9999"); err == nil {
		t.Error("a CPU that is not there was taken")
	}
	if err := g.ClearCPUs(); err != nil {
		t.Error(err)
	}
	if got, err := g.CPUs(); got != all || err != nil {
		t.Errorf("CPUs = %q, %v; want %q as before", got, err, all)
	}
}

func TestMemoryLimitCanBeLoweredRaisedAndRemoved(t *testing.T) {
	g := testGroup(t, testHost(t))
	unset, err := g.MemoryLimit()
	needs.Supported(t, err)
	if unset != NoMemoryLimit {
		t.Fatalf("limit of a new group = %d", unset)
	}
	for _, limit := range []int64{64 << 20, 32 << 20, 128 << 20, NoMemoryLimit, 16 << 20, NoMemoryLimit} {
		if err := g.SetMemoryLimit(limit); err != nil {
			t.Errorf("limit %d: %v", limit, err)
		}
	}
	m, err := g.Memory()
	if err != nil || m.OOMKills != 0 || m.UnderOOM {
		t.Errorf("memory = %+v, %v", m, err)
	}
	pause, high := g.SetOOMPause(true), g.SetMemoryHigh(1<<20)
	if (pause == nil) == (high == nil) {
		t.Errorf("OOM pause: %v; memory.high: %v; want exactly one", pause, high)
	}
}

package cgroup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/containerd/cgroups/v3/cgroup2"
	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"brownout/internal/sys/proc"
	"brownout/internal/sys/unsupported"
)

// SetCPUQuota limits the group to percent of one CPU per period; the group is throttled for the rest of a period once
// its quota is used. See [QuotaFor] for the bounds and [Quota.Fair] for quotas that are valid but misleading.
func (g *Group) SetCPUQuota(percent float64, period time.Duration) error {
	q, err := QuotaFor(percent, period)
	if err != nil {
		return err
	}
	return g.setQuota(q)
}

// ClearCPUQuota restores the quota of the [Baseline]. Without a baseline, it removes the limit and keeps the period.
func (g *Group) ClearCPUQuota() error {
	q, err := g.CPUQuota()
	if err != nil {
		return err
	}
	return g.setQuota(Quota{Quota: -1, Period: q.Period})
}

func (g *Group) setQuota(q Quota) error {
	defer g.beginChange()()
	if g.baseQuota.Percent() < q.Percent() {
		q = g.baseQuota
	}
	q = g.withinAncestorQuotas(q)
	dir, version, err := g.Dir("cpu")
	if err != nil {
		return err
	}
	if version == 2 {
		err = g.setQuotaV2(q)
	} else {
		err = g.setQuotaV1(dir, q)
	}
	if err != nil {
		return fmt.Errorf("set cpu quota of group %s to %v: %w", g.name, q, err)
	}
	got, err := g.CPUQuota()
	if err != nil {
		return err
	}
	if got != q && (q.Quota >= 0 || got.Quota >= 0) {
		return fmt.Errorf("set cpu quota of group %s to %v: read back %v", g.name, q, got)
	}
	return nil
}

// withinAncestorQuotas lowers q to the quota of an ancestor on v1, where the kernel refuses a higher one.
func (g *Group) withinAncestorQuotas(q Quota) Quota {
	dir := g.v1Path("cpu")
	if dir == "" || q.Quota < 0 {
		return q
	}

	for {
		dir = filepath.Dir(dir)
		outer, err := readQuota(dir, 1)
		if err != nil { // dir is above the mount point
			return q
		}
		if outer.Percent() < q.Percent() {
			return outer
		}
	}
}

func (g *Group) setQuotaV2(q Quota) error {
	period := uint64(q.Period.Microseconds())
	var quota *int64
	if q.Quota >= 0 {
		us := q.Quota.Microseconds()
		quota = &us
	}
	return g.v2Manager.Update(&cgroup2.Resources{CPU: &cgroup2.CPU{Max: cgroup2.NewCPUMax(quota, &period)}})
}

// setQuotaV1 sets a v1 quota in three writes: it clears the quota, sets the period, and then sets the quota. Quota and
// period are separate files in v1, and the kernel checks each write against the other file's old value and against the
// parent's ratio. Without a quota, every period is valid. A single Update of containerd/cgroups writes the period
// before the quota, but does not clear the quota first.
func (g *Group) setQuotaV1(dir string, q Quota) error {
	none := int64(-1)
	period := uint64(q.Period.Microseconds())
	quota := q.Quota.Microseconds()
	steps := []*specs.LinuxCPU{{Quota: &none}, {Period: &period}}
	if q.Quota >= 0 {
		steps = append(steps, &specs.LinuxCPU{Quota: &quota})
	}
	for _, s := range steps {
		if g.v1Manager != nil && hasStandardLayout(g.host.v1Hierarchy("cpu")) {
			if err := g.v1Manager.Update(&specs.LinuxResources{CPU: s}); err != nil {
				return err
			}
			continue
		}
		if s.Quota != nil {
			if err := write(filepath.Join(dir, "cpu.cfs_quota_us"), strconv.FormatInt(*s.Quota, 10)); err != nil {
				return err
			}
		}
		if s.Period != nil {
			if err := write(filepath.Join(dir, "cpu.cfs_period_us"), strconv.FormatUint(*s.Period, 10)); err != nil {
				return err
			}
		}
	}
	return nil
}

// CPUQuota reads the group's own limit. The limits of its parents also apply.
func (g *Group) CPUQuota() (Quota, error) {
	dir, version, err := g.Dir("cpu")
	if err != nil {
		return Quota{}, err
	}
	return readQuota(dir, version)
}

func readQuota(dir string, version int) (_ Quota, err error) {
	var quota, period int64
	if version == 2 {
		b, err := proc.ReadFile(filepath.Join(dir, "cpu.max"))
		if err != nil {
			return Quota{}, fmt.Errorf("read cpu quota: %w", err)
		}
		if quota, period, err = parseCPUMax(string(b)); err != nil {
			return Quota{}, err
		}
	} else {
		if quota, err = readInt(filepath.Join(dir, "cpu.cfs_quota_us")); err != nil {
			return Quota{}, fmt.Errorf("read cpu quota: %w", err)
		}
		if period, err = readInt(filepath.Join(dir, "cpu.cfs_period_us")); err != nil {
			return Quota{}, fmt.Errorf("read cpu quota: %w", err)
		}
	}
	q := Quota{Quota: -1, Period: time.Duration(period) * time.Microsecond}
	if quota >= 0 {
		q.Quota = time.Duration(quota) * time.Microsecond
	}
	return q, nil
}

func readInt(file string) (int64, error) { return readIntWith(nil, file) }

func readIntWith(files *proc.Reader, file string) (int64, error) {
	b, err := files.Read(file)
	if err != nil {
		return 0, err
	}
	n, err := strconv.ParseInt(strings.TrimSpace(string(b)), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("parse %s: %w", file, err)
	}
	return n, nil
}

// Minimum, default and maximum CPU weight of a group, in the unit of cgroup v1's cpu.shares.
const (
	MinShares     = 2
	DefaultShares = 1024
	MaxShares     = 262144
)

// SetCPUShares sets the group's CPU weight relative to its siblings, in the unit of cgroup v1's cpu.shares (default
// 1024). On v2, it converts the value to a cpu.weight from 1 to 10000.
func (g *Group) SetCPUShares(shares int) error {
	defer g.beginChange()()
	if shares < MinShares || shares > MaxShares {
		return fmt.Errorf("cpu shares of %d: the kernel accepts %d to %d", shares, MinShares, MaxShares)
	}
	dir, version, err := g.Dir("cpu")
	if err != nil {
		return err
	}
	file := "cpu.shares"
	if version == 2 {
		file = "cpu.weight"
		shares = min(max(shares*100/DefaultShares, 1), 10_000)
	}
	if err := write(filepath.Join(dir, file), strconv.Itoa(shares)); err != nil {
		return fmt.Errorf("set cpu shares of group %s: %w", g.name, err)
	}
	if got, err := readInt(filepath.Join(dir, file)); err != nil || got != int64(shares) {
		return fmt.Errorf("set cpu shares of group %s to %d: read back %d (%w)", g.name, shares, got, err)
	}
	return nil
}

// CPUShares returns the group's CPU weight, in the unit of [Group.SetCPUShares].
func (g *Group) CPUShares() (int, error) {
	dir, version, err := g.Dir("cpu")
	if err != nil {
		return 0, err
	}
	if version == 1 {
		n, err := readInt(filepath.Join(dir, "cpu.shares"))
		return int(n), err
	}
	n, err := readInt(filepath.Join(dir, "cpu.weight"))
	return int(n) * DefaultShares / 100, err
}

// SetCPUBurst lets the group accumulate unused quota up to a limit and spend it later. The kernel accepts at most the
// quota itself (Documentation/scheduler/sched-bwc.rst; Linux 5.14).
func (g *Group) SetCPUBurst(burst time.Duration) error {
	defer g.beginChange()()
	dir, version, err := g.Dir("cpu")
	if err != nil {
		return err
	}
	file := filepath.Join(dir, "cpu.cfs_burst_us")
	if version == 2 {
		file = filepath.Join(dir, "cpu.max.burst")
	}
	if _, err := os.Stat(file); errors.Is(err, os.ErrNotExist) && burst == 0 {
		return nil
	} else if err != nil {
		return &unsupported.Error{What: "cpu burst", Why: err.Error(), Cure: "Linux 5.14 or later, or no burst"}
	}
	if err := write(file, strconv.FormatInt(burst.Microseconds(), 10)); err != nil {
		return fmt.Errorf("set cpu burst of group %s to %v: %w", g.name, burst, err)
	}
	if got, err := readInt(file); err != nil || got != burst.Microseconds() {
		return fmt.Errorf("set cpu burst of group %s to %v: read back %d µs (%w)", g.name, burst, got, err)
	}
	return nil
}

// SetCPUs restricts the group to the CPUs in a cpuset list, such as "0" or "0-2,4".
func (g *Group) SetCPUs(list string) error {
	defer g.beginChange()()
	dir, version, err := g.Dir("cpuset")
	if err != nil {
		return err
	}
	if err := write(filepath.Join(dir, "cpuset.cpus"), list); err != nil {
		return fmt.Errorf("pin group %s to CPUs %s: %w", g.name, list, err)
	}
	if version == 2 { // v2 accepts any list, so verify it by reading the effective list
		got, err := g.CPUs()
		if err != nil {
			return err
		}
		if got != list {
			return fmt.Errorf("pin group %s to CPUs %s: read back %s", g.name, list, got)
		}
	}
	return nil
}

// ClearCPUs lets the group run on all of its parent's CPUs.
func (g *Group) ClearCPUs() error {
	defer g.beginChange()()
	dir, version, err := g.Dir("cpuset")
	if err != nil {
		return err
	}
	file := filepath.Join(dir, "cpuset.cpus")
	if version == 2 {
		// Some kernels refuse to clear the list of a group that has processes. They do accept the parent's full list,
		// which is written below.
		if err = write(file, "\n"); !errors.Is(err, unix.ENOSPC) {
			return g.wrapUnpinError(err)
		}
	}
	from := map[int]string{1: "cpuset.cpus", 2: "cpuset.cpus.effective"}[version]
	list, err := proc.ReadFile(filepath.Join(filepath.Dir(dir), from))
	if err != nil {
		return g.wrapUnpinError(err)
	}
	return g.wrapUnpinError(write(file, strings.TrimSpace(string(list))+"\n"))
}

func (g *Group) wrapUnpinError(err error) error {
	if err != nil {
		return fmt.Errorf("unpin group %s: %w", g.name, err)
	}
	return nil
}

// CPUs returns the list of CPUs that the group may run on.
func (g *Group) CPUs() (string, error) {
	dir, version, err := g.Dir("cpuset")
	if err != nil {
		return "", err
	}
	file := map[int]string{1: "cpuset.cpus", 2: "cpuset.cpus.effective"}[version]
	b, err := proc.ReadFile(filepath.Join(dir, file))
	return strings.TrimSpace(string(b)), err
}

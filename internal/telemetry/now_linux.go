package telemetry

import (
	"context"
	"fmt"
	"strings"
	"time"

	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/proc"
)

// HostLoad is the host's current load. Values that the kernel does not provide are nil.
type HostLoad struct {
	CPUs       int      `json:"cpus"`
	Load1      *float64 `json:"load1"`
	ForeignCPU float64  `json:"foreign_cpu"` // share of all CPU time that other programs use, 0..1
	Steal      float64  `json:"steal"`       // share of all CPU time that the hypervisor steals, 0..1
	// CPUPressure, IOPressure and MemoryPressure are the shares of the time in which some task waited for a CPU, for
	// I/O and for memory, each in 0..1.
	CPUPressure    *float64 `json:"cpu_pressure"`
	IOPressure     *float64 `json:"io_pressure"`
	MemoryPressure *float64 `json:"memory_pressure"`
	FsyncP50       int64    `json:"fsync_p50_ns"`
	DurationNS     int64    `json:"watched_ns"`

	Quotas []Quota `json:"outer_quotas,omitempty"`
}

// A Quota is a CPU quota on this process's cgroup or an ancestor.
type Quota struct {
	Cgroup    string        `json:"cgroup"`
	CPUs      float64       `json:"cpus"`
	Throttled time.Duration `json:"throttled_ns"` // total throttled time since the cgroup was created
}

// MeasureHostLoad measures the host's load for the duration d, and the fsync latency in dir.
func MeasureHostLoad(ctx context.Context, dir string, d time.Duration) (HostLoad, error) {
	began := time.Now()
	own := CPUTime(0)
	before, err := proc.ReadHost()
	if err != nil {
		return HostLoad{}, err
	}
	stalls := pressureTotals()
	fsync, err := measureMedianFsync(ctx, dir, d)
	if err != nil {
		return HostLoad{}, err
	}
	after, err := proc.ReadHost()
	if err != nil {
		return HostLoad{}, err
	}
	took := time.Since(began)
	n := HostLoad{CPUs: len(proc.AllowedCPUs()), FsyncP50: int64(fsync), DurationNS: int64(took)}
	if load, ok := loadAverage(); ok {
		n.Load1 = &load
	}
	for _, q := range cgroup.AncestorQuotas() {
		n.Quotas = append(n.Quotas, Quota{q.Dir, q.Quota.Percent() / 100, min(q.ThrottledTime())})
	}
	cpu := after.Since(before, proc.AllowedCPUs())
	if total := float64(cpu.Total()); total > 0 {
		n.ForeignCPU = min(1, max(0, float64(cpu.Busy()-(CPUTime(0)-own))/total))
		n.Steal = min(1, float64(cpu.Steal)/total)
	}
	now := pressureTotals()
	for what, to := range map[string]**float64{
		"cpu": &n.CPUPressure, "io": &n.IOPressure,
		"memory": &n.MemoryPressure,
	} {
		was, ok1 := stalls[what]
		is, ok2 := now[what]
		if ok1 && ok2 {
			share := min(1, float64(is-was)/float64(took))
			*to = &share
		}
	}
	return n, nil
}

func (l HostLoad) String() string {
	words := []string{
		fmt.Sprintf("other programs use %.0f %% of %d CPUs", 100*l.ForeignCPU, l.CPUs),
		fmt.Sprintf("%.0f %% steal time", 100*l.Steal),
	}
	for _, p := range []struct {
		what  string
		share *float64
	}{{"a CPU", l.CPUPressure}, {"I/O", l.IOPressure}, {"memory", l.MemoryPressure}} {
		if p.share != nil {
			words = append(words, fmt.Sprintf("tasks waited for %s %.0f %% of the time", p.what, 100**p.share))
		}
	}
	if l.Load1 != nil {
		words = append(words, fmt.Sprintf("load %.1f", *l.Load1))
	}
	return strings.Join(append(words,
		fmt.Sprintf("fsync takes %v (p50)", time.Duration(l.FsyncP50).Round(time.Microsecond))), ", ")
}

// pressureTotals returns the total time in which some task has waited for each resource (PSI). It omits resources that
// the kernel does not report.
func pressureTotals() map[string]time.Duration {
	out := map[string]time.Duration{}
	for _, what := range []string{"cpu", "io", "memory"} {
		if p, err := proc.ReadPressure("/proc/pressure/" + what); err == nil {
			out[what] = p.Some.Total
		}
	}
	return out
}

package telemetry

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"brownout/internal/run"
	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/proc"
)

// A HostMonitor measures the machine's activity, and the part of it that other programs cause.
type HostMonitor struct {
	Probe *Probe // optional probe that measures the host's fsync latency and timer delays
	// TestbedCPUTime optionally returns brownout's own CPU time, without that of the nodes. If it is set, the results
	// of [HostMonitor.MeasureIntervals] include a [run.CPUUse].
	TestbedCPUTime func() time.Duration
	// TestbedCPUs are the CPUs to which brownout itself is pinned. It is nil if brownout shares all CPUs with the
	// nodes.
	TestbedCPUs []int
	// MinInterval optionally lengthens the intervals of [HostMonitor.MeasureIntervals].
	MinInterval time.Duration

	ownCPUTime   func() time.Duration
	quotas       []cgroup.AncestorQuota
	memoryLimits []cgroup.AncestorMemoryLimit
	mu           sync.Mutex
	firstReading hostReading
	lastReading  hostReading
}

// A hostReading is a snapshot of the host's cumulative CPU counters.
type hostReading struct {
	quotas      []quotaReading
	stat        proc.Host
	allowedCPUs []int // the CPUs that this process could use at its start
	ownCPU      time.Duration
	testbedCPU  time.Duration
	cpuPressure time.Duration // total time in which some task waited for a CPU (PSI)
	at          time.Time

	memoryLimits []memoryLimitReading
}

// NewHostMonitor starts measuring the host. own returns the cumulative CPU time of brownout and its nodes; see
// [CPUTime].
func NewHostMonitor(own func() time.Duration) (*HostMonitor, error) {
	h := &HostMonitor{ownCPUTime: own, quotas: cgroup.AncestorQuotas(), memoryLimits: cgroup.AncestorMemoryLimits()}
	r, _, err := h.read()
	if err != nil {
		return nil, fmt.Errorf("watch host: %w", err)
	}
	h.firstReading, h.lastReading = r, r
	return h, nil
}

func (h *HostMonitor) read() (hostReading, proc.Host, error) {
	st, err := proc.ReadHost()
	if err != nil {
		return hostReading{}, st, err
	}
	r := hostReading{quotas: readThrottling(h.quotas), stat: st, allowedCPUs: proc.AllowedCPUs(), at: time.Now()}
	r.memoryLimits = readMemoryStalls(h.memoryLimits)
	if h.TestbedCPUTime != nil {
		r.testbedCPU = h.TestbedCPUTime()
	}
	if h.ownCPUTime != nil {
		r.ownCPU = h.ownCPUTime()
	}
	// The read fails on a kernel without pressure stall information (PSI), and the pressure then stays 0.
	if p, err := proc.ReadPressure("/proc/pressure/cpu"); err == nil {
		r.cpuPressure = p.Some.Total
	}
	return r, st, nil
}

// Source returns the [Source] that samples the host's metrics.
func (h *HostMonitor) Source() Source {
	return Source{Node: "host", Name: run.HostSource, Read: func(context.Context) (map[string]float64, error) {
		r, st, err := h.read()
		if err != nil {
			return nil, err
		}
		h.mu.Lock()
		h.lastReading = r
		since := r.noiseSince(h.firstReading)
		h.mu.Unlock()
		v := map[string]float64{
			run.HostBusyTime: float64(st.CPU.Busy()), run.HostTotalTime: float64(st.CPU.Total()),
			run.HostIOWait: float64(st.CPU.IOWait),
			run.HostSteal:  float64(st.CPU.Steal), run.HostOwnCPUTime: float64(r.ownCPU),
			run.CPUPressureSome:   float64(r.cpuPressure),
			run.HostRunnableTasks: float64(st.Running), run.HostBlockedTasks: float64(st.Blocked),
			run.HostCPUs:       float64(len(st.PerCPU)),
			run.HostForeignCPU: since.ForeignCPU,
		}
		if h.quotas != nil {
			_, throttled := mostThrottledQuota(h.firstReading.quotas, r.quotas)
			v[run.HostQuotaThrottledTime] = float64(throttled)
		}
		if load, ok := loadAverage(); ok {
			v[run.HostLoad] = load
		}
		if h.Probe != nil {
			h.Probe.addMetrics(v)
		}
		for _, of := range []struct{ what, some, full string }{
			{"io", run.IOPressureSome, run.IOPressureFull},
			{"memory", run.MemoryPressureSome, run.MemoryPressureFull},
		} {
			if p, err := proc.ReadPressure("/proc/pressure/" + of.what); err == nil {
				setPressureMetrics(v, of.some, of.full, p)
			}
		}
		return v, nil
	}}
}

// Noise returns the activity of other programs since [NewHostMonitor].
func (h *HostMonitor) Noise() (run.Noise, error) {
	r, _, err := h.read()
	if err != nil {
		return run.Noise{}, fmt.Errorf("watch host: %w", err)
	}
	return r.noiseSince(h.firstReading), nil
}

// noiseSince returns the CPU use of other programs, the CPU steal and the throttling between two readings. The kernel
// counts CPU time in ticks of 10 ms, so the shares are imprecise for intervals under a second.
func (r hostReading) noiseSince(first hostReading) run.Noise {
	d := r.allowedCPUSince(first)
	var n run.Noise
	if total := d.Total(); total > 0 {
		n.ForeignCPU = min(1, max(0, float64(d.Busy()-(r.ownCPU-first.ownCPU))/float64(total)))
	}
	n.StolenCPU = d.StealFraction()
	if wall := r.at.Sub(first.at); wall > 0 {
		n.CPUPressure = min(1, float64(r.cpuPressure-first.cpuPressure)/float64(wall))
		_, throttled := r.mostThrottlingLimitSince(first)
		n.Throttled = min(1, float64(throttled)/float64(wall))
	}
	return n
}

// allowedCPUSince returns the CPU times of the allowed CPUs between two readings. Under taskset or a cpuset, other idle
// CPUs are of no use to the nodes, and busy ones do not disturb them.
func (r hostReading) allowedCPUSince(first hostReading) proc.CPU {
	return r.stat.Since(first.stat, r.allowedCPUs)
}

// cpuUseSince returns how the given CPUs were used between two readings, assuming that brownout ran only on those CPUs.
// It returns nil if the kernel counted no time.
func (r hostReading) cpuUseSince(first hostReading, cpus []int) *run.CPUUse {
	d := r.stat.Since(first.stat, cpus)
	if d.Total() <= 0 {
		return nil
	}
	return &run.CPUUse{
		Testbed: shareOf(r.testbedCPU-first.testbedCPU, d.Total()),
		Stolen:  shareOf(d.Steal, d.Total()),
		Idle:    shareOf(d.Idle+d.IOWait, d.Total()),
	}
}

// confinedCPUUseSince returns how the CPU capacity to which brownout was confined was used between two readings. That
// capacity is either the CPUs to which brownout is pinned, or an outer cgroup quota that throttled it. If there are
// several such limits, it uses the one with the least idle time. It returns nil if brownout could use all allowed CPUs.
func (r hostReading) confinedCPUUseSince(first hostReading, pinned []int) *run.CPUUse {
	tightest := r.cpuUseSince(first, pinned)
	for i, now := range r.quotas {
		capacity := time.Duration(now.quota.Quota.Percent() / 100 * float64(r.at.Sub(first.at)))
		if now.throttledPeriodsTime == first.quotas[i].throttledPeriodsTime || capacity <= 0 {
			continue
		}
		use := &run.CPUUse{
			Testbed: shareOf(r.testbedCPU-first.testbedCPU, capacity),
			Idle:    1 - shareOf(r.ownCPU-first.ownCPU, capacity),
		}
		if tightest == nil || use.Idle < tightest.Idle {
			tightest = use
		}
	}
	return tightest
}

func shareOf(part, whole time.Duration) float64 { return min(1, max(0, float64(part)/float64(whole))) }

func loadAverage() (float64, bool) {
	b, err := os.ReadFile("/proc/loadavg")
	if err != nil {
		return 0, false
	}
	var one float64
	_, err = fmt.Sscan(strings.TrimSpace(string(b)), &one)
	return one, err == nil
}

// CPUTime returns the total CPU time of the processes that still exist; pid 0 is this process.
func CPUTime(pids ...int) time.Duration {
	var sum time.Duration
	for _, pid := range pids {
		if pid == 0 {
			pid = os.Getpid()
		}
		if used, err := proc.CPUTime(pid); err == nil {
			sum += used
		}
	}
	return sum
}

// MeasureNoise measures the host for the duration d: CPU pressure, the CPU share of other programs, and fsync latency
// in dir. The optional function own returns the CPU time that does not count as other programs'. Without it, only this
// process is excluded.
func MeasureNoise(ctx context.Context, dir string, d time.Duration, own ...func() time.Duration) (run.Noise, error) {
	ownCPUTime := func() time.Duration { return CPUTime(0) }
	if len(own) > 0 {
		ownCPUTime = own[0]
	}
	h, err := NewHostMonitor(ownCPUTime)
	if err != nil {
		return run.Noise{}, err
	}
	fsync, err := measureMedianFsync(ctx, dir, d)
	if err != nil {
		return run.Noise{}, err
	}
	n, err := h.Noise()
	n.FsyncP50 = int64(fsync)
	return n, err
}

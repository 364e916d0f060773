package disk

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/tenant"
	"brownout/internal/faultfs"
	"brownout/internal/stats"
	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/proc"
)

func (b *Bench) probeContend(context.Context) error {
	if b.Bench == nil {
		return nil
	}
	for _, n := range b.Cluster.Nodes() {
		file, err := tenant.NewScratchFile(b.Bench, n, 0)
		if err != nil {
			return err
		}
		file.Close()
	}
	return nil
}

// injectContend starts processes that write and fsync on the device that holds the nodes' data.
func (b *Bench) injectContend(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	c := &contendInjection{b: b, nodes: site.Nodes}
	if err := c.Set(ctx, d); err != nil {
		return nil, err
	}
	return c, nil
}

// A contendInjection is an active disk.contend fault, with one load process for each node.
type contendInjection struct {
	b     *Bench
	nodes []string

	mu            sync.Mutex
	group         *cgroup.Group
	loadProcesses []*tenant.LoadProcess
}

// Set replaces the load processes with new ones for d.
func (c *contendInjection) Set(ctx context.Context, d fault.Dose) (err error) {
	if err := ctx.Err(); err != nil {
		return err
	}
	nodes, err := c.b.Nodes(c.nodes)
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.group == nil {
		if c.group, err = tenant.NewLoadGroup(c.b.Bench); err != nil {
			return err
		}
	}
	var started []*tenant.LoadProcess
	defer func() {
		if err != nil {
			tenant.KillAll(started)
			if c.loadProcesses == nil {
				err = errors.Join(err, c.deleteGroup(ctx))
			}
		}
	}()
	for _, n := range nodes {
		a := tenant.Load{FsyncsPerSec: max(int64(d.Float("rate")),
			1), Block: int64(d.Float("size_bytes")), ConcurrentFsyncs: int(d.Float("workers"))}
		if a.Block == 0 {
			a.Block = 64 << 10
		}
		a.ConcurrentFsyncs = max(a.ConcurrentFsyncs, 1)
		file, err := tenant.NewScratchFile(c.b.Bench, n, 0)
		if err != nil {
			return err
		}
		t, err := tenant.StartLoadProcess(c.b.Bench, c.group, a, nil, file)
		file.Close()
		if err != nil {
			return err
		}
		started = append(started, t)
		c.b.writers.add(n.Name(), t.Pid())
		if err := t.Begin(); err != nil {
			return err
		}
	}
	c.stopLoad()
	c.loadProcesses = started
	return nil
}

func (c *contendInjection) stopLoad() {
	for i, t := range c.loadProcesses {
		c.b.writers.remove(c.nodes[i], t.Pid())
	}
	tenant.KillAll(c.loadProcesses)
	c.loadProcesses = nil
}

func (c *contendInjection) deleteGroup(ctx context.Context) error {
	if c.group == nil {
		return nil
	}
	err := tenant.DeleteLoadGroup(ctx, c.group)
	if err == nil {
		c.group = nil
	}
	return err
}

func (c *contendInjection) Heal(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopLoad()
	return c.deleteGroup(ctx)
}

// writerRegistry records the load processes of disk.contend by the node whose disk they load, so that the meter can
// read their I/O counters from the kernel.
type writerRegistry struct {
	mu   sync.Mutex
	pids map[string][]int
}

func (r *writerRegistry) add(node string, pid int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.pids == nil {
		r.pids = map[string][]int{}
	}
	r.pids[node] = append(r.pids[node], pid)
}

func (r *writerRegistry) remove(node string, pid int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pids[node] = slices.DeleteFunc(r.pids[node], func(p int) bool { return p == pid })
}

func (r *writerRegistry) pidsOf(node string) []int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append([]int(nil), r.pids[node]...)
}

// A diskContendMeter verifies disk.contend. It reads how much the load processes wrote, and measures fsync latency on
// the same device.
type diskContendMeter struct {
	b               *Bench
	nodes           []*cluster.Node
	writesPerSecond float64
	blockBytes      float64
	probers         diskProbers
	baselineP50     time.Duration // the median fsync latency of the slowest node at baseline
	windows         fault.Spans
	writtenBytes    float64 // the bytes that the load processes wrote while the fault was measured
	measuredTime    time.Duration
}

func newDiskContendMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	nodes, err := b.Nodes(site.Nodes)
	if err != nil {
		return nil, err
	}
	m := &diskContendMeter{b: b, nodes: nodes, writesPerSecond: d.Float("rate"), blockBytes: d.Float("size_bytes")}
	if m.blockBytes == 0 {
		m.blockBytes = 64 << 10
	}
	for _, n := range nodes {
		m.probers = append(m.probers, newProberAt(n, n.Dir(), faultfs.Fsync))
	}
	return m, nil
}

func (m *diskContendMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	w, err := m.probers.measureBaseline(ctx)
	if err != nil {
		return fault.Reading{}, err
	}
	var all []time.Duration
	for _, p := range m.probers {
		p.slowDown()
		took, _, _ := p.latencies(w)
		m.baselineP50 = max(m.baselineP50, stats.Quantile(took, 0.5))
		all = append(all, took...)
	}
	return fault.Reading{Values: map[string]any{"fsync_p50_ns": int64(stats.Quantile(all,
		0.5)), "fsync_p99_ns": int64(stats.Quantile(all, 0.99)), "n": len(all)}}, nil
}

// bytesWritten returns the total bytes that the load processes have written, and the number of those processes.
func (m *diskContendMeter) bytesWritten() (sum float64, pids int, err error) {
	for _, n := range m.nodes {
		for _, pid := range m.b.writers.pidsOf(n.Name()) {
			io, err := proc.ReadIO(pid)
			if err != nil {
				return 0, 0, err
			}
			sum += float64(io.WriteBytes)
			pids++
		}
	}
	return sum, pids, nil
}

func (m *diskContendMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	before, pids, err := m.bytesWritten()
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	from := time.Now()
	<-ctx.Done()
	now := time.Now()
	after, _, err := m.bytesWritten()
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	m.windows.Add(from, now)
	m.writtenBytes = m.writtenBytes + after - before
	m.measuredTime += now.Sub(from)

	probes, err := m.probers.samplesIn(m.windows)
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	return fault.Judge(judgeContend, contendSamples{
		WantRate: m.writesPerSecond, BlockBytes: m.blockBytes, LoadProcesses: pids, WrittenBytes: m.writtenBytes,
		Measured: m.measuredTime, BaselineP50: m.baselineP50, Probes: probes,
	}, d)
}

func (m *diskContendMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	if _, pids, err := m.bytesWritten(); err != nil || pids > 0 {
		return fault.AnswerNo(nil, "%d load processes are still writing (%v)", pids, err)
	}
	health, err := m.probers.sampleHealth(ctx, 1)
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	return fault.JudgeHeal(judgeContendHeal, contendHealSamples{healthSamples: health, BaselineP50: m.baselineP50})
}

func (m *diskContendMeter) Close() error { m.probers.close(); return nil }

// Undone returns a reason if a load process has exited, is stopped or has left its cgroup.
func (c *contendInjection) Undone(context.Context, fault.Dose) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return tenant.FirstInactiveReason(c.loadProcesses)
}

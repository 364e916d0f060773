package cpu

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/process"
	"brownout/faults/internal/tenant"
	"brownout/internal/plan"
	"brownout/internal/sys/beat"
	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/proc"
)

// A quota is a limit on the CPU time of a node. The zero value means no limit.
type quota struct {
	percent float64 // the limit, in percent of one CPU
	period  time.Duration
	burst   time.Duration
	// an alternative to percent: the limit in percent of the node's baseline CPU usage
	percentOfDemand float64
	baselineUsage   map[string]float64 // maps each node to its baseline CPU usage, in percent of one CPU
	// if true, the node has no limit at all, whatever else is requested; see [Bench.RemoveQuotas]
	unlimited bool
}

// forNode returns the quota of one node, with percentOfDemand converted to a percentage of one CPU. It returns an error
// if the kernel would refuse that quota.
func (q quota) forNode(node string) (quota, error) {
	if q.percentOfDemand > 0 {
		used, ok := q.baselineUsage[node]
		if !ok {
			return q, fmt.Errorf("of_demand: the baseline CPU usage of %s was not measured", node)
		}
		q.percent = used * q.percentOfDemand / 100
		q.percentOfDemand = 0
		q.baselineUsage = nil
		if _, err := cgroup.QuotaFor(q.percent, q.period); err != nil {
			return q, fmt.Errorf("of_demand: %s used %.2f %% of a CPU: %w", node, used, err)
		}
		return q, nil
	}
	_, err := cgroup.QuotaFor(q.percent, q.period)
	return q, err
}

// quotaOf returns the quota that the fault parameters d request. used is the nodes' baseline CPU usage, which is needed
// only for the parameter of_demand.
func quotaOf(d fault.Dose, used map[string]float64) (quota, error) {
	q := quota{
		percent: d.Float("percent"), period: d.Duration("period"), burst: d.Duration("burst"),
		percentOfDemand: d.Float("of_demand"), baselineUsage: used,
	}
	if q.period == 0 {
		q.period = cgroup.DefaultPeriod
	}
	if (q.percent > 0) == (q.percentOfDemand > 0) {
		return q, errors.New("cpu.quota: set either percent or of_demand")
	}
	if q.percentOfDemand > 0 {
		return q, nil // the percentage depends on the node, so forNode validates it
	}
	c, err := cgroup.QuotaFor(q.percent, q.period)
	if err == nil && q.burst > c.Quota {
		err = fmt.Errorf("burst of %v exceeds the quota of one period, %v", q.burst, c.Quota)
	}
	return q, err
}

func (b *Bench) probeQuota(version int) error {
	return tenant.ProbeController(b.Bench, "cpu.quota", "cpu", version, func(g *cgroup.Group) error {
		if err := g.SetCPUQuota(50, 100*time.Millisecond); err != nil {
			return &fault.Unsupported{What: "cpu.quota", Why: err.Error(), Cure: "use a kernel with " +
				"CONFIG_CFS_BANDWIDTH"}
		}
		return g.ClearCPUQuota()
	})
}

// injectQuota throttles nodes with the bandwidth controller of their cgroups.
func (b *Bench) injectQuota(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	used, err := b.baselineUsageOf(ctx, site.Nodes, d)
	if err != nil {
		return nil, err
	}
	return b.quotas.Inject(ctx, site.Nodes, d, func(d fault.Dose) (quota, error) { return quotaOf(d, used) })
}

// applyQuota sets a node's CPU quota to the lowest requested one. The cgroup package reads each value back after it
// writes it.
func (b *Bench) applyQuota(_ context.Context, n *cluster.Node, requested []quota) error {
	g := n.Group()
	if err := g.SetCPUBurst(0); err != nil { // clear the burst first, because it must never exceed the quota
		return err
	}
	if anyUnlimited(requested) {
		return g.LiftCPUQuota()
	}
	q, err := lowestQuota(n.Name(), requested)
	if err != nil {
		return err
	}
	if q.percent == 0 {
		return g.ClearCPUQuota()
	}
	if err := g.SetCPUQuota(q.percent, q.period); err != nil {
		return err
	}
	return g.SetCPUBurst(q.burst)
}

// lowestQuota returns the lowest of the requested quotas for one node, or the zero quota if there is none.
func lowestQuota(node string, requested []quota) (low quota, err error) {
	for _, q := range requested {
		if q, err = q.forNode(node); err != nil {
			return quota{}, err
		}
		if low.percent == 0 || q.percent < low.percent {
			low = q
		}
	}
	return low, nil
}

// A usageHistory holds periodic samples of the nodes' CPU usage, for quotas that are a percentage of that usage
// (of_demand).
type usageHistory struct {
	mu                sync.Mutex
	samples           []usageSample
	lastBaselineUsage map[string]float64 // maps each node to the CPU usage on which its latest of_demand quota was based
}

// A usageSample is the cumulative CPU time of each node at one time.
type usageSample struct {
	when          time.Time
	cpuTimeByNode map[string]time.Duration
}

const (
	usageSampleInterval = 200 * time.Millisecond
	recentUsageWindow   = 5 * time.Second // how much recent CPU usage is averaged if the run has no baseline phase
	minUsageWindow      = 400 * time.Millisecond
	maxUsageSamples     = 4096 // this many samples cover about 13 minutes; the usage of an older baseline is lost
)

// RecordUsage samples the nodes' CPU usage until ctx ends. The samples are needed for quotas that are a percentage of
// that usage (the parameter of_demand).
func (b *Bench) RecordUsage(ctx context.Context) {
	tick := beat.New(usageSampleInterval, 0)
	defer tick.Stop()
	files := proc.NewReader()
	defer files.Close()
	for ctx.Err() == nil {
		m := usageSample{time.Now(), map[string]time.Duration{}}
		for _, n := range b.Cluster.Boxes() {
			if u, err := n.Group().CPUUsageBy(files); err == nil {
				m.cpuTimeByNode[n.Name()] = u
			}
		}
		b.usageHistory.mu.Lock()
		if len(b.usageHistory.samples) == maxUsageSamples {
			b.usageHistory.samples = append(b.usageHistory.samples[:0], b.usageHistory.samples[1:]...)
		}
		b.usageHistory.samples = append(b.usageHistory.samples, m)
		b.usageHistory.mu.Unlock()
		select {
		case <-ctx.Done():
		case <-tick.C:
		}
	}
}

// baselineUsageOf returns each node's CPU usage in percent of one CPU: during the run's baseline, or recently if the
// run has no baseline. It returns nil if d does not have the parameter of_demand.
func (b *Bench) baselineUsageOf(_ context.Context, nodes []string, d fault.Dose) (map[string]float64, error) {
	if !d.Has("of_demand") {
		return nil, nil
	}
	from, to := time.Now().Add(-recentUsageWindow), time.Now()
	if l := b.Started.Load(); l != nil && b.Baseline.End > b.Baseline.Start {
		from, to = l.Time(b.Baseline.Start), l.Time(b.Baseline.End)
	}
	return b.usageHistory.measureBaseline(nodes, from, to)
}

// measureBaseline returns each node's CPU usage between two times, in percent of one CPU, and remembers it.
func (h *usageHistory) measureBaseline(nodes []string, from, to time.Time) (map[string]float64, error) {
	h.mu.Lock()
	defer h.mu.Unlock()

	var first, last *usageSample
	for i := range h.samples {
		m := &h.samples[i]
		if m.when.Before(from) || m.when.After(to) {
			continue
		}
		if first == nil {
			first = m
		}
		last = m
	}
	if first == nil || last.when.Sub(first.when) < minUsageWindow {
		return nil, errors.New("of_demand: the baseline is too short to measure CPU usage; " +
			"use a baseline of 1s or more")
	}

	used := map[string]float64{}
	if h.lastBaselineUsage == nil {
		h.lastBaselineUsage = map[string]float64{}
	}
	for _, n := range nodes {
		used[n] = 100 * float64(last.cpuTimeByNode[n]-first.cpuTimeByNode[n]) / float64(last.when.Sub(first.when))
		h.lastBaselineUsage[n] = used[n]
	}
	return used, nil
}

// lastBaselineUsage returns each node's CPU usage on which the latest quota with the parameter of_demand was based.
func (b *Bench) lastBaselineUsage() map[string]float64 {
	b.usageHistory.mu.Lock()
	defer b.usageHistory.mu.Unlock()
	return maps.Clone(b.usageHistory.lastBaselineUsage)
}

// A freezerQuotaProvider injects cpu.quota without the kernel's bandwidth controller. It polls a node's CPU usage, and
// once the node has used its quota, freezes it for the rest of the period.
type freezerQuotaProvider struct {
	b       *Bench
	freezer string
}

func newFreezerQuotaProvider(freezer string) func(*Bench) fault.Provider {
	return func(b *Bench) fault.Provider { return &freezerQuotaProvider{b, freezer} }
}

func (f *freezerQuotaProvider) Probe(ctx context.Context) error {
	if err := process.PauseProviderFor(f.freezer)(process.BenchOf(f.b.Bench)).Probe(ctx); err != nil {
		return err
	}
	h, err := cgroup.Discover()
	if err != nil {
		return err
	}
	return tenant.WithProbeGroup(f.b.Bench, h, func(g *cgroup.Group) error { _, err := g.CPUUsage(); return err })
}

// Inject starts one goroutine for each node to enforce the quota.
func (f *freezerQuotaProvider) Inject(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	nodes, err := f.b.Nodes(site.Nodes)
	if err != nil {
		return nil, err
	}
	used, err := f.b.baselineUsageOf(ctx, site.Nodes, d)
	if err != nil {
		return nil, err
	}
	r := &quotaEnforcer{provider: f, nodes: nodes, baselineUsage: used}
	if err := r.Set(ctx, d); err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	enforceCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	r.cancel = cancel
	for _, n := range nodes {
		r.wg.Go(func() { r.enforce(enforceCtx, n) })
	}
	return r, nil
}

// A quotaEnforcer is an active cpu.quota fault of a freezerQuotaProvider. It enforces the quota by freezing nodes.
type quotaEnforcer struct {
	provider      *freezerQuotaProvider
	nodes         []*cluster.Node
	baselineUsage map[string]float64
	cancel        context.CancelFunc
	wg            sync.WaitGroup

	mu    sync.Mutex
	quota quota
	err   error
}

func (qe *quotaEnforcer) Set(_ context.Context, d fault.Dose) error {
	q, err := quotaOf(d, qe.baselineUsage)
	if err != nil {
		return err
	}
	if err := fault.CheckParamsSupported("cpu.quota", qe.provider.freezer, d); err != nil {
		return err
	}
	for _, n := range qe.nodes {
		if _, err := q.forNode(n.Name()); err != nil {
			return err
		}
	}
	qe.mu.Lock()
	defer qe.mu.Unlock()
	qe.quota = q
	return nil
}

func (qe *quotaEnforcer) Heal(context.Context) error {
	qe.cancel()
	qe.wg.Wait()
	qe.mu.Lock()
	defer qe.mu.Unlock()
	return qe.err
}

// minEnforcePollInterval is the shortest time between two reads of a node's CPU usage.
const minEnforcePollInterval = plan.MinFreezerPeriod / 4

// enforce freezes a node whenever it has used its quota for the current period, until ctx ends. Any overrun is
// subtracted from the next period's budget.
func (qe *quotaEnforcer) enforce(ctx context.Context, n *cluster.Node) {
	l := process.BenchOf(qe.provider.b.Bench).Frozen[qe.provider.freezer]
	freeze := l.NewInjection([]string{n.Name()}, func(fault.Dose) (bool, error) { return true, nil })
	defer func() {
		if err := freeze.Heal(context.WithoutCancel(ctx)); err != nil {
			qe.recordError(err)
		}
	}()
	// The loop must wake up on time on a busy host, so it gets its own thread with a raised priority. The thread exits
	// with the goroutine.
	runtime.LockOSThread()
	// If this fails, the loop is sometimes late. The resulting overrun is subtracted from the next period's budget.
	_ = unix.Setpriority(unix.PRIO_PROCESS, 0, -15)
	var overrun time.Duration
	begin := time.Now()
	from, err := n.Group().CPUUsage()
	for err == nil && ctx.Err() == nil {
		qe.mu.Lock()
		q, _ := qe.quota.forNode(n.Name()) // Set has validated the quota for this node
		qe.mu.Unlock()
		end := begin.Add(q.period)
		budget := time.Duration(q.percent/100*float64(q.period)) - overrun
		var used time.Duration
		for {
			now, e := n.Group().CPUUsage()
			if used, err = now-from, e; err != nil || used >= budget || time.Until(end) <= 0 {
				break
			}
			// The node cannot use up its remaining budget sooner, even on all CPUs.
			wait := max((budget-used)/time.Duration(NumUsableCPUs()), minEnforcePollInterval)
			nanosleep(min(wait, time.Until(end)))
			if ctx.Err() != nil {
				return
			}
		}
		if err != nil {
			break
		}
		if used >= budget && time.Until(end) > 0 {
			if err = freeze.Set(ctx, nil); err != nil {
				break
			}
			nanosleep(time.Until(end)) // sleeps for at most one period
			if err = freeze.Heal(context.WithoutCancel(ctx)); err != nil {
				break
			}
		}
		var now time.Duration
		if now, err = n.Group().CPUUsage(); err == nil {
			overrun = max(now-from-budget, 0)
			// The next period starts at the scheduled end of this one, even if the thaw was late.
			from = now
			begin = end
			if time.Since(end) > q.period {
				begin = time.Now()
			}
		}
	}
	if err != nil && ctx.Err() == nil {
		qe.recordError(fmt.Errorf("enforce the CPU quota of %s: %w", n.Name(), err))
	}
}

// nanosleep sleeps in the kernel. A Go timer would first wake another thread, which would have to wait for a CPU behind
// the node that it is meant to freeze.
func nanosleep(d time.Duration) {
	if d > 0 {
		ts := unix.NsecToTimespec(int64(d))
		_ = unix.Nanosleep(&ts, nil) // a signal may end the sleep early; the caller reads the clock again
	}
}

// recordError records an error for Heal to return.
func (qe *quotaEnforcer) recordError(err error) {
	qe.mu.Lock()
	defer qe.mu.Unlock()
	qe.err = errors.Join(qe.err, err)
}

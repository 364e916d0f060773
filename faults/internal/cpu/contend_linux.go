package cpu

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"brownout/faults/internal/fault"
	"brownout/faults/internal/membership"
	"brownout/faults/internal/tenant"
	"brownout/internal/clock"
	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/proc"
)

// A contendProvider injects cpu.contend and cpu.steal. It starts burners, which are busy loops that compete for a
// node's CPUs.
type contendProvider struct {
	b             *Bench
	kind          string
	cgroupVersion int
	settingsOf    func(fault.Dose) (burnerSettings, error)
}

func newContendProvider(version int) func(*Bench) fault.Provider {
	return func(b *Bench) fault.Provider { return &contendProvider{b, "cpu.contend", version, contendSettingsOf} }
}

func newStealProvider(version int) func(*Bench) fault.Provider {
	return func(b *Bench) fault.Provider { return &contendProvider{b, "cpu.steal", version, stealSettingsOf} }
}

// A burnerSettings value describes the CPU load that the burners (busy loops) on one list of CPUs generate.
type burnerSettings struct {
	threads int // the number of busy threads; 0 means one for each CPU
	// shares is the CPU weight of the burners' cgroup.
	shares  int
	percent float64       // the burners' quota, in percent of each CPU; 0 means no limit
	burst   time.Duration // the CPU time that the burners use without interruption, on each CPU
}

// contendSettingsOf returns the settings of the busy loops for a cpu.contend fault with the parameters d.
func contendSettingsOf(d fault.Dose) (burnerSettings, error) {
	return burnerSettings{
		threads: max(int(d.Float("burners")), 1),
		shares:  max(int(d.Float("weight")), cgroup.MinShares),
	}, nil
}

// stealSettingsOf returns the settings of the busy loops for a cpu.steal fault with the parameters d. The loops get the
// maximum CPU weight, and are limited by a quota.
func stealSettingsOf(d fault.Dose) (burnerSettings, error) {
	w := burnerSettings{shares: cgroup.MaxShares, percent: d.Float("percent"), burst: d.Duration("burst")}
	if w.burst == 0 {
		w.burst = 10 * time.Millisecond
	}
	if w.percent <= 0 || w.percent > 95 {
		return w, fault.ErrorWithRemedy("use 1% to 95%", "steal of %v%% is out of range", w.percent)
	}
	// A long burst at a small percentage would need a longer period than the kernel allows.
	if maxBurst := time.Duration(w.percent / 100 * float64(cgroup.MaxPeriod)); w.burst > maxBurst {
		return w, fmt.Errorf("steal of %v%% in bursts of %v: with this percentage, burst must be from %v to %v",
			w.percent, w.burst, cgroup.MinQuota, maxBurst.Round(time.Microsecond))
	}
	return w, nil
}

// quota returns the cgroup quota and period for busy loops that run on the given number of CPUs.
func (s burnerSettings) quota(cpus int) (percent float64, period time.Duration) {
	return s.percent * float64(cpus), time.Duration(float64(s.burst) * 100 / s.percent)
}

// roundUpToPeriods rounds d up to whole periods of the burners' quota, if they have one. Their CPU usage in a part of a
// period is not representative.
func (s burnerSettings) roundUpToPeriods(d time.Duration) time.Duration {
	if s.percent == 0 {
		return d
	}
	_, period := s.quota(1)
	return (d + period - 1).Truncate(period)
}

func (p *contendProvider) Probe(context.Context) error {
	return tenant.ProbeController(p.b.Bench, p.kind, "cpu", p.cgroupVersion, func(g *cgroup.Group) error {
		return errors.Join(g.SetCPUShares(cgroup.MaxShares), g.SetCPUQuota(50, 20*time.Millisecond))
	})
}

func (p *contendProvider) Bound(d fault.Dose) error {
	_, err := p.b.assignCPUs(p.kind, nil, d.String("cpus"))
	return err
}

// Inject pins the nodes to CPUs and starts busy loops on the same CPUs, with one process for each list of CPUs.
func (p *contendProvider) Inject(ctx context.Context, site fault.Site, d fault.Dose) (_ fault.Injection, err error) {
	w, err := p.settingsOf(d)
	if err != nil {
		return nil, err
	}
	nodes, err := p.b.Nodes(site.Nodes)
	if err != nil {
		return nil, err
	}
	cpusByNode, err := p.b.assignCPUs(p.kind, nodes, d.String("cpus"))
	if err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	inj := &contendInjection{provider: p, burners: map[string]*burnerProcess{}}
	defer func() {
		if err != nil {
			err = errors.Join(err, inj.Heal(context.WithoutCancel(ctx)))
		}
	}()
	if inj.runWeight, err = p.b.runWeights.Inject(ctx, []string{""}, nil,
		func(fault.Dose) (bool, error) { return true, nil }); err != nil {
		return nil, err
	}
	for _, n := range site.Nodes {
		list := tenant.FormatCPUs(cpusByNode[n])
		if excludesSomeCPU(list) {
			hold, err := p.b.pins.Inject(ctx, []string{n}, nil,
				func(fault.Dose) (cpuPin, error) { return cpuPin{list, pinMechanism(p.b.Cluster.Group())}, nil })
			if err != nil {
				return nil, err
			}
			inj.pins = append(inj.pins, hold)
		}
		if inj.burners[list] == nil {
			started, err := p.b.startBurners(list, w)
			if err != nil {
				return nil, err
			}
			inj.burners[list] = started
		}
		p.b.burners.add(p.kind, n, inj.burners[list])
	}
	return inj, nil
}

// A burnerProcess is a load process whose threads spin on a list of CPUs, in a cgroup of its own.
type burnerProcess struct {
	cpus     []int
	group    *cgroup.Group
	process  *tenant.LoadProcess
	settings burnerSettings
}

// startBurners starts a process with busy loops on a list of CPUs, and waits until it uses CPU time.
func (b *Bench) startBurners(list string, w burnerSettings) (_ *burnerProcess, err error) {
	cpus, err := tenant.ParseCPUs(list)
	if err != nil {
		return nil, err
	}
	f := &burnerProcess{cpus: cpus}
	if f.group, err = tenant.NewLoadGroup(b.Bench); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, f.stop(context.Background()))
		}
	}()
	if err := f.applySettings(w); err != nil {
		return nil, err
	}
	useCpuset := pinMechanism(f.group) != "affinity"
	if useCpuset {
		if err := f.group.SetCPUs(list); err != nil {
			return nil, err
		}
	}
	threads := w.threads
	if threads == 0 {
		threads = len(cpus)
	}
	if f.process, err = tenant.StartLoadProcess(b.Bench, f.group, tenant.Load{BusyThreads: threads}, nil); err != nil {
		return nil, err
	}
	if !useCpuset {
		if err := proc.PinToCPUs(f.process.Pid(), cpus); err != nil {
			return nil, err
		}
	}
	if err := f.process.Begin(); err != nil {
		return nil, err
	}
	return f, f.waitUntilRunning()
}

const (
	minBurnerCPUTime   = 500 * time.Microsecond // the CPU time after which the busy loops count as running
	burnerStartTimeout = 3 * time.Second
)

// waitUntilRunning waits until the busy loops use CPU time. On a busy host, a process may be slow to start.
func (p *burnerProcess) waitUntilRunning() error {
	from, err := p.group.CPUUsage()
	for begun := time.Now(); err == nil; {
		var now time.Duration
		if now, err = p.group.CPUUsage(); err == nil && now-from >= minBurnerCPUTime {
			return nil
		}
		if time.Since(begun) > burnerStartTimeout {
			return fmt.Errorf("the burners got only %v of CPU time in %v", now-from, burnerStartTimeout)
		}
		clock.Sleep(context.Background(), time.Millisecond)
	}
	return err
}

// applySettings changes the CPU weight and the quota of the process's cgroup.
func (p *burnerProcess) applySettings(w burnerSettings) error {
	p.settings = w
	if err := p.group.SetCPUShares(w.shares); err != nil {
		return err
	}
	if w.percent == 0 {
		return nil
	}
	percent, period := w.quota(len(p.cpus))
	return p.group.SetCPUQuota(percent, period)
}

// stop kills the process and deletes its cgroup. It clears the quota first, because a throttled process cannot exit
// until its next period.
func (p *burnerProcess) stop(ctx context.Context) error {
	var err error
	if p.settings.percent > 0 {
		err = p.group.ClearCPUQuota()
	}
	if p.process != nil {
		p.process.End()
	}
	return errors.Join(err, tenant.DeleteLoadGroup(ctx, p.group))
}

// A contendInjection is an active cpu.contend or cpu.steal fault. It holds the processes that run the busy loops
// (burners), and the pins that keep the nodes on the same CPUs.
type contendInjection struct {
	provider  *contendProvider
	runWeight fault.Injection // raises the CPU weight of the run's cgroup
	pins      []fault.Injection

	mu       sync.Mutex
	burners  map[string]*burnerProcess  // the process for each list of CPUs
	settings membership.SettingsTracker // used by Undone to detect changes to the cgroups of those processes
}

// Set changes the CPU weight and the quota of the busy loops. Their number and their CPUs cannot change.
func (i *contendInjection) Set(_ context.Context, d fault.Dose) error {
	w, err := i.provider.settingsOf(d)
	if err != nil {
		return err
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	for _, b := range i.burners {
		if w.threads != b.settings.threads && w.threads > 0 {
			return fmt.Errorf("cannot change to %d burners: the number, %d, is fixed while the fault is active",
				w.threads, b.settings.threads)
		}
		if err := b.applySettings(w); err != nil {
			return err
		}
	}
	return nil
}

func (i *contendInjection) Heal(ctx context.Context) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	var errs []error
	for list, b := range i.burners {
		if err := b.stop(ctx); err != nil {
			errs = append(errs, err)
			continue
		}
		delete(i.burners, list)
	}
	for _, p := range i.pins {
		errs = append(errs, p.Heal(ctx))
	}
	if i.runWeight != nil {
		errs = append(errs, i.runWeight.Heal(ctx))
	}
	return errors.Join(errs...)
}

// runWeightWithBurners is the CPU weight, in shares, of the run's cgroup while a fault runs busy loops (burners). Other
// host processes and kernel threads have 1024. The burners should take CPU time from the nodes without losing much of
// it to the rest of the host. But at the kernel's maximum weight, 256 times the default, file system journal threads
// wait for seconds, and so does every fsync on the host.
const runWeightWithBurners = 8 << 10

// applyRunWeight gives a parallel cluster the CPU weight runWeightWithBurners while any fault runs busy loops, and
// restores its original weight afterwards. Other clusters have their priority from the start.
func (b *Bench) applyRunWeight(_ context.Context, _ string, requested []bool) error {
	g := b.Cluster.Group()
	if len(requested) > 0 && b.Cluster.IsParallel() {
		if b.originalWeight == 0 {
			was, err := g.CPUShares()
			if err != nil {
				return err
			}
			b.originalWeight = was
		}
		return g.SetCPUShares(runWeightWithBurners)
	}
	if b.originalWeight == 0 {
		return nil
	}
	if err := g.SetCPUShares(b.originalWeight); err != nil {
		return err
	}
	b.originalWeight = 0
	return nil
}

// Undone returns a reason if a process with busy loops is not running, or if another program has changed its CPU weight
// or quota.
func (i *contendInjection) Undone(context.Context, fault.Dose) string {
	i.mu.Lock()
	defer i.mu.Unlock()
	for _, b := range i.burners {
		if why := cmp.Or(b.process.Monitor.InactiveReason(),
			i.settings.DescribeExternalChange(b.group, "cpu", "cpuset")); why != "" {
			return why
		}
	}
	return ""
}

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
	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/proc"
)

// A contendFault has processes of ours want the CPUs of a node.
type contendFault struct {
	b       *Bench
	kind    string
	version int
	want    func(fault.Dose) (burning, error)
}

func newContend(version int) func(*Bench) fault.Provider {
	return func(b *Bench) fault.Provider { return &contendFault{b, "cpu.contend", version, contentionOf} }
}

func newSteal(version int) func(*Bench) fault.Provider {
	return func(b *Bench) fault.Provider { return &contendFault{b, "cpu.steal", version, stealOf} }
}

// A burning is what burners on one list of CPUs want.
type burning struct {
	threads int // 0: one for each CPU
	shares  int
	percent float64       // of each CPU; 0 for no limit
	burst   time.Duration // of it at once
}

func contentionOf(d fault.Dose) (burning, error) {
	return burning{threads: max(int(d.Float("burners")), 1), shares: max(int(d.Float("weight")), cgroup.MinShares)}, nil
}

func stealOf(d fault.Dose) (burning, error) {
	w := burning{shares: cgroup.MaxShares, percent: d.Float("percent"), burst: d.Duration("burst")}
	if w.burst == 0 {
		w.burst = 10 * time.Millisecond
	}
	if w.percent <= 0 || w.percent > 95 {
		return w, fault.Refuse("use 1% to 95%", "steal of %v%% is out of range", w.percent)
	}
	// A long wish at a small share would take a longer period than the kernel has.
	if most := time.Duration(w.percent / 100 * float64(cgroup.MaxPeriod)); w.burst > most {
		return w, fmt.Errorf("steal of %v%% in bursts of %v: with this percentage, burst must be from %v to %v", w.percent, w.burst, cgroup.MinQuota, most.Round(time.Microsecond))
	}
	return w, nil
}

// quota is that of burners on so many CPUs.
func (w burning) quota(cpus int) (percent float64, period time.Duration) {
	return w.percent * float64(cpus), time.Duration(float64(w.burst) * 100 / w.percent)
}

func (f *contendFault) Probe(context.Context) error {
	return tenant.ProbeController(f.b.Bench, f.kind, "cpu", f.version, func(g *cgroup.Group) error {
		return errors.Join(g.SetCPUShares(cgroup.MaxShares), g.SetCPUQuota(50, 20*time.Millisecond))
	})
}

func (f *contendFault) Bound(d fault.Dose) error {
	_, err := f.b.places(nil, d.String("cpus"))
	return err
}

// Inject pins the nodes and starts burners beside them, one process for each
// list of CPUs.
func (f *contendFault) Inject(ctx context.Context, site fault.Site, d fault.Dose) (_ fault.Injection, err error) {
	w, err := f.want(d)
	if err != nil {
		return nil, err
	}
	if _, err := f.b.Nodes(site.Nodes); err != nil {
		return nil, err
	}
	at, err := f.b.places(site.Nodes, d.String("cpus"))
	if err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	inj := &contendInjection{f: f, burners: map[string]*burners{}}
	defer func() {
		if err != nil {
			err = errors.Join(err, inj.Heal(context.WithoutCancel(ctx)))
		}
	}()
	if inj.lift, err = f.b.weights.Inject(ctx, []string{""}, nil,
		func(fault.Dose) (bool, error) { return true, nil }); err != nil {
		return nil, err
	}
	for _, n := range site.Nodes {
		if leavesOut(at[n]) {
			hold, err := f.b.pins.Inject(ctx, []string{n}, nil, func(fault.Dose) (pin, error) { return pin{at[n], pinner(f.b.Cluster.Group())}, nil })
			if err != nil {
				return nil, err
			}
			inj.pins = append(inj.pins, hold)
		}
		if inj.burners[at[n]] != nil {
			continue
		}
		b, err := f.b.burn(at[n], w)
		if err != nil {
			return nil, err
		}
		inj.burners[at[n]] = b
	}
	return inj, nil
}

// Burners are a process that spins on a list of CPUs.
type burners struct {
	b     *Bench
	cpus  int
	group *cgroup.Group
	t     *tenant.Tenant
	w     burning
}

func (b *Bench) burn(list string, w burning) (_ *burners, err error) {
	cpus, err := tenant.ParseCPUs(list)
	if err != nil {
		return nil, err
	}
	f := &burners{b: b, cpus: len(cpus)}
	if f.group, err = tenant.LoadGroupsAt(b.Bench).NewGroup(b.Bench, list); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, f.end(context.Background()))
		}
	}()
	if err := f.set(w); err != nil {
		return nil, err
	}
	bind := pinner(f.group) != "affinity"
	if bind {
		if err := f.group.SetCPUs(list); err != nil {
			return nil, err
		}
	}
	threads := w.threads
	if threads == 0 {
		threads = len(cpus)
	}
	if f.t, err = tenant.StartTenant(b.Bench, f.group, tenant.Load{Burn: threads}, nil); err != nil {
		return nil, err
	}
	if !bind {
		if err := proc.Pin(f.t.Pid(), cpus); err != nil {
			return nil, err
		}
	}
	if err := f.t.Begin(); err != nil {
		return nil, err
	}
	return f, f.burning()
}

const (
	burnSeen   = 500 * time.Microsecond // of CPU time, by which a process is seen burning
	burnWithin = 3 * time.Second
)

// burning returns when the burners do burn: on a busy host a process may take
// its time to begin.
func (f *burners) burning() error {
	from, err := f.group.CPUUsage()
	for begun := time.Now(); err == nil; {
		var now time.Duration
		if now, err = f.group.CPUUsage(); err == nil && now-from >= burnSeen {
			return nil
		}
		if time.Since(begun) > burnWithin {
			return fmt.Errorf("the burners got only %v of CPU time in %v", now-from, burnWithin)
		}
		fault.Sleep(context.Background(), time.Millisecond)
	}
	return err
}

// set changes weight and quota.
func (f *burners) set(w burning) error {
	f.w = w
	if err := f.group.SetCPUShares(w.shares); err != nil {
		return err
	}
	if w.percent == 0 {
		return nil
	}
	percent, period := w.quota(f.cpus)
	return f.group.SetCPUQuota(percent, period)
}

// end lets go of the quota first: who is throttled dies in its next period only.
func (f *burners) end(ctx context.Context) error {
	var err error
	if f.w.percent > 0 {
		err = f.group.ClearCPUQuota()
	}
	if f.t != nil {
		f.t.End()
	}
	return errors.Join(err, tenant.LoadGroupsAt(f.b.Bench).Delete(ctx, f.group))
}

// A contendInjection is burners beside nodes.
type contendInjection struct {
	f    *contendFault
	lift fault.Injection // of the whole run's weight
	pins []fault.Injection

	mu       sync.Mutex
	burners  map[string]*burners // by list of CPUs
	settings membership.Settings // of Undone
}

// Set changes what the burners want; how many there are and where stays.
func (f *contendInjection) Set(_ context.Context, d fault.Dose) error {
	w, err := f.f.want(d)
	if err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, b := range f.burners {
		if w.threads != b.w.threads && w.threads > 0 {
			return fmt.Errorf("cannot change to %d burners: the number, %d, is fixed while the fault is active",
				w.threads, b.w.threads)
		}
		if err := b.set(w); err != nil {
			return err
		}
	}
	return nil
}

func (f *contendInjection) Heal(ctx context.Context) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	var errs []error
	for list, b := range f.burners {
		if err := b.end(ctx); err != nil {
			errs = append(errs, err)
			continue
		}
		delete(f.burners, list)
	}
	for _, p := range f.pins {
		errs = append(errs, p.Heal(ctx))
	}
	if f.lift != nil {
		errs = append(errs, f.lift.Heal(ctx))
	}
	return errors.Join(errs...)
}

// burningWeight is that of a whole run with burners in it, in shares; any program of
// the host, and any thread of its kernel, has 1024. Burners are to take the CPU from
// nodes, and the host's others shall not take much of it from them. But with the
// kernel's most, 256 times as much, threads that write file systems' journals
// waited for seconds, and with them every fsync on the host.
const burningWeight = 8 << 10

// setWeight gives the run that weight while burners are in force.
func (b *Bench) setWeight(_ context.Context, _ string, asked []bool) error {
	g := b.Cluster.Group()
	if len(asked) > 0 {
		if b.weight == 0 {
			was, err := g.CPUShares()
			if err != nil {
				return err
			}
			b.weight = was
		}
		return g.SetCPUShares(burningWeight)
	}
	if b.weight == 0 {
		return nil
	}
	if err := g.SetCPUShares(b.weight); err != nil {
		return err
	}
	b.weight = 0
	return nil
}

// Undone looks whether all burners are there, with the weight and the quota that
// they were given.
func (f *contendInjection) Undone(context.Context, fault.Dose) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, b := range f.burners {
		if why := cmp.Or(b.t.Helper.Idle(), f.settings.Altered(b.group, "cpu", "cpuset")); why != "" {
			return why
		}
	}
	return ""
}

package cpu

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/membership"
	"brownout/faults/internal/tenant"
	"brownout/internal/sys/proc"
)

// Tolerances of the CPU time that burners take from a node. The larger of the first two applies: percentage points of
// one CPU, or a fraction of the requested percentage.
const (
	takePoints = 3.0
	takeShare  = 0.1

	// The kernel accounts hypervisor steal late and in whole ticks, so the reported steal may be off by this fraction.
	stealShare = 0.2
)

// A contendMeter runs a busy loop in each node's cgroup and measures the CPU time that it loses. None of the loss may
// come from throttling.
//
// With cpu.contend the other nodes compete by weight, too, so the meter compares the node's usage with that of the
// run's cgroup without its nodes.
type contendMeter struct {
	b     *Bench
	nodes []*cluster.Node
	// true for cpu.contend: compare the node's usage with the burners'
	ratio bool
	// returns the percentage of each CPU that the burners should take, given the node's CPU count
	expect func(fault.Dose, *cluster.Node, int) (float64, error)

	cpus  map[string][]int // by node: the CPUs that the node runs on during the fault
	spins []spinSample
	taken []float64 // for each node: the CPU time that it lost, in percent
	ours  []float64 // for each node: the burners' usage of each of its CPUs, in percent
	base  float64   // percent of a CPU that a busy loop got at baseline, plus hypervisor steal
	since []counted
	waits []SchedWait

	earlier     int          // number of load cgroups that other faults had created at baseline
	idle        []float64    // for each node: the result of nonNodeCPUTime at baseline, as a percentage of one CPU
	watched     []otherUsage // the usage at the start of Undone's current window
	verdict     string       // Undone's result for the previous window
	called      time.Time    // when Undone was last called
	confinement membership.Confinement
	pinned      map[string]int // by node: number of other faults that had pinned it at baseline
}

// A SchedWait is the cumulative run-queue wait of a node's threads at one time.
type SchedWait struct {
	When time.Time
	Wait time.Duration
}

func meterSteal(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	if _, err := stealOf(d); err != nil {
		return nil, err
	}
	return newContendMeter(b, site, d, false,
		func(d fault.Dose, _ *cluster.Node, _ int) (float64, error) { return d.Float("percent"), nil })
}

// stealPeriod returns the quota period of a cpu.steal dose, or 0 if the dose is invalid.
func stealPeriod(d fault.Dose) time.Duration {
	w, err := stealOf(d)
	if err != nil {
		return 0
	}
	_, period := w.quota(1)
	return period
}

// roundToPeriods rounds d down to whole periods, but at least one, because the CPU share in a partial period is not
// representative. It returns d if period is not positive.
func whole(d, period time.Duration) time.Duration {
	if period <= 0 {
		return d
	}
	return max(d/period, 1) * period
}

func meterContend(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	return newContendMeter(b, site, d, true, func(d fault.Dose, n *cluster.Node, cpus int) (float64, error) {
		w, err := contentionOf(d)
		if err != nil {
			return 0, err
		}
		own, err := n.Group().CPUShares()
		// With fewer burners than CPUs, some CPUs stay free, and the node uses those.
		reach := min(float64(w.threads)/float64(cpus), 1)
		return reach * 100 * float64(w.shares) / float64(w.shares+own), err
	})
}

func newContendMeter(
	b *Bench, site fault.Site, d fault.Dose, ratio bool, expect func(fault.Dose, *cluster.Node, int) (float64, error),
) (fault.Meter, error) {
	nodes, err := b.Nodes(site.Nodes)
	if err != nil {
		return nil, err
	}
	at, err := b.places(site.Nodes, d.String("cpus"))
	if err != nil {
		return nil, err
	}
	m := &contendMeter{b: b, nodes: nodes, ratio: ratio, expect: expect, cpus: map[string][]int{}}
	for name, list := range at {
		if m.cpus[name], err = tenant.ParseCPUs(list); err != nil {
			return nil, err
		}
	}
	return m, nil
}

const (
	baseSpin   = 150 * time.Millisecond // length of the busy loop at baseline and after the heal
	takeLength = 1500 * time.Millisecond

	// weightSettleTime lets the kernel's load averages settle, which have a half-life of 32 ms. Until they have, a new
	// process gets a different CPU share than its weight implies.
	weighSettle = 500 * time.Millisecond
)

func (m *contendMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	m.pinned = map[string]int{}
	for _, n := range m.nodes {
		m.pinned[n.Name()] = m.b.pins.Asks(n.Name())
	}
	m.earlier = tenant.LoadGroupsAt(m.b.Bench).Count()
	was, err := m.shares()
	if err != nil {
		return fault.Reading{}, err
	}
	look, err := spin(ctx, m.b.Exe, m.nodes[0], 1, baseSpin, nil, 0)
	if err != nil {
		return fault.Reading{}, err
	}
	now, err := m.shares()
	if err != nil {
		return fault.Reading{}, err
	}
	m.base = look.percent + look.stolen
	m.idle = make([]float64, len(m.nodes))
	for i := range m.nodes {
		m.idle[i] = now[i].since(was[i])
	}
	return fault.Reading{Values: map[string]any{"percent": fault.Round1(m.base)}}, nil
}

func percentOf(used, of time.Duration) float64 { return 100 * float64(used) / float64(max(of, 1)) }

// WaitOf returns the cumulative run-queue wait of a node's processes.
func WaitOf(n *cluster.Node) (SchedWait, error) {
	pids, err := n.Pids()
	w := SchedWait{When: time.Now()}
	for _, pid := range pids {
		s, err := proc.ReadSchedStats(pid)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return w, err
		}
		w.Wait += s.Wait
	}
	return w, err
}

// A nonNodeUsage is the cumulative CPU time of the run's cgroup outside its nodes, at one time.
type otherUsage struct {
	when time.Time
	used time.Duration
}

// percentSince returns the CPU usage since an earlier sample, in percent of one CPU.
func (s otherUsage) since(then otherUsage) float64 {
	return percentOf(s.used-then.used, s.when.Sub(then.when))
}

// sampleNonNodeUsage returns the current nonNodeCPUTime for each of the meter's nodes.
func (m *contendMeter) shares() ([]otherUsage, error) {
	out := make([]otherUsage, len(m.nodes))
	for i, n := range m.nodes {
		used, err := m.others(n)
		if err != nil {
			return nil, err
		}
		out[i] = otherUsage{time.Now(), used}
	}
	return out, nil
}

// nonNodeCPUTime returns the CPU time of the run's cgroup outside its nodes. It excludes load that earlier faults
// started, load that is not CPU load, and load on CPUs that n does not use.
func (m *contendMeter) others(n *cluster.Node) (time.Duration, error) {
	sum, err := m.b.Cluster.Group().CPUUsage()
	sum -= tenant.LoadGroupsAt(m.b.Bench).Used(m.cpus[n.Name()], m.earlier)
	for _, o := range m.b.Cluster.Boxes() {
		used, e := o.Group().CPUUsage()
		sum -= used
		err = cmp.Or(err, e)
	}
	return sum, err
}

func (m *contendMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	if m.spins == nil {
		length := takeLength
		if at, ok := ctx.Deadline(); ok {
			length = min(length, time.Until(at)*3/4/time.Duration(len(m.nodes)))
		}
		settle := time.Duration(0)
		if m.ratio {
			settle = min(weighSettle, length/2)
			length -= settle
		} else {
			length = whole(length, stealPeriod(d))
		}
		m.since = nil
		m.waits = nil
		for _, n := range m.nodes {
			before, err := count(n)
			if err != nil {
				return fault.Reading{}, fault.Answer{}, err
			}
			cpus := len(m.cpus[n.Name()])
			look, err := spin(ctx, m.b.Exe, n, cpus, length, func() (time.Duration, error) { return m.others(n) }, settle)
			if err != nil {
				m.spins = nil
				m.taken = nil
				m.ours = nil
				if ctx.Err() != nil {
					return fault.TooShort(2*time.Duration(len(m.nodes))*max(takeLength, length),
						"the probe did not finish")
				}
				return fault.Reading{}, fault.Answer{}, err
			}
			wait, err := WaitOf(n)
			if err != nil {
				return fault.Reading{}, fault.Answer{}, err
			}
			taken := 100 - look.stolen - look.percent/float64(cpus)
			if m.ratio {
				taken = percentOf(look.beside, look.beside+look.usage)
			}
			m.taken = append(m.taken, taken)
			// Subtract the run's baseline usage outside its nodes, which does not come from the burners.
			burnt := percentOf(look.beside, look.wall) - m.idle[len(m.ours)]
			m.ours = append(m.ours, burnt/float64(cpus))
			m.spins = append(m.spins, look)
			m.since = append(m.since, before)
			m.waits = append(m.waits, wait)
		}
	}
	<-ctx.Done()
	var got, want, waited, missing, stolen float64
	var throttled uint64
	var bad []string
	for i, n := range m.nodes {
		stolen = max(stolen, m.spins[i].stolen)
		cpus := len(m.cpus[n.Name()])
		asked, err := m.expect(d, n, cpus)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		taken := m.taken[i]
		c, err := count(n)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		wait, err := WaitOf(n)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		waited += 100 * float64(wait.Wait-m.waits[i].Wait) / float64(max(wait.When.Sub(m.waits[i].When), 1)) / float64(len(m.nodes))
		if own := 100 * n.Limits().CPUs; own == 0 {
			throttled += c.throttled - m.since[i].throttled
		} else if m.ratio { // the burners also get the CPU time that the node's own limit leaves unused
			asked = max(asked, 100-own/float64(cpus))
		}
		had := taken
		if !m.ratio { // for cpu.steal, report the burners' usage, because the node's loss includes host noise
			had = m.ours[i]
			missing += taken / float64(len(m.nodes))
		}
		got, want = got+had/float64(len(m.nodes)), want+asked/float64(len(m.nodes))
		tol := max(takePoints, takeShare*asked) + stealShare*m.spins[i].stolen
		off := taken - asked
		// a larger loss is accepted: other nodes and clients use that CPU too, and host noise is judged separately
		if !m.ratio {
			off = min(off, 0)
		}
		if math.Abs(off) > tol {
			bad = append(bad, fmt.Sprintf("%s: a busy loop lost %.1f%% of a CPU (requested %.4g%%, tolerance %.1f)",
				n.Name(), taken, asked, tol))
		} else if !m.ratio && math.Abs(m.ours[i]-asked) > tol {
			bad = append(bad, fmt.Sprintf("%s: other processes on the host took the CPU time: "+
				"the burners used %.1f%% of a CPU", n.Name(), m.ours[i]))
		}
	}
	if throttled > 0 {
		bad = append(bad, fmt.Sprintf("%d periods were throttled, which indicates a quota", throttled))
	}
	values := fault.Reading{Values: map[string]any{
		"percent": fault.Round1(got), "asked_percent": fault.Round1(want), "node_wait_percent": fault.Round1(max(waited, 0)), "throttled_periods": int64(throttled), "n": len(m.spins),
	}}
	if !m.ratio {
		values.Values["missing_percent"] = fault.Round1(missing)
	}
	why := fmt.Sprintf("%.1f%% of a CPU taken (requested %.4g%%); a busy loop got %.1f%% at baseline; "+
		"the node's run-queue wait was %.1f%%", got, want, m.base, max(waited, 0))
	if !m.ratio {
		why += fmt.Sprintf("; the busy loop lost %.1f%%", missing)
	}
	if stolen >= 1 {
		why += fmt.Sprintf("; hypervisor steal was another %.0f%%", stolen)
	}
	if bad != nil {
		// Discard the samples, so that the next call measures again.
		m.spins = nil
		m.taken = nil
		m.ours = nil
	}
	return fault.Judge(values.Values, why, bad)
}

// Healed runs a busy loop in each node's cgroup. The loop must get about as much CPU time as at baseline, or nearly a
// whole CPU.
func (m *contendMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	values := fault.Reading{Values: map[string]any{}}
	for _, n := range m.nodes {
		look, err := spin(ctx, m.b.Exe, n, 1, baseSpin, nil, 0)
		if err != nil {
			return values, fault.Answer{}, err
		}
		got := look.percent + look.stolen
		values.Values["percent"] = fault.Round1(got)
		if least := min(m.base, 100, cmp.Or(100*n.Limits().CPUs, 100)) * 0.9; got < least {
			return fault.No(values.Values, "%s: a busy loop got only %.1f%% of a CPU (baseline %.1f%%)", n.Name(), got,
				m.base)
		}
		cpus, err := AllowedCPUs(n)
		if err == nil && cpus != tenant.FormatCPUs(n.CPUs()) && !m.b.pins.Still(n.Name(), m.pinned[n.Name()]) {
			return fault.No(values.Values, "%s is still pinned to CPUs %s", n.Name(), cpus)
		}
	}
	return fault.Yes(values.Values, "a busy loop got %v%% of a CPU (baseline %.1f%%)", values.Values["percent"], m.base)
}

func (m *contendMeter) Close() error { return nil }

// A usageWindow is the window over which [quotaMeter.exceedsFreezerQuota] measures a node's CPU usage.
type draw struct {
	from, called time.Time
	used         time.Duration
	why          string // the result for the previous window; "" if the node kept to its quota
}

const (
	takeLook = 250 * time.Millisecond // Undone averages the burners' usage over this time, several of their periods
)

// Undone returns a reason if the nodes have left the burners' CPUs, if their weights have changed, or if the run's CPU
// usage outside its nodes has fallen below a quarter of the requested percentage.
func (m *contendMeter) Undone(_ context.Context, d fault.Dose) string {
	if why := m.confinement.Lost(m.nodes, "cpu", "cpuset"); why != "" {
		return why
	}
	now, err := m.shares()
	if err != nil {
		return ""
	}
	look := takeLook
	if m.ratio { // a process that has just become busy gets more than its share for a while
		look += weighSettle
	}
	was := m.watched
	called := m.called
	m.called = now[0].when
	switch {
	case was == nil || m.called.Sub(called) > fault.WatchGap: // a gap between calls means that the fault was inactive
		m.watched = now
		m.verdict = ""
		return ""
	case m.called.Sub(was[0].when) < look:
		return m.verdict
	}
	m.watched = now
	m.verdict = ""
	for i, n := range m.nodes {
		cpus := len(m.cpus[n.Name()])
		asked, err := m.expect(d, n, cpus)
		if err != nil {
			return ""
		}
		if used := (now[i].since(was[i]) - m.idle[i]) / float64(cpus); used < asked/4 {
			m.verdict = fmt.Sprintf("%s: the burners used %.1f%% of a CPU (requested %.4g%%)", n.Name(), max(used, 0),
				asked)
		}
	}
	return m.verdict
}

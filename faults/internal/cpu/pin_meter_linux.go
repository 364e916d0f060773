package cpu

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/membership"
	"brownout/faults/internal/tenant"
	"brownout/internal/sys/proc"
)

// A pinMeter verifies cpu.pin by sampling which CPUs threads run on. It samples the node's own threads, and one busy
// probe thread per CPU that it starts in the node's cgroup.
type pinMeter struct {
	b     *Bench
	nodes []*cluster.Node

	confinement membership.CgroupWatcher // used by Undone to detect processes that left the cgroup
}

func newPinMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	if _, err := parseUsableCPUs(d.String("cpus")); err != nil {
		return nil, err
	}
	nodes, err := b.Nodes(site.Nodes)
	return &pinMeter{b: b, nodes: nodes}, err
}

// A pinSample records on which CPUs the probe's threads and the node's threads were seen running.
type pinSample struct {
	probeCPUs, nodeCPUs map[int]int // map each CPU to the number of times that a running thread was seen on it
	percent             float64     // the CPU usage of the whole cgroup, in percent of one CPU
}

const (
	pinProbeDuration  = 300 * time.Millisecond
	pinSampleInterval = 2 * time.Millisecond
)

// sampleCPUs starts one busy thread per usable CPU in the node's cgroup. For the duration length, it then samples on
// which CPUs threads run.
func (m *pinMeter) sampleCPUs(ctx context.Context, n *cluster.Node, length time.Duration) (pinSample, error) {
	sample := pinSample{probeCPUs: map[int]int{}, nodeCPUs: map[int]int{}}
	g := n.Group()
	nodePids, err := n.Pids()
	if err != nil {
		return sample, err
	}
	t, err := tenant.StartLoadProcess(m.b.Bench, g, tenant.Load{BusyThreads: NumUsableCPUs()}, nil)
	if err != nil {
		return sample, err
	}
	defer t.End()
	if err := copyNodeAffinity(t.Pid(), n); err != nil {
		return sample, err
	}
	if err := t.Begin(); err != nil {
		return sample, err
	}
	fault.Sleep(ctx, 10*time.Millisecond) // give the scheduler time to move the threads to their CPUs
	begun := time.Now()
	from := time.Duration(0)
	if from, err = g.CPUUsage(); err != nil {
		return sample, err
	}
	for time.Since(begun) < length && fault.Sleep(ctx, pinSampleInterval) {
		if err := countRunningThreads([]int{t.Pid()}, sample.probeCPUs); err != nil {
			return sample, err
		}
		if err := countRunningThreads(nodePids, sample.nodeCPUs); err != nil {
			return sample, err
		}
	}
	to, err := g.CPUUsage()
	sample.percent = 100 * float64(to-from) / float64(time.Since(begun))
	return sample, err
}

// countRunningThreads increments countByCPU for the CPU of each running thread of the processes.
func countRunningThreads(pids []int, countByCPU map[int]int) error {
	for _, pid := range pids {
		tids, err := proc.Threads(pid)
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		for _, tid := range tids {
			st, err := proc.ReadStat(tid)
			if err == nil && st.State == 'R' && st.CPU >= 0 {
				countByCPU[st.CPU]++
			}
		}
	}
	return nil
}

// AllowedCPUs returns the CPU affinity of a node's first thread. It considers only children of the node's init, since
// probes and load processes may be in the same cgroup.
func AllowedCPUs(n *cluster.Node) (string, error) {
	pids, err := n.Pids()
	for _, pid := range pids {
		if st, err := proc.ReadStat(pid); err != nil || st.PPID != n.InitPid() {
			continue
		}
		cpus, err := proc.Affinity(pid)
		return tenant.FormatCPUs(cpus), err
	}
	return "", errors.Join(err, fmt.Errorf("%s has no process", n.Name()))
}

// copyNodeAffinity gives a probe process the CPU affinity of the node. Joining the node's cgroup is not enough, since
// the node may be pinned by affinity.
func copyNodeAffinity(pid int, n *cluster.Node) error {
	list, err := AllowedCPUs(n)
	if err != nil {
		return err
	}
	cpus, err := tenant.ParseCPUs(list)
	if err != nil {
		return err
	}
	return proc.PinToCPUs(pid, cpus)
}

func (m *pinMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	l, err := m.sampleCPUs(ctx, m.nodes[0], pinProbeDuration/3)
	cpus := tenant.FormatCPUs(slices.Sorted(maps.Keys(l.probeCPUs)))
	return fault.Reading{Values: map[string]any{"cpus": cpus, "percent": fault.Round1(l.percent)}}, err
}

func (m *pinMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	want, err := parseUsableCPUs(d.String("cpus"))
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	length := pinProbeDuration
	if at, ok := ctx.Deadline(); ok {
		length = min(length, time.Until(at)*2/3/time.Duration(len(m.nodes)))
	}
	values := map[string]any{}
	var deviations []string
	var seen []int
	n := 0
	for _, node := range m.nodes {
		l, err := m.sampleCPUs(ctx, node, length)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		for _, on := range []map[int]int{l.probeCPUs, l.nodeCPUs} {
			for c, times := range on {
				seen = append(seen, c)
				n += times
				if !slices.Contains(want, c) {
					deviations = append(deviations,
						fmt.Sprintf("%s: threads ran on CPU %d in %d samples", node.Name(), c, times))
				}
			}
		}
		if maxPercent := 100*float64(len(want)) + 5; l.percent > maxPercent {
			deviations = append(deviations,
				fmt.Sprintf("%s: its cgroup used %.1f%% of a CPU, more than %d CPUs provide", node.Name(),
					l.percent, len(want)))
		}
		// On a busy host, the scheduler may keep all threads on the requested CPUs without any pin.
		if why := m.unpinnedReason(node, want); why != "" {
			deviations = append(deviations, why)
		}
		if len(l.probeCPUs) == 0 {
			deviations = append(deviations, node.Name()+": the probe's threads never ran")
		}
		values["percent"] = fault.Round1(l.percent)
	}
	slices.Sort(seen)
	values["cpus"] = tenant.FormatCPUs(slices.Compact(seen))
	values["n"] = n
	why := fmt.Sprintf("threads ran on CPUs %s (requested %s); n=%d, CPU usage %v%%", values["cpus"],
		tenant.FormatCPUs(want), n, values["percent"])
	return fault.AnswerFromDeviations(values, why, deviations)
}

// Healed checks that threads run on all of each node's CPUs again.
func (m *pinMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	values := map[string]any{}
	for _, node := range m.nodes {
		all := node.CPUs()
		l, err := m.sampleCPUs(ctx, node, pinProbeDuration/3)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		values["cpus"] = tenant.FormatCPUs(slices.Sorted(maps.Keys(l.probeCPUs)))
		if values["cpus"] != tenant.FormatCPUs(all) {
			return fault.AnswerNo(values, "%s: the probe's threads ran only on CPUs %s", node.Name(), values["cpus"])
		}
		if cpus, err := AllowedCPUs(node); err != nil || cpus != tenant.FormatCPUs(all) {
			return fault.AnswerNo(values, "%s is still pinned to CPUs %s (%v)", node.Name(), cpus, err)
		}
	}
	return fault.AnswerYes(values, "the probe's threads ran on CPUs %s", values["cpus"])
}

func (m *pinMeter) Close() error { return nil }

// Undone returns a reason if a node's process has left its cgroup, or may run outside the requested CPUs.
func (m *pinMeter) Undone(_ context.Context, d fault.Dose) string {
	want, err := parseUsableCPUs(d.String("cpus"))
	if err != nil {
		return ""
	}
	if why := m.confinement.Members.DescribeEscape(m.nodes, "cpuset"); why != "" {
		return why
	}
	for _, n := range m.nodes {
		if why := m.unpinnedReason(n, want); why != "" {
			return why
		}
	}
	return ""
}

// unpinnedReason returns a reason if the kernel lets a thread of the node run outside the wanted CPUs, and no other
// fault that pins the node explains that.
func (m *pinMeter) unpinnedReason(n *cluster.Node, want []int) string {
	if list := tenant.UnexpectedAffinity(n, want); list != "" && m.b.pins.HasAtMostOneFault(n.Name()) {
		return fmt.Sprintf("%s may run on CPUs %s", n.Name(), list)
	}
	return ""
}

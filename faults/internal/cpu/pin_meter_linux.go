package cpu

import (
	"context"
	"errors"
	"fmt"
	"os"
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

const (
	pinProbeDuration  = 300 * time.Millisecond
	pinSampleInterval = 2 * time.Millisecond
)

// sampleCPUs starts one busy thread per usable CPU in the node's cgroup. For the duration length, it then samples on
// which CPUs threads run.
func (m *pinMeter) sampleCPUs(ctx context.Context, n *cluster.Node, length time.Duration) (pinSample, error) {
	sample := pinSample{Node: n.Name(), ProbeCPUs: map[int]int{}, NodeCPUs: map[int]int{}}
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
		if err := countRunningThreads([]int{t.Pid()}, sample.ProbeCPUs); err != nil {
			return sample, err
		}
		if err := countRunningThreads(nodePids, sample.NodeCPUs); err != nil {
			return sample, err
		}
	}
	to, err := g.CPUUsage()
	sample.Percent = 100 * float64(to-from) / float64(time.Since(begun))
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
	return fault.Reading{Values: map[string]any{"cpus": l.probeCPUList(), "percent": fault.Round1(l.Percent)}}, err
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

	samples := pinSamples{RequestedCPUs: want}
	for _, n := range m.nodes {
		s, err := m.sampleCPUs(ctx, n, length)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		s.UnpinnedReason = m.unpinnedReason(n, want)
		samples.Nodes = append(samples.Nodes, s)
	}
	return fault.Judge(judgePin, samples, d)
}

// Healed probes one node after another, until one of them does not confirm the heal.
func (m *pinMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	var samples []pinHealSample
	for _, n := range m.nodes {
		probe, err := m.sampleCPUs(ctx, n, pinProbeDuration/3)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}

		s := pinHealSample{Node: n.Name(), UsualCPUs: tenant.FormatCPUs(n.CPUs()), ProbeCPUs: probe.probeCPUList()}
		if s.Affinity, err = AllowedCPUs(n); err != nil {
			s.AffinityError = err.Error()
		}

		samples = append(samples, s)
		if _, answer, _ := judgePinHeal(samples); !answer.Yes {
			break
		}
	}
	return fault.JudgeHeal(judgePinHeal, samples)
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

package cpu

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/membership"
	"brownout/faults/internal/tenant"
	"brownout/internal/sys/proc"
)

// A pinMeter verifies cpu.pin by reading on which CPUs the node's threads may run, and on which they have run.
type pinMeter struct {
	b     *Bench
	nodes []*cluster.Node

	confinement membership.CgroupWatcher // used by Undone to detect processes that left the cgroup
	escapeCheck pacedCheck
}

func newPinMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	if _, err := parseUsableCPUs(d.String("cpus")); err != nil {
		return nil, err
	}
	nodes, err := b.Nodes(site.Nodes)
	return &pinMeter{b: b, nodes: nodes}, err
}

// pinSampleDuration is how long the node's threads get to run before their CPUs are read.
const pinSampleDuration = 300 * time.Millisecond

// samplePin reports where a node's threads run.
func (m *pinMeter) samplePin(ctx context.Context, n *cluster.Node, want []int) (pinSample, error) {
	s := pinSample{Node: n.Name(), ThreadsByCPU: map[int]int{}, UnpinnedReason: m.unpinnedReason(n, want)}
	if _, err := AllowedCPUs(n); err != nil { // a node without a process would seem idle
		return s, err
	}
	if !m.b.Played {
		stop, err := startBusyLoop(m.b.Exe, n, NumUsableCPUs())
		if err != nil {
			return s, err
		}
		defer stop()
	}

	before := readThreadRunTimes(n)
	activity, err := watchActivity(ctx, n, limitToHalfOfDeadline(ctx, pinSampleDuration))
	// The kernel accounts CPU time in ticks, which would inflate the usage of a shorter time.
	s.Percent = percentOf(activity.Usage, max(activity.Elapsed, counterInterval))

	for tid, runTime := range readThreadRunTimes(n) {
		if runTime == before[tid] {
			continue // a thread that has slept since the injection still reports its old CPU
		}
		if st, err := proc.ReadStat(tid); err == nil && st.CPU >= 0 && !fault.HasEnded(ctx) {
			s.ThreadsByCPU[st.CPU]++
		}
	}
	return s, err
}

// readThreadRunTimes returns the CPU time of each thread in a node's cgroup. It skips threads that exit meanwhile.
func readThreadRunTimes(n *cluster.Node) map[int]time.Duration {
	runTimes := map[int]time.Duration{}
	pids, _ := n.Pids()
	for _, pid := range pids {
		tids, _ := proc.Threads(pid)
		for _, tid := range tids {
			text, _ := proc.ReadFile(fmt.Sprintf("/proc/%d/task/%d/schedstat", pid, tid))
			if st, err := proc.ParseSchedStat(text); err == nil {
				runTimes[tid] = st.Run
			}
		}
	}
	return runTimes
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

func (m *pinMeter) Baseline(context.Context) (fault.Reading, error) {
	cpus, err := AllowedCPUs(m.nodes[0])
	return fault.Reading{Values: map[string]any{"cpus": cpus}}, err
}

func (m *pinMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	want, err := parseUsableCPUs(d.String("cpus"))
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	if ctx.Err() != nil { // the fault may be healed by now
		return fault.AnswerTooShort(2*pinSampleDuration, "the node's threads were not read")
	}

	nodes, err := sampleNodes(m.nodes, func(_ int, n *cluster.Node) (pinSample, error) {
		return m.samplePin(ctx, n, want)
	})
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	return fault.Judge(judgePin, pinSamples{want, nodes}, d)
}

func (m *pinMeter) Healed(context.Context) (fault.Reading, fault.Answer, error) {
	var samples []pinHealSample
	for _, n := range m.nodes {
		affinity, err := AllowedCPUs(n)
		s := pinHealSample{Node: n.Name(), UsualCPUs: tenant.FormatCPUs(n.CPUs()), Affinity: affinity}
		if err != nil {
			s.AffinityError = err.Error()
		}
		samples = append(samples, s)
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
	return m.escapeCheck.run(func() string {
		why := m.confinement.Members.DescribeEscape(m.nodes, "cpuset")
		for _, n := range m.nodes {
			why = cmp.Or(why, m.unpinnedReason(n, want))
		}
		return why
	})
}

// unpinnedReason returns a reason if the kernel lets a thread of the node run outside the wanted CPUs, and no other
// fault that pins the node explains that.
func (m *pinMeter) unpinnedReason(n *cluster.Node, want []int) string {
	if list := tenant.UnexpectedAffinity(n, want); list != "" && m.b.pins.HasAtMostOneFault(n.Name()) {
		return fmt.Sprintf("%s may run on CPUs %s", n.Name(), list)
	}
	return ""
}

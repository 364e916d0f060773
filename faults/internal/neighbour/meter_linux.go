package neighbour

import (
	"context"
	"errors"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/cpu"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/liveness"
	"brownout/internal/clock"
	"brownout/internal/sys/proc"
)

// A neighbourMeter reads a neighbour's resource usage from the counters of the kernel and the switch. It does not rely
// on reports from the load processes.
type neighbourMeter struct {
	b         *Bench
	nodeNames []string

	liveness.Monitors
	startUsage *resourceUsage
	startWaits []cpu.SchedWait // the nodes' run-queue waits when the measurement began
}

// A resourceUsage is the neighbour's cumulative resource usage at one time.
type resourceUsage struct {
	when        time.Time
	cpuTime     time.Duration
	diskBytes   int64
	netBytes    int64 // the bytes sent to the nodes, as counted by the switch
	memoryBytes int64
}

func newNeighbourMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	_, err := loadRequestOf(d)
	return &neighbourMeter{b: b, nodeNames: site.Nodes}, err
}

func (m *neighbourMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	nodes, err := m.b.Nodes(m.nodeNames)
	if err != nil {
		return fault.Reading{}, err
	}
	before, err := readRunQueueWaits(nodes)
	if err != nil {
		return fault.Reading{}, err
	}
	m.Signal = liveness.ThreadSignal
	if err := m.Start(ctx, m.b.Bench, m.nodeNames, liveness.CoarseSampleInterval,
		liveness.MaxHealthyGap); err != nil {
		return fault.Reading{}, err
	}
	after, err := readRunQueueWaits(nodes)
	if err != nil {
		return fault.Reading{}, err
	}
	return fault.Reading{Values: map[string]any{"node_wait_percent": fault.Round1(meanWaitPercent(before, after))}}, nil
}

func readRunQueueWaits(nodes []*cluster.Node) (waits []cpu.SchedWait, err error) {
	waits = make([]cpu.SchedWait, len(nodes))
	for i := 0; i < len(nodes) && err == nil; i++ {
		waits[i], err = cpu.ReadSchedWait(nodes[i])
	}
	return waits, err
}

// meanWaitPercent returns the nodes' mean run-queue wait between two samples, in percent of the elapsed time.
func meanWaitPercent(from, to []cpu.SchedWait) (mean float64) {
	for i := range from {
		mean += to[i].PercentSince(from[i]) / float64(len(from))
	}
	return max(mean, 0)
}

// readUsage reads the counters of the active neighbour. It returns nil if there is none.
func (m *neighbourMeter) readUsage() (*resourceUsage, error) {
	n := m.b.active.find(m.Nodes)
	if n == nil {
		return nil, nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	a := &resourceUsage{when: time.Now()}
	var err error
	if n.cpuGroup != nil {
		if a.cpuTime, err = n.cpuGroup.CPUUsage(); err != nil {
			return nil, err
		}
	}
	if n.memoryGroup != nil {
		if mem, err := n.memoryGroup.Memory(); err == nil {
			a.memoryBytes = mem.Anon
		}
	}
	if n.diskLoad != nil {
		io, err := proc.ReadIO(n.diskLoad.Pid())
		if err != nil {
			return nil, err
		}
		a.diskBytes = int64(io.WriteBytes)
	}
	if n.switchPort > 0 {
		for _, node := range m.Nodes {
			c, err := m.b.Cluster.Switch().Counters(n.switchPort, node.Index())
			if err != nil {
				return nil, err
			}
			a.netBytes += int64(c.Bytes)
		}
	}
	return a, nil
}

// neighbourStartupTime is how long the load processes get to start before the first sample.
const neighbourStartupTime = 100 * time.Millisecond

func (m *neighbourMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	_, err := loadRequestOf(d)
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	if m.startUsage == nil {
		clock.Sleep(ctx, neighbourStartupTime)
		if m.startUsage, err = m.readUsage(); err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		if m.startWaits, err = readRunQueueWaits(m.Nodes); err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
	}

	<-ctx.Done()
	last, err := m.readUsage()
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	switch {
	case m.startUsage == nil:
		return fault.AnswerNo(map[string]any{}, "the neighbour is not running")
	case last == nil: // the host was so busy that the fault was healed before this sample
		return fault.Reading{}, fault.Answer{}, errors.New("too late to measure: the neighbour's processes have exited")
	}
	now, err := readRunQueueWaits(m.Nodes)
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}

	samples := usageSamples{
		Elapsed:         last.when.Sub(m.startUsage.when),
		CPUTime:         last.cpuTime - m.startUsage.cpuTime,
		MemoryBytes:     last.memoryBytes,
		DiskBytes:       last.diskBytes - m.startUsage.diskBytes,
		NetBytes:        last.netBytes - m.startUsage.netBytes,
		Nodes:           len(m.Nodes),
		NodeWaitPercent: meanWaitPercent(m.startWaits, now),
	}
	return fault.Judge(judgeUsage, samples, d)
}

func (m *neighbourMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	if m.b.active.find(m.Nodes) != nil {
		return fault.AnswerNo(map[string]any{}, "the neighbour's processes are still running")
	}
	return m.CheckAlive(ctx, liveness.MaxHealthyGap)
}

func (m *neighbourMeter) Close() error { m.Stop(); return nil }

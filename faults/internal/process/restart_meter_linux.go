package process

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/liveness"
	"brownout/internal/clock"
	"brownout/internal/faultfs"
	"brownout/internal/sys/proc"
)

// The names of marker files in a node's data directory. One file is created before the fault, and the other right after
// the fault begins. The files that survive show which data the node was restarted with.
const (
	markerBeforeFault = faultfs.ProbeFilePrefix + "-before"
	markerAfterCopy   = faultfs.ProbeFilePrefix + "-after"
)

// A restartMeter is a [KillMeter] that also checks which data the nodes were restarted with.
type restartMeter struct {
	*KillMeter
	dataMode          string
	wroteSecondMarker bool
}

func newRestartMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	m, err := NewKillMeter(b, site, fault.Dose{"restart_ns": d.Float("down_ns")})
	if err != nil {
		return nil, err
	}
	return &restartMeter{KillMeter: m.(*KillMeter), dataMode: d.String("data")}, nil
}

func (m *restartMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	r, err := m.KillMeter.Baseline(ctx)
	if err == nil {
		err = m.writeMarker(markerBeforeFault)
	}
	return r, err
}

func (m *restartMeter) writeMarker(name string) error {
	for _, n := range m.Nodes {
		if err := os.WriteFile(filepath.Join(n.Data(), name), nil, 0o600); err != nil {
			return fmt.Errorf("mark the data of %s: %w", n.Name(), err)
		}
	}
	return nil
}

func (m *restartMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	// The copy of the data has already been taken, so the copy lacks this marker.
	if !m.wroteSecondMarker && m.dataMode == dataOlder {
		m.wroteSecondMarker = true
		if err := m.writeMarker(markerAfterCopy); err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
	}
	r, a, err := m.KillMeter.Measure(ctx, d)
	if err != nil || !a.Yes {
		return r, a, err
	}

	s := restartSamples{Kill: innerResultOf(r, a), DataMode: m.dataMode}
	for _, n := range m.Nodes {
		node := nodeData{Name: n.Name()}
		if node.HasDataBeforeFault, err = hasMarker(n, markerBeforeFault); err != nil {
			return r, fault.Answer{}, err
		}
		if node.HasDataAfterCopy, err = hasMarker(n, markerAfterCopy); err != nil {
			return r, fault.Answer{}, err
		}
		s.Nodes = append(s.Nodes, node)
	}
	return fault.Judge(judgeRestartData, s, d)
}

func hasMarker(n *cluster.Node, name string) (bool, error) {
	_, err := os.Stat(filepath.Join(n.Data(), name))
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

func (m *restartMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	for _, n := range m.Nodes {
		for _, name := range []string{markerBeforeFault, markerAfterCopy} {
			if err := os.Remove(filepath.Join(n.Data(), name)); err != nil && !errors.Is(err, os.ErrNotExist) {
				return fault.Reading{}, fault.Answer{}, err
			}
		}
	}
	return m.KillMeter.Healed(ctx)
}

// A crashLoopMeter verifies process.crashloop by counting how often each node's main process exited. It ignores child
// processes, because they also exit without a crash, and many of them exit in one crash.
type crashLoopMeter struct {
	bench     *Bench
	nodeNames []string
	interval  time.Duration // the longest time between two crashes

	liveness.Monitors
	cancel context.CancelFunc
	wg     sync.WaitGroup
	start  time.Time

	mu      sync.Mutex
	crashes []*crashRecord // the record of each node
}

// A crashRecord counts the exits of one node's main process.
type crashRecord struct {
	node        *cluster.Node
	mainProcess *proc.Pidfd // the node's main process at the latest poll; nil if it had none
	startCount  int         // how often the node had been started when mainProcess was last opened
	lastPoll    time.Time
	crashedNode
}

func newCrashLoopMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	m := &crashLoopMeter{bench: b, nodeNames: site.Nodes, interval: d.Interval().Max()}
	m.Signal = liveness.PortSignal
	return m, nil
}

const crashPollInterval = 5 * time.Millisecond

func (m *crashLoopMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	interval := m.bench.Cluster.SampleInterval(liveness.DefaultSampleInterval)
	if err := m.Start(ctx, m.bench.Bench, m.nodeNames, interval, 10*liveness.DefaultSampleInterval); err != nil {
		return fault.Reading{}, err
	}
	for _, n := range m.Nodes {
		m.crashes = append(m.crashes, &crashRecord{node: n, crashedNode: crashedNode{Name: n.Name()}})
	}
	m.poll()
	for _, c := range m.crashes {
		if c.mainProcess == nil {
			return fault.Reading{}, fmt.Errorf("%s has no process", c.node.Name())
		}
	}
	own, cancel := context.WithCancel(context.WithoutCancel(ctx))
	m.cancel = cancel
	m.start = time.Now()
	m.wg.Go(func() {
		for clock.Sleep(own, m.bench.Cluster.SampleInterval(crashPollInterval)) {
			m.poll()
		}
	})
	return fault.Reading{Values: map[string]any{"n": len(m.crashes)}}, nil
}

// poll counts main processes that have exited, opens their replacements, and returns the total number of exits so far.
func (m *crashLoopMeter) poll() (ended int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, c := range m.crashes {
		now := time.Now()
		if c.mainProcess == nil && !c.FirstExit.IsZero() {
			c.TimeWithoutProcess += now.Sub(c.lastPoll)
		}
		c.lastPoll = now
		if c.mainProcess != nil && c.mainProcess.HasExited() {
			c.Exits++
			c.LastExit = time.Now()
			if c.FirstExit.IsZero() {
				c.FirstExit = c.LastExit
			}
			c.mainProcess.Close()
			c.mainProcess = nil
		}
		ended += c.Exits
		if life := c.node.Lives(); c.mainProcess == nil && life != c.startCount {
			c.mainProcess = openMainProcess(c.node)
			if c.mainProcess != nil {
				c.startCount = life
			}
		}
	}
	return ended
}

// openMainProcess opens the oldest child of the sandbox's init in the node's cgroup. It returns nil if there is none.
func openMainProcess(n *cluster.Node) *proc.Pidfd {
	var first proc.Stat
	pids, _ := n.Pids() // may fail while the node is being killed
	for _, pid := range pids {
		st, err := proc.ReadStat(pid)
		if err == nil && st.PPID == n.InitPid() && (first.PID == 0 || st.Start < first.Start) {
			first = st
		}
	}
	if first.PID == 0 {
		return nil
	}
	fd, _ := proc.OpenPidfd(first.PID) // the process may have exited
	return fd
}

func (m *crashLoopMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	<-ctx.Done()
	m.poll()

	m.mu.Lock()
	defer m.mu.Unlock()
	s := crashLoopSamples{Seed: m.bench.Seed, From: m.start, To: time.Now()}
	for _, c := range m.crashes {
		s.Nodes = append(s.Nodes, c.crashedNode)
	}
	return fault.Judge(judgeCrashLoop, s, d)
}

func (m *crashLoopMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	before := m.poll()
	r, a, err := m.CheckAlive(ctx, liveness.MaxHealthyGap)
	if err != nil {
		return r, a, err
	}
	return fault.JudgeHeal(judgeCrashLoopHeal, crashLoopHealSamples{innerResultOf(r, a), m.poll() - before})
}

// Relapse waits until the next crash would have been due, and returns a reason if one still happens.
func (m *crashLoopMeter) Relapse(ctx context.Context) string {
	before := m.poll()
	if !clock.Sleep(ctx, min(m.interval+liveness.WatchTimeAfterHeal, fault.RecurrenceTimeout)) {
		return ""
	}
	if more := m.poll() - before; more > 0 {
		return fmt.Sprintf("%d more crashes after the heal", more)
	}
	return ""
}

func (m *crashLoopMeter) Close() error {
	if m.cancel != nil {
		m.cancel()
		m.wg.Wait()
	}
	m.Stop()
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, c := range m.crashes {
		if c.mainProcess != nil {
			c.mainProcess.Close()
			c.mainProcess = nil
		}
	}
	return nil
}

// Shown returns when the meter saw the first crash, or false if it saw none.
func (m *crashLoopMeter) Shown() (at time.Time, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, c := range m.crashes {
		if !c.FirstExit.IsZero() && (!ok || c.FirstExit.Before(at)) {
			at = c.FirstExit
			ok = true
		}
	}
	return at, ok
}

package process

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"brownout/faults/internal/fault"
	"brownout/faults/internal/liveness"
	"brownout/internal/sys/proc"
)

// A KillMeter verifies that the nodes' processes exited and that new processes replaced them.
type KillMeter struct {
	B            *Bench
	StaysDown    bool // true if the fault has "restart: never"
	nodeNames    []string
	restartDelay time.Duration
	gracePeriod  time.Duration // time allowed for the exit after SIGTERM; 0 for other signals
	mustBeSilent bool          // true if the nodes must not reply on the network while they are down

	liveness.Monitors
	oldProcs         []*proc.Pidfd      // the processes that ran before the kill
	downtimeWatchers []*downtimeWatcher // the watcher of each node
	synProbes        []*synProbe        // the probe of each node, if mustBeSilent is set
	addressChecks    []*addressCheck    // the address check of each node
	cancel           context.CancelFunc
	wg               sync.WaitGroup
	watchStart       time.Time
	watchErr         error // why Fires could not watch all nodes
}

// NewKillMeter returns the meter of process.kill, which is a [*KillMeter].
func NewKillMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	m := &KillMeter{B: b, nodeNames: site.Nodes, restartDelay: d.Duration("restart"), StaysDown: d.StaysDown()}
	m.Signal = liveness.PortSignal
	return m, nil
}

func newTermMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	m, err := NewKillMeter(b, site, d)
	if err == nil {
		m.(*KillMeter).gracePeriod = gracePeriodOf(d)
	}
	return m, err
}

func (m *KillMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	const minGap = 10 * liveness.DefaultSampleInterval
	interval := liveness.DefaultSampleInterval
	if fault.IsFastMode(ctx) || m.B.Cluster.IsParallel() { // Such a run does not need the exact length of the outage.
		interval = minGap
	}
	m.QuickBaseline = fault.IsOnRequest(ctx)
	if err := m.Start(ctx, m.B.Bench, m.nodeNames, interval, minGap); err != nil {
		return fault.Reading{}, err
	}
	if err := m.startWatching(); err != nil {
		return fault.Reading{}, err
	}
	if fault.HasTrigger(ctx) { // The wait may be long, and Fires starts new watchers.
		m.cancel()
	}
	return fault.Reading{Values: map[string]any{"n": len(m.oldProcs)}}, nil
}

// Fires is called just before the fault is injected. It switches the meter to the nodes' current processes, because
// another fault may have killed the earlier processes since the baseline.
func (m *KillMeter) Fires() {
	if m.cancel == nil {
		return
	}
	_ = m.stopWatching()
	m.watchErr = m.startWatching()
	if m.watchErr != nil { // a process may have just exited, so try once more
		_ = m.stopWatching()
		m.watchErr = m.startWatching()
	}
}

// startWatching opens pidfds for the nodes' processes and starts to measure their downtime. For a node that is already
// down, the downtime counts from this call.
func (m *KillMeter) startWatching() error {
	watchCtx, cancel := context.WithCancel(context.Background())
	m.cancel = cancel
	for _, n := range m.Nodes {
		w := &downtimeWatcher{cluster: m.B.Cluster, node: n, startCount: n.Lives()}
		pids, err := n.Pids()
		if err != nil {
			return fmt.Errorf("list processes of %s: %w", n.Name(), err)
		}
		for _, pid := range pids {
			fd, err := proc.OpenPidfd(pid)
			if errors.Is(err, os.ErrNotExist) { // a short-lived worker has exited
				continue
			}
			if err != nil {
				return fmt.Errorf("open processes of %s: %w", n.Name(), err)
			}
			m.oldProcs = append(m.oldProcs, fd)
			w.oldProcs = append(w.oldProcs, fd)
		}
		m.downtimeWatchers = append(m.downtimeWatchers, w)
		m.addressChecks = append(m.addressChecks, &addressCheck{node: n, latest: addressSample{Old: n.IP4()}})
		m.wg.Go(func() { w.run(watchCtx) })
		if m.mustBeSilent {
			p := &synProbe{downtimeWatcher: w}
			m.synProbes = append(m.synProbes, p)
			m.wg.Go(func() { p.run(watchCtx, m.B.Cluster.ClientNetNS()) })
		}
	}
	m.watchStart = time.Now()
	return nil
}

// stopWatching stops the goroutines that startWatching started, and closes the pidfds.
func (m *KillMeter) stopWatching() error {
	m.cancel()
	m.wg.Wait() // wait first, because the goroutines use the pidfds
	var errs []error
	for _, fd := range m.oldProcs {
		errs = append(errs, fd.Close())
	}
	m.oldProcs = nil
	m.downtimeWatchers = nil
	m.synProbes = nil
	m.addressChecks = nil
	return errors.Join(errs...)
}

func (m *KillMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	<-ctx.Done()
	if m.watchErr != nil {
		return fault.Reading{}, fault.Answer{}, m.watchErr
	}

	end := time.Now()
	s := killSamples{RestartDelay: m.restartDelay, GracePeriod: m.gracePeriod, MustBeSilent: m.mustBeSilent}
	if fault.WasRemoved(ctx) && fault.MeasurementEnd(ctx).Sub(m.watchStart) < m.restartDelay {
		s.RestartDelay = 0 // the user has asked for an earlier restart
	}
	for i := range m.Nodes {
		s.Nodes = append(s.Nodes, m.sampleKilled(i, end))
	}

	for i, p := range m.synProbes {
		var err error
		s.Nodes[i].SYNsSent, s.Nodes[i].SYNsAnswered, err = p.counts()
		s.ProbeErr = cmp.Or(err, s.ProbeErr)
	}
	if d.NewAddress() && s.ProbeErr == nil {
		s.ProbeErr = fault.RunConcurrently(len(m.addressChecks), func(i int) (err error) {
			s.Nodes[i].Address, err = m.addressChecks[i].sample(m.B.Cluster)
			return err
		})
	}
	return fault.Judge(judgeKill, s, d)
}

// sampleKilled samples the processes and the port of node i, for a measurement that ended at end.
func (m *KillMeter) sampleKilled(i int, end time.Time) killedNode {
	w := m.downtimeWatchers[i]
	n := killedNode{Name: w.node.Name(), OldProcesses: len(w.oldProcs), AlivePIDs: w.oldProcs.alivePids()}
	n.Downtime, n.Restarted = w.downtime()

	exitedAt, uncertainty := w.exitTime()
	n.ShutdownTime = exitedAt.Sub(m.watchStart)
	n.DowntimeUncertainty = uncertainty

	port := m.Sample(i, m.watchStart)
	n.LongestOutage = max(end.Sub(port.LastSeen), liveness.LongestGap(port.Gaps))
	n.SincePortOpen = time.Since(port.LastSeen)
	n.RestartHasBegun = w.restartHasBegun()
	return n
}

func (m *KillMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	if m.StaysDown {
		return m.VerifyStillDown()
	}
	if m.watchErr != nil {
		return fault.Reading{}, fault.Answer{}, m.watchErr
	}

	r, a, err := m.CheckAlive(ctx, liveness.MaxHealthyGap)
	if err != nil {
		return r, a, err
	}

	s := killHealSamples{Liveness: innerResultOf(r, a)}
	for i := range m.Nodes {
		n, err := m.sampleRestarted(ctx, i)
		if err != nil {
			return r, fault.Answer{}, err
		}
		s.Nodes = append(s.Nodes, n)
	}
	return fault.JudgeHeal(judgeKillHeal, s)
}

// sampleRestarted samples node i after the heal.
func (m *KillMeter) sampleRestarted(ctx context.Context, i int) (restartedNode, error) {
	w := m.downtimeWatchers[i]
	pids, err := w.node.Pids()
	if err != nil {
		return restartedNode{}, err
	}
	n := restartedNode{Name: w.node.Name(), Processes: len(pids)}

	for _, st := range m.B.Cluster.AllStatuses(ctx) {
		if st.Node == n.Name && !st.Ready {
			n.WhyNotReady = "it reports not ready"
			if st.Err != nil {
				n.WhyNotReady = st.Err.Error()
			}
		}
	}

	n.LongestOutage = liveness.LongestGap(m.Sample(i, m.watchStart).Gaps)
	n.Downtime, _ = w.downtime()
	n.AliveOldPIDs = w.oldProcs.alivePids()
	return n, nil
}

func (m *KillMeter) Close() error {
	err := error(nil)
	if m.cancel != nil {
		err = m.stopWatching()
	}
	m.Stop()
	return err
}

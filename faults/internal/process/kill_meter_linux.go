package process

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"brownout/faults/internal/fault"
	"brownout/faults/internal/liveness"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/stats"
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
	oldProcNodes     []string           // the node's name for each entry of oldProcs
	downtimeWatchers []*downtimeWatcher // the watcher of each node
	synProbes        []*synProbe        // the probe of each node, if mustBeSilent is set
	addressChecks    []*addressCheck    // the address check of each node
	cancel           context.CancelFunc
	wg               sync.WaitGroup
	watchStart       time.Time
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

const (

	// The tolerances of a downtime. A restart can be late because the goroutine that restarts a node has to be
	// scheduled first, and may have to restore the node's data. In one of 20 runs on two busy CPUs, the restart was 107
	// ms late.
	downtimeEarlyFraction     = 0.02
	minDowntimeEarlyTolerance = 10 * time.Millisecond
	downtimeLateFraction      = 0.15
	minDowntimeLateTolerance  = 200 * time.Millisecond
)

func (m *KillMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	const minGap = 10 * liveness.DefaultSampleInterval
	interval := liveness.DefaultSampleInterval
	if fault.IsFastMode(ctx) { // a run that is optimized for speed does not need the exact length of the outage
		interval = minGap
	}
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
	if m.startWatching() != nil { // a process may have just exited, so try once more
		_ = m.stopWatching()
		_ = m.startWatching()
	}
}

// startWatching opens pidfds for the nodes' processes and starts to measure their downtime. For a node that is already
// down, the downtime counts from this call.
func (m *KillMeter) startWatching() error {
	watchCtx, cancel := context.WithCancel(context.Background())
	m.cancel = cancel
	for _, n := range m.Nodes {
		w := &downtimeWatcher{node: n, startCount: n.Lives()}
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
			m.oldProcNodes = append(m.oldProcNodes, n.Name())
			w.oldProcs = append(w.oldProcs, fd)
		}
		m.downtimeWatchers = append(m.downtimeWatchers, w)
		m.addressChecks = append(m.addressChecks, &addressCheck{node: n, oldAddr: n.IP4()})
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
	m.oldProcNodes = nil
	m.downtimeWatchers = nil
	m.synProbes = nil
	m.addressChecks = nil
	return errors.Join(errs...)
}

// longestOutage returns the longest period before the time end in which node i was not listening on its port.
func (m *KillMeter) longestOutage(i int, end time.Time) time.Duration {
	gaps, _, last := m.NodeMonitors[i].State(m.watchStart)
	return max(end.Sub(last), liveness.LongestGap(gaps))
}

func (m *KillMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	<-ctx.Done()
	end := time.Now()
	killed := map[string]bool{}
	var problems []string
	for i, n := range m.Nodes {
		if len(m.downtimeWatchers[i].oldProcs) == 0 { // the node was already down
			killed[n.Name()] = true
		}
	}
	for i, fd := range m.oldProcs {
		if fd.HasExited() {
			killed[m.oldProcNodes[i]] = true
		} else {
			problems = append(problems, fmt.Sprintf("%s: process %d is still alive", m.oldProcNodes[i], fd.PID()))
		}
	}
	var down, silent []time.Duration
	undone := false
	restartedLate := 0
	for i := range m.NodeMonitors {
		longest := m.longestOutage(i, end)
		downtime, over := m.downtimeWatchers[i].downtime()
		down = append(down, downtime)
		silent = append(silent, longest)
		if !killed[m.Nodes[i].Name()] {
			continue
		}
		if silent := time.Since(m.lastListeningTime(i)); !over && silent < downtime-10*liveness.DefaultSampleInterval {
			undone = true
			problems = append(problems, fmt.Sprintf("%s: another program restarted the node: "+
				"its port was open %s after its exit", m.Nodes[i].Name(), fault.FormatDuration(downtime-silent)))
		}
		// While a node is still down, its downtime can already be too long, but cannot yet be judged too short.
		early := fault.Tolerance(m.restartDelay, downtimeEarlyFraction, minDowntimeEarlyTolerance)
		late := fault.Tolerance(m.restartDelay, downtimeLateFraction, minDowntimeLateTolerance)
		early += m.downtimeWatchers[i].uncertainty()
		if m.restartDelay > 0 && ((over && downtime < m.restartDelay-early) || downtime > m.restartDelay+late) {
			problems = append(problems, fmt.Sprintf("%s: down for %s (requested %s), tolerance -%s +%s",
				m.Nodes[i].Name(), fault.FormatDuration(downtime), fault.FormatDuration(m.restartDelay),
				fault.FormatDuration(early),
				fault.FormatDuration(late)))
			if downtime > m.restartDelay {
				restartedLate++
			}
		}
	}
	values := fault.Reading{Values: map[string]any{
		"n": len(killed), "processes": len(m.oldProcs),
		"down_ns": int64(stats.Quantile(down, 1)), "silent_ns": int64(stats.Quantile(silent, 1)),
	}}
	if undone {
		run.CauseRemovedExternally.Mark(values.Values)
	}
	why := fmt.Sprintf("%s of %s exited; ", quantity.Plural(len(m.oldProcs), "process"),
		quantity.Plural(len(killed), "node")) +
		fmt.Sprintf("down for %s, not serving for %s so far",
			fault.FormatDuration(stats.Quantile(down, 1)), fault.FormatDuration(stats.Quantile(silent, 1)))
	if m.gracePeriod > 0 {
		why += m.describeShutdown(values.Values)
	}
	if m.mustBeSilent {
		quiet, replied, err := verifyNoReplies(m.synProbes, values.Values)
		if err != nil {
			return values, fault.Answer{}, err
		}
		why += quiet
		problems = append(problems, replied...)
	}
	if d.NewAddress() {
		moved, wrong, err := verifyAddressChanges(m.B.Cluster, m.addressChecks, values.Values)
		if err != nil {
			return values, fault.Answer{}, err
		}
		why += moved
		problems = append(problems, wrong...)
	}
	if problems != nil {
		if len(problems) == restartedLate {
			values.Values[run.OnlyRestartLateKey] = true
		}
		return values, fault.Answer{Why: strings.Join(problems, "; ")}, nil
	}
	return values, fault.Answer{Yes: true, Why: why}, nil
}

// describeShutdown stores the longest time from SIGTERM to a node's exit in values, and returns it as a phrase.
func (m *KillMeter) describeShutdown(values map[string]any) string {
	var longest time.Duration
	var killed []string
	for _, w := range m.downtimeWatchers {
		w.mu.Lock()
		took := w.exitedAt.Sub(m.watchStart)
		w.mu.Unlock()
		longest = max(longest, took)
		if took >= m.gracePeriod {
			killed = append(killed, w.node.Name())
		}
	}
	values["shutdown_ns"] = int64(longest)
	if killed != nil {
		return fmt.Sprintf("; %s did not exit within %s of SIGTERM and got SIGKILL (grace sets that time)",
			strings.Join(killed, ", "), fault.FormatDuration(m.gracePeriod))
	}
	return "; the shutdown took " + fault.FormatDuration(longest)
}

// lastListeningTime returns when node i was last seen listening on its port.
func (m *KillMeter) lastListeningTime(i int) time.Time {
	_, _, last := m.NodeMonitors[i].State(time.Time{})
	return last
}

func (m *KillMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	if m.StaysDown {
		return m.VerifyStillDown()
	}
	reading, answer, err := m.CheckAlive(ctx, 25*liveness.DefaultSampleInterval)
	var why []string
	for i, n := range m.Nodes {
		pids, perr := n.Pids()
		switch {
		case perr != nil:
			err = cmp.Or(err, perr)
		case len(pids) == 0:
			why = append(why, n.Name()+" has no process")
		}
		for _, st := range m.B.Cluster.AllStatuses(ctx) {
			if st.Node == n.Name() && !st.Ready {
				reason := "it reports not ready"
				if st.Err != nil {
					reason = st.Err.Error()
				}
				why = append(why, fmt.Sprintf("%s is not ready: %s", n.Name(), reason))
			}
		}
		gaps, _, _ := m.NodeMonitors[i].State(m.watchStart)
		silent := liveness.LongestGap(gaps)
		downtime, _ := m.downtimeWatchers[i].downtime()
		reading.Values["down_ns"] = max(Int64OrZero(reading.Values["down_ns"]), int64(downtime))
		reading.Values["silent_ns"] = max(Int64OrZero(reading.Values["silent_ns"]), int64(silent))
	}
	for i, fd := range m.oldProcs {
		if !fd.HasExited() {
			why = append(why, fmt.Sprintf("%s: its old process %d is still alive", m.oldProcNodes[i], fd.PID()))
		}
	}
	if why != nil {
		answer = fault.Answer{Why: strings.Join(why, "; ")}
	} else if answer.Yes {
		answer.Why = fmt.Sprintf("new processes are ready; down for %s, not serving for %s; %s",
			fault.FormatDuration(time.Duration(Int64OrZero(reading.Values["down_ns"]))),
			fault.FormatDuration(time.Duration(Int64OrZero(reading.Values["silent_ns"]))), answer.Why)
	}
	return reading, answer, err
}

// Int64OrZero returns v if it is an int64, and 0 otherwise.
func Int64OrZero(v any) int64 { n, _ := v.(int64); return n }

func (m *KillMeter) Close() error {
	err := error(nil)
	if m.cancel != nil {
		err = m.stopWatching()
	}
	m.Stop()
	return err
}

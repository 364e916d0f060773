package session

import (
	"context"
	"errors"
	"fmt"

	"brownout/cluster"
	"brownout/internal/run"
	"brownout/internal/testbed"
	"brownout/internal/wire"
)

var errStopTimeout = fmt.Errorf("timeout after %v", testbed.StopTimeout)

// close ends the run on every path, even after an interrupt. It heals the faults, writes the recorded data, stops the
// cluster and reports any change that could not be reverted. Each step has its own timeout, so a step that hangs takes
// no time from the next.
func (s *session) close(ctx context.Context, cause error, interrupted bool) error {
	ctx = context.WithoutCancel(ctx)
	failed := func(err error) {
		isRefusal := errors.Is(err, errors.ErrUnsupported) || errors.As(err, new(*testbed.TargetError))
		if !s.spaceGuard.Check(err) && err != nil && !interrupted && !isRefusal && !isStoreError(err) {
			s.events.Emit(run.Event{Type: run.TestbedFailed}.WithError(err))
		}
	}
	if e, refused := testbed.RefusalEvent(cause); refused && !s.stepFailed {
		s.events.Emit(e)
	} else if !s.stepFailed {
		failed(cause) // record the cause before any errors that follow from it
	}
	var errs []error
	step := func(what string, f func(context.Context) error) error {
		ctx, cancel := context.WithTimeoutCause(ctx, testbed.StopTimeout, errStopTimeout)
		defer cancel()
		err := testbed.WrapStepError(what, f(ctx))
		errs = append(errs, err)
		return err
	}
	if s.steering != nil {
		s.steering.stopServing()
	}
	if s.faultInjector != nil {
		failed(step("heal", func(ctx context.Context) error {
			if err := s.faultInjector.Close(ctx); !isStoreError(err) { // the verdict reports a node that did not recover
				return err
			}
			return nil
		}))
	}
	if s.load != nil {
		errs = append(errs, s.writeHistory(ctx))
		failed(errs[len(errs)-1])
	}
	s.finishEventLog(ctx, cause)
	if s.cluster != nil {
		// A failure to stop the cluster is not a failure of the run. The caller and the cleanup journal report the
		// error.
		_ = step("stop cluster", s.cluster.Down)
	}
	s.spaceGuard.Release()
	errs = append(errs, testbed.WrapStepError("clean up", s.cleanupJournal.Unwind()), s.events.Close())
	return errors.Join(errs...)
}

// finishEventLog writes the run's final events and seals the event log. Only the first call has an effect. cause is the
// reason why the run ended early, or nil.
func (s *session) finishEventLog(ctx context.Context, cause error) {
	if s.eventLogSealed.Swap(true) {
		return
	}
	if s.stopEnterServer != nil {
		s.stopEnterServer()
	}
	if s.cluster != nil {
		s.reportCacheStats(ctx)
		s.reportLinkEmulatorStats(ctx)
		s.writeFileOps(ctx)
	}
	s.spaceGuard.Stop()
	cause = errors.Join(s.earlyEndErr, cause)
	e := run.Event{Type: run.RunEnded}
	if cause != nil {
		e = e.WithError(cause)
	}
	s.events.Emit(e)
	s.events.Seal()
}

// writeFileOps stores the kinds of file operation that the nodes performed, for the nodes whose files were watched.
func (s *session) writeFileOps(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, sandboxReplyTimeout)
	defer cancel()
	var ops []run.FileOp
	for _, n := range s.cluster.Boxes() {
		all, _ := n.FileOps(ctx) // an unresponsive sandbox has already been reported
		for _, t := range all {
			// If the nodes started from saved disks, skip the operations from before the load. They would be mistaken
			// for the operations of a first start.
			if s.DisksFrom != "" && t.First < s.clock.Zero() {
				continue
			}
			for i := range t.Again {
				t.Again[i] -= s.clock.Zero()
			}
			ops = append(ops, run.FileOp{
				Node: n.Name(), Start: t.Start, Op: t.Name, File: t.File, To: t.To, PreviousOp: t.Previous,
				Example: t.Example, Count: t.Count, First: t.First - s.clock.Zero(), Last: t.Last - s.clock.Zero(),
				Again: t.Again, DurableVersions: t.Durable, Tearable: t.Tearable, Appends: t.Appends,
			})
		}
	}
	if ops == nil && !s.FileOps {
		return
	}
	if err := testbed.WriteJSON(s.path(run.FileOpsFile), ops); err != nil {
		s.emitNote("disk       file operations not recorded: %v", err)
	}
}

// reportCacheStats records the statistics of the store's writes to its downstream cache, if it has one.
func (s *session) reportCacheStats(ctx context.Context) {
	if s.Plan.Target.Downstream == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, sandboxReplyTimeout)
	defer cancel()
	var d run.CacheData
	var waits, wait float64
	for _, n := range s.cluster.Nodes() {
		t, ok := n.Target().(cluster.Metered)
		if !ok {
			return
		}
		v, err := t.Metrics(ctx, n)
		if err != nil { // the node is down, and its counters are lost
			continue
		}
		d.Writes += v[run.KVDownstreamWrites]
		d.Failed += v[run.KVDownstreamFailed]
		d.Dropped += v[run.KVDownstreamDropped]
		d.Retried += v[run.KVDownstreamRetried]
		d.Late += v[run.KVDownstreamTimeouts]
		d.WaitMax = max(d.WaitMax, v[run.MetricName(run.KVStepMax, run.KVStepDownstreamWait)])
		waits += v[run.MetricName(run.KVStepCount, run.KVStepDownstreamWait)]
		wait += v[run.MetricName(run.KVStepTime, run.KVStepDownstreamWait)]
	}
	d.WaitMean = wait / max(waits, 1)
	s.events.Emit(run.Event{Type: run.CacheReport, Data: run.Pack(d)})
}

// reportLinkEmulatorStats records how late the link emulator released delayed packets, how many packets it lost because
// it could not keep up, and the counters of each link.
func (s *session) reportLinkEmulatorStats(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, sandboxReplyTimeout)
	defer cancel()
	sw := s.cluster.Switch()
	st, ok, err := sw.WireStats(ctx, false)
	if err != nil || !ok { // a crash of the link emulator was reported when it happened
		return
	}
	names := map[int]string{}
	for _, p := range sw.Ports() {
		names[p.Index] = p.Name
	}
	lost := st.Overruns + st.WriteErrors
	links := map[string]wire.Counters{}
	for _, p := range st.Pairs {
		lost += p.Overflowed
		if p.Seen > 0 {
			name := run.Link{From: names[p.Src], To: names[p.Dst]}.String()
			if p.Stage > 0 {
				name += fmt.Sprintf(" (filter %d)", p.Stage)
			}
			links[name] = p.Counters
		}
	}
	d := run.WireData{
		LatenessP50: int64(st.Lateness.P50), LatenessP99: int64(st.Lateness.P99), LatenessMax: int64(st.Lateness.Max),
		Frames: st.Lateness.N, Overruns: st.Overruns, Lost: lost, Scheduling: string(st.Sched), CPU: int64(st.CPU),
		Links:      links,
		Drops:      s.timesOfDrops(st),
		MinStallNS: int64(wire.MinStallDuration),
	}
	for _, w := range st.Still {
		d.Stalls = append(d.Stalls,
			run.Span{Start: int64(w.Start) - s.clock.Zero(), End: int64(w.End) - s.clock.Zero()})
	}
	for _, w := range st.Saturations {
		span := run.Span{Start: int64(w.Start) - s.clock.Zero(), End: int64(w.End) - s.clock.Zero()}
		d.Saturations = append(d.Saturations, run.WireSaturation{Span: span, LateShare: w.LateShare})
	}
	s.events.Emit(run.Event{Type: run.WireReport, Data: run.Pack(d)})
}

// keepClusterRunning finishes the run's files while the nodes still run, so that the run can be checked. If
// [Options.Keep] returns true, it then keeps the nodes running for users to inspect. Anything that happens during that
// time is not part of the run. keepClusterRunning returns when ctx ends or a user stops the cluster.
func (s *session) keepClusterRunning(ctx context.Context) error {
	if err := s.writeHistory(ctx); err != nil {
		return err
	}
	s.finishEventLog(ctx, nil)
	h := s.newClusterServer()
	l, err := h.Listen()
	if err != nil {
		return err
	}
	if !s.Keep(h.Info(ctx)) {
		return l.Close()
	}
	return h.Serve(ctx, l)
}

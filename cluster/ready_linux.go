package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"brownout/internal/escape/secret"
	"brownout/internal/run"
	"brownout/internal/sys/beat"
	"brownout/internal/telemetry/cost"
)

// WaitReady waits until all nodes are ready and the store's replicas agree on a leader. It fails at once if a node's
// program has exited; the error names the node.
func (c *Cluster) WaitReady(ctx context.Context) error {
	st, err := c.waitForAgreement(ctx, func(n *Node) { n.emit(run.Event{Type: run.NodeReady}) })
	if err != nil {
		return err
	}
	c.recordLeaders(st)
	for _, n := range c.allNodes {
		if _, probes := n.Target().(Prober); n.Serves() && (!probes || !n.IsMember()) {
			continue
		}
		if err := n.waitUntilReady(ctx, n.readinessStatus); err != nil {
			return err
		}
		if !n.Serves() {
			n.emit(run.Event{Type: run.NodeReady})
		}
	}
	return nil
}

// waitForAgreement waits until the store's replicas are ready and agree on a leader. It calls onReady once for each
// replica.
func (c *Cluster) waitForAgreement(ctx context.Context, onReady func(*Node)) ([]Status, error) {
	began := time.Now()
	wait := StartWait(c.emit, "the nodes to be ready")
	defer wait.End()
	ready := map[string]bool{}
	var last []Status // the last statuses from before ctx ended; later queries all fail
	for {
		if err := c.firstFailure(); err != nil {
			return nil, err
		}
		st := c.Statuses(ctx)
		if last == nil || ctx.Err() == nil {
			last = st
		}
		for _, s := range st {
			if n, _ := c.Node(s.Node); s.Ready && !ready[s.Node] {
				ready[s.Node] = true
				onReady(n)
			}
		}
		if allAgreeOnLeaders(st) {
			return st, nil
		}
		wait.describeLazily(func() string { return c.describeWait(st) })
		for _, s := range st {
			if n, _ := c.Node(s.Node); errors.Is(s.Err, ErrNotRunning) {
				return nil, n.notReadyError(n.exitError())
			} else if isPermanentError(s.Err) {
				return nil, s.Err
			}
		}
		select {
		case <-ctx.Done():
			return nil, c.explainNotReady(ctx, last)
		case <-time.After(pollDelay(began) * c.WatchInterval() / watchPollInterval):
		}
	}
}

// pollDelay returns the pause before the next query of a wait that started at began. Queries cost the nodes CPU time,
// so the pause grows with the wait.
func pollDelay(began time.Time) time.Duration {
	return min(max(time.Since(began)/50, readyPollInterval), watchPollInterval)
}

// describeWait returns the progress message for nodes that are not ready or do not agree on a leader.
func (c *Cluster) describeWait(st []Status) string {
	if i := slices.IndexFunc(st, isNotReady); i >= 0 {
		first := st[i]
		if hinted, ok := errors.AsType[*HintError](first.Err); ok {
			first.Err = hinted.Err
		}
		why, _, _ := strings.Cut(notReadyReason(first), "\n")
		text := fmt.Sprintf("%s to be ready: %s", strings.Join(namesWhere(st, isNotReady), ", "),
			secret.MaskAndTruncate(why, 220))
		if n, ok := c.Node(first.Node); ok {
			if line := n.lastLogLine(); line != "" {
				text += fmt.Sprintf("; %s last logged: %s", n.name, line)
			}
		}
		return text
	}
	g, _ := Disagreement(st)
	return "the nodes to agree on a leader" + g.In() + ": " + g.Views()
}

func isNotReady(s Status) bool { return s.Err != nil || !s.Ready }

// explainNotReady returns an error that explains why the cluster is not ready.
func (c *Cluster) explainNotReady(ctx context.Context, st []Status) error {
	if i := slices.IndexFunc(st, isNotReady); i >= 0 {
		n, _ := c.Node(st[i].Node)
		return n.notReadyTimeoutError(ctx, st[i])
	}
	g, found := Disagreement(st)
	if !found { // nodes without roles agree, but have no leader for a group that waits for one
		g.Statuses = st
	}
	e := &NotReadyError{Group: &g}
	what := "the nodes do not agree on a leader"
	if g.Leaders() == nil && slices.ContainsFunc(g.Statuses, func(s Status) bool { return s.Unmatched != "" }) {
		e.Unmatched = true
		what = "the leader probe found no leader"
	}
	e.Err = fmt.Errorf("%s%s: %w: %s", what, g.In(), context.Cause(ctx), g.Views())
	return e
}

// watchPollInterval is the time between two queries of a node's role in a small cluster. watchPollOffset delays the
// queries, so that they do not coincide with the sampling of the node's threads.
const (
	watchPollInterval = 100 * time.Millisecond
	watchPollOffset   = watchPollInterval / 2
)

// Watch polls the role of each replica, and emits an event for each change of leader or term. Each node is polled
// independently, so a hung node does not delay the others. Watch returns when ctx ends or the cluster goes down.
func (c *Cluster) Watch(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	c.background.Go(func() {
		select {
		case <-ctx.Done():
		case <-c.downStarted:
			stop()
		}
	})
	answers := make(chan Status, len(c.nodes))
	var stable atomic.Bool
	for _, n := range c.nodes {
		c.background.Go(func() {
			n.pollStatus(ctx, c.WatchInterval(), stable.Load, func(st Status) {
				select {
				case <-ctx.Done():
				case answers <- st:
				}
			})
		})
	}
	last := make([]Status, len(c.nodes))
	for i, n := range c.nodes {
		last[i] = n.withGroupInfo(Status{Node: n.name, Err: ErrNotRunning})
	}
	reports := 0
	for {
		select {
		case <-ctx.Done():
			return nil
		case st := <-answers:
			if ctx.Err() != nil {
				return nil // the cancellation interrupted this query
			}
			i := slices.IndexFunc(c.nodes, func(n *Node) bool { return n.name == st.Node })
			last[i] = c.nodes[i].withGroupInfo(st)
			reports++
			// Record no leader until there have been enough reports for every node to have sent one.
			if reports >= len(c.nodes) {
				c.recordLeaders(last)
				stable.Store(!c.isLeaderChangeLikely(last))
			}
		}
	}
}

// isLeaderChangeLikely reports whether a member is not ready or is a candidate, or several nodes claim to be the only
// leader.
func (c *Cluster) isLeaderChangeLikely(last []Status) bool {
	for i, st := range last {
		if c.nodes[i].IsMember() && (!st.Ready || st.Role == RoleCandidate) {
			return true
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(c.leaders, func(l leaderState) bool { return !l.contestedSince.IsZero() })
}

// WatchInterval returns the time between two polls of a node by [Cluster.Watch]. It grows with the cluster, so that
// there are at most 90 polls a second. A stable cluster is polled half as often.
func (c *Cluster) WatchInterval() time.Duration {
	return watchPollInterval * time.Duration(max((len(c.nodes)+8)/9, 1))
}

// pollStatus passes the node's status to report at each interval until ctx ends. While stable returns true, it skips
// every second poll of a running node. It reports on time even if the target ignores the query's timeout.
func (n *Node) pollStatus(ctx context.Context, interval time.Duration, stable func() bool, report func(Status)) {
	tick := beat.New(interval, watchPollOffset)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case at := <-tick.C:
			if tick.Number(at)%2 == 1 && stable() && n.Running() {
				continue
			}
		}
		if !n.IsMember() || !n.Running() {
			report(Status{Node: n.name, Err: ErrNotRunning})
			continue
		}
		cost.MeasureQuery(func() {
			queryCtx, cancel := context.WithTimeoutCause(ctx, statusTimeout, errNoResponse)
			defer cancel()
			inTime := context.AfterFunc(queryCtx, func() { report(Status{Node: n.name, Err: errNoResponse}) })
			if st := n.callStatus(queryCtx, targetStatus); inTime() {
				report(st)
			}
		})
	}
}

// readyPollInterval is the minimum time between two queries of a target that is not ready.
const readyPollInterval = 3 * time.Millisecond

// maxSlowQueryPause bounds the longer pause that follows a slow query. PostgreSQL forks for each query, which delays
// its recovery.
const maxSlowQueryPause = 15 * time.Millisecond

// WaitReady waits until the target reports ready. If the target exits, it fails at once with the tail of its log.
func (n *Node) WaitReady(ctx context.Context) error {
	getStatus := n.status
	if !n.Serves() {
		getStatus = n.readinessStatus
	}
	err := n.waitUntilReady(ctx, getStatus)
	if err == nil {
		n.sandbox.setStarting(false)
		n.emit(run.Event{Type: run.NodeReady})
	}
	return err
}

// waitUntilReady polls getStatus until the node is ready.
func (n *Node) waitUntilReady(ctx context.Context, getStatus func(context.Context) Status) error {
	emit := func(run.Event) {}
	if n.isReportingWait.CompareAndSwap(false, true) { // of several concurrent waits, only the first reports progress
		defer n.isReportingWait.Store(false)
		emit = n.sandbox.cluster.emit
	}
	wait := StartWait(emit, n.name+" to be ready")
	defer wait.End()
	var last Status // the last status from before ctx ended
	for began := time.Now(); ; {
		running := n.Running()
		asked := time.Now()
		st := getStatus(ctx)
		if ctx.Err() == nil || last.Node == "" {
			last = st
		}
		switch {
		case st.Ready:
			return nil
		case !running:
			return n.notReadyError(n.exitError())
		case isPermanentError(st.Err):
			return st.Err
		}
		wait.describeLazily(func() string { return n.sandbox.cluster.describeWait([]Status{st}) })
		select {
		case <-ctx.Done():
			return n.notReadyTimeoutError(ctx, last)
		case <-time.After(max(pollDelay(began), min(2*time.Since(asked), maxSlowQueryPause))):
		}
	}
}

// Starting reports whether the node runs, but has not been seen ready since its last start.
func (n *Node) Starting() bool { return n.Running() && n.sandbox.wasStarting(time.Now()) }

// LogStart returns the offsets in stderr.log and stdout.log at which the output of the running process begins.
func (n *Node) LogStart() (stderr, stdout int64) {
	n.sandbox.mu.Lock()
	defer n.sandbox.mu.Unlock()
	if t := cmp.Or(n.sandbox.target, n.sandbox.lastExited); t != nil {
		return t.logOffsets[0], t.logOffsets[1]
	}
	return 0, 0
}

func (n *Node) notReadyError(err error) error {
	return &NotReadyError{Node: n.name, Err: err, Auxiliary: !n.Serves()}
}

// notReadyTimeoutError returns the error for a wait that ended while the node's status was st.
func (n *Node) notReadyTimeoutError(ctx context.Context, st Status) error {
	_, unmatched := errors.AsType[*MismatchError](st.Err)
	return &NotReadyError{Node: n.name, Err: n.notReadyCause(ctx, st), Auxiliary: !n.Serves(), Unmatched: unmatched}
}

// exitError returns the error for a target that exited before it was ready.
func (n *Node) exitError() error {
	n.sandbox.mu.Lock()
	defer n.sandbox.mu.Unlock()
	if n.sandbox.lastExited == nil {
		return fmt.Errorf("%s: %w", n.name, ErrNotRunning)
	}
	cause := n.sandbox.lastExited.cause
	if why := n.exitReasonFromLog(n.sandbox.lastExited); why != "" {
		cause += ": " + why
	}
	return n.withLogTail(fmt.Errorf("%s exited before it was ready: %s", n.name, cause))
}

// notReadyReason describes why a node with the status st is not ready.
func notReadyReason(st Status) string {
	why := "it reports not ready"
	if st.Role == RoleCandidate && st.Leader != "" && st.Leader != st.Node {
		why = "it has not rejoined, and does not follow the leader " + st.Leader
	}
	if st.Err != nil {
		why = st.Err.Error()
	}
	// Join the command's last lines of output, because a run's verdict quotes only the first line of the error.
	if e, ok := errors.AsType[*StepError](st.Err); ok {
		short := *e
		lines := strings.Split(strings.TrimSpace(e.Result.Tail), "\n")
		short.Result.Tail = fmt.Sprintf("%.300s", strings.Join(lines[max(len(lines)-3, 0):], " | "))
		why = strings.ReplaceAll(short.Error(), "\n", " ")
	}
	return why
}

func (n *Node) notReadyCause(ctx context.Context, st Status) error {
	why := notReadyReason(st)
	cause := context.Cause(ctx)
	if cause != nil && why == cause.Error() {
		return n.withLogTail(fmt.Errorf("%s is not ready: %w", n.name, cause))
	}
	return n.withLogTail(fmt.Errorf("%s is not ready: %s: %w", n.name, why, cause))
}

// withLogTail adds the end of the node's log to an error.
func (n *Node) withLogTail(err error) error {
	return &run.OutputError{Err: err, Quoted: run.Excerpt{Source: run.ExcerptFromLog, Tail: n.LogTail(20)}}
}

// statusTimeout bounds one status query of one node.
const statusTimeout = 500 * time.Millisecond

var errNoResponse = errors.New("no response")

// status queries the node's program for its status, for at most statusTimeout.
func (n *Node) status(ctx context.Context) Status {
	return n.withGroupInfo(n.queryWithTimeout(ctx, targetStatus))
}

// targetStatus returns the target's answer about a node, with the age of its claim to lead.
func targetStatus(ctx context.Context, n *Node) (Status, error) {
	life, sentAt := n.Lives(), time.Now()
	st, err := n.Target().Status(ctx, n)
	if err == nil {
		st.ClaimedAfter = n.claim.observe(st, life, sentAt)
	}
	return st, err
}

// withGroupInfo returns st with the node's group, replica set and leadership filled in.
func (n *Node) withGroupInfo(st Status) Status {
	st.Group = n.group.Name
	st.Set = n.group.Set
	st.Leaders = n.group.Leaders
	if st.Leaders == NoLeader {
		st.Role = ""
		st.Leader = ""
		st.RoleOnly = true
	}
	return st
}

// readinessStatus is like status, but ignores the node's role if the target has a separate readiness probe.
func (n *Node) readinessStatus(ctx context.Context) Status {
	p, probes := n.Target().(Prober)
	switch {
	case n.Completed(), n.Membership() == Down:
		return Status{Node: n.name, Ready: true}
	case n.group.Job:
		return Status{Node: n.name, Err: errors.New("the job has not completed")}
	case !probes:
		return n.status(ctx)
	}
	return n.queryWithTimeout(ctx, func(ctx context.Context, n *Node) (Status, error) {
		return Status{Ready: true}, p.Ready(ctx, n)
	})
}

// queryWithTimeout calls getStatus, and returns within statusTimeout even if getStatus does not.
func (n *Node) queryWithTimeout(ctx context.Context, getStatus func(context.Context, *Node) (Status, error)) Status {
	if !n.Running() {
		return Status{Node: n.name, Err: ErrNotRunning}
	}
	if IsStopped(ctx, n.name) {
		return Status{Node: n.name, Err: errors.New("the process is stopped")}
	}
	ctx, cancel := context.WithTimeoutCause(ctx, statusTimeout, errNoResponse)
	defer cancel()
	answer := make(chan Status, 1)
	n.sandbox.cluster.background.Go(func() { answer <- n.callStatus(ctx, getStatus) })
	select {
	case st := <-answer:
		return st
	case <-ctx.Done():
		return Status{Node: n.name, Err: context.Cause(ctx)}
	}
}

// callStatus calls getStatus and stores its error in the returned status. If the target supports no status query, the
// node counts as ready while it runs.
func (n *Node) callStatus(ctx context.Context, getStatus func(context.Context, *Node) (Status, error)) Status {
	st, err := getStatus(ctx, n)
	if errors.Is(err, errors.ErrUnsupported) {
		st = Status{Ready: n.Running()}
		err = nil
	}
	if errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, context.DeadlineExceeded) {
		err = errNoResponse
	}
	if err != nil {
		st = Status{Err: err}
	}
	st.Node = n.name
	return st
}

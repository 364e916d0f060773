package program

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os/exec"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/internal/plan"
)

// commandTimeout is the default timeout of one run of a probe's command.
const commandTimeout = 10 * time.Second

// A pollPace determines the pause after a run of a probe's command: a multiple of the run's duration, within bounds.
type pollPace struct {
	// factor is the pause as a multiple of the run's duration. It is a plain number despite its type.
	factor             time.Duration
	minPause, maxPause time.Duration
}

// maxEagerRuns is how many times a failed readiness command is retried after the short pause of eagerPace.
const maxEagerRuns = 4

var (
	eagerPace   = pollPace{1, 15 * time.Millisecond, time.Second}  // used just after a node has opened its port
	waitingPace = pollPace{2, 100 * time.Millisecond, time.Second} // used while waiting for readiness, or for a leader
	// leaderPace is used to poll the leader. Its maximum pause bounds how late a demotion is noticed.
	leaderPace   = pollPace{20, 500 * time.Millisecond, 3 * time.Second}
	followerPace = pollPace{20, 500 * time.Millisecond, 20 * time.Second} // used while another node is the leader
)

func (p pollPace) pauseAfter(took time.Duration) time.Duration {
	return min(max(p.factor*took, p.minPause), p.maxPause)
}

// A processID identifies one process of a node by the node's start count and the offsets at which the process's logs
// begin. Probe results are discarded when it changes.
type processID struct {
	startCount                 int
	stderrOffset, stdoutOffset int64
}

func currentProcess(n *cluster.Node) processID {
	l := processID{startCount: n.Lives()}
	l.stderrOffset, l.stdoutOffset = n.LogStart()
	return l
}

// A probeResult is the result of one run of a probe's command.
type probeResult struct {
	out        []byte
	err        error
	finishedAt time.Time // when the run ended; zero if the command has not run yet
	duration   time.Duration
	runs       int // how often this probe has run for the node's current process
}

// A probeState is the state of one probe of one node.
type probeState struct {
	node          *cluster.Node
	process       processID
	firstProbedAt time.Time // when the process was first probed

	last     probeResult
	runDone  chan struct{} // closed when the current run ends; nil if no run is in progress
	runStart time.Time     // when the current run started
	isLeader bool          // whether the latest response reported this node as the leader
	logScan  logScan
	position positionPoller
}

type probeKey struct{ node, probe string }

// A prober runs the probes of a target's nodes and keeps their results. Each probe runs one command at a time, however
// many callers wait for it.
type prober struct {
	mu            sync.Mutex
	states        map[probeKey]*probeState
	latestReports map[probeKey]ProbeReport
}

// stateOf returns the state of a probe for the node's current process. The caller must hold mu.
func (ps *prober) stateOf(n *cluster.Node, probe string) *probeState {
	key, process := probeKey{n.Name(), probe}, currentProcess(n)
	if p := ps.states[key]; p != nil && p.process == process {
		return p
	}
	if ps.states == nil {
		ps.states = map[probeKey]*probeState{}
	}
	ps.states[key] = &probeState{node: n, process: process, firstProbedAt: time.Now(), logScan: newLogScan(process)}
	return ps.states[key]
}

// freshResultTimeout is how long a caller waits for a probe's command to finish before it may use the command's
// previous result instead.
const freshResultTimeout = 200 * time.Millisecond

// run returns the result of q's command. It runs the command only if the latest result is older than maxAge allows.
//
// If the command is still running after freshResultTimeout, run returns the previous result if canReuse accepts it. A
// previous success is not reused if the command is unusually slow this time.
func (ps *prober) run(ctx context.Context, n *cluster.Node, probe string, q plan.Question,
	maxAge func(probeResult) time.Duration, canReuse func(probeResult) bool,
) probeResult {
	ps.mu.Lock()
	p := ps.stateOf(n, probe)
	last := p.last
	ps.mu.Unlock()
	if !last.finishedAt.IsZero() && time.Since(last.finishedAt) < maxAge(last) {
		return last
	}
	ps.mu.Lock()
	if p.last.finishedAt != last.finishedAt { // Another caller's run has just ended, so use its result.
		defer ps.mu.Unlock()
		return p.last
	}
	if p.runDone == nil {
		p.runDone = make(chan struct{})
		p.runStart = time.Now()
		// The goroutine ends at the command's timeout, or when the sandbox stops.
		go ps.runOnce(context.WithoutCancel(ctx), p, probe, q)
	}
	done := p.runDone
	began := p.runStart
	ps.mu.Unlock()
	for fallback := time.After(time.Until(began.Add(freshResultTimeout))); ; {
		select {
		case <-done:
			ps.mu.Lock()
			defer ps.mu.Unlock()
			return p.last
		case <-fallback:
			onTime := time.Since(began) < 3*last.duration+2*freshResultTimeout
			if !last.finishedAt.IsZero() && (onTime || last.err != nil) && canReuse(last) {
				return last
			}
		case <-ctx.Done():
			return probeResult{err: fmt.Errorf("its %s command has not finished", probe)}
		}
	}
}

// runOnce runs a probe's command once and stores the result in p.
func (ps *prober) runOnce(ctx context.Context, p *probeState, probe string, q plan.Question) {
	s := runProbeCommand(ctx, p.node, probe, q)

	ps.mu.Lock()
	defer ps.mu.Unlock()
	close(p.runDone)
	s.runs = p.last.runs + 1
	p.last = s
	p.runDone = nil
}

func runProbeCommand(ctx context.Context, n *cluster.Node, probe string, q plan.Question) probeResult {
	timeout := cmp.Or(q.Timeout, commandTimeout)
	timeoutErr := fmt.Errorf("no result within %v (%s.timeout)", timeout, probe)
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, timeoutErr)
	defer cancel()
	began := time.Now()
	argv := ExpandArgsForNode(q.Command, n)
	r, err := n.Poll(ctx, argv...)
	s := probeResult{out: r.Stdout, finishedAt: time.Now(), duration: time.Since(began)}
	switch {
	case err != nil && ctx.Err() != nil:
		err = context.Cause(ctx)
	case (errors.Is(err, fs.ErrNotExist) && n.Running()) || errors.Is(err, exec.ErrNotFound):
		r.Code = 127 // the exit code that a shell uses for "command not found"
	}
	if err != nil || r.Code != 0 {
		s.err = &cluster.StepError{Step: probe + " probe", Node: n.Name(), Argv: argv, Result: r, Err: err}
	}
	return s
}

// setIsLeader records whether a node's latest response reported it as the leader.
func (ps *prober) setIsLeader(n *cluster.Node, leads bool) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	ps.stateOf(n, leaderProbe).isLeader = leads
}

// isReportedLeader reports whether the node is running, and its current process last reported that it is the leader.
func (t *Target) isReportedLeader(n *cluster.Node) bool {
	t.prober.mu.Lock()
	defer t.prober.mu.Unlock()
	return t.prober.stateOf(n, leaderProbe).isLeader && n.Running()
}

// recordReport stores a as the latest result of one of n's probes.
func (ps *prober) recordReport(n *cluster.Node, a ProbeReport) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.latestReports == nil {
		ps.latestReports = map[probeKey]ProbeReport{}
	}
	if a.Err != nil {
		a.Interpretation = ""
	}
	ps.latestReports[probeKey{n.Name(), a.Probe}] = a
}

// Answers implements [ProbeReporter].
func (t *Target) Answers(node string) (all []ProbeReport) {
	t.prober.mu.Lock()
	defer t.prober.mu.Unlock()
	for _, probe := range []string{readyProbe, leaderProbe} {
		if a, ok := t.prober.latestReports[probeKey{node, probe}]; ok {
			all = append(all, a)
		}
	}
	return all
}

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
type pace struct {
	factor      time.Duration
	least, most time.Duration
}

// maxEagerRuns is how many failed runs of a ready command are retried at eagerPace.
const eagerRuns = 4

var (
	eager   = pace{1, 15 * time.Millisecond, time.Second}  // used just after a node has opened its port
	waiting = pace{2, 100 * time.Millisecond, time.Second} // used while waiting for readiness, or for a leader
	// used for the leader; the maximum bounds how late a demotion is seen
	leading   = pace{20, 500 * time.Millisecond, 3 * time.Second}
	following = pace{20, 500 * time.Millisecond, 20 * time.Second} // used while another node is the leader
)

func (p pace) after(took time.Duration) time.Duration {
	return min(max(p.factor*took, p.least), p.most)
}

// A processID identifies one process of a node by the node's start count and the offsets at which the process's logs
// begin. Probe results are discarded when it changes.
type life struct {
	starts         int
	stderr, stdout int64
}

func lifeOf(n *cluster.Node) life {
	l := life{starts: n.Lives()}
	l.stderr, l.stdout = n.LogStart()
	return l
}

// A probeResult is the result of one run of a probe's command.
type sample struct {
	out  []byte
	err  error
	at   time.Time // when the run ended; zero if the command has not run yet
	took time.Duration
	runs int // how often this probe has run for the node's current process
}

// A probeState is the state of one probe of one node.
type poll struct {
	node    *cluster.Node
	life    life
	created time.Time // when the process was first probed

	last    sample
	running chan struct{} // closed when the current run ends; nil if no run is in progress
	began   time.Time     // when the current run started
	leads   bool          // whether the latest response reported this node as the leader
	scanned logScan
}

type pollKey struct{ node, probe string }

// A prober runs the probes of a target's nodes and keeps their results. Each probe runs one command at a time, however
// many callers wait for it.
type polls struct {
	mu      sync.Mutex
	all     map[pollKey]*poll
	answers map[pollKey]Answer
}

// stateOf returns the state of a probe for the node's current process. The caller must hold mu.
func (ps *polls) of(n *cluster.Node, probe string) *poll {
	key, now := pollKey{n.Name(), probe}, lifeOf(n)
	if p := ps.all[key]; p != nil && p.life == now {
		return p
	}
	if ps.all == nil {
		ps.all = map[pollKey]*poll{}
	}
	ps.all[key] = &poll{
		node: n, life: now, created: time.Now(), scanned: logScan{offsets: [2]int64{now.stderr, now.stdout}},
	}
	return ps.all[key]
}

// freshResultTimeout is how long a caller waits for a run before it may fall back to the previous result.
const patience = 200 * time.Millisecond

// run returns the result of q's command. It runs the command only if the latest result is older than maxAge allows. If
// the run is not done after freshResultTimeout, the previous result is returned instead, provided that canReuse accepts
// it and that either it was a failure or the run is not unusually slow.
func (ps *polls) run(ctx context.Context, n *cluster.Node, probe string, q plan.Question,
	maxAge func(sample) time.Duration, standIn func(sample) bool,
) sample {
	ps.mu.Lock()
	p := ps.of(n, probe)
	last := p.last
	ps.mu.Unlock()
	if !last.at.IsZero() && time.Since(last.at) < maxAge(last) {
		return last
	}
	ps.mu.Lock()
	if p.last.at != last.at { // another caller's run has just ended
		defer ps.mu.Unlock()
		return p.last
	}
	if p.running == nil {
		p.running = make(chan struct{})
		p.began = time.Now()
		// the goroutine ends at the command's timeout, or when the sandbox stops
		go ps.sample(context.WithoutCancel(ctx), p, probe, q)
	}
	done := p.running
	began := p.began
	ps.mu.Unlock()
	for impatient := time.After(time.Until(began.Add(patience))); ; {
		select {
		case <-done:
			ps.mu.Lock()
			defer ps.mu.Unlock()
			return p.last
		case <-impatient:
			usual := time.Since(began) < 3*last.took+2*patience
			if !last.at.IsZero() && (usual || last.err != nil) && standIn(last) {
				return last
			}
		case <-ctx.Done():
			return sample{err: fmt.Errorf("its %s command has not finished", probe)}
		}
	}
}

// runOnce runs a probe's command once and stores the result in p.
func (ps *polls) sample(ctx context.Context, p *poll, probe string, q plan.Question) {
	timeout := cmp.Or(q.Timeout, commandTimeout)
	late := fmt.Errorf("no result within %v (%s.timeout)", timeout, probe)
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, late)
	defer cancel()
	began := time.Now()
	argv := ExpandAll(q.Command, p.node)
	r, err := p.node.Poll(ctx, argv...)
	s := sample{out: r.Stdout, at: time.Now(), took: time.Since(began)}
	switch {
	case err != nil && ctx.Err() != nil:
		err = context.Cause(ctx)
	case errors.Is(err, fs.ErrNotExist) && p.node.Running() || errors.Is(err, exec.ErrNotFound):
		r.Code = 127 // the exit code that a shell uses for "command not found"
	}
	if err != nil || r.Code != 0 {
		s.err = &cluster.StepError{Step: probe + " probe", Node: p.node.Name(), Argv: argv, Result: r, Err: err}
	}
	ps.mu.Lock()
	defer ps.mu.Unlock()
	close(p.running)
	s.runs = p.last.runs + 1
	p.last = s
	p.running = nil
}

// setIsLeader records whether a node's latest response reported it as the leader.
func (ps *polls) setLeads(n *cluster.Node, leads bool) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	ps.of(n, leaderProbe).leads = leads
}

// leads reports whether the node is running, and its current process last reported that it is the leader.
func (t *Target) leads(n *cluster.Node) bool {
	t.polls.mu.Lock()
	defer t.polls.mu.Unlock()
	return t.polls.of(n, leaderProbe).leads && n.Running()
}

func (ps *polls) record(n *cluster.Node, a Answer) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.answers == nil {
		ps.answers = map[pollKey]Answer{}
	}
	if a.Err != nil {
		a.Reading = ""
	}
	ps.answers[pollKey{n.Name(), a.Probe}] = a
}

// Answers implements [Answerer].
func (t *Target) Answers(node string) (all []Answer) {
	t.polls.mu.Lock()
	defer t.polls.mu.Unlock()
	for _, probe := range []string{readyProbe, leaderProbe} {
		if a, ok := t.polls.answers[pollKey{node, probe}]; ok {
			all = append(all, a)
		}
	}
	return all
}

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

// A pace sets the pause after a run of a command: a multiple of the run's duration, within bounds.
type pace struct {
	factor      time.Duration
	least, most time.Duration
}

// eagerRuns is how many failures of a ready command are followed by the eager pace.
const eagerRuns = 4

var (
	eager     = pace{1, 15 * time.Millisecond, time.Second}        // just after a node has opened its port
	waiting   = pace{2, 100 * time.Millisecond, time.Second}       // for readiness, or for any node to lead
	leading   = pace{20, 500 * time.Millisecond, 3 * time.Second}  // its bound limits how late a demotion is seen
	following = pace{20, 500 * time.Millisecond, 20 * time.Second} // while another node leads
)

func (p pace) after(took time.Duration) time.Duration {
	return min(max(p.factor*took, p.least), p.most)
}

// A life is one process of a node. Results of probes do not outlive it.
type life struct {
	starts         int
	stderr, stdout int64
}

func lifeOf(n *cluster.Node) life {
	l := life{starts: n.Lives()}
	l.stderr, l.stdout = n.LogStart()
	return l
}

// A sample is the result of one run of a command.
type sample struct {
	out  []byte
	err  error
	at   time.Time // when it ended; zero if there is none yet
	took time.Duration
	runs int // of this probe for the node's current process
}

// A poll is the state of one probe of one node.
type poll struct {
	node    *cluster.Node
	life    life
	created time.Time // when the process was first probed

	last    sample
	running chan struct{} // closed when the current run ends; nil if there is none
	began   time.Time     // of the current run
	leads   bool          // the latest answer says that the node leads
	scanned logScan
}

type pollKey struct{ node, probe string }

// polls holds the probes of a target's nodes. A probe runs one command at a time, however many callers wait for it.
type polls struct {
	mu      sync.Mutex
	all     map[pollKey]*poll
	answers map[pollKey]Answer
}

// of returns the state of a probe for the node's current process. The caller holds mu.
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

// patience is how long a caller waits for a run before it takes the previous result.
const patience = 200 * time.Millisecond

// run returns the result of q's command, and runs the command only if the latest result is older than maxAge says.
// While a run takes its usual time, the previous result stands in if standIn accepts it.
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
		go ps.sample(context.WithoutCancel(ctx), p, probe, q) // ends with its timeout or with the sandbox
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

// sample runs a command once.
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
		r.Code = 127 // as a shell reports it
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

// setLeads records whether a node's latest answer says that it leads.
func (ps *polls) setLeads(n *cluster.Node, leads bool) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	ps.of(n, leaderProbe).leads = leads
}

// leads reports whether the node's running process last said that it leads.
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

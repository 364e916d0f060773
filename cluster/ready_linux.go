package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"brownout/internal/run"
	"brownout/internal/sys/beat"
)

// WaitReady waits until all nodes are ready and the serving ones agree on a leader. It fails at once if a target has
// exited; the error names the node.
func (c *Cluster) WaitReady(ctx context.Context) error {
	tick := time.NewTicker(readyPoll)
	defer tick.Stop()
	began := time.Now()
	ready := make([]bool, len(c.nodes))
	var last []Status // before ctx ended, after which no node seems to answer
	for {
		if err := c.failure(); err != nil {
			return err
		}
		st := c.Statuses(ctx)
		if last == nil || ctx.Err() == nil {
			last = st
		}
		for i, n := range c.nodes {
			if st[i].Ready && !ready[i] {
				ready[i] = true
				n.emit(run.Event{Type: run.NodeReady})
			}
		}
		if agreed(st) {
			c.recordLeaders(st)
			for _, n := range c.all {
				if n.Serves() {
					continue
				}
				if err := n.WaitReady(ctx); err != nil {
					return err
				}
			}
			return nil
		}
		for i, n := range c.nodes {
			if errors.Is(st[i].Err, ErrNotRunning) {
				return n.notReady(n.exitError())
			}
		}
		// Questions cost the nodes CPU time, so a long wait asks less often.
		tick.Reset(min(max(time.Since(began)/50, readyPoll), watchPoll))
		select {
		case <-ctx.Done():
			return c.explainNotReady(ctx, last)
		case <-tick.C:
		}
	}
}

// explainNotReady says what keeps the cluster from being ready.
func (c *Cluster) explainNotReady(ctx context.Context, st []Status) error {
	var views []string
	for i, s := range st {
		if s.Err != nil || !s.Ready {
			return c.nodes[i].notReady(c.nodes[i].notReadyCause(ctx, s))
		}
	}
	shards := Shards(st)
	for shard := range shards {
		for _, s := range Shard(st, shard) {
			who := s.Leader
			if who == "" {
				who = "nobody"
			}
			view := fmt.Sprintf("%s follows %s in term %d", s.Node, who, s.Term)
			if shards > 1 {
				view += fmt.Sprintf(" of shard %d", shard)
			}
			views = append(views, view)
		}
	}
	err := fmt.Errorf("the nodes do not agree on a leader: %w: %s", context.Cause(ctx), strings.Join(views, ", "))
	return &NotReadyError{Err: err}
}

// watchPoll is the time between two questions to a node about its role, and watchAfter
// when they come: not while others look at what its threads do.
const (
	watchPoll  = 100 * time.Millisecond
	watchAfter = watchPoll / 4
)

// Watch polls each serving node's role ten times a second, independently so that a hung node hides no other, and emits
// an event for each change of leader or term. It returns when ctx ends or the cluster goes down.
func (c *Cluster) Watch(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	c.background.Go(func() {
		select {
		case <-ctx.Done():
		case <-c.going:
			stop()
		}
	})
	answers := make(chan Status)
	for _, n := range c.nodes {
		c.background.Go(func() {
			tick := beat.New(watchPoll, watchAfter)
			defer tick.Stop()
			for {
				select {
				case <-ctx.Done():
					return
				case <-tick.C:
				}
				st := n.status(ctx)
				select {
				case <-ctx.Done():
				case answers <- st:
				}
			}
		})
	}
	last := make([]Status, len(c.nodes))
	for i, n := range c.nodes {
		last[i] = Status{Node: n.name, Err: ErrNotRunning}
	}
	heard := 0
	for {
		select {
		case <-ctx.Done():
			return nil
		case st := <-answers:
			i := slices.IndexFunc(c.nodes, func(n *Node) bool { return n.name == st.Node })
			last[i] = st
			if heard++; heard >= len(c.nodes) { // not before everybody had a chance to speak
				c.recordLeaders(last)
			}
		}
	}
}

// A lead is who leads a shard, "" for nobody, and since which term.
type lead struct {
	node string
	term uint64
}

// saw records who leads and tells of changes.
func (c *Cluster) recordLeaders(st []Status) {
	c.mu.Lock()
	shards := max(Shards(st), len(c.leaders)) // nobody may be there to say it
	c.leaders = append(c.leaders, make([]lead, shards-len(c.leaders))...)
	c.mu.Unlock()
	for shard := range shards {
		node, term := leaderOf(Shard(st, shard))
		c.mu.Lock()
		was := c.leaders[shard]
		c.leaders[shard] = lead{node, term}
		c.mu.Unlock()
		if node == was.node && (node == "" || term == was.term) {
			continue
		}
		d := run.LeaderData{Term: term}
		if shards > 1 {
			d.Shard = &shard
		}
		c.emit(run.Event{Type: run.LeaderChanged, Node: node, Data: run.Pack(d)})
	}
}

// Leaders returns each shard's leader ("" for none) as last seen by [Cluster.WaitReady] or [Cluster.Watch].
func (c *Cluster) Leaders() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	names := make([]string, max(1, len(c.leaders)))
	for i, l := range c.leaders {
		names[i] = l.node
	}
	return names
}

// readyPoll is the time between two questions to a target that is not ready.
const readyPoll = 3 * time.Millisecond

// WaitReady waits until the target reports ready. If the target exits, it fails at once with the tail of its log.
func (n *Node) WaitReady(ctx context.Context) error {
	tick := time.NewTicker(readyPoll)
	defer tick.Stop()
	b := &n.sandbox
	b.mu.Lock()
	t := b.target
	b.mu.Unlock()
	if t == nil {
		return n.notReady(fmt.Errorf("%s: %w", n.name, ErrNotRunning))
	}
	for {
		st := n.status(ctx)
		if st.Ready {
			n.emit(run.Event{Type: run.NodeReady})
			return nil
		}
		select {
		case <-t.done:
			return n.notReady(n.exitError())
		case <-ctx.Done():
			return n.notReady(n.notReadyCause(ctx, st))
		case <-tick.C:
		}
	}
}

func (n *Node) notReady(err error) error { return &NotReadyError{n.name, err, !n.Serves()} }

// exitError says that a target ended before it was ready.
func (n *Node) exitError() error {
	n.sandbox.mu.Lock()
	defer n.sandbox.mu.Unlock()
	if n.sandbox.last == nil {
		return fmt.Errorf("%s: %w", n.name, ErrNotRunning)
	}
	cause := n.sandbox.last.cause
	if why := n.lastError(n.sandbox.last); why != "" {
		cause += ": " + why
	}
	return fmt.Errorf("%s exited before it was ready: %s%s", n.name, cause, n.quoteLog())
}

func (n *Node) notReadyCause(ctx context.Context, st Status) error {
	why := "it reports not ready"
	if st.Err != nil {
		why = st.Err.Error()
	}
	cause := context.Cause(ctx)
	if cause != nil && why == cause.Error() {
		return fmt.Errorf("%s is not ready: %w%s", n.name, cause, n.quoteLog())
	}
	return fmt.Errorf("%s is not ready: %s: %w%s", n.name, why, cause, n.quoteLog())
}

func (n *Node) quoteLog() string {
	tail := n.LogTail(20)
	if tail == "" {
		return "; its log is empty"
	}
	return "; the end of its log:\n" + tail
}

// statusWithin bounds the question to one node.
const statusWithin = 500 * time.Millisecond

var errNoAnswer = errors.New("no response")

// status asks the target. It returns in time even if the target's side does not.
func (n *Node) status(ctx context.Context) Status {
	if !n.Running() {
		return Status{Node: n.name, Err: ErrNotRunning}
	}
	ctx, cancel := context.WithTimeoutCause(ctx, statusWithin, errNoAnswer)
	defer cancel()
	answer := make(chan Status, 1)
	n.sandbox.c.background.Go(func() {
		st, err := n.Target().Status(ctx, n)
		if errors.Is(err, errors.ErrUnsupported) {
			st, err = Status{Ready: n.Running()}, nil
		}
		if errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, context.DeadlineExceeded) {
			err = errNoAnswer
		}
		if err != nil {
			st = Status{Err: err}
		}
		st.Node = n.name
		answer <- st
	})
	select {
	case st := <-answer:
		return st
	case <-ctx.Done():
		return Status{Node: n.name, Err: context.Cause(ctx)}
	}
}

// Package ping polls nodes with their health check and records the gaps between replies.
package ping

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/stats"
)

// A pinger sends a node one health check after another from the clients' namespace; see [cluster.Pinger]. It records
// the gaps between replies, which show when the node stalled.
type pinger struct {
	c     *cluster.Cluster
	addr  string
	ask   cluster.Ping
	every time.Duration
	least time.Duration // gaps shorter than this are only counted

	cancel context.CancelFunc
	done   chan struct{}

	mu      sync.Mutex
	last    time.Time // answer
	usual   stats.Hist
	gaps    []gap
	refused int // connections
}

// A gap is a time without answers.
type gap struct {
	From, To time.Time
}

// Lengths returns the length of each gap.
func Lengths(gaps []gap) (out []time.Duration) {
	for _, g := range gaps {
		out = append(out, g.To.Sub(g.From))
	}
	return out
}

// Longest returns the length of the longest gap, or 0.
func Longest(gaps []gap) time.Duration { return stats.Quantile(Lengths(gaps), 1) }

// maxGaps bounds the memory of a pinger; later gaps push out earlier ones.
const maxGaps = 1 << 14

// startPing begins to ping. Gaps of at least least are kept one by one.
func startPing(c *cluster.Cluster, addr string, ask cluster.Ping, every, least time.Duration) *pinger {
	ctx, cancel := context.WithCancel(context.Background())
	p := &pinger{
		c: c, addr: addr, ask: ask, every: every, least: least,
		cancel: cancel, done: make(chan struct{}),
	}
	go func() {
		defer close(p.done)
		p.run(ctx)
	}()
	return p
}

func (p *pinger) close() {
	p.cancel()
	<-p.done
}

func (p *pinger) run(ctx context.Context) {
	for ctx.Err() == nil {
		c, err := p.dial(ctx)
		if err == nil {
			p.talk(ctx, c)
			c.Close()
		} else {
			p.mu.Lock()
			p.refused++
			p.mu.Unlock()
		}
		fault.Sleep(ctx, p.every)
	}
}

// DialWithin is the timeout of one connection attempt. The kernel would retransmit a SYN that a starting node missed
// only after a second.
const DialWithin = 200 * time.Millisecond

func (p *pinger) dial(ctx context.Context) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, DialWithin)
	defer cancel()
	return p.c.DialNode(ctx, p.addr)
}

// talk pings on one connection until it breaks.
func (p *pinger) talk(ctx context.Context, c net.Conn) {
	defer context.AfterFunc(ctx, func() { c.Close() })()
	in := bufio.NewReader(c)
	tick := time.NewTicker(p.every)
	defer tick.Stop()
	for {
		if _, err := c.Write([]byte(p.ask.Request)); err != nil {
			return
		}
		if err := readAnswer(in, p.ask.Answers); err != nil {
			return
		}
		p.answered(time.Now())
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// readAnswer reads up to the line that is an answer. Before it there may be a greeting, or
// the rest of the last one. One that ends with the connection needs no end of line.
func readAnswer(in *bufio.Reader, answers []string) error {
	if answers == nil {
		resp, err := http.ReadResponse(in, nil)
		if err != nil {
			return err
		}
		_, err = io.Copy(io.Discard, resp.Body)
		return errors.Join(err, resp.Body.Close())
	}
	for begins := true; ; {
		line, more, err := in.ReadLine()
		if err != nil {
			return err
		}
		if begins && slices.ContainsFunc(answers, func(a string) bool { return bytes.HasPrefix(line, []byte(a)) }) {
			return nil
		}
		begins = !more
	}
}

func (p *pinger) answered(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.last.IsZero() {
		d := now.Sub(p.last)
		if d >= p.least {
			if len(p.gaps) == maxGaps {
				p.gaps = append(p.gaps[:0], p.gaps[maxGaps/2:]...)
			}
			p.gaps = append(p.gaps, gap{p.last, now})
		} else {
			p.usual.Record(int64(d))
		}
	}
	p.last = now
}

// State returns the gaps of at least p.least that ended after since, the
// usual gap, and the time of the last answer.
func (p *pinger) State(since time.Time) (gaps []gap, usual time.Duration, last time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, g := range p.gaps {
		if g.To.After(since) {
			gaps = append(gaps, g)
		}
	}
	return gaps, time.Duration(p.usual.Quantile(0.5)), p.last
}

// Settled waits a little for the answer that a pause which has just ended owes.
func (p *pinger) Settled(ctx context.Context, end time.Time) {
	for range 25 {
		if _, _, last := p.State(end); !last.Before(end) || !fault.Sleep(ctx, time.Millisecond) {
			return
		}
	}
}

// Pingers ping each node of a site.
type Pingers struct {
	Nodes []*cluster.Node
	Ps    []*pinger
}

// pingBase is how long the usual gap is looked at.
const pingBase = 350 * time.Millisecond

// Start starts to ping the nodes and returns once it has measured the typical gap between replies.
func (g *Pingers) Start(ctx context.Context, b *fault.Bench, names []string, every, least time.Duration) error {
	var err error
	if g.Nodes, err = b.Nodes(names); err != nil {
		return err
	}
	for _, n := range g.Nodes {
		target, ok := n.Target().(cluster.Pinger)
		if !ok {
			return fmt.Errorf("%s has no health check", n.Name())
		}
		addr, ask := b.ClientAddr(n), target.Ping()
		if ask.Port != 0 {
			addr = net.JoinHostPort(n.IP4().String(), strconv.Itoa(ask.Port))
		}
		g.Ps = append(g.Ps, startPing(b.Cluster, addr, ask, every, least))
	}
	if !fault.Sleep(ctx, pingBase) {
		return ctx.Err()
	}
	var errs []error
	for i, p := range g.Ps {
		if _, _, last := p.State(time.Time{}); last.IsZero() {
			errs = append(errs, fmt.Errorf("%s does not answer pings at %s", g.Nodes[i].Name(), p.addr))
		}
	}
	return errors.Join(errs...)
}

func (g *Pingers) Stop() {
	for _, p := range g.Ps {
		p.close()
	}
	g.Ps = nil
}

// Silent returns the start of the first gap after since that was least or longer.
func (g *Pingers) Silent(since time.Time, least time.Duration) (at time.Time, ok bool) {
	for _, p := range g.Ps {
		gaps, _, _ := p.State(since)
		for _, x := range gaps {
			if x.To.Sub(x.From) >= least && (!ok || x.From.Before(at)) {
				at, ok = x.From, true
			}
		}
	}
	return at, ok
}

// Again waits for one period of a recurring pause and describes a gap of about this length, or returns "".
func (g *Pingers) Again(ctx context.Context, length, every time.Duration) string {
	if every <= 0 {
		return ""
	}
	since, least := time.Now(), max(length-fault.Tolerance(length, PauseEarlyShare, PauseEarlyLeast), 5*PauseEarlyLeast)
	if !fault.Sleep(ctx, min(every+length, fault.RelapseWithin)) {
		return ""
	}
	for i, p := range g.Ps {
		gaps, usual, last := p.State(since)
		for _, x := range append(gaps, gap{last, time.Now()}) { // on a busy host a pause is late, and may not be over
			if d := x.To.Sub(x.From) - usual; d >= least {
				return fmt.Sprintf("%s did not answer pings for %s, %s after the heal", g.Nodes[i].Name(), fault.Short(d), fault.Short(x.From.Sub(since)))
			}
		}
	}
	return ""
}

// Alive checks that all nodes answer pings, without a gap longer than limit.
func (g *Pingers) Alive(ctx context.Context, limit time.Duration) (fault.Reading, fault.Answer, error) {
	since := time.Now()
	fault.Sleep(ctx, HealedPause)
	now := time.Now()
	var worst time.Duration
	node := ""
	for i, p := range g.Ps {
		gaps, _, last := p.State(since)
		longest := now.Sub(last)
		if !last.After(since) { // limit may be longer than this look
			return fault.No(map[string]any{"max_ns": int64(longest)}, "%s did not answer pings for %s",
				g.Nodes[i].Name(), fault.Short(longest))
		}
		for _, x := range gaps {
			if x.From.After(since) {
				longest = max(longest, x.To.Sub(x.From))
			}
		}
		if longest > worst || node == "" {
			worst, node = longest, g.Nodes[i].Name()
		}
	}
	values := fault.Reading{Values: map[string]any{"max_ns": int64(worst)}}
	if worst > limit {
		return fault.No(values.Values, "%s did not answer pings for %s (tolerance %s)", node, fault.Short(worst),
			fault.Short(limit))
	}
	return fault.Yes(values.Values, "all nodes answer pings, longest gap %s in %s", fault.Short(worst),
		fault.Short(now.Sub(since)))
}

// Tolerances of pause lengths. They are wider upwards: on a busy host, the thread that ends a pause has to be scheduled
// first, and the paused node has to catch up.
const (
	PauseEarlyShare = 0.05
	PauseEarlyLeast = 10 * time.Millisecond
	PauseLateShare  = 0.15
	PauseLateLeast  = 20 * time.Millisecond
	HealedPause     = 200 * time.Millisecond // observation time after a heal
	KillPing        = 2 * time.Millisecond
)

package server

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/liveness"
	"brownout/kvserver/kvload"
)

// A lockProbe is a sequential client that writes to the leader and reads one node's local state. A write counts as
// complete once that node can serve it, so the probe sees whatever blocks that node's applies or reads.
type lockProbe struct {
	c      *cluster.Cluster
	node   string   // client address of the probed node
	all    []string // client addresses of all nodes that may be the leader
	key    string
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu            sync.Mutex
	reads, writes series
	err           error // the latest error of either request loop
}

// A requestLog records a sequence of requests of one kind.
type series struct {
	done []asked
	now  time.Time // start of the request in progress; zero if there is none
}

// A timedRequest is the start time and the latency of one completed request.
type asked struct {
	at   time.Time
	took time.Duration
}

// lastProbeID numbers the probes, so that each writes to its own key.
var lockProbes atomic.Int64

// A probe polls a follower for a new value maxImmediatePolls times without a pause, and then every
// followerPollInterval.
const (
	askAtOnce = 30
	askAgain  = 200 * time.Microsecond
)

// maxLoggedRequests limits the memory of a requestLog. A full log drops its older half.
const maxAsked = 1 << 15

// probeIntervals are the pauses between a probe's writes and between its reads. If reads is 0, the probe sends no
// reads. Each write costs every node an fsync, so a few hundred writes per second would slow clients down more than
// many faults do.
type pauses struct{ writes, reads time.Duration }

// startLockProbe starts probing the node n. The probe writes to whichever of nodes is the leader.
func startLockProbe(b *Bench, n *cluster.Node, nodes []*cluster.Node, pause pauses) *lockProbe {
	ctx, cancel := context.WithCancel(context.Background())
	p := &lockProbe{
		c: b.Cluster, node: b.ClientAddr(n), key: fmt.Sprintf("brownout:probe:%d", lockProbes.Add(1)),
		cancel: cancel,
	}
	for _, n := range nodes {
		p.all = append(p.all, b.ClientAddr(n))
	}
	if pause.reads > 0 {
		p.again(ctx, &p.reads, pause.reads, p.keepReading)
	}
	p.again(ctx, &p.writes, pause.writes, p.keepWriting)
	return p
}

// startLoop starts a goroutine that runs do, and restarts it after each error until ctx ends.
func (p *lockProbe) again(ctx context.Context, s *series, pause time.Duration, do func(context.Context, time.Duration) error) {
	p.wg.Go(func() {
		for ctx.Err() == nil {
			err := do(ctx, pause)
			p.mu.Lock()
			p.err = err
			s.now = time.Time{}
			p.mu.Unlock()
			fault.Sleep(ctx, max(pause, 5*time.Millisecond))
		}
	})
}

func (p *lockProbe) close() {
	p.cancel()
	p.wg.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), liveness.DialWithin)
	defer cancel()
	// Connecting deletes the probe's key. This is best effort, since a leftover key does no harm.
	if c, err := p.leader(ctx); err == nil {
		c.Close()
	}
}

func (p *lockProbe) keepReading(ctx context.Context, pause time.Duration) error {
	c, err := p.dial(ctx, p.node)
	if err != nil {
		return err
	}
	defer c.Close()
	if _, err := c.do("READONLY"); err != nil {
		return err
	}
	for {
		p.begin(&p.reads)
		if _, err := c.do("GET", p.key); err != nil {
			return err
		}
		p.end(&p.reads)
		if !fault.Sleep(ctx, pause) {
			return ctx.Err()
		}
	}
}

func (p *lockProbe) keepWriting(ctx context.Context, pause time.Duration) error {
	lead, err := p.leader(ctx)
	if err != nil {
		return err
	}
	defer lead.Close()
	here, err := p.dial(ctx, p.node)
	if err != nil {
		return err
	}
	defer here.Close()
	if _, err := here.do("READONLY"); err != nil {
		return err
	}
	for n := time.Now().UnixNano(); ; n += 2 {
		p.begin(&p.writes)
		if _, err := lead.do("SET", p.key, strconv.FormatInt(n, 10)); err != nil {
			return err
		}
		if lead.addr != p.node {
			// A follower learns that an entry is committed only with the next entry.
			if _, err := lead.do("SET", p.key, strconv.FormatInt(n+1, 10)); err != nil {
				return err
			}
			for got, tries := int64(0), 0; got < n; tries++ {
				if tries > askAtOnce && !fault.Sleep(ctx, askAgain) { // the follower is blocked from applying
					return ctx.Err()
				}
				text, err := here.do("GET", p.key)
				if err != nil {
					return err
				}
				got, _ = strconv.ParseInt(text, 10, 64) // the key is empty at first, which parses as 0
			}
		}
		p.end(&p.writes)
		if !fault.Sleep(ctx, pause) {
			return ctx.Err()
		}
	}
}

// dialLeader returns a connection to the node that accepts writes. It finds that node by deleting the probe's key.
func (p *lockProbe) leader(ctx context.Context) (*line, error) {
	err := errors.New("no nodes")
	for _, addr := range p.all {
		for range 2 { // try this address, and then the one that it redirects to
			var c *line
			if c, err = p.dial(ctx, addr); err != nil {
				break
			}
			if _, err = c.do("DEL", p.key); err == nil {
				return c, nil
			}
			c.Close()
			f := strings.Fields(err.Error())
			if len(f) != 3 || f[0] != "MOVED" || !slices.Contains(p.all, f[2]) {
				break
			}
			addr = f[2]
		}
	}
	return nil, fmt.Errorf("find the node that accepts writes: %w", err)
}

func (p *lockProbe) begin(s *series) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s.now = time.Now()
}

func (p *lockProbe) end(s *series) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(s.done) == maxAsked {
		s.done = append(s.done[:0], s.done[maxAsked/2:]...)
	}
	s.done = append(s.done, asked{s.now, time.Since(s.now)})
	s.now = time.Time{}
}

// latencies returns the latencies of the completed requests that began between from and to. If there are none, it
// returns the time that the request in progress has taken so far. If there is no such request either, it returns the
// latest error.
func (p *lockProbe) took(s *series, from, to time.Time) (ds []time.Duration, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, a := range s.done {
		if !a.at.Before(from) && a.at.Before(to) {
			ds = append(ds, a.took)
		}
	}
	switch {
	case ds != nil:
		return ds, nil
	case !s.now.IsZero() && s.now.Before(to):
		return []time.Duration{to.Sub(s.now)}, nil
	}
	return nil, p.err
}

// A respConn is a connection that speaks the Redis protocol (RESP). It is closed when the context passed to dial ends.
type line struct {
	net.Conn
	addr string
	in   *bufio.Reader
	out  []byte
	stop func() bool
}

func (p *lockProbe) dial(ctx context.Context, addr string) (*line, error) {
	within, cancel := context.WithTimeout(ctx, liveness.DialWithin)
	defer cancel()
	c, err := p.c.DialNode(within, addr)
	if err != nil {
		return nil, err
	}
	return &line{Conn: c, addr: addr, in: bufio.NewReader(c), stop: context.AfterFunc(ctx, func() { c.Close() })}, nil
}

func (l *line) Close() error {
	l.stop()
	return l.Conn.Close()
}

// do sends a command and returns the text of the reply. An error reply is returned as an error.
func (l *line) do(words ...string) (string, error) {
	l.out = kvload.Append(l.out[:0], words...)
	if _, err := l.Write(l.out); err != nil {
		return "", err
	}
	head, err := l.in.ReadString('\n')
	if err != nil {
		return "", err
	}
	head = strings.TrimSpace(head)
	switch {
	case head == "":
		return "", errors.New("empty reply")
	case head[0] == '-':
		return "", errors.New(head[1:])
	case head[0] != '$' || head == "$-1":
		return head[1:], nil
	}
	n, err := strconv.Atoi(head[1:])
	if err != nil || n < 0 || n > 1<<10 {
		return "", fmt.Errorf("unexpected reply %.20q", head)
	}
	text := make([]byte, n+2)
	if _, err := io.ReadFull(l.in, text); err != nil {
		return "", err
	}
	return string(text[:n]), nil
}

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
	"brownout/faults/internal/liveness"
	"brownout/internal/clock"
	"brownout/kvserver/kvload"
)

// A lockProbe is a sequential client that writes to the leader and reads one node's local state. A write counts as
// complete once that node can serve it, so the probe measures anything that blocks that node from applying writes or
// serving reads.
type lockProbe struct {
	cluster  *cluster.Cluster
	nodeAddr string   // client address of the probed node
	allAddrs []string // client addresses of all nodes that may be the leader
	key      string
	cancel   context.CancelFunc
	wg       sync.WaitGroup

	mu            sync.Mutex
	reads, writes requestLog
	err           error // the latest error of the read loop or the write loop
}

// A requestLog records a sequence of requests of one kind.
type requestLog struct {
	completed    []timedRequest
	pendingSince time.Time // start of the request in progress; zero if there is none
}

// A timedRequest is the start time and the latency of one completed request.
type timedRequest struct {
	start   time.Time
	latency time.Duration
}

// lastProbeID numbers the probes, so that each probe writes to its own key.
var lastProbeID atomic.Int64

// A probe polls a follower for a new value maxImmediatePolls times without a pause, and then every
// followerPollInterval.
const (
	maxImmediatePolls    = 30
	followerPollInterval = 200 * time.Microsecond
)

// maxLoggedRequests limits the memory of a requestLog. A full log drops its older half.
const maxLoggedRequests = 1 << 15

// probeIntervals are the pauses between a probe's writes and between its reads. If reads is 0, the probe sends no
// reads. Each write costs every node an fsync, so a few hundred writes per second would slow clients down more than
// many faults do.
type probeIntervals struct{ writes, reads time.Duration }

// startLockProbe starts probing the node n. The probe writes to whichever of nodes is the leader.
func startLockProbe(b *Bench, n *cluster.Node, nodes []*cluster.Node, pause probeIntervals) *lockProbe {
	ctx, cancel := context.WithCancel(context.Background())
	p := &lockProbe{
		cluster: b.Cluster, nodeAddr: b.ClientAddr(n), key: fmt.Sprintf("brownout:probe:%d", lastProbeID.Add(1)),
		cancel: cancel,
	}
	for _, n := range nodes {
		p.allAddrs = append(p.allAddrs, b.ClientAddr(n))
	}
	if pause.reads > 0 {
		p.startLoop(ctx, &p.reads, pause.reads, p.keepReading)
	}
	p.startLoop(ctx, &p.writes, pause.writes, p.keepWriting)
	return p
}

// startLoop starts a goroutine that runs do, and restarts it after each error until ctx ends.
func (p *lockProbe) startLoop(
	ctx context.Context, s *requestLog, pause time.Duration, do func(context.Context, time.Duration) error,
) {
	p.wg.Go(func() {
		for ctx.Err() == nil {
			err := do(ctx, pause)
			p.mu.Lock()
			p.err = err
			s.pendingSince = time.Time{}
			p.mu.Unlock()
			clock.Sleep(ctx, max(pause, 5*time.Millisecond))
		}
	})
}

func (p *lockProbe) close() {
	p.cancel()
	p.wg.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), liveness.DialTimeout)
	defer cancel()
	// dialLeader deletes the probe's key as a side effect. This is best effort, since a leftover key does no harm.
	if c, err := p.dialLeader(ctx); err == nil {
		c.Close()
	}
}

func (p *lockProbe) keepReading(ctx context.Context, pause time.Duration) error {
	c, err := p.dial(ctx, p.nodeAddr)
	if err != nil {
		return err
	}
	defer c.Close()
	if _, err := c.call("READONLY"); err != nil {
		return err
	}
	for {
		p.beginRequest(&p.reads)
		if _, err := c.call("GET", p.key); err != nil {
			return err
		}
		p.endRequest(&p.reads)
		if !clock.Sleep(ctx, pause) {
			return ctx.Err()
		}
	}
}

func (p *lockProbe) keepWriting(ctx context.Context, pause time.Duration) error {
	leader, err := p.dialLeader(ctx)
	if err != nil {
		return err
	}
	defer leader.Close()
	local, err := p.dial(ctx, p.nodeAddr)
	if err != nil {
		return err
	}
	defer local.Close()
	if _, err := local.call("READONLY"); err != nil {
		return err
	}
	for n := time.Now().UnixNano(); ; n += 2 {
		p.beginRequest(&p.writes)
		if _, err := leader.call("SET", p.key, strconv.FormatInt(n, 10)); err != nil {
			return err
		}
		if leader.addr != p.nodeAddr {
			// A follower learns that an entry is committed only with the next entry.
			if _, err := leader.call("SET", p.key, strconv.FormatInt(n+1, 10)); err != nil {
				return err
			}
			for got, tries := int64(0), 0; got < n; tries++ {
				if tries > maxImmediatePolls && !clock.Sleep(ctx, followerPollInterval) { // the follower is blocked from applying
					return ctx.Err()
				}
				text, err := local.call("GET", p.key)
				if err != nil {
					return err
				}
				got, _ = strconv.ParseInt(text, 10, 64) // the key is empty at first, which parses as 0
			}
		}
		p.endRequest(&p.writes)
		if !clock.Sleep(ctx, pause) {
			return ctx.Err()
		}
	}
}

// dialLeader returns a connection to the node that accepts writes. It finds that node by deleting the probe's key.
func (p *lockProbe) dialLeader(ctx context.Context) (*respConn, error) {
	err := errors.New("no nodes")
	for _, addr := range p.allAddrs {
		for range 2 { // try this address, and then the one that it redirects to
			var c *respConn
			if c, err = p.dial(ctx, addr); err != nil {
				break
			}
			if _, err = c.call("DEL", p.key); err == nil {
				return c, nil
			}
			c.Close()
			f := strings.Fields(err.Error())
			if len(f) != 3 || f[0] != "MOVED" || !slices.Contains(p.allAddrs, f[2]) {
				break
			}
			addr = f[2]
		}
	}
	return nil, fmt.Errorf("find the node that accepts writes: %w", err)
}

func (p *lockProbe) beginRequest(s *requestLog) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s.pendingSince = time.Now()
}

func (p *lockProbe) endRequest(s *requestLog) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(s.completed) == maxLoggedRequests {
		s.completed = append(s.completed[:0], s.completed[maxLoggedRequests/2:]...)
	}
	s.completed = append(s.completed, timedRequest{s.pendingSince, time.Since(s.pendingSince)})
	s.pendingSince = time.Time{}
}

// latencies returns the latencies of the completed requests that began between from and to. If there are none, it
// returns the time that the request in progress has taken so far. If there is no such request either, it returns the
// latest error.
func (p *lockProbe) latencies(s *requestLog, from, to time.Time) (ds []time.Duration, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, a := range s.completed {
		if !a.start.Before(from) && a.start.Before(to) {
			ds = append(ds, a.latency)
		}
	}
	switch {
	case ds != nil:
		return ds, nil
	case !s.pendingSince.IsZero() && s.pendingSince.Before(to):
		return []time.Duration{to.Sub(s.pendingSince)}, nil
	}
	return nil, p.err
}

// A respConn is a connection that speaks the Redis protocol (RESP). It is closed when the context passed to dial ends.
type respConn struct {
	net.Conn
	addr              string
	in                *bufio.Reader
	out               []byte
	stopCloseOnCancel func() bool
}

func (p *lockProbe) dial(ctx context.Context, addr string) (*respConn, error) {
	dialCtx, cancel := context.WithTimeout(ctx, liveness.DialTimeout)
	defer cancel()
	c, err := p.cluster.DialNode(dialCtx, addr)
	if err != nil {
		return nil, err
	}
	return &respConn{
		Conn: c, addr: addr, in: bufio.NewReader(c),
		stopCloseOnCancel: context.AfterFunc(ctx, func() { c.Close() }),
	}, nil
}

func (c *respConn) Close() error {
	c.stopCloseOnCancel()
	return c.Conn.Close()
}

// call sends a command and returns the text of the reply. An error reply is returned as an error.
func (c *respConn) call(args ...string) (string, error) {
	c.out = kvload.Append(c.out[:0], args...)
	if _, err := c.Write(c.out); err != nil {
		return "", err
	}
	head, err := c.in.ReadString('\n')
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
	if _, err := io.ReadFull(c.in, text); err != nil {
		return "", err
	}
	return string(text[:n]), nil
}

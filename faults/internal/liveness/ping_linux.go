package liveness

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
)

// PingSignal considers a node alive while it replies to liveness requests; see [cluster.Pinger]. The requests are sent
// on one connection from the clients' network namespace. They detect stalls inside a process, such as GC pauses, which
// the kernel cannot distinguish from idle time.
var PingSignal = Signal{AbsencePhrase: "answered no ping", GapNoun: "ping gap", watch: watchPings}

// SupportsPing reports whether a node's target supports the liveness requests of [PingSignal].
func SupportsPing(n *cluster.Node) bool {
	_, ok := n.Target().(cluster.Pinger)
	return ok
}

// DialTimeout is the timeout of one connection attempt. The kernel would retransmit a SYN that a starting node missed
// only after a second.
const DialTimeout = 200 * time.Millisecond

// watchPings pings a node until ctx ends, and reconnects whenever the connection breaks.
func watchPings(ctx context.Context, c *cluster.Cluster, n *cluster.Node, m *Monitor) {
	target, ok := n.Target().(cluster.Pinger)
	if !ok {
		return
	}
	request := target.Ping()
	port := cmp.Or(request.Port, target.ClientPort())
	for ctx.Err() == nil {
		dial, cancel := context.WithTimeout(ctx, DialTimeout)
		conn, err := c.DialNode(dial, n.Addr(port))
		cancel()
		if g, ok := target.(cluster.Guarded); ok && err == nil && n.Access() != nil {
			conn, err = g.Admit(ctx, n, conn)
		}
		if err == nil {
			pingUntilClosed(ctx, conn, request, m)
			conn.Close()
		}
		fault.Sleep(ctx, m.interval)
	}
}

// pingUntilClosed pings on one connection until the connection breaks or ctx ends.
func pingUntilClosed(ctx context.Context, c net.Conn, request cluster.Ping, m *Monitor) {
	defer context.AfterFunc(ctx, func() { c.Close() })()
	in := bufio.NewReader(c)
	tick := time.NewTicker(m.interval)
	defer tick.Stop()
	for {
		sent := time.Now()
		if _, err := c.Write([]byte(request.Request)); err != nil {
			return
		}
		if err := readPingReply(in, request.Answers); err != nil {
			return
		}
		now := time.Now()
		m.record(now, now.Sub(sent), true)
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// readPingReply reads one reply to a ping. If prefixes is nil, the reply is an HTTP response. Otherwise it is the next
// line that starts with one of the prefixes; a greeting or the rest of the previous reply is skipped. The last line of
// a connection needs no newline.
func readPingReply(in *bufio.Reader, prefixes []string) error {
	if prefixes == nil {
		resp, err := http.ReadResponse(in, nil)
		if err != nil {
			return err
		}
		_, err = io.Copy(io.Discard, resp.Body)
		return errors.Join(err, resp.Body.Close())
	}
	for atLineStart := true; ; {
		line, more, err := in.ReadLine()
		if err != nil {
			return err
		}
		if atLineStart && slices.ContainsFunc(prefixes,
			func(a string) bool { return bytes.HasPrefix(line, []byte(a)) }) {
			return nil
		}
		atLineStart = !more
	}
}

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
	"brownout/internal/clock"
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
			pingUntilClosed(ctx, conn, n, request, m)
			conn.Close()
		}
		clock.Sleep(ctx, m.interval)
	}
}

const (
	pingCPUTime       = 400 * time.Microsecond // about what an idle node spends on waking up and replying to one ping
	maxPingCPUPercent = 1                      // of the node's CPU quota, or of one CPU; a meter also reads metrics
	maxPingInterval   = WatchTimeAfterHeal / 2
	quotaPollInterval = 250 * time.Millisecond
)

// pingInterval lengthens the wanted interval so that pings spare a node whose quota is quotaPercent of one CPU. They
// stay frequent enough to show a gap of minGap.
func pingInterval(wanted, minGap time.Duration, quotaPercent float64) time.Duration {
	sparing := time.Duration(float64(pingCPUTime*100/maxPingCPUPercent) * 100 / min(quotaPercent, 100))
	return max(wanted, min(sparing, minGap/3, maxPingInterval))
}

// pingUntilClosed pings on one connection until the connection breaks or ctx ends.
func pingUntilClosed(ctx context.Context, c net.Conn, n *cluster.Node, request cluster.Ping, m *Monitor) {
	defer context.AfterFunc(ctx, func() { c.Close() })()
	in := bufio.NewReader(c)
	tick := time.NewTicker(m.interval)
	defer tick.Stop()

	var pacedAt time.Time
	for {
		if m.isInRun && time.Since(pacedAt) >= quotaPollInterval {
			quota, _ := n.Group().CPUQuota() // after an error, the zero value means no limit
			tick.Reset(pingInterval(m.interval, m.minGap, quota.Percent()))
			pacedAt = time.Now()
		}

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

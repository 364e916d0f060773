package transport

import (
	"net"
	"time"
)

// A transfer may take any time, because a link may be thin. It ends only if it makes no progress.

// progressChecks is how often per timeout a sender checks its progress.
const progressChecks = 8

// A stallDetector notices when a marker of progress stops changing.
type stallDetector[T comparable] struct {
	marker    T
	changedAt time.Time
}

// isStalled records the current marker, and reports whether it has been the same for timeout.
func (d *stallDetector[T]) isStalled(marker T, now time.Time, timeout time.Duration) bool {
	if marker != d.marker || d.changedAt.IsZero() {
		d.marker, d.changedAt = marker, now
	}
	return now.Sub(d.changedAt) >= timeout
}

// requestProgress changes while the bytes of a connection's oldest request reach the peer, and when it gets its reply.
// The bytes of later requests do not count, because the kernel of a stalled peer still acknowledges them.
type requestProgress struct {
	id             uint32
	deliveredBytes uint64
}

// closeStalledConns closes each outbound connection whose oldest request makes no progress for the RPC timeout.
func (l *Mux) closeStalledConns() {
	tick := l.newProgressTicker()
	defer tick.Stop()

	for {
		select {
		case <-l.ctx.Done():
			return
		case now := <-tick.C:
			for _, client := range l.allClients() {
				client.closeIfStalled(now)
			}
		}
	}
}

func (l *Mux) newProgressTicker() *time.Ticker {
	return time.NewTicker(max(l.rpcTimeout/progressChecks, time.Millisecond))
}

func (p *peerClient) closeIfStalled(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()

	id, oldest := p.oldestPending()
	if oldest == nil {
		return
	}
	progress := requestProgress{id, min(acknowledgedBytes(p.conn.Conn), oldest.endOffset)}
	if p.conn.stall.isStalled(progress, now, p.mux.rpcTimeout) {
		p.conn.Close()
	}
}

// A messageReader reads from a peer. Within a message, each read has a deadline. Between messages, the peer may be idle.
//
// The deadline can be long, because a partial message blocks nothing. It must be: on a saturated link, TCP may need
// seconds to repair a loss.
type messageReader struct {
	conn        net.Conn
	timeout     time.Duration
	isInMessage bool
	hasDeadline bool
}

func (r *messageReader) Read(b []byte) (int, error) {
	if r.isInMessage || r.hasDeadline {
		var deadline time.Time
		if r.isInMessage {
			deadline = time.Now().Add(r.timeout)
		}
		if err := r.conn.SetReadDeadline(deadline); err != nil {
			return 0, err
		}
		r.hasDeadline = r.isInMessage
	}
	return r.conn.Read(b)
}

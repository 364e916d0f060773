package observe

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"brownout/internal/analysis/diagnose"
	"brownout/internal/sys/tcpdiag"
)

// An outgoing call belongs to a request if the call was sent at most maxCallDelay after the request arrived. The times
// that the kernel reports for two sockets can be off by one kernel tick, which is at most maxKernelTick.
const (
	maxCallDelay  = 250 * time.Millisecond
	maxKernelTick = 10 * time.Millisecond
)

// findUnansweredRequests returns each process's requests that have had no reply for at least age, judging from the
// state of the process's sockets.
func (p *pathMeter) findUnansweredRequests(age time.Duration) map[*Process][]diagnose.UnansweredRequest {
	sockets := p.listSockets()
	listening := map[string][]netip.AddrPort{}
	for name, w := range p.watches {
		listening[name], _ = w.ListeningAddrs() // on error, no connection in the namespace counts as accepted
	}
	requests := map[*Process][]tcpdiag.Conn{}
	calls := map[*Process][]tcpdiag.Conn{}
	for _, s := range sockets {
		accepted := slices.ContainsFunc(listening[s.namespace], func(l netip.AddrPort) bool {
			return l == s.Local || (l.Port() == s.Local.Port() && l.Addr().IsUnspecified())
		})
		switch {
		case accepted && s.LastReceived >= age && owesReply(s.Conn):
			requests[s.owner] = append(requests[s.owner], s.Conn)
		case !accepted && awaitsReply(s.Conn):
			calls[s.owner] = append(calls[s.owner], s.Conn)
		}
	}
	all := map[*Process][]diagnose.UnansweredRequest{}
	for owner, conns := range requests {
		all[owner] = pairWithCalls(conns, calls[owner])
	}
	return all
}

// owesReply reports whether an accepted connection has received a request that it has not answered, that is, whether
// its last data was incoming. If data was sent and received in the same kernel tick, the order is unknown. A reply then
// counts as owed only if the connection received exactly one segment more than it sent, and no later ACK shows that the
// client received something.
func owesReply(c tcpdiag.Conn) bool {
	switch {
	case c.SegmentsIn == 0 || c.SendQueue > 0:
		return false
	case c.Segments == 0 || c.RecvQueue > 0:
		return true
	case c.LastReceived == c.LastSent:
		return c.SegmentsIn == c.Segments+1 && c.LastAck >= c.LastReceived
	}
	return c.LastReceived < c.LastSent
}

// awaitsReply reports whether an outgoing connection has sent data since it last received any.
func awaitsReply(c tcpdiag.Conn) bool {
	if c.Segments == 0 {
		return false
	}
	return c.SegmentsIn == 0 || c.LastSent < c.LastReceived ||
		(c.LastSent == c.LastReceived && c.Segments > c.SegmentsIn)
}

// pairWithCalls pairs requests with outgoing calls of about the same age, and returns the requests, the oldest first.
func pairWithCalls(requests, calls []tcpdiag.Conn) (all []diagnose.UnansweredRequest) {
	slices.SortFunc(requests, func(a, b tcpdiag.Conn) int { return cmp.Compare(b.LastReceived, a.LastReceived) })
	slices.SortFunc(calls, func(a, b tcpdiag.Conn) int { return cmp.Compare(b.LastSent, a.LastSent) })
	for _, r := range requests {
		u := diagnose.UnansweredRequest{Port: r.Local.Port(), Age: r.LastReceived, Unread: r.RecvQueue > 0}
		for len(calls) > 0 && calls[0].LastSent > u.Age+maxKernelTick {
			calls = calls[1:]
		}
		if len(calls) > 0 && !u.Unread && calls[0].LastSent >= u.Age-maxCallDelay {
			u.Peer = calls[0].Remote.String()
			calls = calls[1:]
		}
		all = append(all, u)
	}
	return all
}

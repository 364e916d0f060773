package net

import (
	"net/netip"
	"slices"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/stats"
	"brownout/internal/sys/tcpdiag"
	"brownout/internal/wire"
)

// A tcpWatcher reads the kernel's statistics of the real TCP connections on links. A nil tcpWatcher can be closed.
type tcpWatcher struct {
	links         []tcpLink
	filter        wire.Filter // selects connections by port
	diagSockets   map[string]*tcpdiag.Socket
	baselineConns map[uint64]tcpdiag.Conn
	baselineRTT   time.Duration // median smoothed round-trip time at the baseline
}

type tcpLink struct {
	fault.Link
	peers []netip.Addr // addresses of the link's receiving end
}

func newTCPWatcher(at endpointResolver, links []fault.Link) *tcpWatcher {
	w := &tcpWatcher{diagSockets: map[string]*tcpdiag.Socket{}, baselineConns: map[uint64]tcpdiag.Conn{}}
	for _, l := range links {
		w.links = append(w.links, tcpLink{l, at.addrs(l.To)})
		if w.diagSockets[l.From] != nil {
			continue
		}
		if _, ns, err := at.Endpoint(l.From); err == nil {
			if s, err := tcpdiag.Open(ns); err == nil {
				w.diagSockets[l.From] = s
			}
		}
	}
	return w
}

func (w *tcpWatcher) close() {
	if w == nil {
		return
	}
	for _, s := range w.diagSockets {
		_ = s.Close()
	}
}

// A linkConn is a TCP connection on a link, as seen from the link's sender.
type linkConn struct {
	tcpdiag.Conn
	link fault.Link
}

// linkConns returns the established connections on the links.
func (w *tcpWatcher) linkConns() (out []linkConn) {
	for from, s := range w.diagSockets {
		all, _ := s.Conns() // an error only means that this evidence is missing
		out = append(out, w.selectConns(from, all)...)
	}
	return out
}

// selectConns returns those connections of the endpoint from that are on the links and match the filter.
func (w *tcpWatcher) selectConns(from string, all []tcpdiag.Conn) (out []linkConn) {
	for _, c := range all {
		hasPort := w.filter.HasPort(c.Local.Port()) || w.filter.HasPort(c.Remote.Port())
		if w.filter.Protocol == wire.UDP || !hasPort {
			continue
		}
		for _, l := range w.links {
			if l.From == from && slices.Contains(l.peers, c.Remote.Addr().Unmap()) {
				out = append(out, linkConn{c, l.Link})
			}
		}
	}
	return out
}

// conns is like linkConns, but returns the connections without their links.
func (w *tcpWatcher) conns() (out []tcpdiag.Conn) {
	for _, c := range w.linkConns() {
		out = append(out, c.Conn)
	}
	return out
}

func roundTripTimes(cs []tcpdiag.Conn) (ds []time.Duration) {
	for _, c := range cs {
		if c.RTT > 0 {
			ds = append(ds, c.RTT)
		}
	}
	return ds
}

// recordBaseline remembers the current connections and their RTT, and adds both to values.
func (w *tcpWatcher) recordBaseline(values map[string]any) {
	cs := w.conns()
	for _, c := range cs {
		w.baselineConns[c.Cookie] = c
	}
	w.baselineRTT = stats.Quantile(roundTripTimes(cs), 0.5)
	if len(cs) > 0 {
		values["tcp_rtt_ns"] = int64(w.baselineRTT)
		values["tcp_conns"] = len(cs)
	}
}

// summarize returns the RTT of the connections that existed at the baseline, and their retransmits since then. If there
// were no connections at the baseline, it uses the current connections.
func (w *tcpWatcher) summarize() tcpSummary {
	cs := w.conns()
	if len(w.baselineConns) > 0 {
		cs = w.survivingConns(cs)
	}

	s := tcpSummary{Conns: len(cs), RTT: stats.Quantile(roundTripTimes(cs), 0.5), BaselineRTT: w.baselineRTT}
	for _, c := range cs {
		s.Retransmits += int(c.Retrans - w.baselineConns[c.Cookie].Retrans)
	}
	return s
}

// countSurvivors returns how many of the connections at the baseline are still open.
func (w *tcpWatcher) countSurvivors() proportion {
	return proportion{len(w.survivingConns(w.conns())), len(w.baselineConns)}
}

// survivingConns returns the connections in all that already existed at the baseline.
func (w *tcpWatcher) survivingConns(all []tcpdiag.Conn) []tcpdiag.Conn {
	return slices.DeleteFunc(slices.Clone(all),
		func(c tcpdiag.Conn) bool { _, was := w.baselineConns[c.Cookie]; return !was })
}

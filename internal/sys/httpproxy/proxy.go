// Package httpproxy is a TCP proxy that delays and fails single HTTP and gRPC requests, or loses their replies.
//
// Each connection of a caller gets one connection to the callee, which ends when the caller's does, and the other way
// round. HTTP/1.1 and unknown protocols are forwarded byte for byte. HTTP/2 is forwarded frame by frame.
package httpproxy

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"brownout/internal/seed"
)

// Config holds the settings of a [Proxy].
type Config struct {
	// Dial connects to the address that the caller asked for.
	Dial func(ctx context.Context, caller, callee netip.AddrPort) (net.Conn, error)
	// NameOf returns the name of the caller that has an address.
	NameOf func(netip.Addr) string
	// Report, if not nil, is called after each second in which rules have hit requests, or the proxy has failed.
	Report func(Activity)
	// Seed and Name determine which requests a rule with a percentage hits.
	Seed uint64
	Name string
}

// A Proxy stands in front of one callee. Its methods are safe for concurrent use.
type Proxy struct {
	cfg      Config
	listener net.Listener
	running  sync.WaitGroup
	closing  chan struct{} // closed, with mu held, by Close

	mu          sync.Mutex // guards the fields below, and the ledgers of probes
	rules       []Rule
	conns       map[*connection]bool
	probes      map[Source]*Probe // the probes that are about to connect
	ledger      ledger            // covers all requests except those of probes
	calls       callLog
	activity    Activity // the hits that have not been reported yet
	lastErrorAt time.Time
}

// A ledger holds what the rules have done to one class of requests.
type ledger map[RuleID]*ruleState

type ruleState struct {
	sampler    sampler
	counts     Counts
	waiting    map[*openWait]bool
	endedWaits waitLog
}

// Counts says what one rule has done since the proxy started.
type Counts struct {
	Matched int
	Hit     int // a lost reply counts only once the callee has sent it
	// Waiting is the number of callers that still wait for a dropped reply, and LongestWait is how long the first of
	// them has waited.
	Waiting     int
	LongestWait time.Duration
}

// A Probe is a source of test requests. They take the same way through the proxy as other requests, but they end at the
// probe's own server, so that they have no effect on the callee. They are not counted.
type Probe struct {
	// Rule is the only rule that applies to the probe's requests.
	Rule RuleID
	// Always makes that rule hit every matching request, whatever its percentage.
	Always bool
	// Connect returns a connection to the probe's server. accepted is the proxy's end of the probe's connection.
	Connect func(from Source, accepted net.Conn) net.Conn

	ledger ledger
}

// A Source is the caller's end of a connection.
type Source struct {
	Caller string
	Port   uint16
}

// Serve starts a proxy for the connections that l accepts. The local address of each must be the callee's.
func Serve(l net.Listener, cfg Config) *Proxy {
	p := &Proxy{
		cfg: cfg, listener: l, closing: make(chan struct{}),
		conns: map[*connection]bool{}, probes: map[Source]*Probe{}, ledger: ledger{}, calls: callLog{},
	}
	p.running.Go(p.accept)
	return p
}

// acceptRetryInterval is the pause after a failed accept, for example for lack of file descriptors.
const acceptRetryInterval = 10 * time.Millisecond

func (p *Proxy) accept() {
	for {
		conn, err := p.listener.Accept()
		p.mu.Lock()
		closed := p.isClosed()
		if err == nil && !closed {
			c := p.newConnection(conn)
			p.conns[c] = true
			p.running.Go(func() {
				c.serve()
				p.mu.Lock()
				defer p.mu.Unlock()
				delete(p.conns, c)
			})
		}
		p.mu.Unlock()
		switch {
		case closed && err == nil:
			conn.Close()
		case closed:
			return
		case err != nil:
			p.countError(err)
			select {
			case <-time.After(acceptRetryInterval):
			case <-p.closing:
			}
		}
	}
}

func (p *Proxy) isClosed() bool {
	select {
	case <-p.closing:
		return true
	default:
		return false
	}
}

// Close resets all connections and stops the proxy. It must be called once.
func (p *Proxy) Close() error {
	p.mu.Lock()
	close(p.closing)
	p.mu.Unlock()
	err := p.listener.Close()
	p.ResetConnections()
	p.running.Wait()
	return err
}

// ResetConnections resets all open connections.
func (p *Proxy) ResetConnections() {
	p.mu.Lock()
	conns := slices.Collect(maps.Keys(p.conns))
	p.mu.Unlock()
	for _, c := range conns {
		c.reset()
	}
}

// CalleeConns returns the connections that the proxy has opened in the name of a caller.
func (p *Proxy) CalleeConns(caller string) (conns []*net.TCPConn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.conns {
		if conn := c.calleeConn.Load(); conn != nil && c.source.Caller == caller {
			conns = append(conns, conn)
		}
	}
	return conns
}

// SetRules replaces the rules for the requests of one caller. They apply to open connections too.
func (p *Proxy) SetRules(caller string, rules []Rule) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rules = slices.DeleteFunc(p.rules, func(r Rule) bool { return r.Caller == caller })
	p.rules = append(p.rules, rules...)
}

// ExpectProbe announces that the next connection from a source belongs to a probe, until forget is called.
func (p *Proxy) ExpectProbe(from Source, probe *Probe) (forget func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if probe.ledger == nil {
		probe.ledger = ledger{}
	}
	p.probes[from] = probe
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.probes, from)
	}
}

// Counts returns what a rule has done to requests other than probes. It ignores the waits that began before after.
func (p *Proxy) Counts(id RuleID, after time.Time) Counts {
	p.mu.Lock()
	defer p.mu.Unlock()
	state := p.ledger[id]
	if state == nil {
		return Counts{}
	}
	counts := state.counts
	for w := range state.waiting {
		if w.since.After(after) {
			counts.Waiting++
			counts.LongestWait = max(counts.LongestWait, time.Since(w.since))
		}
	}
	return counts
}

// Calls returns the number of calls of each kind; see [Summarize].
func (p *Proxy) Calls() map[Call]int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.calls)
}

// ForgetRequests removes the requests so far from the result of [Proxy.Calls]. Connections with unreadable requests
// stay, because they may still be in use.
func (p *Proxy) ForgetRequests() {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.calls, func(c Call, _ int) bool { return c.Protocol == HTTP || c.Protocol == GRPC })
}

// decide logs a call of the connection c, and returns what the rules do to it. If several rules would fail it or lose
// its reply, the oldest one does.
func (p *Proxy) decide(c *connection, call Call) (t treatment) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.probe == nil {
		p.calls.add(call)
	}
	for _, r := range p.rules {
		if !r.Covers(call) || (c.probe != nil && c.probe.Rule != r.RuleID) {
			continue
		}
		state := p.stateOf(c, r.RuleID)
		state.counts.Matched++
		switch {
		case !state.sampler.next(r.Percent) && (c.probe == nil || !c.probe.Always):
		case r.Action == Delay:
			t.delay += r.Delay
			p.recordHit(c, r.RuleID)
		case t.final.Action == "":
			t.final = r
		}
	}
	return t
}

// stateOf returns the state of a rule for the requests of c. The caller holds p.mu.
func (p *Proxy) stateOf(c *connection, id RuleID) *ruleState {
	l := p.ledger
	if c.probe != nil {
		l = c.probe.ledger
	}
	if l[id] == nil {
		l[id] = &ruleState{
			sampler: sampler{rng: seed.Stream(p.cfg.Seed, fmt.Sprint("requests to ", p.cfg.Name, id))},
			waiting: map[*openWait]bool{},
		}
	}
	return l[id]
}

// countHit records that a rule has failed a request of c, or lost its reply.
func (p *Proxy) countHit(c *connection, id RuleID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.recordHit(c, id)
}

package nameserver

import (
	"maps"
	"math/rand/v2"
	"net"
	"net/netip"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/miekg/dns"

	"brownout/internal/seed"
)

// Addresses in each node's network namespace. The DNS server listens on IP and Addr, and probes send their queries from
// ProbeIP. Queries from ProbeIP are subject to the same rules as others, but are not counted.
const (
	IP      = "127.0.0.11" // the address of Docker's resolver, so that configurations that hard-code it work
	Addr    = IP + ":53"
	ProbeIP = "127.0.0.12"
)

// Values of [Rule.Error] and [Reply.Error].
const (
	ServFail = "servfail"
	NXDomain = "nxdomain"
	Timeout  = "timeout"
)

const (
	maxDelayedReplies = 1 << 20 // maximum number of replies being delayed at once; further ones are dropped
	maxCountedNames   = 64      // maximum number of distinct names in [Counts.Names]
)

// A Match identifies a [Rule] by its kind and by the names to which it applies. It is the key of the per-rule counters
// in [Counts].
type Match struct {
	// Kind is the kind of the fault that the rule implements.
	Kind    string
	Pattern string // a canonical name in which * stands for any text; "" for all names
}

// Covers reports whether the pattern matches a canonical name.
func (m Match) Covers(name string) bool {
	ok, _ := path.Match(m.Pattern, name) // an invalid pattern matches nothing
	return ok || m.Pattern == ""
}

// A Rule changes the replies to matching queries. If several rules match, their delays add up. Of their errors and
// Frozen zones, only the first applies.
type Rule struct {
	Match
	Delay  time.Duration
	Error  string
	Share  float64 // fraction of the matching queries that get Error, 0..1
	Frozen Zone    // if not nil, the zone to answer from instead of the server's current zone
}

// Counts holds the cumulative query counts of a server, excluding queries from probes.
type Counts struct {
	// Names holds the number of queries for each name, for at most maxCountedNames names.
	Names map[string]int
	// Matched holds the number of queries that matched each rule.
	Matched  map[Match]int
	Affected map[Match]int // Affected holds, for each rule, the number of replies that the rule changed.
}

// A Server answers the queries of one node, over UDP. It is safe for concurrent use.
type Server struct {
	dns        dns.Server
	delaySlots chan struct{} // semaphore with a token for each reply that is being delayed

	mu       sync.Mutex // guards the fields below; never held during a delay
	zone     Zone
	rules    []Rule
	counts   Counts
	nodeRNG  *rand.Rand
	probeRNG *rand.Rand // a separate generator for probes, so that they do not change which of the node's queries fail
}

// Serve starts a DNS server that answers queries on conn until [Server.Close] is called. runSeed and node seed the
// random choice of the queries that fail.
func Serve(conn net.PacketConn, zone Zone, runSeed uint64, node string) (*Server, error) {
	s := &Server{
		delaySlots: make(chan struct{}, maxDelayedReplies), zone: zone,
		counts:  Counts{Names: map[string]int{}, Matched: map[Match]int{}, Affected: map[Match]int{}},
		nodeRNG: seed.Stream(runSeed, "dns "+node), probeRNG: seed.Stream(runSeed, "dns probe "+node),
	}
	started := make(chan error, 2)
	s.dns.PacketConn = conn
	s.dns.Handler = dns.HandlerFunc(s.handleQuery)
	s.dns.NotifyStartedFunc = func() { started <- nil }
	go func() { started <- s.dns.ActivateAndServe() }()
	if err := <-started; err != nil {
		conn.Close()
		return nil, err
	}
	return s, nil
}

// Close drops the replies that are being delayed, and closes the socket.
func (s *Server) Close() error { return s.dns.Shutdown() }

// SetZone replaces the records.
func (s *Server) SetZone(z Zone) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.zone = z
}

// Zone returns the current records.
func (s *Server) Zone() Zone {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.zone
}

// SetRules replaces the rules for later queries.
func (s *Server) SetRules(rules []Rule) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rules = rules
}

// Counts returns a copy of the counters.
func (s *Server) Counts() Counts {
	s.mu.Lock()
	defer s.mu.Unlock()
	return Counts{maps.Clone(s.counts.Names), maps.Clone(s.counts.Matched), maps.Clone(s.counts.Affected)}
}

func (s *Server) handleQuery(w dns.ResponseWriter, query *dns.Msg) {
	if len(query.Question) != 1 {
		return
	}
	from, _ := netip.ParseAddrPort(w.RemoteAddr().String())
	reply, delay := s.buildReply(query, from.Addr().String() == ProbeIP)
	if reply == nil {
		return
	}
	if packet, err := reply.Pack(); err == nil {
		s.sendAfter(delay, packet, w.RemoteAddr())
	}
}

// sendAfter sends a reply after a delay, without waiting for that.
func (s *Server) sendAfter(delay time.Duration, packet []byte, to net.Addr) {
	send := func() { _, _ = s.dns.PacketConn.WriteTo(packet, to) } // fails if the server has been closed
	if delay == 0 {
		send()
		return
	}

	select {
	case s.delaySlots <- struct{}{}:
		time.AfterFunc(delay, func() {
			send()
			<-s.delaySlots
		})
	default: // maxDelayedReplies is reached
	}
}

// buildReply applies the rules to a query. The reply is nil for a timeout.
func (s *Server) buildReply(query *dns.Msg, probe bool) (reply *dns.Msg, delay time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	q := query.Question[0]
	name := CanonicalName(q.Name)
	rng := s.nodeRNG
	if probe {
		rng = s.probeRNG
	}
	affected := map[Match]bool{} // has an entry for each matching rule; the value is true if the rule changed the reply
	var failure, frozen Rule
	for _, r := range s.rules {
		if !r.Covers(name) {
			continue
		}
		affected[r.Match] = r.Delay > 0
		delay += r.Delay
		if r.Error != "" && failure.Error == "" && rng.Float64() < r.Share {
			failure = r
		}
		if frozen.Frozen == nil {
			frozen = r
		}
	}
	reply = new(dns.Msg).SetReply(query)
	reply.Authoritative = true
	reply.RecursionAvailable = true
	reply.Compress = true // compress names, so that the addresses of 25 replicas fit into 512 bytes
	reply.Answer, reply.Rcode = s.zone.answer(q)
	switch {
	case failure.Error == Timeout:
		affected[failure.Match] = true
		reply = nil
	case failure.Error != "":
		code := dns.RcodeServerFailure
		if failure.Error == NXDomain {
			code = dns.RcodeNameError
		}
		affected[failure.Match] = code != reply.Rcode
		reply.Answer = nil
		reply.Rcode = code
	case frozen.Frozen != nil:
		current := reply.Answer
		reply.Answer, reply.Rcode = frozen.Frozen.answer(q)
		affected[frozen.Match] = !slices.EqualFunc(current, reply.Answer, dns.IsDuplicate)
	}
	if !probe {
		s.counts.add(name, affected)
	}
	return reply, delay
}

func (c Counts) add(name string, affected map[Match]bool) {
	if c.Names[name] > 0 || len(c.Names) < maxCountedNames {
		c.Names[name]++
	}
	for m, wasAffected := range affected {
		c.Matched[m]++
		if wasAffected {
			c.Affected[m]++
		}
	}
}

package nameserver

import (
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"
)

func TestDNSServerAnswersFromZoneAndAppliesFaultRules(t *testing.T) {
	host := func(addr string, names ...string) Host { return Host{netip.MustParseAddr(addr), names} }
	zone := Zone{host("10.0.0.1", "n1", "DB"), host("10.0.0.2", "n2", "DB"), host("fd00::1", "ip6-n1")}
	old := Zone{host("10.0.0.9", "n1"), host("10.0.0.2", "n2")}
	for _, tt := range []struct {
		name, query string
		kind        uint16
		rule        Rule
		want        string
		affected    int
	}{
		{"names are case-insensitive", "N1.", dns.TypeA, Rule{}, "NOERROR 10.0.0.1", 0},
		{"shared name returns the addresses of all replicas", "db.", dns.TypeA, Rule{}, "NOERROR 10.0.0.1 10.0.0.2", 0},
		{"known name without an AAAA record", "n1.", dns.TypeAAAA, Rule{}, "NOERROR", 0},
		{"IPv6", "ip6-n1.", dns.TypeAAAA, Rule{}, "NOERROR fd00::1", 0},
		{"reverse lookup", "2.0.0.10.in-addr.arpa.", dns.TypePTR, Rule{}, "NOERROR n2.", 0},
		{"unknown name", "other.test.", dns.TypeA, Rule{}, "NXDOMAIN", 0},
		{"delay", "n1.", dns.TypeA, Rule{Delay: time.Second}, "NOERROR 10.0.0.1", 1},
		{"servfail", "n1.", dns.TypeA, Rule{Error: ServFail, Share: 1}, "SERVFAIL", 1},
		{"timeout", "n1.", dns.TypeA, Rule{Error: Timeout, Share: 1}, "", 1},
		{"NXDOMAIN rule does not change the reply for an unknown name", "other.test.", dns.TypeA, Rule{Error: NXDomain, Share: 1}, "NXDOMAIN", 0},
		{"rule whose pattern does not match", "n2.", dns.TypeA, Rule{Match: Match{Pattern: "*1"}, Frozen: Zone{}}, "NOERROR 10.0.0.2", 0},
		{"frozen zone returns the old address", "n1.", dns.TypeA, Rule{Frozen: old}, "NOERROR 10.0.0.9", 1},
		{"frozen zone has the same address as the current zone", "n2.", dns.TypeA, Rule{Frozen: old}, "NOERROR 10.0.0.2", 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			conn, err := net.ListenPacket("udp4", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			s, err := Serve(conn, zone, 1, "n1")
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close()
			s.SetRules([]Rule{tt.rule})
			for _, probe := range []bool{true, false} {
				reply, delay := s.buildReply(new(dns.Msg).SetQuestion(tt.query, tt.kind), probe)
				var got []string
				if reply != nil {
					got = append(got, dns.RcodeToString[reply.Rcode])
					for _, record := range reply.Answer {
						got = append(got, dns.Field(record, 1))
					}
				}
				if strings.Join(got, " ") != tt.want || delay != tt.rule.Delay {
					t.Errorf("%q after %v, want %q after %v", got, delay, tt.want, tt.rule.Delay)
				}
			}
			if got := s.Counts().Affected[tt.rule.Match]; got != tt.affected {
				t.Errorf("%d queries affected, want %d", got, tt.affected)
			}
		})
	}
}

// A countingConn counts the packets that are written to it.
type countingConn struct {
	net.PacketConn
	written atomic.Int64
}

func (c *countingConn) WriteTo(b []byte, _ net.Addr) (int, error) {
	c.written.Add(1)
	return len(b), nil
}

func TestManyRepliesAreDelayedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const replies = 20_000
		conn := new(countingConn)
		s := &Server{dns: dns.Server{PacketConn: conn}, delaySlots: make(chan struct{}, maxDelayedReplies)}
		for range replies {
			s.sendAfter(time.Second, nil, nil)
		}

		time.Sleep(time.Second - 1)
		early := conn.written.Load()
		time.Sleep(2 * time.Nanosecond)
		if sent := conn.written.Load(); early != 0 || sent != replies {
			t.Errorf("%d replies just before the delay ends and %d just after, want 0 and %d", early, sent, replies)
		}
	})
}

package dns

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/internal/sys/nameserver"
	"brownout/internal/sys/netns"
)

// maxLookups is how many lookups a probe remembers. It must be large enough that a lookup is still remembered when its
// reply arrives after the longest delay.
const maxLookups = 1 << 13

// A dnsProbe sends queries from one node's network namespace.
type dnsProbe struct {
	conn   net.PacketConn
	reader sync.WaitGroup

	mu      sync.Mutex   // guards the fields below
	lookups []sentLookup // the lookups, oldest first; their query ids count up from firstID
	firstID uint16
}

// A sentLookup is a lookup that a probe remembers.
type sentLookup struct {
	lookup
	round  int // groups lookups by their purpose; see matchingRound
	sentAt time.Time
}

func openProbe(ctx context.Context, n *cluster.Node) (*dnsProbe, error) {
	conn, err := netns.ListenPacket(ctx, n.NetNS(), "udp4", nameserver.ProbeIP+":0", netns.MarkProbe)
	if err != nil {
		return nil, err
	}
	p := &dnsProbe{conn: conn}
	p.reader.Go(p.readReplies)
	return p, nil
}

// send sends l's query, and does not wait for the reply.
func (p *dnsProbe) send(round int, l lookup) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.lookups) == maxLookups {
		p.lookups = p.lookups[1:]
		p.firstID++
	}
	query, err := nameserver.EncodeQuery(p.firstID+uint16(len(p.lookups)), l.Name)
	if err != nil {
		return err
	}
	p.lookups = append(p.lookups, sentLookup{lookup: l, round: round, sentAt: time.Now()})
	_, err = p.conn.WriteTo(query, net.UDPAddrFromAddrPort(netip.MustParseAddrPort(nameserver.Addr)))
	return err
}

// readReplies stores each reply in its lookup, until the connection is closed.
func (p *dnsProbe) readReplies() {
	b := make([]byte, 4096)
	for {
		size, _, err := p.conn.ReadFrom(b)
		if err != nil {
			return
		}
		now := time.Now()
		reply, err := nameserver.ParseReply(b[:size])
		p.mu.Lock()
		i := int(reply.ID - p.firstID)
		if err == nil && i < len(p.lookups) {
			p.lookups[i].Reply = &reply
			p.lookups[i].Latency = now.Sub(p.lookups[i].sentAt)
		}
		p.mu.Unlock()
	}
}

// lookupsInRound returns the lookups with the given round number.
func (p *dnsProbe) lookupsInRound(round int) (all []lookup) {
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.lookups {
		if l.round == round {
			l.Age = now.Sub(l.sentAt)
			all = append(all, l.lookup)
		}
	}
	return all
}

func (p *dnsProbe) close() error {
	err := p.conn.Close()
	p.reader.Wait()
	return err
}

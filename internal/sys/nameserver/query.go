package nameserver

import (
	"net/netip"
	"strings"

	"github.com/miekg/dns"
)

// EncodeQuery encodes a query for the IPv4 addresses of a name.
func EncodeQuery(id uint16, name string) ([]byte, error) {
	m := new(dns.Msg).SetQuestion(dns.Fqdn(name), dns.TypeA)
	m.Id = id
	return m.Pack()
}

// A Reply is a DNS server's response to a query that [EncodeQuery] encoded.
type Reply struct {
	ID    uint16
	Error string // the response code in lower case; "" for success
	Addrs []netip.Addr
}

// ParseReply decodes a datagram.
func ParseReply(b []byte) (Reply, error) {
	var m dns.Msg
	if err := m.Unpack(b); err != nil {
		return Reply{}, err
	}
	r := Reply{ID: m.Id}
	if m.Rcode != dns.RcodeSuccess {
		r.Error = strings.ToLower(dns.RcodeToString[m.Rcode])
	}
	for _, record := range m.Answer {
		if a, ok := record.(*dns.A); ok {
			addr, _ := netip.AddrFromSlice(a.A.To4())
			r.Addrs = append(r.Addrs, addr)
		}
	}
	return r, nil
}

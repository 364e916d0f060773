// Package nameserver is the testbed's DNS server, and the client that probes it. The server knows only the nodes'
// names and forwards nothing.
//
// It answers inside each node's namespace. A node that changes its address never gets one that another node has had.
package nameserver

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"
)

// recordTTLSeconds is the lifetime of all records, in seconds. A longer one would hide short faults from caching
// resolvers.
const recordTTLSeconds = 1

// A Host is a line of a hosts(5) file. Reverse lookups return its first name.
type Host struct {
	Addr  netip.Addr
	Names []string
}

// A Zone holds all records of a server. It must not be changed after it is passed to a server.
type Zone []Host

// CanonicalName returns a name in lower case and without a final dot.
func CanonicalName(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) }

// Lookup returns the addresses of a canonical name.
func (z Zone) Lookup(name string) (addrs []netip.Addr) {
	for _, h := range z {
		if slices.ContainsFunc(h.Names, func(n string) bool { return strings.EqualFold(n, name) }) {
			addrs = append(addrs, h.Addr)
		}
	}
	return addrs
}

// Names returns the canonical names that have an IPv4 address, sorted.
func (z Zone) Names() []string {
	names := map[string]bool{}
	for _, h := range z {
		for _, name := range h.Names {
			if h.Addr.Is4() {
				names[CanonicalName(name)] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// answer returns the records and the response code for a question. For a known name that has no record of the requested
// type, it returns success without records. It must not return NXDOMAIN, because musl discards the A record if the AAAA
// query gets NXDOMAIN.
func (z Zone) answer(q dns.Question) (records []dns.RR, code int) {
	code = dns.RcodeNameError
	header := dns.RR_Header{Name: q.Name, Rrtype: q.Qtype, Class: dns.ClassINET, Ttl: recordTTLSeconds}
	for _, addr := range z.Lookup(CanonicalName(q.Name)) {
		code = dns.RcodeSuccess
		switch {
		case q.Qtype == dns.TypeA && addr.Is4():
			records = append(records, &dns.A{Hdr: header, A: addr.AsSlice()})
		case q.Qtype == dns.TypeAAAA && addr.Is6():
			records = append(records, &dns.AAAA{Hdr: header, AAAA: addr.AsSlice()})
		}
	}
	if q.Qtype != dns.TypePTR {
		return records, code
	}
	for _, h := range z {
		reverse, _ := dns.ReverseAddr(h.Addr.String()) // cannot fail, since the address is valid
		if strings.EqualFold(reverse, q.Name) {
			return []dns.RR{&dns.PTR{Hdr: header, Ptr: dns.Fqdn(h.Names[0])}}, dns.RcodeSuccess
		}
	}
	return nil, code
}

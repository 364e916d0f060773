package wire

import "slices"

// MaxFilters is the number of different filters that one directed link can have at a time.
const MaxFilters = 8

// IP protocol numbers.
const (
	TCP uint8 = 6
	UDP uint8 = 17
)

// A Filter selects the packets that meet all of its conditions. The zero value selects every packet.
type Filter struct {
	// source or destination ports to match; unused elements at the end are 0
	Ports    [16]uint16 `json:"ports,omitzero"`
	Protocol uint8      `json:"protocol,omitzero"` // TCP or UDP; 0 matches any protocol
	// if not 0, the filter matches only IP packets of more than this many bytes
	Above int `json:"above,omitzero"`
}

// A Packet holds the properties of a packet that a [Filter] tests, with only one of its two ports.
type Packet struct {
	Protocol uint8
	Port     uint16
	Size     int // length of the packet in bytes, including the IP header
}

// PortList returns the filter's ports.
func (f Filter) PortList() []uint16 {
	if n := slices.Index(f.Ports[:], 0); n >= 0 {
		return f.Ports[:n]
	}
	return f.Ports[:]
}

// HasPort reports whether the filter accepts a port.
func (f Filter) HasPort(port uint16) bool {
	return f.Ports[0] == 0 || slices.Contains(f.PortList(), port)
}

// Matches reports whether the filter selects a packet. NB: internal/sys/bpf applies the same rule to real packets.
func (f Filter) Matches(p Packet) bool {
	return f.HasPort(p.Port) && (f.Protocol == 0 || f.Protocol == p.Protocol) && (f.Above == 0 || p.Size > f.Above)
}

// Overlaps reports whether some [Packet] matches both filters.
func (f Filter) Overlaps(g Filter) bool {
	return (f.Protocol == 0 || g.Protocol == 0 || f.Protocol == g.Protocol) &&
		(f.Ports[0] == 0 || slices.ContainsFunc(f.PortList(), g.HasPort))
}

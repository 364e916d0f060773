package plan

import (
	"slices"
	"time"
)

// Network is the fault-free state of every link. The zero value is the bare Linux bridge, without added delay. These
// settings also apply during the baseline, and faults add to them.
type Network struct {
	Profile    string        `json:"profile,omitempty"`  // a name in [NetworkProfiles], which supplies default values
	Delay      time.Duration `json:"delay_ns,omitempty"` // one-way delay, added to each direction of every link
	Jitter     time.Duration `json:"jitter_ns,omitempty"`
	Rate       int64         `json:"rate_bits_per_s,omitempty"`
	Queue      int64         `json:"queue_bytes,omitempty"`
	Congestion string        `json:"congestion,omitempty"` // TCP's congestion control; default cubic
	MTU        int           `json:"mtu,omitempty"`        // default 1500

	Topology *Topology `json:"topology,omitempty"` // delays of particular links, in place of Delay and Jitter
}

// A Topology sets the delays of individual links. It refers to endpoints by the name of a node, a group or a region, or
// as "client" or "all".
type Topology struct {
	Regions map[string][]string `json:"regions,omitempty"` // the members of each region, by the region's name
	Delays  []LinkDelay         `json:"delays,omitempty"`  // the last entry that covers a link applies
}

// A LinkDelay sets the delay of some links: either of the links between any two endpoints in Between, in both
// directions, or of the links from the endpoints in From to the endpoints in To.
type LinkDelay struct {
	Between []string      `json:"between,omitempty"` // a single name stands for the links among its members
	From    []string      `json:"from,omitempty"`
	To      []string      `json:"to,omitempty"`
	Delay   time.Duration `json:"delay_ns"` // one-way delay
	Jitter  time.Duration `json:"jitter_ns,omitempty"`
}

// An Endpoint is one end of a link: a node and its group, or the clients.
type Endpoint struct{ Name, Group string }

// Includes reports whether name refers to the endpoint e. "all" includes all nodes, but not the clients.
func (t *Topology) Includes(name string, e Endpoint) bool {
	is := func(name string) bool {
		return name == e.Name || (e.Group != "" && (name == e.Group || name == AllNodes))
	}
	return is(name) || (t != nil && slices.ContainsFunc(t.Regions[name], is))
}

// Entry returns the index in t.Delays of the entry that applies to a link, or -1 if there is none. t may be nil.
func (t *Topology) Entry(from, to Endpoint) int {
	if t == nil {
		return -1
	}
	in := func(names []string, e Endpoint) bool {
		return slices.ContainsFunc(names, func(name string) bool { return t.Includes(name, e) })
	}
	for i, d := range slices.Backward(t.Delays) {
		if in(d.From, from) && in(d.To, to) {
			return i
		}
		for k, name := range d.Between {
			others := (len(d.Between) == 1 && in(d.Between, to)) || in(d.Between[:k], to) || in(d.Between[k+1:], to)
			if others && t.Includes(name, from) {
				return i
			}
		}
	}
	return -1
}

// Link returns a copy of n with the Delay and Jitter that apply to the link between the two endpoints.
func (n Network) Link(from, to Endpoint) Network {
	if i := n.Topology.Entry(from, to); i >= 0 {
		n.Delay = n.Topology.Delays[i].Delay
		n.Jitter = n.Topology.Delays[i].Jitter
	}
	return n
}

// A NetworkProfile is a named preset for [Network].
type NetworkProfile struct {
	Name, Doc, Source string
	Delay, Jitter     time.Duration // one-way delay and its variation
}

// NetworkProfiles are the presets that a scenario can name. Each one-way delay is half of a published median RTT.
var NetworkProfiles = []NetworkProfile{
	{
		Name: "lan", Doc: "nodes in one data centre", Delay: 120 * time.Microsecond,
		Source: "median round trips of 216 and 268 µs within and between pods: C. Guo et al., Pingmesh, SIGCOMM 2015",
	},
	{
		Name: "az", Doc: "nodes in three availability zones of a region", Delay: 500 * time.Microsecond,
		Jitter: 50 * time.Microsecond,
		Source: "round trips of 0.3 to 1.5 ms between zones: measured for all pairs of AWS zones by bitsand.cloud (2023) and FlashGrid (2023)",
	},
	{
		Name: "wan", Doc: "nodes on two coasts of a continent", Delay: 33 * time.Millisecond,
		Jitter: 500 * time.Microsecond,
		Source: "round trips of 60 to 70 ms between US East and US West: the latency tables that cloud providers publish",
	},
}

// WithProfile returns n with unset fields filled in from its profile.
func (n Network) WithProfile() Network {
	for _, p := range NetworkProfiles {
		if p.Name == n.Profile {
			if n.Delay == 0 {
				n.Delay = p.Delay
			}
			if n.Jitter == 0 {
				n.Jitter = min(p.Jitter, n.Delay)
			}
		}
	}
	return n
}

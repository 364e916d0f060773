package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"

	"brownout/internal/sys/link"
)

// ReservedAddrs returns every address that the named node, or the client ([ClientName]), has, had or may get. It
// returns nil for an unknown name. See [Node.ReservedAddrs].
func (c *Cluster) ReservedAddrs(name string) []netip.Addr {
	if n, ok := c.Node(name); ok {
		return n.ReservedAddrs()
	}
	index, ok := c.Index(name)
	switch {
	case !ok:
		return nil
	case c.cfg.NewAddresses:
		return []netip.Addr{probeIP(index), IP4(index), IP6(index)}
	}
	return []netip.Addr{IP4(index), IP6(index)}
}

// ProbeAddr returns the IPv4 address at which the probes of network faults reach a node or [ClientName]. The address
// never changes.
func (c *Cluster) ProbeAddr(name string) netip.Addr {
	all := c.ReservedAddrs(name)
	if all == nil {
		return netip.Addr{}
	}
	return all[0]
}

// Host returns the host by which peers should address the node. This is its name if the cluster was started with
// [Config.NewAddresses] and [Config.DNS], and its IPv4 address otherwise.
func (n *Node) Host() string {
	c := n.sandbox.cluster
	if c != nil && c.cfg.NewAddresses && c.cfg.DNS {
		return n.name
	}
	return n.IP4().String()
}

// ChangeAddress replaces all addresses of a stopped node. Packets to the old addresses get no reply. The node's names
// resolve to the new addresses from its next [Node.Start] on. ChangeAddress needs [Config.NewAddresses].
func (n *Node) ChangeAddress(ctx context.Context) error {
	c := n.sandbox.cluster
	if !c.cfg.NewAddresses {
		return fmt.Errorf("change the address of %s: the cluster was started without NewAddresses", n.name)
	}
	if err := c.UseDNS(ctx); err != nil {
		return err
	}
	c.plugMu.Lock()
	defer c.plugMu.Unlock()
	next := n.addrChanges.Load() + 1
	if len(n.reservedAddrs) == 0 || slices.Equal(n.prefixesAfterChanges(next), n.prefixes()) {
		return fmt.Errorf("change the address of %s: a subnet of %v has no free address; use a larger one",
			n.name, n.prefixes())
	}
	if err := c.sw.replaceAddresses(ctx, n.index, n.NetNS(), n.prefixesAfterChanges(next)); err != nil {
		return fmt.Errorf("change the address of %s: %w", n.name, err)
	}
	n.addrChanges.Store(next)
	return nil
}

// replaceAddresses replaces a port's IP addresses. Its MAC address stays the same, so the faults on its links stay
// active. The other ports keep their neighbour entries for the old addresses, so their packets arrive and are dropped
// without an ICMP error.
func (s *Switch) replaceAddresses(ctx context.Context, index int, portNS *os.File, addrs []netip.Prefix) error {
	const conf = "ipv4/conf/" + eth0Name
	err := link.SetSysctls(portNS,
		// Without promote_secondaries, removing the old address would also remove the new one.
		link.SysctlSetting{Path: conf + "/promote_secondaries", Value: "1"},
		// A new namespace inherits the host's forwarding setting, which may be on.
		link.SysctlSetting{Path: conf + "/forwarding", Value: "0"})
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.ports[index]
	old := s.prefixes(p)
	p.newAddrs = addrs
	// Add the new addresses first, because a device without an address loses its routes and neighbours.
	if err := s.addAddresses(p, portNS); err != nil {
		return err
	}
	var errs []error
	for _, prefix := range old {
		errs = append(errs, p.conn.RemoveAddress(p.eth0Index, prefix),
			p.conn.AddNeighbour(p.eth0Index, prefix.Addr(), p.MAC))
	}
	for _, prefix := range s.prefixes(p) {
		errs = append(errs, p.conn.WaitForLocalRoute(ctx, prefix.Addr()))
	}
	for _, q := range s.ports {
		if q != p && q.connected {
			errs = append(errs, s.addNeighbour(q, p))
		}
	}
	_, err = s.setCongestion(p, portNS)
	return errors.Join(append(errs, err)...)
}

// addProbeRoute adds a route from the probe address of port p to that of port q; see [probeIP].
func addProbeRoute(p, q *port) error {
	from := probeIP(p.Index)
	to := probeIP(q.Index)
	return errors.Join(p.conn.AddNeighbour(p.eth0Index, to, q.MAC),
		p.conn.AddRouteFromUnlistedAddress(p.eth0Index, from, to, p.Congestion))
}

package network

import (
	"context"
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"slices"

	"brownout/internal/sys/link"
)

// prefixes returns a port's current addresses with their subnet lengths. It omits the IPv6 addresses if the host has no
// IPv6.
func (s *Switch) prefixes(p *port) []netip.Prefix {
	all := slices.Clone(p.newAddrs)
	if all == nil {
		all = PortPrefixes(p.Index, p.staticAddrs)
	}
	return slices.DeleteFunc(all, func(a netip.Prefix) bool {
		return a.Addr().Is6() && !s.hasIPv6
	})
}

// addAddresses assigns the port's addresses to its eth0 in the namespace portNS.
func (s *Switch) addAddresses(p *port, portNS *os.File) error {
	for _, ip := range s.prefixes(p) {
		err := p.conn.AddAddress(p.eth0Index, ip)
		if ip.Addr().Is6() && errors.Is(err, fs.ErrPermission) { // a host can disable IPv6 for new namespaces
			on := link.SysctlSetting{Path: "ipv6/conf/" + DeviceName + "/disable_ipv6", Value: "0"}
			if err := link.SetSysctls(portNS, on); err != nil {
				return err
			}
			err = p.conn.AddAddress(p.eth0Index, ip)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// addNeighbour lets port p reach every address of port q. An address outside p's subnets gets a host route. A default
// route would make a connection to an unknown address hang instead of failing at once.
func (s *Switch) addNeighbour(p, q *port) error {
	own := s.prefixes(p)
	for _, prefix := range s.prefixes(q) {
		to := prefix.Addr()
		if err := p.conn.AddNeighbour(p.eth0Index, to, q.MAC); err != nil {
			return err
		}
		if slices.ContainsFunc(own, func(subnet netip.Prefix) bool { return subnet.Contains(to) }) {
			continue
		}
		if err := p.conn.AddHostRoute(p.eth0Index, to, p.Congestion); err != nil {
			return err
		}
	}
	if s.cfg.ProbeAddrs {
		return addProbeRoute(p, q)
	}
	return nil
}

// addProbeRoute adds a route from the probe address of port p to that of port q; see [ProbeIP].
func addProbeRoute(p, q *port) error {
	from := ProbeIP(p.Index)
	to := ProbeIP(q.Index)
	return errors.Join(p.conn.AddNeighbour(p.eth0Index, to, q.MAC),
		p.conn.AddRouteFromUnlistedAddress(p.eth0Index, from, to, p.Congestion))
}

// ReplaceAddresses replaces a port's IP addresses. Its MAC address stays the same, so the faults on its links stay
// active. The other ports keep their neighbour entries for the old addresses, so their packets arrive and are dropped
// without an ICMP error.
func (s *Switch) ReplaceAddresses(ctx context.Context, index int, portNS *os.File, addrs []netip.Prefix) error {
	const conf = "ipv4/conf/" + DeviceName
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

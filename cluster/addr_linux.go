package cluster

import (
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
		all = portPrefixes(p.Index, p.staticAddrs)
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
			on := link.SysctlSetting{Path: "ipv6/conf/" + eth0Name + "/disable_ipv6", Value: "0"}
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

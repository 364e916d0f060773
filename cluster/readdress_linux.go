package cluster

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"brownout/cluster/network"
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
		return []netip.Addr{network.ProbeIP(index), network.IP4(index), network.IP6(index)}
	}
	return []netip.Addr{network.IP4(index), network.IP6(index)}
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
	if err := c.sw.ReplaceAddresses(ctx, n.index, n.NetNS(), n.prefixesAfterChanges(next)); err != nil {
		return fmt.Errorf("change the address of %s: %w", n.name, err)
	}
	n.addrChanges.Store(next)
	return nil
}

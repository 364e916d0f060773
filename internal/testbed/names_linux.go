package testbed

import (
	"net/netip"

	"brownout/cluster"
	"brownout/internal/run"
)

// WriteHosts writes the hosts file for commands in the clients' namespace. The cluster updates the file when a node's
// address changes.
func WriteHosts(path string, c *cluster.Cluster) error {
	if err := run.WriteFileDurably(path, cluster.HostsFile(c.Boxes())); err != nil {
		return err
	}
	return c.UpdateHosts(path)
}

// NodesByAddr maps every current or reserved address of a node to the node's name.
func NodesByAddr(c *cluster.Cluster) map[netip.Addr]string {
	names := map[netip.Addr]string{}
	for _, n := range c.Boxes() {
		for _, addr := range n.ReservedAddrs() {
			names[addr] = n.Name()
		}
	}
	return names
}

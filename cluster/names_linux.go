package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"

	"brownout/cluster/internal/sandbox"
	"brownout/cluster/network"
	"brownout/internal/sys/nameserver"
	"brownout/internal/sys/netns"
)

// A nameService holds the DNS servers and hosts files through which a cluster publishes its nodes' addresses. The DNS
// servers run in this process, with their sockets in the nodes' namespaces, so link faults do not affect them and they
// end with the process.
type nameService struct {
	mu         sync.Mutex // guards the fields below, and orders the updates of zones and files
	servers    map[*Node]*nameserver.Server
	hostsFiles []*os.File // the hosts files that are rewritten when an address changes; see [Cluster.UpdateHosts]
}

// UseDNS enables [Config.DNS] in a running cluster. A running program may keep using its cached /etc/hosts for a few
// seconds. UseDNS is idempotent.
func (c *Cluster) UseDNS(ctx context.Context) error {
	for _, n := range c.allNodes {
		if _, err := n.NameServer(ctx); err != nil {
			return err
		}
	}
	return nil
}

// NameServer returns the node's DNS server. The first call starts it, and makes the node use it.
func (n *Node) NameServer(ctx context.Context) (*nameserver.Server, error) {
	c := n.sandbox.cluster
	c.nameService.mu.Lock()
	defer c.nameService.mu.Unlock()
	if s := c.nameService.servers[n]; s != nil {
		return s, nil
	}
	conn, err := netns.ListenPacket(ctx, n.NetNS(), "udp4", nameserver.Addr, enlargeQueryBuffer)
	if err != nil {
		return nil, fmt.Errorf("start the DNS server of %s: %w", n.name, err)
	}
	s, err := nameserver.Serve(conn, c.dnsZone(), c.cfg.Seed, n.name)
	if err != nil {
		return nil, fmt.Errorf("start the DNS server of %s: %w", n.name, err)
	}
	if err := n.configureResolver(); err != nil {
		return nil, errors.Join(fmt.Errorf("configure the resolver of %s: %w", n.name, err), s.Close())
	}
	if c.nameService.servers == nil {
		c.nameService.servers = map[*Node]*nameserver.Server{}
	}
	c.nameService.servers[n] = s
	return s, nil
}

// enlargeQueryBuffer lets the socket of a DNS server hold a burst of about 20,000 queries. By default it drops all but
// about 250.
func enlargeQueryBuffer(_, _ string, c syscall.RawConn) error {
	var setErr error
	err := c.Control(func(fd uintptr) {
		setErr = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUFFORCE, 8<<20)
	})
	return errors.Join(err, setErr)
}

// configureResolver removes all node names, including the node's own, from the node's /etc/hosts, and points its
// resolver at the DNS server.
func (n *Node) configureResolver() error {
	root, err := os.OpenRoot(n.Root())
	if err != nil {
		return err
	}
	defer root.Close()
	f, _ := n.sandboxOptions()
	for _, file := range []struct{ path, content string }{
		{"/etc/resolv.conf", "nameserver " + nameserver.IP + "\noptions ndots:0\n"},
		{"/etc/nsswitch.conf", "hosts: files dns\n"},
		{"/etc/hosts", extraHostsLines(f) + string(HostsFile(nil))},
	} {
		path := file.path
		if spec := n.sandbox.container; spec != nil {
			// The first mount at path is the one that newContainerSpec added. A container keeps its image's
			// nsswitch.conf.
			i := slices.IndexFunc(spec.Mounts, func(m sandbox.MountSpec) bool { return m.Target == path })
			if i < 0 || path == "/etc/nsswitch.conf" {
				continue
			}
			path = spec.Mounts[i].From
		}
		if err := root.WriteFile(strings.TrimPrefix(path, "/"), []byte(file.content), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// dnsZone returns the same names as [clusterHostsFile], with the addresses that each node had at its latest start.
func (c *Cluster) dnsZone() (z nameserver.Zone) {
	client := countNumberedNodes(c.cfg.Groups)
	for _, n := range c.allNodes {
		addrs := n.prefixesAfterChanges(n.publishedAddrChanges.Load())
		z = append(z, hostLines(addrs[0].Addr(), addrs[1].Addr(), n.hostNames())...)
	}
	return append(z, hostLines(network.IP4(client), network.IP6(client), []string{ClientName})...)
}

// UpdateHosts keeps a file with the content of [HostsFile] current until [Cluster.Down]. It writes in place, so that a
// bind mount of the file sees each change.
func (c *Cluster) UpdateHosts(path string) error {
	if !c.cfg.NewAddresses {
		return nil
	}
	f, err := os.OpenFile(path, os.O_WRONLY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	c.nameService.mu.Lock()
	defer c.nameService.mu.Unlock()
	c.nameService.hostsFiles = append(c.nameService.hostsFiles, f)
	return nil
}

// publishAddresses makes the node's names resolve to its current addresses.
func (n *Node) publishAddresses() error {
	c := n.sandbox.cluster
	c.nameService.mu.Lock()
	defer c.nameService.mu.Unlock()
	changes := n.addrChanges.Load()
	if n.publishedAddrChanges.Swap(changes) == changes {
		return nil
	}
	zone := c.dnsZone()
	for _, s := range c.nameService.servers {
		s.SetZone(zone)
	}
	text := HostsFile(c.allNodes)
	var errs []error
	for _, f := range c.nameService.hostsFiles {
		_, err := f.WriteAt(text, 0)
		errs = append(errs, err, f.Truncate(int64(len(text))))
	}
	return errors.Join(errs...)
}

func (ns *nameService) close() error {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	sandbox.CloseAll(ns.hostsFiles...)
	var errs []error
	for _, s := range ns.servers {
		errs = append(errs, s.Close())
	}
	return errors.Join(errs...)
}

package cluster

import (
	"context"
	"fmt"
	"os"
	"strings"

	"brownout/cluster/network"
	"brownout/internal/run"
	"brownout/internal/sys/link"
	"brownout/internal/sys/netns"
)

// makeSwitch creates the switch and the load generator's network namespace. The numbered nodes (n1, n2, ...) get the
// first switch ports, and makeSwitch plugs the new namespace into the next port.
func (c *Cluster) makeSwitch(ctx context.Context) (err error) {
	c.sw, err = network.NewSwitch(ctx, network.SwitchConfig{
		Run: c.owner.String(), Exe: c.cfg.Exe, Seed: c.cfg.Seed, MTU: c.cfg.MTU, Congestion: c.cfg.Congestion,
		ProbeAddrs: c.cfg.NewAddresses, LimitsBackoff: c.cfg.LimitsBackoff,
	})
	if err != nil {
		return err
	}
	c.background.Go(c.newEmulatorMonitor(c.sw))
	if c.clientNS, err = netns.New(); err != nil {
		return fmt.Errorf("make the client's namespace: %w", err)
	}
	p, err := c.sw.Plug(ctx, countNumberedNodes(c.cfg.Groups), ClientName, c.clientNS)
	c.setMechanism("congestion", p.Congestion)
	return err
}

// newEmulatorMonitor returns a function that waits for the link emulator to exit. If that happens before the cluster
// goes down, the function emits an event that reports a testbed failure.
func (c *Cluster) newEmulatorMonitor(s *network.Switch) func() {
	return func() {
		select {
		case <-s.WireDone():
			if !c.isGoingDown() {
				c.emit(run.Event{Type: run.TestbedFailed, Text: fmt.Sprintf("the wire ended: %v", s.WireErr())})
			}
		case <-c.downStarted:
		}
	}
}

func (c *Cluster) closeSwitch() error {
	var err error
	if c.sw != nil {
		err = c.sw.Close()
	}
	if c.clientNS != nil {
		c.clientNS.Close()
	}
	return err
}

// Switch returns the switch that connects the nodes and the client.
func (c *Cluster) Switch() *network.Switch { return c.sw }

// ClientNetNS returns the load generator's network namespace, which is open for the cluster's lifetime.
func (c *Cluster) ClientNetNS() *os.File { return c.clientNS }

// tcpSettings are the sysctls in net/ipv4 that affect how a node's TCP reacts to a network fault.
var tcpSettings = []string{
	"tcp_rmem", "tcp_wmem", "tcp_congestion_control", "tcp_sack", "tcp_timestamps", "tcp_window_scaling",
	"tcp_slow_start_after_idle", "tcp_retries2", "tcp_keepalive_time", "tcp_early_retrans", "tcp_recovery",
	"tcp_rto_max_ms", "tcp_syn_retries",
}

// Network returns the kernel's link and TCP settings, which are equal on all ports. Unreadable ones are omitted.
func (c *Cluster) Network() run.Network {
	n := run.Network{MTU: c.sw.MTU(), TCP: map[string]string{}}
	for _, p := range c.sw.Ports() {
		n.Congestion = p.Congestion
	}
	n.Offloads, _ = link.EnabledOffloads(c.clientNS, network.DeviceName)
	_ = netns.Do(c.clientNS, func() error {
		for _, name := range tcpSettings {
			if b, err := os.ReadFile("/proc/sys/net/ipv4/" + name); err == nil {
				n.TCP[name] = strings.Join(strings.Fields(string(b)), " ")
			}
		}
		return nil
	})
	return n
}

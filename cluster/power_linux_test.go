package cluster

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"

	"brownout/cluster/network"
	"brownout/internal/dev/needs"
	"brownout/internal/sys/capture"
	"brownout/internal/sys/netns"
	"brownout/internal/sys/proc"
	"brownout/internal/sys/tcpdiag"
	"brownout/internal/wire"
)

// startPlainNode starts a cluster of one node with a plain disk.
func startPlainNode(t *testing.T) (*Cluster, *Node) {
	t.Helper()
	needs.Host(t, needs.Root)
	needs.Supported(t, Probe(t.Context()))
	cfg, _ := testConfig(t, 1, testTarget{})
	cfg.Disk = DiskPlain
	c := startCluster(t, cfg)
	return c, c.Nodes()[0]
}

func mustSucceed(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// connectToNode returns both ends of a connection from the clients to a listener in a node.
func connectToNode(t *testing.T, c *Cluster, n *Node, ip netip.Addr) (client, node net.Conn) {
	t.Helper()
	l, err := netns.Listen(t.Context(), n.NetNS(), "tcp", netip.AddrPortFrom(ip, 0).String())
	mustSucceed(t, err)
	defer l.Close()
	client, err = netns.Dial(t.Context(), c.ClientNetNS(), "tcp", l.Addr().String())
	mustSucceed(t, err)
	node, err = l.Accept()
	mustSucceed(t, err)
	t.Cleanup(func() { client.Close(); node.Close() })
	return client, node
}

func TestLivePoweredOffNodeSendsNoPackets(t *testing.T) {
	delay := wire.Impairment{Delay: 5 * time.Millisecond}
	for name, prepare := range map[string]func(*testing.T, *network.Switch){
		"healthy link": func(*testing.T, *network.Switch) {},
		"wire": func(t *testing.T, s *network.Switch) {
			needs.Supported(t, network.ProbeWire(t.Context()))
			mustSucceed(t, s.Impair(t.Context(), 0, 1, delay))
		},
		"netem": func(t *testing.T, s *network.Switch) {
			_, err := network.ProbeNetem(t.Context())
			needs.Supported(t, err)
			mustSucceed(t, s.Emulate(t.Context(), 0, 1, delay))
		},
	} {
		t.Run(name, func(t *testing.T) {
			c, n := startPlainNode(t)
			needs.Supported(t, tcpdiag.ProbeDestroy())
			prepare(t, c.sw)
			impaired := [2]wire.Impairment{c.sw.Impairment(0, 1), c.sw.Emulated(0, 1)}
			ips := []netip.Addr{n.IP4()}
			if network.HasIP6() {
				ips = append(ips, n.IP6())
			}
			var clients, servers []net.Conn
			for _, ip := range ips {
				client, server := connectToNode(t, c, n, ip)
				clients, servers = append(clients, client), append(servers, server)
			}
			captured, err := capture.Open(c.ClientNetNS(), network.DeviceName)
			mustSucceed(t, err)
			defer captured.Close()
			fromNode := func() (frames int) {
				mustSucceed(t, captured.Read(func(f capture.Frame) {
					if !f.Outgoing && slices.Equal(f.Data[6:12], c.sw.Ports()[0].MAC) {
						frames++
					}
				}))
				return frames
			}
			time.Sleep(10 * delay.Delay) // let the handshakes finish
			fromNode()

			mustSucceed(t, n.PowerOff(), n.PowerOff())
			for _, s := range servers { // leave orphaned sockets with data and a FIN to deliver
				_, err := s.Write([]byte("never sent"))
				mustSucceed(t, err, s.Close())
			}
			mustSucceed(t, n.Kill(t.Context(), syscall.SIGKILL))
			for _, ip := range ips {
				mustSucceed(t, netns.Do(c.ClientNetNS(), func() error {
					addr := netip.AddrPortFrom(ip, 7000).String()
					// A node with power would answer this datagram with an ICMP error.
					if udp, err := net.Dial("udp", addr); err == nil {
						fmt.Fprint(udp, "anyone?")
						udp.Close()
					}
					if _, err := net.DialTimeout("tcp", addr, 50*time.Millisecond); !os.IsTimeout(err) {
						return fmt.Errorf("connect to %s without power: %v, want a timeout", addr, err)
					}
					return nil
				}))
			}
			mustSucceed(t, n.Start(t.Context()), n.WaitReady(t.Context()))
			diag, err := tcpdiag.Open(n.NetNS())
			mustSucceed(t, err)
			defer diag.Close()
			if left, err := diag.ClosingConns(); err != nil || len(left) > 0 {
				t.Errorf("after the reboot, the node has the sockets %v (%v)", left, err)
			}
			if frames := fromNode(); frames > 0 {
				t.Errorf("%d frames came from the node before it was spoken to again", frames)
			}

			for _, client := range clients {
				mustSucceed(t, client.SetDeadline(time.Now().Add(10*time.Second)))
				_, err := client.Write([]byte("still there?"))
				mustSucceed(t, err)
				if got, err := io.ReadAll(client); len(got) > 0 || !errors.Is(err, syscall.ECONNRESET) {
					t.Errorf("old connection to %s: read %q, %v; want only a reset", client.RemoteAddr(), got, err)
				}
			}
			if fromNode() == 0 {
				t.Error("the capture missed the resets")
			}
			if now := [2]wire.Impairment{c.sw.Impairment(0, 1), c.sw.Emulated(0, 1)}; now != impaired {
				t.Errorf("the link has %v, had %v", now, impaired)
			}
			mustSucceed(t, c.sw.Intact(t.Context(), 0, 1))
		})
	}
}

// A probe can connect while the node is powered off. Its connection must be closed when the node is powered on.
func TestProbeConnectionIsClosedWhenNodeReboots(t *testing.T) {
	c, n := startPlainNode(t)
	needs.Supported(t, network.ProbeSwitch(t.Context()))
	l, err := netns.ListenProbe(t.Context(), n.NetNS(), "tcp", netip.AddrPortFrom(n.IP4(), 0).String())
	mustSucceed(t, err)
	defer l.Close()
	mustSucceed(t, n.PowerOff())
	waiting, err := c.DialNode(t.Context(), l.Addr().String())
	if err != nil {
		t.Fatalf("connect to the probe of a link: %v", err)
	}
	defer waiting.Close()
	mustSucceed(t, waiting.SetDeadline(time.Now().Add(10*time.Second)), n.PowerOn())
	if _, err := waiting.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
		t.Errorf("read across a reboot: %v, want %v", err, net.ErrClosed)
	}
}

func TestKillReturnsOnlyAfterAllProcessesOfTheNodeHaveExited(t *testing.T) {
	_, n := startPlainNode(t)
	for _, sig := range []syscall.Signal{syscall.SIGKILL, syscall.SIGTERM} {
		for range 12 {
			_, err := sendTestCommand(t.Context(), n, "child")
			mustSucceed(t, err)
		}
		pids, err := n.Pids()
		mustSucceed(t, err)
		var all []*proc.Pidfd
		for _, pid := range pids {
			fd, err := proc.OpenPidfd(pid)
			mustSucceed(t, err)
			defer fd.Close()
			all = append(all, fd)
		}
		mustSucceed(t, n.Kill(t.Context(), sig))
		if alive := slices.DeleteFunc(all, (*proc.Pidfd).HasExited); len(pids) != 13 || len(alive) > 0 {
			t.Errorf("%v: %d of %d processes outlive Kill", sig, len(alive), len(pids))
		}
		mustSucceed(t, n.Start(t.Context()), n.WaitReady(t.Context()))
	}
}

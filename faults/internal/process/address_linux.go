package process

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/sys/netns"
	"brownout/internal/sys/stamp"
)

// ChangeAddressIfRequested gives a node that is down a new IP address, if the fault's parameters d include "address:
// new".
func (b *Bench) ChangeAddressIfRequested(ctx context.Context, node string, d fault.Dose) error {
	n, err := b.Node(node)
	if err != nil || !d.NewAddress() {
		return err
	}
	// Ignore cancellation, so that the change is never left half done.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), fault.ApplyTimeout)
	defer cancel()
	return n.ChangeAddress(ctx)
}

// addressReplyTimeout is how long the address probe waits. A reply on a healthy link takes microseconds.
const addressReplyTimeout = 20 * time.Millisecond

// An addressCheck verifies that one node has a new IP address, as "address: new" requests.
type addressCheck struct {
	node   *cluster.Node
	latest addressSample
}

// sample probes the node's addresses, unless an earlier sample has verified the change. Datagrams show which addresses
// reach the node, even while it has no power. A connection attempt checks that the old address does not reply at all,
// not even with a reset.
func (a *addressCheck) sample(c *cluster.Cluster) (addressSample, error) {
	if a.latest.describeDeviation() == "" {
		return a.latest, nil
	}
	s := addressSample{Old: a.latest.Old, New: a.node.IP4()}
	if s.New == s.Old {
		return s, nil
	}

	control := c.ProbeAddr(a.node.Name())
	got, err := countArrivals(c.ClientNetNS(), a.node, s.Old, s.New, control)
	// A link fault has dropped the datagrams, so send them from the node's own namespace.
	if err == nil && got[control] < datagramsPerAddress {
		got, err = countArrivals(a.node.NetNS(), a.node, s.Old, s.New)
	}
	if err != nil {
		return s, fmt.Errorf("probe the addresses of %s: %w", a.node.Name(), err)
	}

	s.NewIsReachable = got[s.New] > 0
	if s.NewIsReachable {
		s.OldIsReachable = got[s.Old] > 0 || repliesToSYN(c.ClientNetNS(), s.Old)
	}
	a.latest = s
	return s, nil
}

const datagramsPerAddress = 8

// countArrivals sends datagrams from a namespace to each address, and returns how many of them arrived at the node. It
// returns early once all datagrams to the last address have arrived.
func countArrivals(from *os.File, n *cluster.Node, addrs ...netip.Addr) (map[netip.Addr]int, error) {
	const buffer = 1 << 16
	in, err := stamp.Open(n.NetNS(), netip.IPv4Unspecified(), buffer)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	out, err := stamp.Open(from, netip.IPv4Unspecified(), buffer)
	if err != nil {
		return nil, err
	}
	defer out.Close()
	for range datagramsPerAddress {
		for _, addr := range addrs {
			out.Send(netip.AddrPortFrom(addr, in.Addr().Port()), [][]byte{addr.AsSlice()})
		}
	}
	got := map[netip.Addr]int{}
	for left := addressReplyTimeout; left > 0 &&
		got[addrs[len(addrs)-1]] < datagramsPerAddress; left -= time.Millisecond {
		clock.Sleep(context.Background(), time.Millisecond)
		in.Receive(func(b []byte, _ time.Duration) {
			addr, _ := netip.AddrFromSlice(b)
			got[addr]++
		})
	}
	return got, nil
}

// repliesToSYN reports whether a connection attempt to addr is accepted or rejected, as opposed to timing out.
func repliesToSYN(from *os.File, addr netip.Addr) bool {
	ctx, cancel := context.WithTimeout(context.Background(), addressReplyTimeout)
	defer cancel()
	conn, err := netns.Dial(ctx, from, "tcp4", netip.AddrPortFrom(addr, synPort).String())
	if err == nil {
		conn.Close()
	}
	failure, ok := errors.AsType[net.Error](err)
	return !ok || !failure.Timeout()
}

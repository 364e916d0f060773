package livecluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"slices"
	"time"

	"brownout/cluster"
	"brownout/faults"
	"brownout/internal/sys/bpf"
	"brownout/internal/sys/capture"
	"brownout/internal/sys/pcapng"
)

// openEndpoint opens the network namespace of the named node, client or cache of a running cluster, and looks up its
// switch port.
func openEndpoint(info Info, name string) (faults.Place, error) {
	path := info.Client
	index := 0
	var ip4 netip.Addr
	usesPort := func(n NodeInfo) bool { return n.SwitchPort == index }
	if name != cluster.ClientName {
		n, err := info.findNode(name)
		if err != nil {
			return faults.Place{}, err
		}
		path = fmt.Sprintf("/proc/%d/ns/net", n.Init)
		ip4, _ = netip.ParseAddr(n.IP4) // if IP4 is invalid, the switch port's default address is used
		index = n.SwitchPort
	}
	for name == cluster.ClientName && slices.ContainsFunc(info.allNodes(), usesPort) {
		index++ // the client has the first switch port that no node uses
	}
	ns, err := os.Open(path)
	if err != nil {
		return faults.Place{}, fmt.Errorf("enter %s: %w", name, err)
	}
	return faults.Place{Index: index, NetNS: ns, IP4: ip4}, nil
}

// openEndpointPair opens the network namespaces of the nodes or the client called a and b. The returned function closes
// them.
func openEndpointPair(info Info, a, b string) (faults.Places, func(), error) {
	endpoints := faults.Places{}
	closeAll := func() {
		for _, p := range endpoints {
			p.NetNS.Close()
		}
	}
	for _, name := range []string{a, b} {
		p, err := openEndpoint(info, name)
		if err != nil {
			closeAll()
			return nil, nil, err
		}
		if old, twice := endpoints[name]; twice {
			old.NetNS.Close()
		}
		endpoints[name] = p
	}
	return endpoints, closeAll, nil
}

// ProbeLinks measures the network links between two nodes of a running cluster. Either name may be "client".
func ProbeLinks(ctx context.Context, info Info, a, b string, opt faults.PathOptions) ([]faults.Path, error) {
	places, done, err := openEndpointPair(info, a, b)
	if err != nil {
		return nil, err
	}
	defer done()
	return faults.ProbePath(ctx, places, a, b, opt)
}

// Captured holds the totals of a packet capture: the frames and bytes that it wrote, and the frames that it missed.
type Captured struct {
	Frames, Bytes int
	Missed        uint64
}

const capturePollInterval = 5 * time.Millisecond

// CapturePackets writes the frames between two nodes to w until ctx ends. It captures at both ends, so that the
// difference shows what the switch delays, drops or changes.
func CapturePackets(ctx context.Context, info Info, a, b string, w io.Writer) (got Captured, err error) {
	if a == b {
		return got, fmt.Errorf("cannot capture between %s and itself: name two different nodes", a)
	}
	places, done, err := openEndpointPair(info, a, b)
	if err != nil {
		return got, err
	}
	defer done()
	file, err := pcapng.NewWriter(w, "brownout", a, b)
	if err != nil {
		return got, err
	}
	var taps []*capture.Socket
	for _, name := range []string{a, b} {
		tap, err := capture.Open(places[name].NetNS, "eth0")
		if err != nil {
			return got, fmt.Errorf("%s: %w", name, err)
		}
		defer tap.Close()
		taps = append(taps, tap)
	}
	macs := [2]string{string(bpf.PortMAC(places[a].Index)), string(bpf.PortMAC(places[b].Index))}
	tick := time.NewTicker(capturePollInterval)
	defer tick.Stop()
	for more := true; more; {
		select {
		case <-tick.C:
		case <-ctx.Done():
			more = false
		}
		var batch []pcapng.Packet
		for i, tap := range taps {
			e := tap.Read(func(f capture.Frame) {
				if len(f.Data) < 12 {
					return
				}
				to := string(f.Data[:6])
				from := string(f.Data[6:12])
				if !((to == macs[0] && from == macs[1]) || (to == macs[1] && from == macs[0])) {
					return
				}
				p := pcapng.Packet{
					Interface: i, At: f.At, Direction: pcapng.Inbound, Data: slices.Clone(f.Data),
					Length: f.Length,
				}
				if f.Outgoing {
					p.Direction = pcapng.Outbound
				}
				batch = append(batch, p)
			})
			err = errors.Join(err, e)
		}
		slices.SortStableFunc(batch, func(x, y pcapng.Packet) int { return int(x.At - y.At) })
		for _, p := range batch {
			if err == nil {
				err = file.Write(p)
			}
			got.Frames++
			got.Bytes += p.Length
		}
		if err != nil {
			return got, err
		}
	}
	now := time.Duration(time.Now().UnixNano())
	for i, tap := range taps {
		n := tap.Lost()
		got.Missed += n
		err = errors.Join(err, file.WriteDropCount(i, now, n))
	}
	return got, err
}

package telemetry

import (
	"context"
	"fmt"
	"net/netip"
	"os"

	"brownout/internal/run"
	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/proc"
	"brownout/internal/sys/tcpdiag"
)

// A Node lists the origins of a node's metrics. Nil fields are skipped.
type Node struct {
	Name  string
	Group interface {
		StatBy(files *proc.Reader) (cgroup.Stat, error)
		FrozenBy(files *proc.Reader) (bool, error)
	}
	Pids  func() ([]int, error) // lists the target's processes
	NetNS *os.File              // namespace for TCP statistics
	Peers map[netip.Addr]string // node names by address, to distinguish peers from clients
	Admin Numbers               // the target's own metrics
	Disk  DiskNumbers           // slowfs metrics; nil without slowfs
	// Device derives fsync metrics from the target's own, for nodes without slowfs; may be nil.
	Device func(admin map[string]float64) map[string]float64
	Extra  map[string]Numbers // further sources, by name
}

// DiskNumbers returns slowfs' own metrics, and the fsync latency that the node saw.
type DiskNumbers func(ctx context.Context) (disk, device map[string]float64, err error)

// NodeSources returns the sources of a node, and a function that closes their files.
func NodeSources(n Node) (sources []Source, closing func() error, err error) {
	files := proc.NewReader()
	closing = func() error { files.Close(); return nil }
	add := func(name string, slow bool, skip int, read Numbers) {
		sources = append(sources, Source{Node: n.Name, Name: name, Slow: slow, Skip: skip, Read: read})
	}
	frozen := false
	if n.Group != nil {
		add(run.CgroupSource, false, 0, func(context.Context) (map[string]float64, error) {
			st, err := n.Group.StatBy(files)
			v := groupNumbers(st)
			var unknown error
			if frozen, unknown = n.Group.FrozenBy(files); unknown == nil {
				v[run.CgroupFrozen] = map[bool]float64{true: 1}[frozen]
			}
			return v, err
		})
	}
	if n.Pids != nil { // read after the group, by the same goroutine
		sources = append(sources, newProcesses(files, n.Pids, func() bool { return frozen }).source(n.Name))
	}
	if n.NetNS != nil {
		s, err := tcpdiag.NewWatch(n.NetNS)
		if err != nil {
			return nil, nil, fmt.Errorf("telemetry of %s: %w", n.Name, err)
		}
		t := &tcp{peers: n.Peers, last: map[uint64]tcpdiag.Conn{}}
		closing = func() error { files.Close(); return s.Close() }
		add(run.TCPSource, false, 1, func(context.Context) (map[string]float64, error) {
			conns, err := s.Conns()
			if err != nil {
				return nil, err
			}
			return t.numbers(conns), nil
		})
	}
	if n.Admin != nil {
		var device map[string]float64
		add(run.RuntimeSource, true, 0, func(ctx context.Context) (v map[string]float64, err error) {
			v, err = n.Admin(ctx)
			if n.Device != nil && err == nil {
				device = n.Device(v)
			}
			return v, err
		})
		if n.Device != nil {
			sources[len(sources)-1].Also = []Part{{run.DeviceSource, func() map[string]float64 { return device }}}
		}
	}
	if n.Disk != nil {
		var device map[string]float64
		add(run.DiskSource, true, 0, func(ctx context.Context) (disk map[string]float64, err error) {
			disk, device, err = n.Disk(ctx)
			return disk, err
		})
		sources[len(sources)-1].Also = []Part{{run.DeviceSource, func() map[string]float64 { return device }}}
	}
	for name, read := range n.Extra {
		add(name, true, 0, read)
	}
	return sources, closing, nil
}

// groupNumbers leaves out what the host does not count, so that absence is not taken for zero.
func groupNumbers(st cgroup.Stat) map[string]float64 {
	v := map[string]float64{}
	if st.Has.CPU {
		v[run.CgroupCPU], v[run.CgroupCPUUser], v[run.CgroupCPUSystem] = float64(st.Usage), float64(st.User), float64(st.System)
	}
	if st.Has.Throttling {
		v[run.CgroupPeriods], v[run.CgroupThrottled] = float64(st.Periods), float64(st.Throttled)
		v[run.CgroupThrottledTime] = float64(st.ThrottledTime)
	}
	if st.Has.Memory {
		v[run.CgroupMemory], v[run.CgroupOOMKills] = float64(st.MemoryBytes), float64(st.OOMKills)
	}
	if st.Has.IO {
		v[run.ReadBytes], v[run.WriteBytes] = float64(st.ReadBytes), float64(st.WriteBytes)
		v[run.CgroupReads], v[run.CgroupWrites] = float64(st.ReadOps), float64(st.WriteOps)
	}
	if st.Has.Pressure {
		pressure(v, run.CPUSome, run.CPUFull, st.CPU)
		pressure(v, run.IOSome, run.IOFull, st.IO)
		pressure(v, run.MemorySome, run.MemoryFull, st.Memory)
	}
	return v
}

func pressure(v map[string]float64, some, full string, p proc.Pressure) {
	v[some], v[full] = float64(p.Some.Total), float64(p.Full.Total)
}

// A tcp turns connections that come and go into counters that only grow.
type tcp struct {
	peers map[netip.Addr]string
	last  map[uint64]tcpdiag.Conn
	sums  struct{ peerRetrans, clientRetrans, peerSent, clientSent, peerReceived, clientReceived float64 }
}

// states are the names of what connections are in, which is 0 without any.
var states = []string{run.TCPConns, run.TCPMaxRTT, run.TCPUnacked, run.TCPLost, run.TCPNotSent, run.TCPRecvQueue}

func (t *tcp) numbers(conns []tcpdiag.Conn) map[string]float64 {
	v := map[string]float64{}
	for _, side := range []string{"peer", "client"} {
		for _, name := range states {
			v[run.MetricName(name, side)] = 0
		}
	}
	now := make(map[uint64]tcpdiag.Conn, len(conns))
	for _, c := range conns {
		was := t.last[c.Cookie]
		now[c.Cookie] = c
		peer, isPeer := t.peers[c.Remote.Addr().Unmap()]
		side := "client"
		retrans, sent, received := &t.sums.clientRetrans, &t.sums.clientSent, &t.sums.clientReceived
		if isPeer {
			side = "peer"
			retrans, sent, received = &t.sums.peerRetrans, &t.sums.peerSent, &t.sums.peerReceived
			key := run.MetricName(run.TCPPeerRTT, peer)
			v[key] = max(v[key], float64(c.RTT))
		}
		*retrans += float64(c.Retrans - was.Retrans)
		*sent += float64(c.BytesSent - was.BytesSent)
		*received += float64(c.BytesReceived - was.BytesReceived)
		v[run.MetricName(run.TCPConns, side)]++
		rtt := run.MetricName(run.TCPMaxRTT, side)
		v[rtt] = max(v[rtt], float64(c.RTT))
		v[run.MetricName(run.TCPUnacked, side)] += float64(c.Unacked)
		v[run.MetricName(run.TCPLost, side)] += float64(c.Lost)
		v[run.MetricName(run.TCPNotSent, side)] += float64(c.NotSent)
		v[run.MetricName(run.TCPRecvQueue, side)] += float64(c.RecvQueue)
	}
	t.last = now
	for side, sums := range map[string][3]float64{
		"peer":   {t.sums.peerRetrans, t.sums.peerSent, t.sums.peerReceived},
		"client": {t.sums.clientRetrans, t.sums.clientSent, t.sums.clientReceived},
	} {
		v[run.MetricName(run.TCPRetrans, side)], v[run.MetricName(run.TCPSent, side)], v[run.MetricName(run.TCPReceived, side)] = sums[0], sums[1], sums[2]
	}
	return v
}

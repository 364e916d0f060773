package observe

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"slices"
	"time"

	"brownout/internal/analysis/diagnose"
	"brownout/internal/sys/proc"
	"brownout/internal/sys/tcpdiag"
	"brownout/internal/sys/tracepoint"
)

// A pathMeter measures the network paths from processes to their peers, by observing the processes' own TCP traffic.
type pathMeter struct {
	processes     []*Process
	tcp           *tracepoint.TCPTracer                // nil if BPF is not available
	watches       map[string]*tcpdiag.Watcher          // socket monitors, by the name of the network namespace
	socketErrors  map[*Process]error                   // for each process whose sockets could not be read, the error
	lastTotals    map[flow]tracepoint.TCPEndpointStats // each flow's totals at the previous poll; nil before the first poll
	lastBytesSent map[flow]uint64                      // bytes that each flow had sent by the previous poll
	pathsByKey    map[pathKey]*diagnose.TCPPath
}

// A flow identifies one end of a TCP connection by its local and remote addresses.
type flow struct{ local, remote netip.AddrPort }

func (f flow) reverse() flow { return flow{f.remote, f.local} }

// A pathKey identifies the network path from an observed process to one peer.
type pathKey struct {
	from *Process
	peer string // the name of another observed process, or an IP address
}

// A socket is a connection of a process.
type socket struct {
	tcpdiag.Conn
	owner     *Process
	namespace string
}

func newPathMeter(processes []*Process, tcp *tracepoint.TCPTracer) *pathMeter {
	return &pathMeter{
		processes: processes, tcp: tcp, watches: map[string]*tcpdiag.Watcher{}, socketErrors: map[*Process]error{},
		pathsByKey: map[pathKey]*diagnose.TCPPath{},
	}
}

func (p *pathMeter) close() (err error) {
	for _, w := range p.watches {
		err = errors.Join(err, w.Close())
	}
	return err
}

// pathsOf returns the paths of a process, the busiest first.
func (p *pathMeter) pathsOf(process *Process) (all []diagnose.TCPPath) {
	for key, path := range p.pathsByKey {
		if key.from == process {
			all = append(all, *path)
		}
	}
	slices.SortFunc(all, func(a, b diagnose.TCPPath) int {
		return cmp.Or(cmp.Compare(b.Segments, a.Segments), cmp.Compare(a.Peer, b.Peer))
	})
	return all
}

// totalSegments returns the number of TCP data segments on all paths so far.
func (p *pathMeter) totalSegments() (n float64) {
	for _, path := range p.pathsByKey {
		n += path.Segments
	}
	return n
}

// A pathMeasurement holds what one poll measured on a path, at the process's own end and at the far end.
type pathMeasurement struct {
	localEnd, remoteEnd tracepoint.TCPEndpointStats
	minRTT              time.Duration
	unsentBytes         float64
}

// poll reads all sockets once and updates the paths.
func (p *pathMeter) poll() {
	sockets := p.listSockets()
	ends := map[flow]tracepoint.TCPEndpointStats{}
	for f, s := range sockets {
		e := tracepoint.TCPEndpointStats{}
		if p.tcp != nil {
			e, _ = p.tcp.ReadAndReset(f.local, f.remote)
			if _, observed := sockets[f.reverse()]; !observed {
				if far, ok := p.tcp.ReadAndReset(f.remote, f.local); ok {
					ends[f.reverse()] = far
				}
			}
		} else if s.BytesSent > p.lastBytesSent[f] {
			e.RTT = s.RTT
		}
		e.Segments = uint64(s.Segments)
		e.Retrans = uint64(s.Retrans)
		e.Spurious = uint64(s.SpuriousRetrans)
		ends[f] = e
	}
	round := map[*diagnose.TCPPath]*pathMeasurement{}
	acked := map[flow]uint64{}
	for f, s := range sockets {
		acked[f] = s.BytesSent
		key := pathKey{s.owner, f.remote.Addr().String()}
		if other, observed := sockets[f.reverse()]; observed {
			key.peer = other.owner.Name
		}
		if p.lastTotals == nil || key.peer == s.owner.Name {
			continue
		}
		if p.pathsByKey[key] == nil {
			p.pathsByKey[key] = &diagnose.TCPPath{Peer: key.peer}
		}
		path := p.pathsByKey[key]
		if round[path] == nil {
			round[path] = &pathMeasurement{}
		}
		b := round[path]
		addEndDelta(&b.localEnd, ends[f], p.lastTotals[f])
		// Without an earlier reading, the far end's totals may include traffic from before the observation.
		if was := p.lastTotals[f.reverse()]; was.Segments > 0 {
			addEndDelta(&b.remoteEnd, ends[f.reverse()], was)
		}
		b.minRTT = minNonZero(b.minRTT, s.MinRTT)
		path.Bytes += float64(s.BytesSent - min(p.lastBytesSent[f], s.BytesSent))
		path.Conns++
		if s.Timeouts > 1 {
			path.Stuck++
		}
		if !s.WindowFull { // with a full window, the receiving program is slow, not the path
			b.unsentBytes += float64(s.NotSent)
		}
	}
	for path, b := range round {
		b.addTo(path)
	}
	p.lastTotals = ends
	p.lastBytesSent = acked
}

// addEndDelta adds to sum, the total for a path, what one end of a connection measured between the readings was and
// now.
func addEndDelta(sum *tracepoint.TCPEndpointStats, now, was tracepoint.TCPEndpointStats) {
	sum.RTT = minNonZero(sum.RTT, now.RTT)
	sum.Hold = minNonZero(sum.Hold, now.Hold)
	sum.Overlap = max(sum.Overlap, now.Overlap)
	if now.Segments >= was.Segments { // a lower count means that a new connection reuses the ports
		sum.Segments += now.Segments - was.Segments
		sum.Retrans += now.Retrans - min(was.Retrans, now.Retrans)
		sum.Spurious += now.Spurious - min(was.Spurious, now.Spurious)
	}
}

func (r *pathMeasurement) addTo(path *diagnose.TCPPath) {
	path.Segments += float64(r.localEnd.Segments + r.remoteEnd.Segments)
	path.Lost += float64(r.localEnd.Retrans+r.remoteEnd.Retrans) - float64(r.localEnd.Spurious+r.remoteEnd.Spurious)
	path.Local = path.Local || r.remoteEnd.Hold > 0
	path.Unsent = append(path.Unsent, r.unsentBytes)
	if lower, upper := r.rttBounds(); upper > 0 {
		path.Least = append(path.Least, float64(lower))
		path.Most = append(path.Most, float64(upper))
	}
}

// rttBounds returns a lower and an upper bound of the path's RTT. Both are 0 if no data was acknowledged.
func (r *pathMeasurement) rttBounds() (lower, upper time.Duration) {
	upper = minNonZero(r.localEnd.RTT, r.remoteEnd.RTT)
	lower = max(r.minRTT, r.localEnd.Overlap, r.remoteEnd.Overlap)
	if r.remoteEnd.Hold > 0 {
		lower = max(lower, r.localEnd.RTT-r.remoteEnd.Hold)
	}
	if r.localEnd.Hold > 0 {
		lower = max(lower, r.remoteEnd.RTT-r.localEnd.Hold)
	}
	return min(lower, upper), upper
}

// minNonZero returns the lower of two durations, ignoring a 0, which means unknown.
func minNonZero(a, b time.Duration) time.Duration { return min(cmp.Or(a, b), cmp.Or(b, a)) }

// listSockets returns the established connections of all processes.
func (p *pathMeter) listSockets() map[flow]socket {
	owners := map[uint32]*Process{}
	namespaces := map[string]bool{}
	for _, process := range p.processes {
		pids, err := process.listPids()
		var inodes map[uint32]bool
		if err == nil {
			inodes, err = proc.SocketInodes(pids)
		}
		for inode := range inodes {
			owners[inode] = process
		}
		for _, pid := range pids {
			name, nsErr := p.watchNamespace(pid)
			namespaces[name] = true
			err = cmp.Or(err, nsErr)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			p.socketErrors[process] = err
		}
	}
	sockets := map[flow]socket{}
	for name := range namespaces {
		if p.watches[name] == nil {
			continue
		}
		conns, _ := p.watches[name].Conns() // on error, the next poll tries again
		for _, c := range conns {
			if owner := owners[c.Inode]; owner != nil {
				sockets[flow{c.Local, c.Remote}] = socket{c, owner, name}
			}
		}
	}
	return sockets
}

// watchNamespace starts watching the network namespace of a process, and returns the namespace's name.
func (p *pathMeter) watchNamespace(pid int) (name string, err error) {
	file := fmt.Sprintf("/proc/%d/ns/net", pid)
	if name, err = os.Readlink(file); err != nil || p.watches[name] != nil {
		return name, err
	}
	var ns *os.File // stays nil for this process's own namespace, which needs no privilege
	if own, _ := os.Readlink("/proc/self/ns/net"); name != own {
		if ns, err = os.Open(file); err != nil {
			return name, err
		}
		defer ns.Close()
	}
	w, err := tcpdiag.NewWatcher(ns)
	if err == nil {
		p.watches[name] = w
	}
	return name, err
}

package diagnose

import (
	"fmt"

	"brownout/internal/analysis/interference"
	"brownout/internal/run"
)

// hostUsage describes how the nodes shared the host with other programs in one period.
type hostUsage struct {
	cpus            float64 // number of the host's CPUs; 0 if unknown
	busyCPUs        float64
	stolenCPUs      float64 // CPUs that the hypervisor gave to other virtual machines
	nodeCPUs        float64 // CPUs that the nodes used together
	busiestNodeCPUs float64
	fsyncLatency    float64 // median latency of the fsync probe on the host's disk, in ns; 0 if unknown
	writeRate       float64 // bytes that the nodes wrote with system calls, per ns
	storedRate      float64 // bytes per second that the nodes both received from remote clients and wrote
}

func (p *period) readHostUsage() (h hostUsage) {
	host := p.observed.nodes[hostNode]
	h.cpus, _ = host["host.cpus"].mean(p.Start-scanWindow, p.End+scanWindow)
	h.busyCPUs, _ = host["host.busy_ns"].rate(p.Start, p.End)
	h.stolenCPUs, _ = host["host.steal_ns"].rate(p.Start, p.End)
	h.fsyncLatency = median(host["host.fsync_ns"].valuesIn(p.Start-scanWindow, p.End+scanWindow))

	for _, name := range append(p.observed.storeNodes(), cacheNode) {
		w := nodePeriod{p, name}
		h.nodeCPUs += w.cpuUsage().value
		h.busiestNodeCPUs = max(h.busiestNodeCPUs, w.cpuUsage().value)

		written := w.readRate("io.wchar_bytes").value
		received := min(w.readRate("tcp.client_received_bytes").value, w.readRate("tcp.interface_received_bytes").value)
		h.writeRate += written
		h.storedRate += 1e9 * min(received, 2*written)
	}
	return h
}

func (h hostUsage) stolenShare() float64 { return safeDiv(h.stolenCPUs, h.cpus) }

func (h hostUsage) otherCPUs() float64 { return max(h.busyCPUs-h.nodeCPUs, 0) }

// areCPUsBusy reports whether one node used nearly a whole CPU, or the nodes together a third of the host, which is
// about what the load generator leaves for a store.
func (h hostUsage) areCPUsBusy() bool {
	return h.busiestNodeCPUs >= 0.7 || (h.cpus > 0 && h.nodeCPUs >= h.cpus/3 && h.busyCPUs >= 0.7*h.cpus)
}

// isCrowded reports whether other programs or virtual machines took much of the host.
func (h hostUsage) isCrowded() bool {
	return interference.Dominates(safeDiv(h.otherCPUs(), h.cpus)) || interference.IsMeasurable(h.stolenShare())
}

// hasCompetitors reports whether something other than the nodes' own work can have lengthened their run queues.
func (a *timeBreakdown) hasCompetitors(base *timeBreakdown) bool {
	return base == nil || a.host.isCrowded() || a.cpuLimitedNode(base) != "" ||
		interference.BeganCompeting(base.host.otherCPUs(), a.host.otherCPUs())
}

func (a *timeBreakdown) wroteMoreThan(base *timeBreakdown) bool {
	const negligibleWrites = 1e-3 // 1 MB/s, in bytes per ns
	return a.host.writeRate > growthThreshold*base.host.writeRate+negligibleWrites
}

// attributeToHost marks a wait for the CPUs or the disk as the host's, if other programs took them.
func (a *timeBreakdown) attributeToHost(r *row, base *timeBreakdown) {
	if r.state == run.InDisk && base != nil {
		r.isShared = a.isHostDiskSlower(r, base)
	}
	if r.state != run.Runnable {
		return
	}

	confined := a.cpuLimitedNode(base)
	if confined == "" {
		r.isShared = r.onAllNodes || a.host.isCrowded()
		return
	}
	r.node = confined
	r.isExact = base != nil
	r.notes = []string{fmt.Sprintf("%s: confined to %.0f of the host's CPUs", confined, a.nodes[confined].allowedCPUs)}
}

// isHostDiskSlower reports whether the host's fsync probe slowed down like the row r. The probe can also queue behind
// one node's fsyncs, so all nodes must wait, or the probe must have slowed down by a similar factor.
func (a *timeBreakdown) isHostDiskSlower(r *row, base *timeBreakdown) bool {
	now, before := a.host.fsyncLatency, base.host.fsyncLatency
	probeRose := now-before > max(r.ownNS/4, noiseDrift*before)
	bySimilarFactor := 2*now*base.diskWaitAt(r.node) >= before*a.diskWaitAt(r.node)
	return probeRose && (r.onAllNodes || bySimilarFactor) && !a.wroteMoreThan(base)
}

// cpuLimitedNode returns a node that may use fewer CPUs than in base or, if base is nil, than another node. It returns
// "" if there is none.
func (a *timeBreakdown) cpuLimitedNode(base *timeBreakdown) string {
	usual := 0.0
	for _, n := range a.nodes {
		usual = max(usual, n.allowedCPUs)
	}
	for _, name := range a.nodeNames {
		if base != nil && base.nodes[name] != nil {
			usual = base.nodes[name].allowedCPUs
		}
		if cpus := a.nodes[name].allowedCPUs; cpus > 0 && cpus <= usual-0.3 {
			return name
		}
	}
	return ""
}

// describeHost puts the host's own measurements first in the evidence of a shared suspect, and sets its remedy.
func (f *finding) describeHost(s *run.Suspect) {
	now, before := f.now.host, hostUsage{}
	if f.before != nil {
		before = f.before.host
	}

	signal := run.Signal{Node: hostNode}
	switch {
	case s.Culprit == run.CulpritDisk:
		signal.Name, signal.Unit, signal.Why = "fsync latency of a probe", "ns", "it shares the nodes' disk"
		signal.Before, signal.Now = before.fsyncLatency, now.fsyncLatency
		s.Remedy = "find what else uses the host's disk, and move it away or give the nodes a disk of their own"
		s.Command = "pidstat -d 1; iostat -x 1"
	case interference.IsMeasurable(now.stolenShare() - before.stolenShare()):
		signal.Name, signal.Unit, signal.Why = "CPU steal", "share", "the hypervisor ran other virtual machines"
		signal.Before, signal.Now = before.stolenShare(), now.stolenShare()
		s.Remedy = "move to a virtual machine with dedicated CPUs, and keep other programs off it"
		s.Command = "mpstat 1"
	default:
		signal.Name, signal.Unit, signal.Why = "CPUs used by other programs", "count", "they compete with the nodes"
		signal.Before, signal.Now = before.otherCPUs(), now.otherCPUs()
		s.Remedy = "stop or move the other programs on the host, or reserve CPUs for the nodes"
		s.Command = "pidstat -u 1"
	}
	s.Signals = append([]run.Signal{signal}, s.Signals...)
	s.Evidence = append([]string{formatMetric(signal, f.before) + "; " + signal.Why}, s.Evidence...)
}

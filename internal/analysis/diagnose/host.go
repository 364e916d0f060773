package diagnose

import (
	"fmt"
	"slices"

	"brownout/internal/analysis/interference"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// hostUsage describes how the nodes shared the host with other programs in one period.
type hostUsage struct {
	cpus       float64 // number of the host's CPUs; 0 if unknown
	stolenCPUs float64 // CPUs that the hypervisor gave to other virtual machines
	// The remaining fields are sums over the nodes.
	nodeCPUs     float64 // CPUs that the nodes used
	runQueueWait float64 // wait behind other programs, in thread-seconds per second
	writeRate    float64 // bytes written by system calls, per ns
}

// readHostUsage measures the host. The run-queue wait depends on p.otherProcessCPUs, which must be set.
func (p *period) readHostUsage() (h hostUsage) {
	host := p.observed.nodes[hostNode]
	h.cpus, _ = host["host.cpus"].mean(p.Start-scanWindow, p.End+scanWindow)
	h.stolenCPUs, _ = host["host.steal_ns"].rate(p.Start, p.End)
	for _, name := range p.observed.storeNodes() {
		w := nodePeriod{p, name}
		h.nodeCPUs += w.cpuUsage().threadTime
		h.runQueueWait += readRunQueueWait(w).threadTime
		h.writeRate += w.readRate("io.wchar_bytes").threadTime
	}
	return h
}

func (h hostUsage) stolenShare() float64 { return safeDiv(h.stolenCPUs, h.cpus) }

// cpuStretch returns the factor by which other programs and CPU steal lengthened the nodes' work on a CPU.
func (h hostUsage) cpuStretch() float64 {
	return interference.CPUStretch(safeDiv(h.runQueueWait, h.nodeCPUs), h.stolenShare())
}

// Thresholds for the influence of the host.
const (
	minHostGrowth    = 1.5 // factor by which a measurement must rise to count as changed
	minClearGrowth   = 3   // factor by which a suspect's own measurement must rise to stand out on a busy host
	negligibleCPUs   = 0.02
	negligibleWrites = 1e-3 // 1 MB/s, in bytes per ns
)

// noiseProneCulprits are the causes whose measurements also rise when the host is busy.
var noiseProneCulprits = []string{
	run.CulpritCPU, run.CulpritDisk, run.CulpritGC, run.CulpritLocks, run.CulpritSerialization, run.CulpritBlocked,
	run.CulpritDownstream, run.CulpritNetwork,
}

// attributeToHost accounts for the other programs on the host. It marks a wait for the host's CPUs or disk as shared.
// If the evidence for a suspect is weak, it replaces that suspect with the host if the host explains the slowdown, and
// otherwise lowers the confidence if the host was busy. A shared suspect keeps the node on which it was measured.
func (f *finding) attributeToHost(suspects []run.Suspect) []run.Suspect {
	if f.before == nil {
		return f.describeSharedCPU(suspects)
	}
	if f.now.host.nodeCPUs == 0 || f.now.cpuLimitedNode(f.before) != "" ||
		(len(suspects) > 0 && !f.isNoiseProne(suspects[0])) {
		return suspects
	}
	if len(suspects) == 0 && f.lostCPUToHost() && !f.failing {
		return []run.Suspect{f.withHostCPUEvidence(f.newHostSuspect())}
	}
	mayReplace := !f.requestsRuleOutHostCPUs()
	out := make([]run.Suspect, 0, len(suspects))
	host := -1 // index in out of the suspect for the host's CPUs
	for _, s := range suspects {
		switch {
		case !f.isNoiseProne(s), s.Grew == run.FactorCount: // no other program can make a node call more often
		case s.Culprit == run.CulpritDisk && (s.Shared || f.hostDiskSlowedLike(s)):
			s = f.withHostDiskEvidence(s)
		case s.Culprit == run.CulpritCPU && s.Shared, mayReplace && f.isEffectOfHostCPUs(s):
			if host >= 0 {
				out[host].Share = addShares(out[host].Share, s.Share)
				continue
			}
			host = len(out)
			s = f.withHostCPUEvidence(s)
		case f.hostWasBusy() && (f.hasWeakSignal(s) || f.latencyRatio() < minHostGrowth):
			s.Confidence = min(s.Confidence, confidenceDoubtful)
			s.Evidence = append(slices.Clip(s.Evidence), "the host may be the cause instead: "+f.hostCPUText())
		}
		out = append(out, s)
	}
	return out
}

// isEffectOfHostCPUs reports whether the counters of the host's CPUs explain the evidence for s.
func (f *finding) isEffectOfHostCPUs(s run.Suspect) bool {
	return f.isOnlyNoise(s) || (f.lostCPUToHost() && (s.Culprit == run.CulpritCPU || f.hasWeakSignal(s)))
}

// requestsRuleOutHostCPUs reports whether the traced requests lost hardly any time in waiting for a CPU. The host's
// counters must then not replace what the requests measured. CPU steal is an exception: it looks like work on a CPU.
func (f *finding) requestsRuleOutHostCPUs() bool {
	if !f.usesTracedRequests() || f.stealRose() {
		return false
	}
	share := 0.0
	for _, c := range f.requests.delays {
		if c.state == run.Runnable {
			share += f.requests.latencyShare(c)
		}
	}
	return share < minShare
}

// describeSharedCPU finds the suspects for the host's CPUs in a period without a baseline, and puts the CPU use of
// other programs first in their evidence. A CPU suspect is the host's if all nodes wait alike, or if lightly loaded
// nodes wait for a CPU longer than they use one.
func (f *finding) describeSharedCPU(suspects []run.Suspect) []run.Suspect {
	crowdedOut := f.hostWasBusy() && f.now.host.cpuStretch() >= 2 && f.now.host.nodeCPUs < f.now.otherProcessCPUs/4 &&
		f.now.cpuLimitedNode(nil) == ""
	out := slices.Clone(suspects)
	for i, s := range out {
		if s.Culprit == run.CulpritCPU && (s.Shared || crowdedOut) {
			out[i].Shared = true
			text := fmt.Sprintf("other programs used %.2f CPUs", f.now.otherProcessCPUs)
			out[i].Evidence = append([]string{text}, s.Evidence...)
			out[i].Remedy = hostCPURemedy
			out[i].Command = hostCPUCommand
		}
	}
	return out
}

// The remedy for other programs that take the host's CPUs, and the command that lists those programs.
const (
	hostCPURemedy  = "stop or move the other programs on the host, or reserve CPUs for the nodes"
	hostCPUCommand = "pidstat -u 1"
)

// addShares returns the sum of two shares of a slowdown, or a if either is unknown.
func addShares(a, b *float64) *float64 {
	if a == nil || b == nil {
		return a
	}
	return new(min(*a+*b, 1))
}

// isNoiseProne reports whether a busy host can produce the evidence for s. It cannot change what probe packets measure.
func (f *finding) isNoiseProne(s run.Suspect) bool {
	if s.Culprit == run.CulpritNetwork && slices.ContainsFunc(f.now.addedWaits(f.before), func(w stateWait) bool {
		return w.state == run.OnLink && w.rawWait >= minAddedWait
	}) {
		return false
	}
	return slices.Contains(noiseProneCulprits, s.Culprit) && len(s.Signals) > 0
}

func (f *finding) hostWasBusy() bool {
	h := f.now.host
	return h.cpus > 0 &&
		(interference.Dominates(f.now.otherProcessCPUs/h.cpus) || interference.IsMeasurable(h.stolenShare()))
}

// isWaitForHostCPUs reports whether a delay of traced requests is a wait for CPUs that other programs took from all
// nodes.
func (f *finding) isWaitForHostCPUs(c siteDelay) bool {
	return c.state == run.Runnable && f.before != nil && f.hostWasBusy() && !f.nodesUsedMoreCPU() &&
		f.now.cpuLimitedNode(f.before) == ""
}

// rank orders slowdowns for the summary of a run. A mild slowdown that the host caused comes after all others, even
// after a slow node without client impact, because it says nothing about the nodes.
func (f *finding) rank(suspects []run.Suspect) float64 {
	const belowAllSeverities = -2
	if len(suspects) > 0 && suspects[0].Shared && f.before != nil && !f.failing && f.latencyRatio() < minHostGrowth {
		return belowAllSeverities
	}
	return f.severity()
}

// nodesUsedMoreCPU reports whether the nodes' own demand rose. They then wait longer for a CPU even if the other
// programs did not change.
func (f *finding) nodesUsedMoreCPU() bool {
	return f.now.host.nodeCPUs > minHostGrowth*f.before.host.nodeCPUs+negligibleCPUs
}

func (f *finding) stealRose() bool {
	return interference.IsMeasurable(f.now.host.stolenShare() - f.before.host.stolenShare())
}

// stretchGrowth returns the factor by which the host slowed the nodes' work down, compared with the baseline.
func (f *finding) stretchGrowth() float64 {
	return f.now.host.cpuStretch() / f.before.host.cpuStretch()
}

// hostShare returns the added wait for a CPU per request, as a fraction of the added service time. It can exceed 1,
// because it includes threads that no request waits for.
func (f *finding) hostShare() float64 {
	wait := func(a *timeBreakdown) float64 { return safeDiv(a.host.nodeCPUs*(a.host.cpuStretch()-1), a.requestRate) }
	return (wait(f.now) - wait(f.before)) / max(f.now.serviceTime-f.before.serviceTime, minAddedWait)
}

// lostCPUToHost reports whether other programs or CPU steal took enough CPU time from the nodes to explain a good part
// of the slowdown.
func (f *finding) lostCPUToHost() bool {
	othersCompete := f.hostWasBusy() || interference.BeganCompeting(f.before.otherProcessCPUs, f.now.otherProcessCPUs)
	nodesWaitedLonger := f.stealRose() || (othersCompete && f.stretchGrowth() >= minHostGrowth)
	return nodesWaitedLonger && !f.nodesUsedMoreCPU() && f.hostShare() >= minShare
}

// signalGrowth returns the largest factor by which one of the suspect's measurements rose.
func signalGrowth(s run.Suspect) (growth float64) {
	for _, signal := range s.Signals {
		if signal.Now > 0 {
			growth = max(growth, signal.Now/signal.Before) // infinite for a measurement that was 0
		}
	}
	return growth
}

// hasWeakSignal reports whether the suspect's measurement rose no more than the host can explain, or whether the wait
// for a CPU explains all of the slowdown.
func (f *finding) hasWeakSignal(s run.Suspect) bool {
	return signalGrowth(s) < max(minClearGrowth, 2*f.stretchGrowth()) ||
		(f.stretchGrowth() >= minClearGrowth && f.hostShare() >= 1)
}

// isOnlyNoise reports whether the host was busy, and the latency, the suspect's measurement and the nodes' CPU use all
// changed little.
func (f *finding) isOnlyNoise(s run.Suspect) bool {
	return f.hostWasBusy() && !f.nodesUsedMoreCPU() && signalGrowth(s) < minClearGrowth &&
		f.latencyRatio() < minHostGrowth
}

// hostDiskSlowedLike reports whether the fsync probe on the host's disk slowed down about as much as the suspect's
// measurement did, although the nodes did not write more.
func (f *finding) hostDiskSlowedLike(s run.Suspect) bool {
	growth := safeDiv(f.now.hostFsyncLatency, f.before.hostFsyncLatency)
	return growth >= max(minHostGrowth, signalGrowth(s)/2) &&
		f.now.host.writeRate <= minHostGrowth*f.before.host.writeRate+negligibleWrites
}

// withHostDiskEvidence marks a disk suspect as the host's. One that is marked already has its evidence.
func (f *finding) withHostDiskEvidence(s run.Suspect) run.Suspect {
	if !s.Shared {
		s.Evidence = append(slices.Clip(s.Evidence), fmt.Sprintf("the fsync latency of a probe on the host's disk "+
			"rose too: %s → %s", formatNS(f.before.hostFsyncLatency), formatNS(f.now.hostFsyncLatency)))
	}
	s.Shared = true
	s.Confidence = min(s.Confidence, confidencePossible)
	s.Remedy = "find what else uses the host's disk, and move it away or give the nodes a disk of their own"
	s.Command = "pidstat -d 1; iostat -x 1"
	return s
}

// newHostSuspect returns a suspect for a slowdown that no single node's measurements explain.
func (f *finding) newHostSuspect() run.Suspect {
	s := run.Suspect{Node: f.now.leader, Onset: f.Start, End: f.End, Share: new(min(f.hostShare(), 1))}
	if f.now.nodes[s.Node] == nil {
		s.Node = f.now.nodeNames[0]
	}
	s.Role = f.now.nodes[s.Node].role
	return s
}

// withHostCPUEvidence returns a suspect that names the host's CPUs in place of s. It keeps the evidence of s only if
// that is about the CPU too.
func (f *finding) withHostCPUEvidence(s run.Suspect) run.Suspect {
	host := run.Suspect{
		Culprit: run.CulpritCPU, Node: s.Node, Role: s.Role, Shared: true, Confidence: confidenceDoubtful,
		Onset: s.Onset, End: s.End, Share: s.Share, Evidence: []string{f.hostCPUText()},
		Signals: []run.Signal{{
			Name: "CPUs used by other programs", Node: hostNode, Unit: "count", Why: "they compete with the nodes",
			Before: f.before.otherProcessCPUs, Now: f.now.otherProcessCPUs,
		}},
		Remedy: hostCPURemedy, Command: hostCPUCommand,
	}
	if f.stealRose() {
		host.Signals = append(host.Signals, run.Signal{
			Name: "CPU steal", Node: hostNode, Unit: "share", Why: "the hypervisor ran other virtual machines",
			Before: f.before.host.stolenShare(), Now: f.now.host.stolenShare(),
		})
		host.Remedy = "move to a virtual machine with dedicated CPUs, and keep other programs off it"
		host.Command = "mpstat 1"
	}
	if s.Culprit == run.CulpritCPU {
		host.Evidence = append(host.Evidence, s.Evidence...)
		host.Signals = append(host.Signals, s.Signals...)
	}
	if f.lostCPUToHost() || s.Shared {
		host.Confidence = confidencePossible
	}
	return host
}

// hostCPUText describes how much CPU time the host gave to others.
func (f *finding) hostCPUText() string {
	text := fmt.Sprintf("other programs used %.2f CPUs (baseline %.2f)", f.now.otherProcessCPUs,
		f.before.otherProcessCPUs)
	if share := f.now.host.stolenShare(); interference.IsMeasurable(share) {
		text += fmt.Sprintf(", CPU steal took %s (baseline %s)", formatPercent(share),
			formatPercent(f.before.host.stolenShare()))
	}
	if growth := f.stretchGrowth(); growth >= minHostGrowth {
		text += ", and the nodes' CPU work took " + quantity.ThreeDigits(growth) + " times as long"
	}
	return text
}

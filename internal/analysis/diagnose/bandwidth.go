package diagnose

import (
	"fmt"
	"math"
	"slices"

	"brownout/internal/run"
)

// A delayCause is the reason why a link delayed packets. The probes' delay alone does not show it: a queue that stays
// full looks like distance, and jitter or a change of the delay looks like a queue. The bytes that the link delivered
// distinguish them.
type delayCause int

// The causes are ordered so that the highest one among a node's links describes the node.
const (
	delayFixed       delayCause = iota // all probes took the same time, or none was delayed
	delayUnexplained                   // the delay varied, and the traffic does not show that the link was full
	delayBandwidth                     // packets queued behind the link's own traffic
)

const (
	probeFrameBytes  = 62   // a probe with its UDP, IP and Ethernet headers
	probeTimingError = 30e3 // by how much equal delays differ when probes measure them, in ns
	fullFrameBytes   = 1514 // the step in which a full link delivers bytes
)

// A linkDelay is the cause of the delay on a row's links.
type linkDelay struct {
	cause    delayCause
	evidence string // set for delayBandwidth
}

func (f *finding) lacksBandwidth(r *row) bool {
	return f.linkDelays[r.delaySite].cause == delayBandwidth
}

// explainLinkDelays sets f.linkDelays for those of the rows that are links.
func (o *Observations) explainLinkDelays(f *finding, rows ...*row) {
	f.linkDelays = map[delaySite]linkDelay{}
	for _, r := range rows {
		isPartition := !r.isLinkDelay() && f.now.isAtPartition(run.Suspect{Node: r.node, Peer: r.peer})
		if r.state != run.OnLink || isPartition {
			continue
		}

		for _, path := range o.delayedPathsOf(f, r) {
			if d := path.explain(); d.cause > f.linkDelays[r.delaySite].cause {
				f.linkDelays[r.delaySite] = d
			}
		}
	}
}

// A delayedPath is one direction of a link, from its first delayed probe to its last.
type delayedPath struct {
	probePath
	run.Span
	baseline run.Span  // may be empty
	delays   []float64 // of the probes, in ns
	usual    float64   // the probes' median delay in the baseline in ns, or 0
	counters []*series // see [Observations.deliveryCounters]
}

// delayedPathsOf returns the directions of r's links whose delay rose the most.
func (o *Observations) delayedPathsOf(f *finding, r *row) (paths []delayedPath) {
	within := f.Span
	if r.active.Length() > 0 {
		within = r.active
	}

	largest := 0.0
	for _, k := range o.probeSeries() {
		peer, ok := newLinkEnds(k.from, k.to).otherEnd(r.node)
		if !ok || (r.peer != "" && r.peer != peer) {
			continue
		}
		if p, ok := o.measureDelayedPath(k, within, f.baselineSpan); ok {
			paths = append(paths, p)
			largest = max(largest, p.addedTime())
		}
	}
	return slices.DeleteFunc(paths, func(p delayedPath) bool { return p.addedTime() < minShare*largest })
}

// measureDelayedPath returns false if the probes were hardly slower than in the baseline.
func (o *Observations) measureDelayedPath(k probePath, within, baseline run.Span) (delayedPath, bool) {
	p := delayedPath{probePath: k, baseline: baseline, counters: o.deliveryCounters(k)}
	p.usual = median(k.delay.valuesIn(baseline.Start, baseline.End))
	added := average(k.delay.valuesIn(within.Start, within.End)) - p.usual
	if added < minAddedWait {
		return p, false
	}

	p.Span = k.delay.spanAbove(p.usual+added/4, within)
	// A series repeats a probe's delay for the time in which that probe was in flight.
	p.delays = slices.Compact(slices.Clone(k.delay.valuesIn(p.Start, p.End)))
	return p, true
}

// deliveryCounters returns two counters of the bytes that crossed a link, either of which may be nil. The receiver's
// interface is exact, but also counts its other links. The store's connections omit headers, retransmissions and other
// programs' traffic.
func (o *Observations) deliveryCounters(k probePath) []*series {
	connections := o.nodes[k.from]["tcp.to_"+k.to+"_sent_bytes"]
	switch clientEnd {
	case k.from:
		connections = o.nodes[k.to]["tcp.client_received_bytes"]
	case k.to:
		connections = o.nodes[k.from]["tcp.client_sent_bytes"]
	}
	return []*series{o.nodes[k.to]["tcp.interface_received_bytes"], connections}
}

// addedTime returns the typical added delay multiplied by its duration.
func (p delayedPath) addedTime() float64 {
	return max(median(p.delays)-p.usual, 0) * float64(p.Length())
}

func (p delayedPath) explain() linkDelay {
	// Clients that wait for each reply also send at a constant rate over a fixed delay.
	change := p.typicalChange()
	if change <= probeTimingError {
		return linkDelay{cause: delayFixed}
	}

	// A busy host blurs a fixed delay about as much as single packets change the full queue of a fast link.
	const busyHostTimingError = 300e3 // in ns
	mayBeFixed := change <= min(busyHostTimingError, 0.05*median(p.delays))

	for _, delivered := range p.counters {
		rate, isFlat := p.ceiling(delivered)
		switch {
		case isFlat && mayBeFixed:
			return linkDelay{cause: delayUnexplained}
		case isFlat:
			return p.lackOfBandwidth("delivered a flat %s while packets queued", formatValue(1e9*rate, "bytes_per_s"))
		}
	}
	if mayBeFixed {
		return linkDelay{cause: delayFixed}
	}

	for _, delivered := range p.counters {
		if busy, ok := p.busyShare(delivered); ok {
			return p.lackOfBandwidth("held %s of the probe packets behind its own traffic", formatPercent(busy))
		}
	}
	return linkDelay{cause: delayUnexplained}
}

func (p delayedPath) lackOfBandwidth(format string, a ...any) linkDelay {
	return linkDelay{delayBandwidth, fmt.Sprintf("the link from %s to %s ", p.from, p.to) + fmt.Sprintf(format, a...)}
}

// typicalChange returns the median difference between the delays of two consecutive probes, in ns. Steps in a fixed
// delay do not affect it. In a queue, each probe finds another number of bytes ahead of it.
func (p delayedPath) typicalChange() float64 {
	var changes []float64
	mean := average(p.delays)
	for i := 1; i < len(p.delays); i++ {
		if max(p.delays[i], p.delays[i-1]) >= mean { // probes also take the same time whenever a queue is empty
			changes = append(changes, math.Abs(p.delays[i]-p.delays[i-1]))
		}
	}
	return median(changes)
}

// ceiling returns the rate of a link whose queue never emptied, in bytes per ns. Such a link delivers the same bytes in
// each interval, almost to the packet. Any other link passes on the variation of its traffic.
func (p delayedPath) ceiling(delivered *series) (rate float64, ok bool) {
	const (
		minIntervals = 4
		minFlatShare = 0.6

		// The following are shares of the rate. Over a link with jitter, a closed loop varies by as little as 0.4 %.
		timingError  = 0.001
		maxDeviation = 0.03
		sameRate     = 0.1
	)

	rates := delivered.ratesIn(p.Span)
	rate = median(rates)
	holdsPacket := rate*(average(p.delays)-p.usual) >= fullFrameBytes // heartbeats are regular too, but fill no queue
	if len(rates) < minIntervals || !holdsPacket {
		return 0, false
	}

	usual := delivered.ratesIn(p.baseline)
	wasFlat := shareNear(usual, median(usual), maxDeviation) >= minFlatShare
	isEvenLoad := wasFlat && math.Abs(median(usual)-rate) < sameRate*rate

	bytesPerInterval := rate * float64(p.Length()) / float64(len(rates))
	deviation := min(timingError+fullFrameBytes/bytesPerInterval, maxDeviation)
	return rate, !isEvenLoad && shareNear(rates, rate, deviation) >= minFlatShare
}

// busyShare returns for which share of the time a link was sending, if its queue emptied now and then. The probes that
// found it empty all took the time to transmit one probe, which gives the link's bandwidth. The traffic must use about
// as large a share of that bandwidth as the share of the probes that had to wait.
func (p delayedPath) busyShare(delivered *series) (share float64, ok bool) {
	const (
		minIdleProbes = 2
		maxMismatch   = 2
	)

	floor := slices.Min(p.delays)
	idle := 0
	for _, delay := range p.delays {
		idle += btoi(delay <= floor+probeTimingError)
	}
	isMostlyQueueing := average(p.delays)-p.usual >= 2*(floor-p.usual)
	if idle < minIdleProbes || !isMostlyQueueing {
		return 0, false
	}

	share = 1 - float64(idle)/float64(len(p.delays))
	rate, _ := delivered.rate(p.Start, p.End)
	matches := func(transmitTime float64) bool {
		utilization := rate * transmitTime / probeFrameBytes
		return utilization >= share/maxMismatch && utilization <= share*maxMismatch
	}
	// The baseline's delay is distance, unless the link had the same bandwidth then.
	return share, matches(floor-p.usual) || matches(floor)
}

// shareNear returns the share of the values that differ from center by at most the given share of it.
func shareNear(values []float64, center, deviation float64) float64 {
	near := 0
	for _, v := range values {
		near += btoi(math.Abs(v-center) <= deviation*center)
	}
	return safeDiv(float64(near), float64(len(values)))
}

package wire

import (
	"fmt"
	"math"
	"math/bits"
	"math/rand/v2"
	"time"

	"brownout/internal/seed"
)

// Counters count the packets of one directed pair of ports. A GSO packet (one large packet that stands for several
// segments) that is forwarded unsplit counts as one packet.
type Counters struct {
	Seen         uint64 `json:"seen"`
	Delayed      uint64 `json:"delayed"`       // packets that were delayed by any amount
	Dropped      uint64 `json:"dropped"`       // packets dropped by partition or loss
	QueueDropped uint64 `json:"queue_dropped"` // packets dropped by a rate limit's full queue
	Overflowed   uint64 `json:"overflowed"`    // packets dropped because the emulator's buffer was full
	Duplicated   uint64 `json:"duplicated"`
	Reordered    uint64 `json:"reordered"`
	Corrupted    uint64 `json:"corrupted"`
	Unsplit      uint64 `json:"unsplit"` // GSO packets that could not be split and were impaired as one packet
	Bytes        uint64 `json:"bytes"`   // bytes seen, counted as if GSO packets had been split into segments
}

// A Frame is an Ethernet frame that the engine has queued for sending. The caller releases its Data with [Engine.Free].
type Frame struct {
	// when the frame is to be sent
	Due      time.Duration
	Arrival  time.Duration
	Src, Dst int
	Data     []byte
	Delayed  bool // whether the frame was delayed

	class          trafficClass
	stage          uint8         // index of the link stage (see linkStage) in which the frame waits
	pendingFilters uint8         // bit mask of the matched filters whose stages the frame has yet to pass
	dequeueTime    time.Duration // when the frame leaves the rate limit's queue
	seq            uint64
	size           int64 // bytes on a link without offloads
	isBacklogged   bool  // whether the frame found a backlog at the rate limit
}

// An Engine decides whether and when each frame between two ports is forwarded. All times must come from one clock. It
// is not safe for concurrent use.
type Engine struct {
	seed           uint64
	pairs          [MaxPorts * MaxPorts]*linkStage
	stages         []*linkStage // the stages of all directed pairs of ports
	queuedFrames   frameHeap
	seq            uint64
	queuedBytes    int64 // total capacity of the buffers of the frames in flight
	maxQueuedBytes int64
	scratch        []byte
	pool           bufferPool

	minDelay time.Duration // cached result of [Engine.MinDelay]

	overflows uint64 // the sum of [Counters.Overflowed]
}

// A linkStage is one step of a directed link, with its own impairment and counters. Every frame passes stage 0, and
// then stage i+1 for each filter i that the frame matched. All frames that a rate limit applies to therefore share the
// queue of that rate limit.
type linkStage struct {
	src, dst int
	stage    uint8
	filters  [MaxFilters]*linkStage // the stages of the link's filters; set only in stage 0

	impairment Impairment
	rng        *rand.Rand
	trace      []time.Duration
	traceStart time.Duration
	lanes      [trafficClasses]lane
	tally      runningTally
	Counters
}

// New returns an engine without impairments that buffers at most limit bytes. Each directed pair of ports has its own
// random stream, so traffic on one pair never changes what happens to the packets of another pair.
func New(seed uint64, limit int64) *Engine {
	return &Engine{seed: seed, maxQueuedBytes: limit, scratch: make([]byte, maxFrameSize)}
}

// pair returns stage 0 of the link from src to dst, and creates it on first use.
func (e *Engine) pair(src, dst int) *linkStage {
	p := &e.pairs[src*MaxPorts+dst]
	if *p == nil {
		*p = &linkStage{src: src, dst: dst, rng: seed.Stream(e.seed, fmt.Sprintf("wire/%d>%d", src, dst))}
		e.stages = append(e.stages, *p)
	}
	return *p
}

// stage returns a stage of the link from src to dst, and creates it on first use.
func (e *Engine) stage(src, dst, stage int) *linkStage {
	if stage == 0 {
		return e.pair(src, dst)
	}
	p := &e.pair(src, dst).filters[stage-1]
	if *p == nil {
		rng := seed.Stream(e.seed, fmt.Sprintf("wire/%d>%d/%d", src, dst, stage))
		*p = &linkStage{src: src, dst: dst, stage: uint8(stage), rng: rng}
		e.stages = append(e.stages, *p)
	}
	return *p
}

// holdsFrame reports whether f is waiting in this stage.
func (s *linkStage) holdsFrame(f *Frame) bool {
	return f.Src == s.src && f.Dst == s.dst && f.stage == s.stage
}

// Set changes the impairment of a directed pair of ports for frames that arrive from now on. Frames in flight keep
// their order and their random outcome, with these exceptions:
//
//   - A partition drops them.
//   - Frames that are queued at a rate limit leave at the new rate, or at once if the limit is removed.
//   - Without jitter, no frame in flight is delayed longer than a new frame, so a shorter delay releases them earlier.
func (e *Engine) Set(src, dst int, imp Impairment, now time.Duration) {
	e.SetStage(src, dst, 0, imp, now)
}

// SetStage is like [Engine.Set], but changes the impairment of one stage of the link. Stage 0 applies to all frames,
// and stage i+1 to the frames that match filter i.
func (e *Engine) SetStage(src, dst, stage int, imp Impairment, now time.Duration) {
	p := e.stage(src, dst, stage)
	for i := range p.lanes {
		p.lanes[i].restartCounts(p.impairment, imp)
	}
	if imp.Trace != p.impairment.Trace {
		p.trace, _ = imp.parseTrace() // Validate has already checked the trace
		p.traceStart = now
	}
	oldRate := p.impairment.RateBitsPerSec
	p.impairment = imp
	p.tally = runningTally{Tally: Tally{Since: now}, lastOldSeq: e.seq}
	e.minDelay = 0
	for _, q := range e.stages {
		if q.impairment != (Impairment{}) {
			if hold := q.impairment.minDelay(); e.minDelay == 0 || hold < e.minDelay {
				e.minDelay = hold
				if hold == 0 {
					break
				}
			}
		}
	}
	if imp.Partition {
		p.Dropped += uint64(e.dropQueuedFrames(p))
		for i := range p.lanes {
			p.lanes[i].busyUntil = 0
			p.lanes[i].lastDue = 0
		}
		return
	}
	// rescale converts the time at which a frame would leave the rate limit's queue to the time at the new rate.
	rescale := func(t time.Duration) time.Duration { return t }
	if oldRate > 0 && oldRate != imp.RateBitsPerSec {
		rescale = func(t time.Duration) time.Duration {
			if t <= now || imp.RateBitsPerSec == 0 {
				return min(t, now)
			}
			return now + time.Duration(float64(t-now)*float64(oldRate)/float64(imp.RateBitsPerSec))
		}
	}
	constantDelay := imp.Jitter == 0 && imp.Trace == ""
	for i := range p.lanes {
		p.lanes[i].busyUntil = rescale(p.lanes[i].busyUntil)
		p.lanes[i].lastDue = 0
	}
	e.queuedFrames.updateStage(p, func(f *Frame) {
		dequeueTime := rescale(f.dequeueTime)
		f.Due += dequeueTime - f.dequeueTime
		f.dequeueTime = dequeueTime
		if constantDelay {
			f.Due = min(f.Due, max(dequeueTime, now)+imp.Delay)
		}
		p.lanes[f.class].lastDue = max(p.lanes[f.class].lastDue, f.Due)
	})
}

// dropQueuedFrames discards the frames that wait in stage p and returns their number.
func (e *Engine) dropQueuedFrames(p *linkStage) (n int) {
	kept := e.queuedFrames[:0]
	for _, f := range e.queuedFrames {
		if p.holdsFrame(&f) {
			e.queuedBytes -= int64(cap(f.Data))
			e.pool.put(f.Data)
			n++
			continue
		}
		kept = append(kept, f)
	}
	clear(e.queuedFrames[len(kept):])
	e.queuedFrames = kept
	e.queuedFrames.init()
	return n
}

// Counters returns the counters of stage 0 of the link from src to dst.
func (e *Engine) Counters(src, dst int) Counters { return e.pair(src, dst).Counters }

// MinDelay returns the shortest delay that any currently impaired link applies, or 0 if no link is impaired.
func (e *Engine) MinDelay() time.Duration { return e.minDelay }

// QueuedFrames returns the number of frames in flight.
func (e *Engine) QueuedFrames() int { return len(e.queuedFrames) }

// Push adds a frame with the given arrival time. It takes ownership of b, which must come from Alloc.
func (e *Engine) Push(src, dst int, b []byte, arrival time.Duration) {
	e.PushMatched(src, dst, 0, b, arrival)
}

// PushMatched is like [Engine.Push], for a frame that matched filters. Bit i of matched is set if the frame matched
// filter i.
func (e *Engine) PushMatched(src, dst int, matched uint8, b []byte, arrival time.Duration) {
	e.enterStage(e.pair(src, dst), matched, b, arrival)
}

// rejectTooBig queues the ICMP reply to a frame that exceeds the MTU. It returns false if a router would fragment the
// frame instead.
func (e *Engine) rejectTooBig(p *linkStage, b []byte, arrival time.Duration) bool {
	reply := buildICMPError(e.scratch, b, p.impairment.TooBig)
	if reply == nil {
		return false
	}
	restoreMAC(reply, p.dst, p.src)
	e.Push(p.dst, p.src, append(e.Alloc(len(reply))[:0], reply...), arrival)
	return true
}

// enterStage passes a frame to stage p, and splits a GSO packet into segments if the impairment requires it.
// pendingFilters is the bit mask of the filters whose stages follow.
func (e *Engine) enterStage(p *linkStage, pendingFilters uint8, b []byte, arrival time.Duration) {
	if p.impairment.Partition && (p.impairment.TooBig == 0 || e.rejectTooBig(p, b, arrival)) {
		if p.impairment.Reject {
			e.reject(p, b, arrival)
		}
		tally := p.tally.of(classOf(b))
		tally.Packets++
		tally.Lost++
		p.Seen++
		p.Bytes += uint64(segmentedSize(b))
		p.Dropped++
		e.pool.put(b)
		return
	}
	if b[1] != gsoNone {
		s, known := parseGSOLayout(b)
		perPacket := p.impairment.actsPerPacket()
		// A GSO packet that the rate limit sends within maxBurst is not split, because the offloads of a real link send
		// such bursts too.
		const maxBurst = 100 * time.Microsecond
		if known && (perPacket ||
			(p.impairment.RateBitsPerSec > 0 &&
				transmitTime(segmentedSize(b), p.impairment.RateBitsPerSec) > maxBurst)) {
			splitGSOPacket(b, s, e.scratch, func(seg []byte) {
				c := e.Alloc(len(seg))
				copy(c, seg)
				e.impairPacket(p, pendingFilters, c, arrival)
			})
			e.pool.put(b)
			return
		}
		if !known && perPacket {
			p.Unsplit++
		}
	}
	e.impairPacket(p, pendingFilters, b, arrival)
}

// impairPacket applies loss and duplication to one packet or unsplit GSO packet, and forwards the remaining copies.
func (e *Engine) impairPacket(p *linkStage, pendingFilters uint8, b []byte, arrival time.Duration) {
	size := segmentedSize(b)
	p.Seen++
	p.Bytes += uint64(size)
	class := classOf(b)
	tally := p.tally.of(class)
	tally.Packets++
	tally.Bytes += size

	if p.dropsNextPacket(&p.lanes[class]) {
		tally.Lost++
		p.Dropped++
		e.pool.put(b)
		return
	}
	if p.trueWithProbability(p.impairment.Duplicate) {
		p.Duplicated++
		tally.Duplicated++
		c := e.Alloc(len(b))
		copy(c, b)
		e.forward(p, pendingFilters, c, size, arrival)
	}
	e.forward(p, pendingFilters, b, size, arrival)
}

// forward applies the rate limit, delay, reordering and corruption to one copy of a packet, and queues it.
func (e *Engine) forward(p *linkStage, pendingFilters uint8, b []byte, size int64, arrival time.Duration) {
	imp := &p.impairment
	class := classOf(b)
	own, ahead := &p.lanes[class], &p.lanes[ordinaryClass]
	if continuesTrain := class == trainClass && own.busyUntil > arrival; continuesTrain {
		ahead = own // A node's packet within a train would make the link seem slower than it is.
	}

	tally := p.tally.of(class)
	due := arrival
	isBacklogged := own.busyUntil-arrival >= minBacklog
	if imp.RateBitsPerSec > 0 {
		start := max(arrival, ahead.busyUntil, own.busyUntil)
		backlog := int64(float64(start-arrival) * float64(imp.RateBitsPerSec) / 8e9)
		if backlog+size > imp.QueueCapacity() {
			p.QueueDropped++
			tally.QueueDropped++
			e.pool.put(b)
			return
		}
		due = start + transmitTime(size, imp.RateBitsPerSec)
		if class != probeClass {
			own.busyUntil = due
		}
	}

	tally.Admitted++
	if due-arrival >= MinHold {
		tally.Held++
	}
	dequeueTime := due
	due += p.nextDelay(own, arrival)
	if p.trueWithProbability(imp.Reorder) {
		p.Reordered++
		tally.Reordered++
		due = max(dequeueTime, due-imp.skippedDelay())
	} else if (imp.Jitter == 0 && imp.Trace == "") || imp.Ordered {
		due = max(due, ahead.lastDue, own.lastDue)
		own.lastDue = due
	}

	if p.trueWithProbability(imp.Corrupt) {
		p.Corrupted++
		tally.Corrupted++
		finishChecksum(b)
		bit := p.randomIntN((len(b) - virtioHeaderLen - etherHeaderLen) * 8)
		b[virtioHeaderLen+etherHeaderLen+bit/8] ^= 1 << (bit % 8)
	}
	if e.queuedBytes+int64(cap(b)) > e.maxQueuedBytes {
		p.Overflowed++
		e.overflows++
		e.pool.put(b)
		return
	}
	held := due > arrival
	if held {
		p.Delayed++
	}
	e.queuedBytes += int64(cap(b))
	e.seq++
	e.queuedFrames.push(Frame{
		Due: due, Arrival: arrival, Src: p.src, Dst: p.dst, Data: b, Delayed: held,
		class: class, stage: p.stage, pendingFilters: pendingFilters, dequeueTime: dequeueTime, seq: e.seq,
		size: size, isBacklogged: isBacklogged,
	})
}

// transmitTime returns how long it takes to send size bytes at the given rate.
func transmitTime(size, bitsPerSec int64) time.Duration {
	return time.Duration(math.Round(float64(size) * 8e9 / float64(bitsPerSec)))
}

// dropsNextPacket advances all loss models by one packet, and reports whether any of them drops that packet.
func (s *linkStage) dropsNextPacket(l *lane) bool {
	lost := false
	if l.initialLosses < s.impairment.LossFirst {
		l.initialLosses++
		lost = true
	}
	if s.impairment.LossEvery > 0 {
		l.packetsSinceLoss++
		if l.packetsSinceLoss >= s.impairment.LossEvery {
			l.packetsSinceLoss = 0
			lost = true
		}
	}
	if g := s.impairment.GE; g != (GE{}) {
		if l.inBadState {
			l.inBadState = !s.trueWithProbability(g.ToGood)
		} else {
			l.inBadState = s.trueWithProbability(g.ToBad)
		}
		if l.inBadState {
			lost = s.trueWithProbability(g.LossBad) || lost
		} else {
			lost = s.trueWithProbability(g.LossGood) || lost
		}
	}
	return s.trueWithProbability(s.impairment.Loss) || lost
}

// nextDelay returns the delay of the next packet, including its jitter and its delay from the trace.
func (s *linkStage) nextDelay(l *lane, arrival time.Duration) time.Duration {
	imp := &s.impairment
	recorded := time.Duration(0)
	if imp.TraceInterval > 0 {
		l.traceIndex = int(max(arrival-s.traceStart, 0) / imp.TraceInterval)
	}
	if len(s.trace) > 0 {
		recorded = s.trace[l.traceIndex%len(s.trace)]
		l.traceIndex++
	}
	if imp.Jitter == 0 {
		return imp.Delay + recorded
	}
	z := math.Sqrt2 * math.Erfinv(2*s.randomFraction()-1)
	if imp.Corr > 0 {
		z = imp.Corr*l.lastNormalValue + math.Sqrt(1-imp.Corr*imp.Corr)*z
		l.lastNormalValue = z
	}
	var spread float64
	switch imp.Dist {
	case Normal:
		spread = z
	case Pareto:
		// A Pareto distribution with shape 3 and scale 1 has mean 3/2 and standard deviation sqrt(3)/2.
		above := max(0.5*math.Erfc(z/math.Sqrt2), 1e-12)
		spread = (math.Cbrt(1/above) - 1.5) / (math.Sqrt(3) / 2)
	default:
		spread = math.Erf(z / math.Sqrt2)
	}
	return max(0, imp.Delay+recorded+time.Duration(math.Round(spread*float64(imp.Jitter))))
}

// randomFraction returns a random number in the open interval (0, 1). It does not use the helpers of math/rand/v2,
// because Go does not guarantee that their values stay the same across releases.
func (s *linkStage) randomFraction() float64 { return (float64(s.rng.Uint64()>>11) + 0.5) / (1 << 53) }

// trueWithProbability returns true with the given probability. It consumes no random number if the probability is 0, so
// that a disabled impairment does not change the random sequence of an enabled impairment.
func (s *linkStage) trueWithProbability(probability float64) bool {
	return probability > 0 && s.randomFraction() < probability
}

func (s *linkStage) randomIntN(n int) int { return min(int(s.randomFraction()*float64(n)), n-1) }

// Next returns when the next frame is due.
func (e *Engine) Next() (due time.Duration, ok bool) {
	if len(e.queuedFrames) == 0 {
		return 0, false
	}
	return e.queuedFrames[0].Due, true
}

// Pop removes and returns the next frame that is due at now. It returns false if no frame is due.
func (e *Engine) Pop(now time.Duration) (Frame, bool) {
	for len(e.queuedFrames) > 0 && e.queuedFrames[0].Due <= now {
		f := e.queuedFrames.pop()
		e.queuedBytes -= int64(cap(f.Data))
		if f.pendingFilters == 0 {
			return f, true
		}
		e.RecordSent(&f, now)
		e.enterStage(e.stage(f.Src, f.Dst, bits.TrailingZeros8(f.pendingFilters)+1),
			f.pendingFilters&(f.pendingFilters-1), f.Data, f.Due)
	}
	return Frame{}, false
}

// Alloc returns a buffer for a frame of n bytes.
func (e *Engine) Alloc(n int) []byte { return e.pool.get(n) }

// Free releases a buffer.
func (e *Engine) Free(b []byte) { e.pool.put(b) }

// A frameHeap is a min-heap of frames, ordered by due time and then by arrival order.
type frameHeap []Frame

func (h frameHeap) less(i, j int) bool {
	return h[i].Due < h[j].Due || (h[i].Due == h[j].Due && h[i].seq < h[j].seq)
}

func (h *frameHeap) push(f Frame) {
	*h = append(*h, f)
	a := *h
	for i := len(a) - 1; i > 0; {
		up := (i - 1) / 2
		if !a.less(i, up) {
			break
		}
		a[i], a[up] = a[up], a[i]
		i = up
	}
}

func (h *frameHeap) pop() Frame {
	a := *h
	top := a[0]
	n := len(a) - 1
	a[0] = a[n]
	a[n] = Frame{}
	*h = a[:n]
	(*h).siftDown(0)
	return top
}

func (h frameHeap) siftDown(i int) {
	for {
		c := 2*i + 1
		if c >= len(h) {
			return
		}
		if r := c + 1; r < len(h) && h.less(r, c) {
			c = r
		}
		if !h.less(c, i) {
			return
		}
		h[i], h[c] = h[c], h[i]
		i = c
	}
}

func (h frameHeap) init() {
	for i := len(h)/2 - 1; i >= 0; i-- {
		h.siftDown(i)
	}
}

// updateStage calls f for each frame that waits in stage p, and then restores the heap order. Frames that become due at
// the same time keep their arrival order.
func (h frameHeap) updateStage(p *linkStage, f func(*Frame)) {
	changed := false
	for i := range h {
		if p.holdsFrame(&h[i]) {
			f(&h[i])
			changed = true
		}
	}
	if changed {
		h.init()
	}
}

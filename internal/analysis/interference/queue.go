package interference

import (
	"cmp"
	"math"
	"time"

	"brownout/internal/history"
	"brownout/internal/run"
)

// Near saturation, time that is lost once delays every later request until the queue has drained. The latencies show
// the queue. The part of it that is due to interference is at most the time lost since it was last empty.

const (
	minQueueStep  = int64(50 * time.Millisecond)
	maxQueueSteps = 100_000 // bounds the memory for a long run
	standingSteps = 5       // a queue that lasts for this many steps is not random
)

// queues holds the history of the queue of each kind of request.
type queues struct {
	step    int64
	byKind  map[history.Kind][]queueStep
	fastest map[history.Kind]float64 // the lowest latency of the run
}

// A queueStep describes the requests that were due in a short time. The numbers are those of the successes, in ns.
type queueStep struct {
	anyFailed      bool
	count          float64
	latencySum     float64
	fastest        float64
	slowest        float64
	slowestService float64

	wait    float64 // by how much the mean latency exceeded the fastest of the run; 0 if there was no queue
	backlog float64 // the part of wait that interference may have caused
}

// at returns the step in which a request was due.
func (q queues) at(kind history.Kind, due int64) queueStep {
	if steps := q.byKind[kind]; due >= 0 && due/q.step < int64(len(steps)) {
		return steps[due/q.step]
	}
	return queueStep{}
}

// standingBacklog returns the backlog that had not drained in the last few steps before t. Near saturation, that
// is the whole queue, because only later losses may have kept it from draining.
func (q queues) standingBacklog(kind history.Kind, t int64) float64 {
	before := t - saturationSteps*q.step // the steps around it end at t
	if q.saturationAround(run.Span{Start: before, End: before}) == followsArrivals {
		return q.at(kind, t-q.step).wait
	}

	backlog := math.Inf(1)
	for i := range int64(standingSteps) {
		step := q.at(kind, t-(i+1)*q.step)
		backlog = min(backlog, step.backlog, cmp.Or(step.fastest, backlog))
	}
	return backlog
}

// isBackedUp reports whether requests were being served from a queue that was mostly due to interference.
func (q queues) isBackedUp(at int64) bool {
	for kind := range q.byKind {
		if step := q.at(kind, at); step.count > 0 && 2*step.backlog > step.wait {
			return true
		}
	}
	return false
}

func (m *Model) findQueues() queues {
	q := queues{step: max(minQueueStep, m.load.End/maxQueueSteps), byKind: map[history.Kind][]queueStep{}}
	q.fastest = map[history.Kind]float64{}
	for o := range m.load.Ops(0, m.load.End) {
		if o.Due < 0 || o.Due > m.load.End {
			continue
		}
		if q.byKind[o.Kind] == nil {
			q.byKind[o.Kind] = make([]queueStep, m.load.End/q.step+1)
		}

		step := &q.byKind[o.Kind][o.Due/q.step]
		if o.Outcome != history.OK {
			step.anyFailed = step.anyFailed || FailedByOverload(o, m.load.Timeout)
			continue
		}

		latency := float64(o.Return - o.Due)
		step.count++
		step.latencySum += latency
		step.fastest = min(cmp.Or(step.fastest, latency), latency)
		step.slowest = max(step.slowest, latency)
		step.slowestService = max(step.slowestService, float64(o.Return-o.Call))
		q.fastest[o.Kind] = min(cmp.Or(q.fastest[o.Kind], latency), latency)
	}

	if m.load.MayQueue {
		for kind, steps := range q.byKind {
			setWaits(steps, q.step, q.fastest[kind])
		}
		for _, steps := range q.byKind {
			m.attributeQueue(q, steps)
		}
	}
	return q
}

// setWaits sets the wait of each step that has a success.
func setWaits(steps []queueStep, length int64, fastest float64) {
	for i, step := range steps {
		// By Little's law, a shorter sum means that less than one request was waiting on average.
		if sum := step.latencySum - step.count*fastest; sum >= float64(length) {
			steps[i].wait = sum / step.count
		}
	}
}

// attributeQueue sets the backlog of each step. A step without successes keeps the queue of the one before.
func (m *Model) attributeQueue(q queues, steps []queueStep) {
	var last queueStep
	var jumped bool
	var byJumps float64 // the part of the wait that jumps have caused
	var since int64     // the end of the last step that had a success
	for i := range steps {
		step := &steps[i]
		if step.count == 0 {
			step.wait, step.backlog = last.wait, last.backlog
			continue
		}
		elapsed := run.Span{Start: since, End: int64(i+1) * q.step}
		rise := max(step.wait-last.wait, 0)

		jumps := rise > 0 && m.isJump(last, *step, elapsed) && !q.isSurge(last, *step, elapsed)
		if jumps || jumped { // the mean takes two steps to follow a jump
			byJumps += rise
		}
		byJumps = min(byJumps, step.wait)

		// Once timeouts or shedding cap a queue, its length no longer shows how fast it would have drained.
		lost := m.lostByQueue(elapsed, step, rise)
		if step.anyFailed {
			lost = min(lost, rise)
		}
		step.backlog = min(last.backlog+lost, step.wait-byJumps)
		last, jumped, since = *step, jumps, elapsed.End
	}
}

// isJump reports whether the slowest latency rose at once, by more than interference explains. Slower service makes a
// queue grow steadily, so a jump has another cause, such as a pause.
func (m *Model) isJump(last, step queueStep, s run.Span) bool {
	cost := m.costIn(s)
	stalled := Overlap(m.stalls, run.Span{Start: s.Start, End: s.End + int64(step.slowest)})
	explained := cost.lostInServing(step.count, s) + cost.Slowest + float64(stalled)
	return step.slowest > 2*last.slowest+explained
}

// lostInServing returns the bound of the short waits of the requests that were due in s. Each may hold up the next with
// its own wait for the disk.
func (c Cost) lostInServing(requests float64, s run.Span) float64 {
	return c.waitPerWork()*float64(s.Length()) + requests*c.Typical
}

// lostByQueue returns the bound of the time that was lost in serving the requests that were due in s. That took longer
// than s by the rise of their wait.
func (m *Model) lostByQueue(s run.Span, step *queueStep, rise float64) float64 {
	end := s.End + int64(step.wait)
	served := run.Span{Start: end - s.Length() - int64(rise), End: end}
	cost := m.costIn(served)

	lost := cost.lostInServing(step.count, s) + cost.Share*rise
	if Overlap(m.stalls, s) == s.Length() {
		return max(lost, rise)
	}
	return lost + float64(Overlap(m.stalls, served))
}

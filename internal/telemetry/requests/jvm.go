package requests

import (
	"slices"
	"time"

	"brownout/internal/run"
	"brownout/internal/sys/tracepoint"
)

// A JVM stops all application threads at a safepoint. One thread, the VM thread, brings them to a stop, runs an
// operation such as a garbage collection, and wakes them again. Between operations it sleeps on a futex.
const (
	vmThreadName   = "VM Thread"
	gcWorkerPrefix = "GC Thread" // the threads to which the Parallel and G1 collectors hand the work of a pause
	// safepointName replaces the VM thread's name in samples if the operation is not a garbage collection.
	safepointName = "JVM safepoint"

	// minSerialGCTime is the CPU time below which an operation is not taken for a collection of the Serial GC.
	minSerialGCTime = int64(500 * time.Microsecond)
	// maxSpansPerOperation bounds the search for each end of an operation.
	maxSpansPerOperation = 1 << 10
)

// isGCHelper reports whether a thread name belongs to a GC thread that the VM thread waits for during an operation.
// These threads never request an operation.
func isGCHelper(name string) bool {
	return hasAnyPrefix(name, gcWorkerPrefix, "G1 Conc", "G1 Refine", "ZWorker", "XWorker", "Shenandoah GC")
}

// isGCDriver reports whether a thread name belongs to a GC thread that requests the pauses of a concurrent collection.
func isGCDriver(name string) bool {
	return hasAnyPrefix(name, "G1 Main Marker", "ZDriver", "XDriver", "Shenandoah Cont")
}

// isAtSafepoint reports whether the span is a sleep that the VM thread ended.
func (s *span) isAtSafepoint() bool { return s.waker != nil && s.waker.name == vmThreadName }

// A vmOperation is a period in which the VM thread was busy.
type vmOperation struct {
	run.Span
	nextSpan int  // index of the VM thread's first span after the operation
	isWhole  bool // whether both the start and the end were traced
	isGC     bool
}

// isInOperation reports whether span i of the VM thread t is part of an operation.
func (t *thread) isInOperation(i int) bool {
	s := &t.spans[i]
	switch {
	case s.state != threadAsleep || s.waitKind != tracepoint.InFutex:
		return s.state != threadUnknown
	case i < len(t.spans)-1:
		return s.waker != nil && isGCHelper(s.waker.name)
	}
	return slices.ContainsFunc(t.process.gcWorkers, func(worker *thread) bool {
		last := worker.lastSpan()
		return last.state != threadUnknown && (last.state != threadAsleep || last.waitKind != tracepoint.InFutex)
	})
}

// operationAround returns the operation of the VM thread t that contains span i.
func (t *thread) operationAround(i int) vmOperation {
	first, next := i, i+1
	for first > max(i-maxSpansPerOperation, 0) && t.isInOperation(first-1) {
		first--
	}
	for next < min(i+maxSpansPerOperation, len(t.spans)) && t.isInOperation(next) {
		next++
	}
	op := vmOperation{Span: run.Span{Start: t.spans[first].from, End: t.spanEnd(next - 1)}, nextSpan: next}
	if t.spans[first].state == threadRunnable { // the application runs on until the VM thread gets a CPU
		op.Start = t.spanEnd(first)
	}
	isIdle := func(i int) bool {
		return i >= 0 && i < len(t.spans) && t.spans[i].state == threadAsleep && !t.isInOperation(i)
	}
	op.isWhole = isIdle(first-1) && isIdle(next)
	var request wakeup
	if first > 0 {
		request = t.spans[first-1].wakeup
	}
	op.isGC = t.isCollection(first, next, request)
	return op
}

// isCollection reports whether the spans of the VM thread t from first up to next are a garbage collection. request is
// the wake-up with which they began.
func (t *thread) isCollection(first, next int, request wakeup) bool {
	var cpu int64
	for i := first; i < next; i++ {
		s := &t.spans[i]
		waitsForWorkers := s.state == threadAsleep && s.waitKind == tracepoint.InFutex && i == len(t.spans)-1
		if s.wokeGCWorker || waitsForWorkers || (s.waker != nil && hasAnyPrefix(s.waker.name, gcWorkerPrefix)) {
			return true
		}
		if s.state == threadRunning {
			cpu += t.spanEnd(i) - s.from
		}
	}
	var requester string
	if request.waker != nil {
		requester = request.waker.name
	}
	if t.process.runtime().HasGCThreads || len(t.process.gcWorkers) > 0 {
		// An operation whose start was not traced may have used the workers in the part that is missing.
		isPartial := first == 0 || t.spans[first-1].state == threadUnknown
		return isGCDriver(requester) || isPartial
	}
	// The Serial GC runs on the VM thread itself. Only periodic operations and those of tools such as jstack differ.
	return cpu >= minSerialGCTime && request.cause != wokenByTimer &&
		!hasAnyPrefix(requester, "Attach Listener", "Signal Dispatch", "JFR ")
}

// sumGCPauses adds the GC pauses that ended by the time end to the totals of the node, if t is a VM thread.
func (t *thread) sumGCPauses(end int64) {
	if t.name != vmThreadName {
		return
	}
	for i := max(t.spanIndexAt(t.pausesSummedUntil), 0); i < len(t.spans); i++ {
		if !t.isInOperation(i) {
			continue
		}
		op := t.operationAround(i)
		if op.End > end {
			return
		}
		if op.isGC && op.isWhole {
			pauses := &t.node.gcPauses
			pauses.Count++
			pauses.NS += op.End - op.Start
			pauses.Max = max(pauses.Max, op.End-op.Start)
		}
		t.pausesSummedUntil = op.End
		i = op.nextSpan - 1
	}
}

// nameSafepoint names the VM thread t as the waker if it is in an operation at the query's time. That holds however
// many threads lie between the request and t, because none of them can continue before the operation ends.
func (q *stateQuery) nameSafepoint(t *thread) {
	i := t.spanIndexAt(q.at)
	if !t.isInOperation(i) {
		return
	}
	q.Queue = ""
	q.PID = int(t.pid)
	q.WakerName = safepointName
	if t.operationAround(i).isGC {
		q.WakerName = vmThreadName
	}
}

package faultfs

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"
)

// This file holds the rules that have a budget: a rate, free space, or a number of operations that succeed. Probes
// are subject to these rules, but never spend the node's budget.

// BandwidthCredit is how much of a transfer's time an idle disk waives, like the time slice of the kernel's throttle.
// A longer transfer waits for the rest of its time.
const BandwidthCredit = 100 * time.Millisecond

// A limitState is a [Limit] with its queues, which outlast changes of the rules.
type limitState struct {
	Limit
	*limitQueues
}

// limitQueues holds one queue for the node and one for each file of a probe.
type limitQueues struct {
	mu sync.Mutex
	// lastRelease holds the time at which the latest operation of each queue may begin.
	lastRelease map[queueKey]time.Duration

	arrived, passed atomic.Int64 // see [LimitStats]
}

type queueKey struct {
	isNode    bool
	probeFile string
}

// maxIdleQueues is the number of queues above which those of idle probes are dropped.
const maxIdleQueues = 64

func newLimitState(l Limit, before []*limitState) *limitState {
	for _, old := range before {
		if old.ID == l.ID {
			return &limitState{l, old.limitQueues}
		}
	}
	return &limitState{l, &limitQueues{lastRelease: map[queueKey]time.Duration{}}}
}

// costOf returns the operations or bytes that a call counts for, or 0 if the limit does not apply to it.
func (l Limit) costOf(call Call) int64 {
	switch {
	case !l.Op.covers(call.Op):
		return 0
	case l.Bytes > 0 && call.exemptParts&Bandwidth == 0:
		return int64(call.Bytes)
	case l.Ops > 0 && call.exemptParts&IOPS == 0 && !call.Part:
		return 1
	}
	return 0
}

// enqueue adds the limit's effect on a call to d.
func (l *limitState) enqueue(call Call, now time.Duration, d *Decision) {
	cost := l.costOf(call)
	if cost == 0 {
		return
	}

	release := l.reserve(call, cost, now)
	d.QueuedUntil = max(d.QueuedUntil, release)
	if isFault := l.Part == 0; isFault && call.Own {
		d.Throttled = d.Throttled || release > now
		d.limits = append(d.limits, l)
		l.arrived.Add(cost)
	}
}

// reserve appends a call to its queue, and returns when it may begin. Each call waits for its own cost.
func (l *limitState) reserve(call Call, cost int64, now time.Duration) time.Duration {
	key := queueKey{isNode: call.Own}
	if !call.Own {
		key.probeFile = call.File
	}
	serviceTime := time.Duration(float64(cost) / max(l.Bytes, l.Ops) * float64(time.Second))
	release := now
	if l.Bytes > 0 {
		release += max(serviceTime-BandwidthCredit, 0)
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if last, ok := l.lastRelease[key]; ok {
		release = max(release, last+serviceTime)
	} else if len(l.lastRelease) > maxIdleQueues {
		maps.DeleteFunc(l.lastRelease, func(_ queueKey, last time.Duration) bool { return last < now-MaxDelay })
	}
	l.lastRelease[key] = release
	return release
}

// countPassed records that a call has finished waiting.
func (d Decision) countPassed(call Call) {
	for _, l := range d.limits {
		l.passed.Add(l.costOf(call))
	}
}

// LimitStats counts the node's operations or bytes at the rate limit of a fault.
type LimitStats struct {
	Limit   Limit  `json:"limit"`
	File    string `json:"file,omitempty"` // the fault's file pattern
	Arrived int64  `json:"arrived"`
	Passed  int64  `json:"passed"` // the part of Arrived that has finished waiting
}

func (e *Engine) limitStats(file string) (all []LimitStats) {
	for _, l := range e.limits {
		if l.Part == 0 {
			stats := LimitStats{Limit: l.Limit, File: file, Passed: l.passed.Load(), Arrived: l.arrived.Load()}
			all = append(all, stats)
		}
	}
	for _, scope := range e.scopes {
		all = append(all, scope.engine.limitStats(scope.Filter.File)...)
	}
	return all
}

// opCounts counts the operations that an [Error] rule has seen.
type opCounts struct{ node, probes int64 }

// add counts a call and returns its number. A probe's number includes the node's calls, so that the probe fails no
// later than the node.
func (c *opCounts) add(call Call) int64 {
	if call.Own {
		c.node++
		return c.node
	}
	c.probes++
	return c.node + c.probes
}

// reserveSpaceFor reports whether a call may grow a file by n bytes. Probes may fill what the node has left, which
// stays free for the node.
func (e *Engine) reserveSpaceFor(call Call, n int64) bool {
	if call.Own {
		return e.ReserveSpace(n)
	}

	for _, space := range e.spaceLimits {
		if space.probeBytes.Load()+n > space.freeBytes.Load() {
			return false
		}
	}
	for _, space := range e.spaceLimits {
		space.probeBytes.Add(n)
	}
	return true
}

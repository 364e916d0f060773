package kvserver

import (
	"slices"
	"sync/atomic"
	"time"
)

// This file implements load shedding (Config.DropAbandoned, Config.MaxQueueWait). A command is shed only while it is in
// a queue, under the queue's lock, so a shed write is certainly not applied.

// shedCounters counts the commands that one queue has shed, either because the client had disconnected (abandoned) or
// because they had waited too long (overdue).
type shedCounters struct {
	abandoned, overdue atomic.Uint64
}

// replyQueueWaitExceeded is the reply to a command that has waited longer than Config.MaxQueueWait.
const replyQueueWaitExceeded = "UNAVAIL overloaded: the command waited too long in the queue (max_queue_wait)"

// markWritesAbandoned marks the writes of a closed connection, so that the proposer drops those that are still queued.
func (cl *client) markWritesAbandoned() {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	for _, r := range cl.pending {
		r.call.abandoned.Store(true)
	}
}

// shed refuses and removes the queued writes whose client has disconnected, or that have waited longer than
// Config.MaxQueueWait. The caller holds mu.
func (p *proposer) shed(now time.Time) {
	limit := time.Duration(p.cfg.MaxQueueWait)
	if limit == 0 && !p.cfg.DropAbandoned {
		return
	}
	p.queue = slices.DeleteFunc(p.queue, func(s pendingOp) bool {
		var reply string
		switch {
		case s.call.abandoned.Load():
			reply = "UNAVAIL the client closed its connection (drop_abandoned)"
			p.shedCounts.abandoned.Add(1)
		case limit > 0 && now.Sub(s.queuedAt) > limit:
			reply = replyQueueWaitExceeded
			p.shedCounts.overdue.Add(1)
		default:
			return false
		}
		p.refuseQueuedWrite(s, reply)
		return true
	})
}

// shed refuses the reads that have waited longer than Config.MaxQueueWait and whose heartbeat has not been sent yet. A
// read whose heartbeat is in flight waits for the network, not in a queue. The caller holds mu.
func (c *readConfirmer) shed(now time.Time) {
	limit := time.Duration(c.cfg.MaxQueueWait)
	if limit == 0 {
		return
	}
	from, _ := slices.BinarySearch(c.waitingSeqs, c.sentSeq+1)
	to := from
	for ; to < len(c.waiting) && now.Sub(c.waiting[to].queuedAt) > limit; to++ {
		c.waiting[to].answer(errorResult(replyQueueWaitExceeded))
	}
	c.shedCounts.overdue.Add(uint64(to - from))
	c.waiting = slices.Delete(c.waiting, from, to)
	c.waitingSeqs = slices.Delete(c.waitingSeqs, from, to)
}

// shedLogInterval is the minimum interval between two log lines about shed commands.
const shedLogInterval = time.Second

// shedLogger reports shed commands in the node's log.
type shedLogger struct {
	lastLoggedAt time.Time
	lastCounts   Defences
}

func (l *shedLogger) report(s *server, now time.Time) {
	if now.Sub(l.lastLoggedAt) < shedLogInterval {
		return
	}
	d := s.defenceCounts()
	if abandoned, late := d.Abandoned-l.lastCounts.Abandoned, d.Overdue-l.lastCounts.Overdue; abandoned+late > 0 {
		s.log.Warn("defence: shed commands", "abandoned", abandoned, "overdue", late)
		l.lastLoggedAt = now
		l.lastCounts = d
	}
}

// Defences counts the actions of a node's protections against overload and slowness: load shedding and giving up
// leadership.
type Defences struct {
	Abandoned uint64 `json:"abandoned"`  // writes dropped because the client had closed its connection
	Overdue   uint64 `json:"overdue"`    // commands refused after max_queue_wait
	HandOvers uint64 `json:"hand_overs"` // shards handed over because this node was slow
	StepDowns uint64 `json:"step_downs"` // shards given up because their log hung
}

func (s *server) defenceCounts() (d Defences) {
	d.HandOvers = s.leaderMonitor.handOvers.Load()
	d.StepDowns = s.leaderMonitor.stepDowns.Load()
	for _, g := range s.groups {
		d.Abandoned += g.writes.shedCounts.abandoned.Load()
		d.Overdue += g.writes.shedCounts.overdue.Load() + g.reads.shedCounts.overdue.Load()
	}
	return d
}

package wire

import "time"

const (
	// Sleeps end late, by an amount that the pacer estimates. The loop wakes up early by that amount, at most
	// maxEarlyWake, and busy-waits for the rest. Busy-waiting takes at most 1/spinBudgetDivisor of the time.
	maxEarlyWake      = 100 * time.Microsecond
	spinBudgetDivisor = 20
	maxSpinBudget     = 10 * time.Millisecond // upper limit on the busy-wait time that the loop can save up

	// minSleep is about the CPU time that a timer and two context switches cost. A shorter wait is always a busy-wait.
	minSleep = 10 * time.Microsecond

	// While traffic flows and every impairment delays frames by more than twice readBatchInterval, incoming frames do
	// not wake the loop. They carry their arrival time, so they can wait for up to readBatchInterval.
	readBatchInterval = time.Millisecond

	// A wakeup preempts a node, and costs more than forwarding a frame. Under heavy traffic the loop therefore wakes up
	// only once per coalesceInterval, as a network card coalesces its interrupts. Coalescing starts when
	// heavyTrafficFrames arrive within heavyTrafficWindow. It ends as soon as the wakeups average fewer than
	// minCoalescedFrames, which also happens if a few senders only wait for their replies.
	coalesceInterval   = 100 * time.Microsecond
	heavyTrafficFrames = 400
	heavyTrafficWindow = 10 * time.Millisecond
	minCoalescedFrames = 6
	maxCoalesceCredit  = 64 // limits for how long earlier traffic keeps up that average
)

// A pacer decides how the forwarding loop waits, which trades the accuracy of delays against CPU time.
type pacer struct {
	lastWake       time.Duration
	readSinceSleep bool // whether a frame has been read since lastWake

	earlyWake      time.Duration // estimate of how late a sleep ends
	spinBudget     time.Duration // remaining time that may be spent busy-waiting
	lastSpinRefill time.Duration

	windowStart  time.Duration
	windowFrames int // frames read since windowStart
	// coalesceCredit is positive while wakeups are coalesced. A frame adds 1, and a wakeup costs minCoalescedFrames.
	coalesceCredit int
}

// A pause is one wait of the forwarding loop.
type pause struct {
	until     time.Duration // 0 if there is no deadline
	spin      bool          // busy-wait instead of sleeping
	ignoreTAP bool          // an incoming frame does not end the sleep
}

// nextPause returns how to wait for the frame that is due next. due is 0 if no frame is in flight. minDelay is the
// shortest delay that a new frame can get.
func (p *pacer) nextPause(now, due, minDelay time.Duration) pause {
	p.spinBudget = min(maxSpinBudget, p.spinBudget+(now-p.lastSpinRefill)/spinBudgetDivisor)
	p.lastSpinRefill = now

	if p.coalesceCredit > 0 {
		return pause{until: max(p.lastWake+coalesceInterval, now+minSleep), ignoreTAP: true}
	}
	if due == 0 {
		return pause{}
	}

	wake := due
	if p.earlyWake <= p.spinBudget {
		wake -= p.earlyWake
	}
	if wake-now <= minSleep {
		// Spin in short steps, so that the loop reads the frames that arrive meanwhile.
		return pause{until: min(due, now+minSleep), spin: true}
	}
	if p.readSinceSleep && minDelay > 2*readBatchInterval {
		return pause{until: min(wake, now+readBatchInterval), ignoreTAP: true}
	}
	return pause{until: wake}
}

// recordFrame records that the loop has read a frame.
func (p *pacer) recordFrame(now time.Duration) {
	p.readSinceSleep = true
	if p.coalesceCredit > 0 {
		p.coalesceCredit = min(maxCoalesceCredit, p.coalesceCredit+1)
	}

	p.windowFrames++
	if p.windowFrames < heavyTrafficFrames {
		return
	}
	if now-p.windowStart <= heavyTrafficWindow {
		p.coalesceCredit = max(p.coalesceCredit, 2*minCoalescedFrames)
	}
	p.windowStart = now
	p.windowFrames = 0
}

// recordSpin charges a busy-wait to the budget.
func (p *pacer) recordSpin(length time.Duration) { p.spinBudget = max(0, p.spinBudget-length) }

// recordWakeup records the end of a sleep.
func (p *pacer) recordWakeup(now time.Duration) {
	p.lastWake = now
	p.readSinceSleep = false
	p.coalesceCredit = max(0, p.coalesceCredit-minCoalescedFrames)
}

// recordTimerLateness tracks the 80th percentile of how late sleeps end. It raises the estimate by one step if this
// sleep ended later than estimated, and otherwise lowers it by a quarter of a step.
func (p *pacer) recordTimerLateness(late time.Duration) {
	const step = 2 * time.Microsecond
	if late > p.earlyWake {
		p.earlyWake = min(maxEarlyWake, p.earlyWake+step)
	} else {
		p.earlyWake = max(0, p.earlyWake-step/4)
	}
}

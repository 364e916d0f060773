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

	// A wakeup preempts a sender, and costs more than forwarding a frame. Under heavy traffic the loop therefore tries
	// to wake up only once per coalesceInterval, as a network card coalesces its interrupts. It keeps doing so while
	// that raises the rate of frames by minCoalesceGain, or the rate exceeds alwaysCoalesceRate. Senders that only wait
	// for their replies get slower instead, which ends the attempt.
	coalesceInterval   = 100 * time.Microsecond
	heavyTrafficRate   = 8_000  // frames a second
	alwaysCoalesceRate = 60_000 // frames a second
	minCoalesceGain    = 1.25
	rateWindowFrames   = 400                    // number of frames over which the rate is measured before each attempt
	maxCoalesceCredit  = 3 * time.Millisecond   // longest lull that coalescing outlasts
	maxCoalesceTime    = 500 * time.Millisecond // the rate is then measured again, because the load may have changed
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
	// coalesceCredit is positive while wakeups are coalesced. A frame adds frameCredit, which is the time between two
	// frames at the rate that justifies coalescing. A wakeup costs coalesceInterval.
	coalesceCredit, frameCredit time.Duration
	coalesceStart               time.Duration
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

	if p.isCoalescing() {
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

func (p *pacer) isCoalescing() bool { return p.coalesceCredit > 0 }

// recordFrame records that the loop has read a frame.
func (p *pacer) recordFrame(now time.Duration) {
	p.readSinceSleep = true
	if p.isCoalescing() {
		p.coalesceCredit = min(maxCoalesceCredit, p.coalesceCredit+p.frameCredit)
		p.windowStart = now
		return
	}

	p.windowFrames++
	if p.windowFrames < rateWindowFrames {
		return
	}
	if rate := rateWindowFrames / (now - p.windowStart).Seconds(); rate >= heavyTrafficRate {
		// One sender that waits for each reply reaches one frame per wakeup, which saves nothing.
		rateToBeat := max(rate, 1/coalesceInterval.Seconds())
		p.frameCredit = time.Second / time.Duration(min(minCoalesceGain*rateToBeat, alwaysCoalesceRate))
		p.coalesceCredit = 2 * coalesceInterval
		p.coalesceStart = now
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
	p.coalesceCredit = max(0, p.coalesceCredit-coalesceInterval)
	if now-p.coalesceStart > maxCoalesceTime {
		p.coalesceCredit = 0
	}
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

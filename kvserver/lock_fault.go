package kvserver

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"
)

// LockRequest is the body of POST /fault/lock. It lists all lock faults that should be active on a node. The zero value
// ends all of them.
type LockRequest struct {
	Holds   []LockHold   `json:"holds,omitempty"`
	Convoys []LockConvoy `json:"convoys,omitempty"`
}

// LockHold is a fault that extends lock hold times by AddNS, as slow code under a lock would. It does so once per
// critical section (a batch of applied entries or of reads). In the lock mode "sharded", it holds the locks of the
// batch's first command.
type LockHold struct {
	AddNS int64   `json:"add_ns"`
	Which string  `json:"which"` // the sections to extend: "apply", "read" or "both"
	Share float64 `json:"share"` // percentage of critical sections to extend, evenly spread
	Busy  bool    `json:"busy"`  // whether to spin instead of sleeping
}

// LockConvoy is a fault that makes 1 + Contenders tasks contend for the state machine's lock once per period, like
// background scans of the state. In the lock mode "sharded", each task's hold time is split over all locks. In the mode
// "lockfree-read", the tasks block only the applying of entries.
type LockConvoy struct {
	HoldNS     int64 `json:"hold_ns"`
	PeriodNS   int64 `json:"period_ns"`
	Contenders int64 `json:"contenders"`
	Busy       bool  `json:"busy"`
}

// These constants limit the values in a LockRequest.
const (
	maxLockFaultDuration = time.Minute
	maxContenders        = 256
	maxConvoyFraction    = 0.9 // the largest fraction of its period for which a convoy may hold the lock
)

func (r LockRequest) check(mode string) error {
	for _, h := range r.Holds {
		switch {
		case h.AddNS <= 0 || h.AddNS > int64(maxLockFaultDuration):
			return fmt.Errorf("%w: add_ns must be in 1..%d", errBadRequest, int64(maxLockFaultDuration))
		case h.Which != "apply" && h.Which != "read" && h.Which != "both":
			return fmt.Errorf("%w: which: %q is not one of apply, read, both", errBadRequest, h.Which)
		case !(h.Share > 0 && h.Share <= 100):
			return fmt.Errorf("%w: share must be above 0 and at most 100", errBadRequest)
		case mode == lockModeLockFree && h.Which != "apply":
			return fmt.Errorf("readers hold no lock in mode %s: which must be apply", lockModeLockFree)
		}
	}
	for _, c := range r.Convoys {
		switch {
		case c.HoldNS <= 0 || c.PeriodNS <= 0 || c.PeriodNS > int64(maxLockFaultDuration):
			return fmt.Errorf("%w: hold_ns must be above 0, period_ns in 1..%d", errBadRequest, int64(maxLockFaultDuration))
		case c.Contenders < 0 || c.Contenders > maxContenders:
			return fmt.Errorf("%w: contenders must be in 0..%d", errBadRequest, maxContenders)
		case float64(c.HoldNS)*float64(1+c.Contenders) > maxConvoyFraction*float64(c.PeriodNS):
			return fmt.Errorf("%w: %d tasks that hold the lock for %v each take more than %g %% of a period of %v",
				errBadRequest, 1+c.Contenders, time.Duration(c.HoldNS), 100*maxConvoyFraction,
				time.Duration(c.PeriodNS))
		}
	}
	return nil
}

// maxHolders returns how many goroutines can sleep while holding a lock at the same time: one for all LockHolds
// together, and one for each LockConvoy in each Raft group. In the lock mode "sharded", all tasks of a convoy count,
// since each can hold a different lock.
func (r LockRequest) maxHolders(groups []*group) int {
	n := 0
	if len(r.Holds) > 0 {
		n = 1
	}
	for _, c := range r.Convoys {
		for _, g := range groups {
			n++
			if g.fsm.locks.mode == lockModeSharded {
				n += int(c.Contenders)
			}
		}
	}
	return min(n, maxSleepingHolders)
}

// maxSleepingHolders caps the result of maxHolders, and so the increase of GOMAXPROCS during lock faults.
const maxSleepingHolders = 16

// lockFaults holds the active lock faults of a node.
type lockFaults struct {
	holds atomic.Pointer[[]*activeLockHold] // nil if no LockHold is active

	mu         sync.Mutex
	cancel     context.CancelFunc // cancels the active faults; nil if there are none
	extraProcs int                // how much GOMAXPROCS was raised for goroutines that sleep while holding a lock
	convoys    sync.WaitGroup
}

// An activeLockHold is an active LockHold, with a count of the critical sections that it could have extended.
type activeLockHold struct {
	LockHold
	ctx          context.Context
	sectionCount atomic.Uint64
}

// shouldExtend counts a critical section and reports whether the fault lengthens it. Of the sections that h.Which
// selects, the fault lengthens h.Share percent, at even intervals.
func (h *activeLockHold) shouldExtend(writes bool) bool {
	if (h.Which == "apply" && !writes) || (h.Which == "read" && writes) {
		return false
	}
	n := float64(h.sectionCount.Add(1))
	return math.Floor(n*h.Share/100) > math.Floor((n-1)*h.Share/100)
}

// extendHold makes the caller hold its lock longer, by the time that the active LockHold faults add. It is called right
// after a lock is taken, and delays each critical section at most once.
func (f *lockFaults) extendHold(t *criticalSection) {
	if t.firstLockTaken {
		return
	}
	t.firstLockTaken = true
	all := f.holds.Load()
	if all == nil {
		return
	}
	for _, h := range *all {
		if h.shouldExtend(t.isWrite) {
			pass(h.ctx, monotonicNS()+h.AddNS, h.Busy)
		}
	}
}

// pass lets time pass until the monotonic time end (in ns), or until ctx ends. It spins if busy is set, and otherwise
// sleeps.
func pass(ctx context.Context, end int64, busy bool) {
	const ctxCheckInterval = 20 * time.Millisecond // how often ctx is checked
	for left := end - monotonicNS(); left > 0 && ctx.Err() == nil; left = end - monotonicNS() {
		step := monotonicNS() + min(left, int64(ctxCheckInterval))
		if !busy {
			sleepUntil(ctx, step)
		}
		for monotonicNS() < step {
		}
	}
}

// set replaces all active lock faults with those of r.
func (f *lockFaults) set(r LockRequest, groups []*group) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.stop()
	ctx, cancel := context.WithCancel(context.Background())
	f.cancel = cancel
	f.extraProcs = r.maxHolders(groups)
	addProcs(f.extraProcs)
	if len(r.Holds) > 0 {
		var all []*activeLockHold
		for _, h := range r.Holds {
			all = append(all, &activeLockHold{LockHold: h, ctx: ctx})
		}
		f.holds.Store(&all)
	}
	for _, c := range r.Convoys {
		for _, g := range groups {
			f.convoys.Go(func() { g.fsm.runConvoy(ctx, c) })
		}
	}
}

// stop ends all lock faults, and waits until no convoy task holds a lock. The caller holds mu.
func (f *lockFaults) stop() {
	f.holds.Store(nil)
	if f.cancel != nil {
		f.cancel()
		f.convoys.Wait()
		f.cancel = nil
		addProcs(-f.extraProcs)
	}
}

func (f *lockFaults) close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.stop()
}

// sleepUntil sleeps until shortly before the monotonic time end. It sleeps the last 5 ms in the kernel, whose timer
// wakes 50 to 100 µs late, while Go's wakes more than a millisecond late.
func sleepUntil(ctx context.Context, end int64) {
	const last, early = int64(5 * time.Millisecond), int64(80 * time.Microsecond)
	if left := end - monotonicNS(); left > last {
		t := time.NewTimer(time.Duration(left - last))
		defer t.Stop()
		select {
		case <-t.C:
		case <-ctx.Done():
			return
		}
	}
	for left := end - monotonicNS() - early; left > 0; left = end - monotonicNS() - early {
		threadSleep(time.Duration(left))
	}
}

func (s *server) handleLockFault(_ context.Context, in json.RawMessage) (any, error) {
	var r LockRequest
	if err := json.Unmarshal(in, &r); err != nil {
		return nil, fmt.Errorf("%w: %v", errBadRequest, err)
	}
	if err := r.check(s.cfg.Lock); err != nil {
		return nil, err
	}
	s.lockFaults.set(r, s.groups)
	return okReply, nil
}

// runConvoy makes the convoy's tasks contend for the lock once per period, until ctx ends.
func (f *fsm) runConvoy(ctx context.Context, c LockConvoy) {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	calls := make([]chan struct{}, c.Contenders)
	for i := range calls {
		calls[i] = make(chan struct{}, 1)
		tasks.Go(func() {
			for range calls[i] {
				f.holdApplyLock(ctx, time.Duration(c.HoldNS), c.Busy, nil)
			}
		})
	}
	defer func() {
		for _, call := range calls {
			close(call)
		}
	}()
	tick := time.NewTicker(time.Duration(c.PeriodNS))
	defer tick.Stop()
	for {
		f.holdApplyLock(ctx, time.Duration(c.HoldNS), c.Busy, func() {
			for _, call := range calls { // wake the contenders while the first task holds the lock
				trySignal(call)
			}
		})
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// holdApplyLock takes the lock under which entries are applied, and holds it for d. In the lock mode "sharded", it
// holds each lock in turn for an equal part of d. It calls onAcquired, if not nil, when it has taken the first lock.
func (f *fsm) holdApplyLock(ctx context.Context, d time.Duration, busy bool, onAcquired func()) {
	l := f.locks
	var heldNS int64
	defer func() { l.timings.taskHold.record(time.Duration(heldNS)) }()

	begin := func() int64 {
		if onAcquired != nil {
			onAcquired()
		}
		return monotonicNS()
	}
	switch l.mode {
	case lockModeGlobal:
		l.global.Lock()
		defer l.global.Unlock()
	case lockModeRW:
		l.rw.Lock()
		defer l.rw.Unlock()
	case lockModeLockFree:
		f.mu.Lock()
		defer f.mu.Unlock()
	case lockModeSharded:
		for i := range l.shards {
			m := &l.shards[i]
			m.Lock()
			now := monotonicNS()
			if i == 0 {
				now = begin()
			}
			pass(ctx, now+int64(d)/int64(len(l.shards)), busy)
			heldNS += monotonicNS() - now
			m.Unlock()
		}
		return
	}

	began := begin()
	pass(ctx, began+int64(d), busy)
	heldNS = monotonicNS() - began
}

package faultfs

import (
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"brownout/internal/stats"
)

// A Selection describes the calls that a fault selects, which a [TallyBook] counts for it.
type Selection struct {
	ID       int           `json:"id"`       // as in the fault's rules
	Revision int           `json:"revision"` // changes with the fault's intensity, which restarts its tally
	Op       Op            `json:"op"`
	Filter   Filter        `json:"filter"`
	Errno    syscall.Errno `json:"errno,omitempty"` // the error that the fault causes
}

// A FaultTally is what happened to the store's calls that one fault selects. A call that the kernel splits counts once.
type FaultTally struct {
	Elapsed time.Duration `json:"elapsed_ns"` // since the fault's rules were set
	Calls   int           `json:"calls"`

	Delayed int `json:"delayed"` // calls that began to wait for this fault's delay
	Timed   int `json:"timed"`   // those whose wait has ended
	// Delays is a sample of their measured waits, less the delays of other faults and of the [Volume].
	Delays []time.Duration `json:"delays_ns,omitempty"`

	Hung     int `json:"hung"`
	Returned int `json:"returned"` // calls that returned to a living caller
	Failed   int `json:"failed"`   // with [Selection.Errno]

	// HungFor is the longest time for which some call was blocked without interruption.
	HungFor time.Duration `json:"hung_for_ns,omitempty"`

	Transfers int   `json:"transfers"` // requests to read or write
	Throttled int   `json:"throttled"` // requests that waited at a fault's rate limit
	Completed int   `json:"completed"` // transfers that succeeded
	Bytes     int64 `json:"bytes"`     // of those
	Flipped   int   `json:"flipped"`   // those that returned corrupted data
}

// SumTallies adds tallies up.
func SumTallies(all []FaultTally) (sum FaultTally) {
	for _, t := range all {
		sum.Elapsed += t.Elapsed
		sum.Calls += t.Calls
		sum.Delayed += t.Delayed
		sum.Timed += t.Timed
		sum.Delays = append(sum.Delays, t.Delays...)
		sum.Hung += t.Hung
		sum.HungFor = max(sum.HungFor, t.HungFor)
		sum.Returned += t.Returned
		sum.Failed += t.Failed
		sum.Transfers += t.Transfers
		sum.Throttled += t.Throttled
		sum.Completed += t.Completed
		sum.Bytes += t.Bytes
		sum.Flipped += t.Flipped
	}
	return sum
}

// Enforced holds the rules that a disk enforces, and the tally of each of their faults by its ID.
type Enforced struct {
	Rules   Rules              `json:"rules"`
	Tallies map[int]FaultTally `json:"tallies,omitempty"`
}

// A TallyBook keeps a tally for each active fault. It outlives a mount. The zero value is ready for concurrent use, and
// a nil book counts nothing.
type TallyBook struct{ page atomic.Pointer[tallyPage] }

type tallyPage struct {
	rules   Rules
	tallies []*runningTally
}

type runningTally struct {
	Selection
	since time.Time

	mu     sync.Mutex
	counts FaultTally
	delays stats.Reservoir

	blocked      int // calls that hang now
	blockedSince time.Time
}

// addBlocked changes the number of calls that hang, and updates HungFor.
func (t *runningTally) addBlocked(calls int) {
	if t.blocked == 0 {
		t.blockedSince = time.Now()
	} else {
		t.counts.HungFor = max(t.counts.HungFor, time.Since(t.blockedSince))
	}
	t.blocked += calls
}

// SetRules records the rules that have just taken effect. Calls of it must not overlap.
func (b *TallyBook) SetRules(r Rules) {
	if b == nil {
		return
	}

	before := b.current().tallies
	next := &tallyPage{rules: r}
	for _, selection := range r.Faults {
		t := &runningTally{Selection: selection, since: time.Now()}
		if i := slices.IndexFunc(before, func(t *runningTally) bool { return t.Selection == selection }); i >= 0 {
			t = before[i]
		}
		next.tallies = append(next.tallies, t)
	}
	b.page.Store(next)
}

var emptyPage tallyPage

func (b *TallyBook) current() *tallyPage {
	if b == nil || b.page.Load() == nil {
		return &emptyPage
	}
	return b.page.Load()
}

// Read returns the active rules and their tallies.
func (b *TallyBook) Read() Enforced {
	page := b.current()
	out := Enforced{Rules: page.rules, Tallies: map[int]FaultTally{}}
	Receipt(page.tallies).update(func(t *runningTally) {
		t.addBlocked(0)
		counts := t.counts
		counts.Elapsed, counts.Delays = time.Since(t.since), t.delays.Values()
		out.Tallies[t.ID] = counts
	})
	return out
}

// A Receipt holds the tallies in which one call counts.
type Receipt []*runningTally

// Open returns the receipt of a call. Call it before the call's [Decision] is made, so that a call from before a fault
// never counts for it.
func (b *TallyBook) Open(call Call) (r Receipt) {
	for _, t := range b.current().tallies {
		if call.Own && t.Op.covers(call.Op) && t.Filter.matches(call) {
			r = append(r, t)
		}
	}
	return r
}

// Begin counts the start of a call.
func (r Receipt) Begin(call Call, d Decision) {
	r.update(func(t *runningTally) {
		_, isDelayed := d.delayOf(t.ID)
		t.counts.Calls += oneIf(!call.Part)
		t.counts.Delayed += oneIf(isDelayed)
		t.counts.Timed += oneIf(isDelayed && d.Delay == 0)
		t.counts.Hung += oneIf(d.Hang && !call.Part)
		t.counts.Transfers += oneIf(call.Bytes > 0)
		t.counts.Throttled += oneIf(d.Throttled)
		if d.Hang {
			t.addBlocked(1)
		}
		if isDelayed && d.Delay == 0 { // a random delay can be 0
			t.delays.Add(0)
		}
	})
}

// Held records how long the delay of a call really took.
func (r Receipt) Held(d Decision, held time.Duration) {
	r.update(func(t *runningTally) {
		if own, isDelayed := d.delayOf(t.ID); isDelayed {
			t.counts.Timed++
			t.delays.Add(held - (d.Delay - own))
		}
	})
}

// End counts the result of a call. EINTR means that its caller was killed.
func (r Receipt) End(call Call, d Decision, errno syscall.Errno) {
	r.update(func(t *runningTally) {
		t.counts.Returned += oneIf(!call.Part && errno != syscall.EINTR)
		t.counts.Failed += oneIf(errno != 0 && errno == t.Errno)
		if d.Hang {
			t.addBlocked(-1)
		}
		if errno == 0 && call.Bytes > 0 {
			t.counts.Completed++
			t.counts.Bytes += int64(call.Bytes)
			t.counts.Flipped += oneIf(d.FlipBits != nil)
		}
	})
}

func (r Receipt) update(f func(*runningTally)) {
	for _, t := range r {
		t.mu.Lock()
		f(t)
		t.mu.Unlock()
	}
}

func oneIf(condition bool) int {
	if condition {
		return 1
	}
	return 0
}

// A faultDelay is the part of a call's delay that one fault has drawn.
type faultDelay struct {
	id     int
	length time.Duration
}

func (d Decision) delayOf(id int) (_ time.Duration, ok bool) {
	for _, part := range d.delays {
		if part.id == id {
			return part.length, true
		}
	}
	return 0, false
}

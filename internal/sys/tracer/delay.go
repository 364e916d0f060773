package tracer

import (
	"time"

	"brownout/internal/sys/symbols"
)

// MaxBreakpoints is the number of debug registers of a thread. All active delays together have at most as many sites.
const MaxBreakpoints = 4

// MaxHeldCalls bounds the calls that are delayed at one time. Each occupies a thread, and Go ends a program that has
// 10 000 threads.
const MaxHeldCalls = 4000

// Delays lists all delays that are to be active.
type Delays struct {
	Active []Delay
	// LoaderHooks are the functions that the dynamic linkers call after they have loaded a library.
	LoaderHooks []symbols.Site
}

// A Delay holds calls at the entry of a function. The delays of one function add up.
type Delay struct {
	// ID identifies the delay across requests. The calls that it holds continue when a request omits it.
	ID      int
	Counter string // names the [Stats] in which the delay's calls are counted
	Sites   []symbols.Site
	Add     time.Duration
	Percent float64 // the share of the calls to delay
	Seed    uint64  // seeds the choice of calls
	// Turn, unless it is 0, limits the delay to one call. A request with another value allows one more.
	Turn int
}

// Stats describes the calls that a [Delay.Counter] has seen since the tracer started.
type Stats struct {
	Calls    int // all calls, delayed or not
	Hits     int // the calls that were or are delayed
	Held     int // the hits that have not continued yet
	Overflow int // the calls that were not delayed because of [MaxHeldCalls]
	// Recent holds the latest hits that have ended, and the oldest of those that have not.
	Recent []Hit
	// StopCost is the median time that a breakpoint adds to a call that is not delayed.
	StopCost time.Duration
	Problem  string // why a breakpoint could not be set, or ""
	IsActive bool   // whether a delay with this counter is active
	// StaysAttached is true while any delay is active, and after a clock skew.
	StaysAttached bool
}

// A Hit is one delayed call.
type Hit struct {
	Number    int // the value of [Stats.Hits] with this call
	Requested time.Duration
	Length    time.Duration // the measured delay, without SchedulerWait and the other delays of the call
	// SchedulerWait is how long the call also waited for a CPU or for the Go scheduler, as after any blocking call.
	SchedulerWait time.Duration `json:",omitempty"`
	// Unfinished is true if the call is still held, or if a heal or the exit of its process cut the delay short.
	Unfinished  bool `json:",omitempty"`
	IsGoroutine bool `json:",omitempty"` // false if the whole thread was held
}

// Package clock gives every process of one run the same timeline.
//
// Go's monotonic clock is CLOCK_MONOTONIC, which all processes of a host share outside time namespaces. A run's time
// zero is one raw reading of that clock. Each process relates that reading to its own [time.Now] once, and from then on
// subtracts it. Two processes therefore agree to within the cost of one clock read (well under 1 µs).
package clock

import "time"

// A Clock measures the time since a run's time zero. The zero value is not usable.
type Clock struct {
	anchor  time.Time     // reference time, with a monotonic reading
	offset  time.Duration // time since the run's time zero, at the moment of anchor
	rawZero int64
}

// NewWithZero returns the clock whose time zero is the given raw CLOCK_MONOTONIC reading, in ns.
func NewWithZero(zero int64) Clock {
	anchor, raw := readClocks()
	return Clock{anchor: anchor, offset: time.Duration(raw - zero), rawZero: zero}
}

// StartNow returns a clock whose time zero was one microsecond ago, however long the call takes. Under a test's fake
// time, its timers therefore never tie with the test's own.
func StartNow() Clock {
	const lead = time.Microsecond
	anchor, raw := readClocks()
	return Clock{anchor: anchor, offset: lead, rawZero: raw - int64(lead)}
}

// MonotonicNow reads CLOCK_MONOTONIC in ns.
func MonotonicNow() int64 { _, raw := readClocks(); return raw }

// Zero returns the raw CLOCK_MONOTONIC reading of the run's time zero. Another process can pass it to [NewWithZero] to
// get the same clock.
func (c Clock) Zero() int64 { return c.rawZero }

// Now returns the time since the run's time zero. The result is negative before time zero.
func (c Clock) Now() time.Duration { return time.Since(c.anchor) + c.offset }

// Time converts a time since the run's time zero to a [time.Time] that this process can use with timers.
func (c Clock) Time(t time.Duration) time.Time { return c.anchor.Add(t - c.offset) }

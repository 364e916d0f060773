package tracer

import "time"

// A Skew maps the host's time of day to that of the processes. The zero value changes nothing.
type Skew struct {
	Offset time.Duration // the offset from the host's clock at the time Since
	Rate   float64       // drift, as a fraction of the elapsed time; must be greater than -1
	Since  int64         // the host's time at which the drift starts, in Unix nanoseconds
}

// None reports whether s is no skew at all, that is, whether its offset and rate are both 0.
func (s Skew) None() bool { return s.Offset == 0 && s.Rate == 0 }

// At returns the clock's offset at the given host time, which is in Unix nanoseconds.
func (s Skew) At(host int64) time.Duration {
	return s.Offset + time.Duration(s.Rate*float64(host-s.Since))
}

// farFutureNanos is a time in the year 2223, in Unix nanoseconds. Later deadlines mean "never".
const farFutureNanos = 8e18

// hostTime returns the host's time at which the skewed clock shows t. The result is always positive, since zero would
// disarm a timer.
func (s Skew) hostTime(t int64) int64 {
	elapsed := (float64(t-s.Since) - float64(s.Offset)) / (1 + s.Rate)
	if elapsed > farFutureNanos-float64(s.Since) {
		return farFutureNanos
	}
	return max(s.Since+int64(max(elapsed, -farFutureNanos)), 1)
}

// A Reading is the time of day that one process got from its own call of clock_gettime.
type Reading struct {
	PID     int
	Name    string
	Host    int64         // the host's time, in Unix nanoseconds; 0 if the process did not run
	Offset  time.Duration // how far the process's clock is ahead of Host
	Within  time.Duration // Within is the uncertainty of Offset.
	Problem string        // the reason why the process's clock cannot be skewed; "" if it can
}

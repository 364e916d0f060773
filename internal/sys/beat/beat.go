// Package beat provides tickers that fire together.
//
// Waking a sleeping process costs more than most of the work that follows. Ten tickers of package time wake the process
// ten times; ten tickers of this package wake it once.
package beat

import (
	"slices"
	"sync"
	"time"
)

// A Ticker is like a [time.Ticker], but fires at multiples of its period, plus a phase, on a process-wide time line.
type Ticker struct {
	C            <-chan time.Time // the scheduled time of each tick
	c            chan time.Time
	every, phase time.Duration
	due          time.Duration // time of the next tick, relative to epoch
	// longest wake-up delay since the last call of Late; negative if the ticker has not fired since
	late time.Duration
}

// An alarm wakes one goroutine.
type alarm interface {
	set(d time.Duration) // schedules the alarm to fire after d, replacing any earlier setting
	wait() error
	close()
}

var (
	zero    = time.Now()
	mu      sync.Mutex
	tickers []*Ticker
	next    alarm // shared by all tickers; nil while the dispatchTicks goroutine is not running
)

// New returns a ticker that fires phase after each multiple of its period. Stop it when it is no longer needed.
func New(every, phase time.Duration) *Ticker {
	if every <= 0 {
		panic("beat: non-positive period")
	}
	mu.Lock()
	defer mu.Unlock()
	c := make(chan time.Time, 1)
	t := &Ticker{C: c, c: c, every: every, phase: phase % every, late: -1}
	t.from(time.Since(zero))
	tickers = append(tickers, t)
	if next == nil {
		next = newAlarm()
		go run(next)
	}
	arm()
	return t
}

// Stop turns off the ticker.
func (t *Ticker) Stop() {
	mu.Lock()
	defer mu.Unlock()
	if i := slices.Index(tickers, t); i >= 0 {
		tickers = slices.Delete(tickers, i, i+1)
		arm()
	}
}

// Ticks is like [New], but returns the ticker's channel and its Stop method.
func Ticks(every, phase time.Duration) (c <-chan time.Time, stop func()) {
	t := New(every, phase)
	return t.C, t.Stop
}

// Number returns the sequence number of a tick. Tickers with the same period and phase return the same number.
func (t *Ticker) Number(tick time.Time) int64 { return int64(tick.Sub(zero) / t.every) }

// scheduleAfter sets t.due to the first tick time after now.
func (t *Ticker) from(now time.Duration) {
	t.due = (now-t.phase+t.every)/t.every*t.every + t.phase
}

// Late returns the longest wake-up delay since the last call, whether or not the ticks were received. ok is false if
// the ticker has not fired.
func (t *Ticker) Late() (d time.Duration, ok bool) {
	mu.Lock()
	defer mu.Unlock()
	d = t.late
	t.late = -1
	return max(d, 0), d >= 0
}

// armAlarm sets the alarm to the earliest due time. If there are no tickers, it fires the alarm immediately, so that
// dispatchTicks returns.
func arm() {
	first := time.Duration(0)
	if len(tickers) > 0 {
		first = slices.MinFunc(tickers, func(a, b *Ticker) int { return int(a.due - b.due) }).due
	}
	next.set(max(first-time.Since(zero), 1))
}

// dispatchTicks waits for the alarm and sends ticks to the tickers that are due, until no tickers remain.
func run(a alarm) {
	for {
		err := a.wait()
		mu.Lock()
		if len(tickers) == 0 {
			a.close()
			next = nil
			mu.Unlock()
			return
		}
		if err != nil { // should not happen; fall back to a runtime timer
			a.close()
			a = newTimer()
			next = a
		}
		now := time.Since(zero)
		for _, t := range tickers {
			if t.due > now {
				continue
			}
			t.late = max(t.late, now-t.due)
			select {
			case t.c <- zero.Add(t.due):
			default: // the receiver is behind, so drop this tick
			}
			t.from(now)
		}
		arm()
		mu.Unlock()
	}
}

// A runtimeAlarm is a portable alarm backed by a [time.Timer].
type timer struct{ *time.Timer }

func newTimer() alarm { return timer{time.NewTimer(time.Hour)} }

func (t timer) set(d time.Duration) { t.Reset(d) }
func (t timer) wait() error         { <-t.C; return nil }
func (t timer) close()              { t.Stop() }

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

// A Ticker is like a [time.Ticker], but all Tickers of a process count time from the same epoch. A Ticker fires at each
// multiple of its period plus its phase, so Tickers with the same period and phase fire together.
type Ticker struct {
	C             <-chan time.Time // the scheduled time of each tick
	c             chan time.Time
	period, phase time.Duration
	nextTick      time.Duration // time of the next tick, relative to epoch
	// maxDelay is the longest delay between a tick's due time and the wake-up, since the last call of [Ticker.Late]. It
	// is negative if the ticker has not fired since that call.
	maxDelay time.Duration
}

// An alarm is a resettable one-shot timer for which a single goroutine waits.
type alarm interface {
	set(d time.Duration) // schedules the alarm to fire after d, replacing any earlier setting
	wait() error
	close()
}

var (
	epoch       = time.Now()
	mu          sync.Mutex
	tickers     []*Ticker
	sharedAlarm alarm // shared by all tickers; nil while the dispatchTicks goroutine is not running
)

// New returns a ticker that fires at each multiple of period, delayed by phase. Stop the ticker when it is no longer
// needed.
func New(period, phase time.Duration) *Ticker {
	if period <= 0 {
		panic("beat: non-positive period")
	}
	mu.Lock()
	defer mu.Unlock()
	c := make(chan time.Time, 1)
	t := &Ticker{C: c, c: c, period: period, phase: phase % period, maxDelay: -1}
	t.scheduleAfter(time.Since(epoch))
	tickers = append(tickers, t)
	if sharedAlarm == nil {
		sharedAlarm = newAlarm()
		go dispatchTicks(sharedAlarm)
	}
	armAlarm()
	return t
}

// Stop turns off the ticker.
func (t *Ticker) Stop() {
	mu.Lock()
	defer mu.Unlock()
	if i := slices.Index(tickers, t); i >= 0 {
		tickers = slices.Delete(tickers, i, i+1)
		armAlarm()
	}
}

// NewTickChannel is like [New], but returns the ticker's channel and its Stop method.
func NewTickChannel(period, phase time.Duration) (c <-chan time.Time, stop func()) {
	t := New(period, phase)
	return t.C, t.Stop
}

// Number returns the sequence number of a tick. Tickers with the same period and phase return the same number.
func (t *Ticker) Number(tick time.Time) int64 { return int64(tick.Sub(epoch) / t.period) }

// scheduleAfter sets t.nextTick to the first tick time after now.
func (t *Ticker) scheduleAfter(now time.Duration) {
	t.nextTick = (now-t.phase+t.period)/t.period*t.period + t.phase
}

// Late returns the longest time by which a tick fired late since the last call of Late. Ticks that nothing received
// count too. ok is false if the ticker has not fired.
func (t *Ticker) Late() (d time.Duration, ok bool) {
	mu.Lock()
	defer mu.Unlock()
	d = t.maxDelay
	t.maxDelay = -1
	return max(d, 0), d >= 0
}

// armAlarm sets the alarm to the earliest due time. If there are no tickers, it fires the alarm immediately, so that
// dispatchTicks returns.
func armAlarm() {
	first := time.Duration(0)
	if len(tickers) > 0 {
		first = slices.MinFunc(tickers, func(a, b *Ticker) int { return int(a.nextTick - b.nextTick) }).nextTick
	}
	sharedAlarm.set(max(first-time.Since(epoch), 1))
}

// dispatchTicks waits for the alarm and sends ticks to the tickers that are due, until no tickers remain.
func dispatchTicks(a alarm) {
	for {
		err := a.wait()
		mu.Lock()
		if len(tickers) == 0 {
			a.close()
			sharedAlarm = nil
			mu.Unlock()
			return
		}
		if err != nil { // the wait is not expected to fail; if it does, fall back to a runtime timer
			a.close()
			a = newRuntimeAlarm()
			sharedAlarm = a
		}
		now := time.Since(epoch)
		for _, t := range tickers {
			if t.nextTick > now {
				continue
			}
			t.maxDelay = max(t.maxDelay, now-t.nextTick)
			select {
			case t.c <- epoch.Add(t.nextTick):
			default: // the receiver is behind, so drop this tick
			}
			t.scheduleAfter(now)
		}
		armAlarm()
		mu.Unlock()
	}
}

// A runtimeAlarm is a portable alarm backed by a [time.Timer].
type runtimeAlarm struct{ *time.Timer }

func newRuntimeAlarm() alarm { return runtimeAlarm{time.NewTimer(time.Hour)} }

func (a runtimeAlarm) set(d time.Duration) { a.Reset(d) }
func (a runtimeAlarm) wait() error         { <-a.C; return nil }
func (a runtimeAlarm) close()              { a.Stop() }

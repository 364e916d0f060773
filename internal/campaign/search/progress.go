package search

import (
	"context"
	"fmt"
	"sync"
	"time"

	"brownout/internal/escape"
)

const (
	// statusInterval is the time between two redraws of the status line.
	statusInterval = 250 * time.Millisecond
	// minSilence and maxSilence bound the time without a progress message, after which the current activity is logged.
	// That time grows with the length of the search, so that the log of a long search stays short.
	minSilence = 10 * time.Second
	maxSilence = time.Minute
)

// progress is the state of a search's progress messages. Its clock is the wall time of this invocation, which, unlike
// the search time, keeps running while a failure is reproduced.
type progress struct {
	startedAt time.Time

	mu         sync.Mutex // guards the fields below, and serializes the calls of [Lab.Log] and [Lab.Status]
	activity   string     // what the search is doing
	lastLogged time.Time
}

func newProgress() *progress { return &progress{startedAt: time.Now(), lastLogged: time.Now()} }

// Logf prints a progress message.
func (l *Lab) Logf(format string, a ...any) {
	l.progress.mu.Lock()
	defer l.progress.mu.Unlock()
	l.logLocked(fmt.Sprintf(format, a...))
}

func (l *Lab) logLocked(line string) {
	l.progress.lastLogged = time.Now()
	l.Log(time.Since(l.progress.startedAt), escape.SingleLine(line))
}

// setActivity records what the search is doing, for the status line and the periodic progress message.
func (l *Lab) setActivity(activity string) {
	l.progress.mu.Lock()
	defer l.progress.mu.Unlock()
	l.progress.activity = activity
}

// startShowingActivity shows the search's activity periodically, until the returned function is called.
func (l *Lab) startShowingActivity() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var showing sync.WaitGroup
	showing.Go(func() {
		tick := time.NewTicker(statusInterval)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				l.showActivity()
			case <-ctx.Done():
				return
			}
		}
	})
	return func() {
		cancel()
		showing.Wait()
		if l.Status != nil {
			l.Status(0, "")
		}
	}
}

// showActivity redraws the status line. It also logs the activity if nothing has been logged for a while.
func (l *Lab) showActivity() {
	p := l.progress
	p.mu.Lock()
	defer p.mu.Unlock()
	elapsed := time.Since(p.startedAt)
	if time.Since(p.lastLogged) >= min(max(elapsed/20, minSilence), maxSilence) {
		l.logLocked(p.activity)
	}
	if l.Status != nil {
		l.Status(elapsed, p.activity)
	}
}

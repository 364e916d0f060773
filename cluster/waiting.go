package cluster

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"brownout/internal/escape/secret"
	"brownout/internal/run"
)

// The first progress message of a [Wait] is emitted after firstReportDelay, and further ones every reportInterval.
const (
	firstReportDelay = 3 * time.Second
	reportInterval   = 15 * time.Second
)

// A Wait emits progress messages that say what brownout is waiting for, once the wait has taken more than 3 s.
type Wait struct {
	description atomic.Pointer[func() string]
	ended       chan struct{}
	reporter    sync.WaitGroup
}

// StartWait begins a wait for something, such as "n1 to be ready". The caller must end it.
func StartWait(emit func(run.Event), what string) *Wait {
	w := &Wait{ended: make(chan struct{})}
	w.For(what)
	began := time.Now()
	w.reporter.Go(func() {
		for pause := firstReportDelay; ; pause = reportInterval {
			select {
			case <-w.ended:
				return
			case <-time.After(pause):
			}
			line, _, _ := strings.Cut((*w.description.Load())(), "\n")
			text := fmt.Sprintf("waiting    %v for %s", time.Since(began).Round(time.Second),
				secret.MaskAndTruncate(line, 400))
			emit(run.Event{Type: run.Note, Text: text})
		}
	})
	return w
}

// For sets the description of the awaited condition, such as "n1 to be ready", for later progress messages.
func (w *Wait) For(what string) { w.describeLazily(func() string { return what }) }

// describeLazily is like [Wait.For], for a description that is costly to compute. describe is called only when a report
// is due.
func (w *Wait) describeLazily(describe func() string) { w.description.Store(&describe) }

// End ends the wait. No event is emitted after it returns.
func (w *Wait) End() {
	close(w.ended)
	w.reporter.Wait()
}

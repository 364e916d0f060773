package testbed

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"os"
	"sync"

	"brownout/internal/clock"
	"brownout/internal/escape/secret"
	"brownout/internal/run"
	"brownout/internal/run/owner"
)

// An EventLog writes events.jsonl, one unbuffered write per event, so that a killed run keeps its events.
//
// Time zero of a run is the start of the warm-up, which is known only once the cluster is up. Earlier events are
// buffered until then and get negative times.
//
// mu guards the fields below it and is held while the callback onEvent runs. The callback therefore sees events in file
// order, and must not call Emit.
type EventLog struct {
	GroupsByNode map[string]string // maps a node's name to the group name for its events; set it before the first Emit

	mu      sync.Mutex
	f       *os.File
	clock   clock.Clock
	started bool
	sealed  bool
	// buffered holds the events that were emitted before Start. Their time T is a raw clock reading, not yet relative
	// to the run's time zero.
	buffered []run.Event
	onEvent  func(run.Event)
	err      error
}

// NewEventLog creates an event log file at path. onEvent, which may be nil, is called with each event.
func NewEventLog(path string, onEvent func(run.Event)) (*EventLog, error) {
	f, err := owner.OpenFile(path, os.O_EXCL|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, err
	}
	if onEvent == nil {
		onEvent = func(run.Event) {}
	}
	return &EventLog{f: f, onEvent: onEvent}, nil
}

// Emit records e. If e.T is 0, Emit sets it to the current time.
func (l *EventLog) Emit(e run.Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e.Text = secret.Mask(e.Text) // the callback must not see secrets either
	e.Group = cmp.Or(e.Group, l.GroupsByNode[e.Node])
	if !l.started {
		l.onEvent(e)
		e.T = clock.MonotonicNow()
		l.buffered = append(l.buffered, e)
		return
	}
	if e.T == 0 {
		e.T = int64(l.clock.Now())
	}
	l.onEvent(e)
	if !l.sealed {
		l.write(e)
	}
}

// Seal stops writing to the file. Later events go only to the callback that was passed to [NewEventLog].
func (l *EventLog) Seal() {
	l.Start(clock.StartNow()) // flush the buffered events, which explain a run that never started
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sealed = true
}

// Start sets the run's time zero and writes the buffered events.
func (l *EventLog) Start(c clock.Clock) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.started {
		return
	}
	l.clock = c
	l.started = true
	for _, e := range l.buffered {
		e.T -= c.Zero()
		l.write(e)
	}
	l.buffered = nil
}

func (l *EventLog) write(e run.Event) {
	e.Measured = dropNonFinite(e.Measured)
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false) // keep link names such as "n1>n2" readable
	err := enc.Encode(e)
	if err == nil {
		_, err = l.f.Write(secret.MaskJSON(b.Bytes()))
	}
	if err != nil && l.err == nil {
		l.err = fmt.Errorf("write %s: %w", run.EventsFile, err)
	}
}

// dropNonFinite returns values without the NaNs and infinities, such as a share of zero samples. JSON cannot encode
// them, so the whole event would be lost.
func dropNonFinite(values map[string]any) map[string]any {
	values = maps.Clone(values)
	maps.DeleteFunc(values, func(_ string, v any) bool {
		x, _ := v.(float64)
		return math.IsNaN(x) || math.IsInf(x, 0)
	})
	return values
}

// Close syncs the file and returns the log's first error.
func (l *EventLog) Close() error {
	l.Seal()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.f.Sync(); err != nil && l.err == nil {
		l.err = fmt.Errorf("sync %s: %w", run.EventsFile, err)
	}
	if err := l.f.Close(); err != nil && l.err == nil {
		l.err = err
	}
	return l.err
}

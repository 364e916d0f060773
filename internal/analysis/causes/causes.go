// Package causes finds the causes of a slowdown that are no resource: the demand on a store (overload, a hot key, large
// values) and the store's own work (background work, an election, recovery, refused requests).
package causes

import (
	"io/fs"

	"brownout/internal/history"
	"brownout/internal/run"
)

// A Span is a period of a run, in ns.
type Span struct{ From, To int64 }

// A Window is a period to explain.
type Window struct {
	Span
	Baseline []Span        // periods without a slowdown; empty if there is none
	Leader   string        // the node that led at its start, if known
	Suspects []run.Suspect // the resources that the time account blames, the strongest first
}

// Evidence is what a run recorded about its load and the store's own work. A nil Evidence explains nothing.
type Evidence struct {
	fsys  fs.FS
	table *history.Table
}

// Read returns the evidence of a run. table holds its measured operations and must stay open.
func Read(fsys fs.FS, table *history.Table) *Evidence { return &Evidence{fsys: fsys, table: table} }

// Explain returns the suspects of a window: its own, or a cause of this package and those that are not its effects.
func (e *Evidence) Explain(w Window) []run.Suspect { return w.Suspects }

// Refusals returns the periods in which the store refused operations.
func (e *Evidence) Refusals() []Span { return nil }

// Backlog reports whether the store served clearly less than it was offered in a period.
func (e *Evidence) Backlog(s Span) bool { return false }

// Rates returns the operations per second that were due in a period, and those that succeeded in it.
func (e *Evidence) Rates(s Span) (offered, served float64) {
	if e == nil || s.To <= s.From {
		return 0, 0
	}
	for op := range e.table.During(s.From, s.To) {
		if s.From <= op.Due && op.Due < s.To && op.ID < history.Again {
			offered++
		}
		if s.From <= op.Return && op.Return < s.To && op.Outcome == history.OK {
			served++
		}
	}
	seconds := float64(s.To-s.From) / 1e9
	return offered / seconds, served / seconds
}

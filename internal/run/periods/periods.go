// Package periods pairs the events that begin and end something in a run, such as a fault.
package periods

import (
	"cmp"
	"slices"

	"brownout/internal/run"
)

// A Period is the time from one event to the event that ends it.
type Period struct {
	run.Span
	Began run.Event
}

// A Log collects periods. One that never ends lasts until RunEnd.
type Log struct {
	Periods []Period
	RunEnd  int64

	open map[string]int // index in Periods, by the key that the two events share
}

// Begin adds a period, and ends the previous one with the same key.
func (l *Log) Begin(key string, e run.Event) {
	l.End(key, e.T)
	if l.open == nil {
		l.open = map[string]int{}
	}

	l.open[key] = len(l.Periods)
	l.Periods = append(l.Periods, Period{Span: run.Span{Start: e.T, End: l.RunEnd}, Began: e})
}

// End ends the period with the given key, if one is open.
func (l *Log) End(key string, at int64) {
	if i, isOpen := l.open[key]; isOpen {
		l.Periods[i].End = at
		delete(l.open, key)
	}
}

// OfFaultsAndActions returns the faults and the actions of a run, ordered by their start. A fault that follows a role
// has a period for each place.
func OfFaultsAndActions(events []run.Event, runEnd int64) []Period {
	log := Log{RunEnd: runEnd}
	for _, e := range events {
		switch e.Type {
		case run.FaultFired:
			log.Begin(e.Fault, e)
		case run.FaultChanged:
			if i, isOpen := log.open[e.Fault]; isOpen && len(e.Nodes) > 0 {
				moved := log.Periods[i].Began
				moved.T = e.T
				moved.Nodes = e.Nodes
				log.Begin(e.Fault, moved)
			}
		case run.FaultHealed:
			log.End(e.Fault, e.T)
		case run.ActionStarted:
			log.Begin(e.Fix, e)
		case run.ActionEnded:
			log.End(e.Fix, e.T)
		}
	}

	slices.SortStableFunc(log.Periods, func(a, b Period) int { return cmp.Compare(a.Start, b.Start) })
	return log.Periods
}

package judge

import (
	"cmp"
	"math"
	"slices"
	"sort"
	"sync"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/opstats"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// A recordIndex caches data that is derived from a record and needed in many places, so that the time to judge a run
// stays linear in the number of faults and events. The cached data does not depend on a correction.
type recordIndex struct {
	sortedEvents  []run.Event            // events by time; equal times keep the file's order
	byFault       map[string][]run.Event // events of each fault id, by time
	lastByType    map[run.EventType]int  // position in record.events of the last event of each type
	deadline      Deadline
	baselineBands map[run.Span]stats.BaselineBand // cached results of baselineBand, by baseline span

	// Each of these functions computes its result on the first call and caches it.
	loadEnd      func() int64
	activeFaults func() []activeFault
	queuedSpans  func() []run.Span
	interference func() *interference.Model
	summaries    func() opstats.Summaries
	dropModel    func() opstats.DropModel
	retryIDs     func() []int64
}

// index returns the record's index, and builds it on the first call. Copies of the record that are made after that call
// share the index.
func (rec *record) index() *recordIndex {
	if rec.cachedIndex != nil {
		return rec.cachedIndex
	}
	x := &recordIndex{
		sortedEvents: slices.Clone(rec.events), byFault: map[string][]run.Event{}, lastByType: map[run.EventType]int{},
		baselineBands: map[run.Span]stats.BaselineBand{},
		loadEnd:       sync.OnceValue(rec.findLoadEnd), activeFaults: sync.OnceValue(rec.findActiveFaults),
		queuedSpans:  sync.OnceValue(rec.findQueuedSpans),
		interference: sync.OnceValue(rec.findLosses),
		summaries:    sync.OnceValue(func() opstats.Summaries { return opstats.FindSummaries(rec.measuredOps) }),
		dropModel:    sync.OnceValue(rec.newDropModel),
		retryIDs:     sync.OnceValue(rec.findRetryIDs),
	}
	x.deadline = NewDeadline(rec.measuredOps, &rec.plan)
	slices.SortStableFunc(x.sortedEvents, func(a, b run.Event) int { return cmp.Compare(a.T, b.T) })
	for _, e := range x.sortedEvents {
		if e.Fault != "" {
			x.byFault[e.Fault] = append(x.byFault[e.Fault], e)
		}
	}
	for i, e := range rec.events {
		x.lastByType[e.Type] = i
	}
	rec.cachedIndex = x
	return x
}

// lastEvent returns the last event of a type.
func (rec *record) lastEvent(t run.EventType) (run.Event, bool) {
	if i, ok := rec.index().lastByType[t]; ok {
		return rec.events[i], true
	}
	return run.Event{}, false
}

// hasEvent reports whether an event of type t was recorded for the fault with the given id.
func (rec *record) hasEvent(fault string, t run.EventType) bool {
	return slices.ContainsFunc(rec.index().byFault[fault], func(e run.Event) bool { return e.Type == t })
}

func effectsOf(f run.Fault) plan.Effects { return plan.EffectsOf(f.Kind, f.Requested) }

// effectsOfEvent returns the effects of the fault or action that an event is about.
func effectsOfEvent(e run.Event) plan.Effects { return plan.EffectsOf(e.Kind, e.Requested) }

// triggerHoldEffects are the effects of a trigger that keeps a node blocked, which is like a pause.
const triggerHoldEffects = plan.StallsProcess | plan.LoadsHostDisk

// An activeFault is the period in which a fault may have had an effect.
type activeFault struct {
	run.Span
	effects     plan.Effects
	site        run.Site
	maxEndSoFar int64 // the latest end among this fault and all that start before it
}

// findActiveFaults returns the faults that were injected, sorted by start.
func (rec *record) findActiveFaults() (out []activeFault) {
	for _, p := range rec.plan.Faults {
		f := run.Fault{ID: p.ID}
		fired, healed := rec.readFaultEvents(&f)
		if !healed {
			f.End = math.MaxInt64 - faultTimeSlackNanos
		}
		if fired {
			out = append(out, activeFault{
				run.Span{Start: f.Start - faultTimeSlackNanos, End: f.End + faultTimeSlackNanos},
				p.Effects(), f.Site(),
				f.End + faultTimeSlackNanos,
			})
		}
		// A trigger that fired may keep its node stopped until the fault has been injected.
		if t := f.Trigger; t != nil && t.At != 0 {
			held := run.Span{Start: t.At - faultTimeSlackNanos, End: f.Start + faultTimeSlackNanos}
			effects := triggerHoldEffects | p.Effects()&plan.EndsProcess // a crash is recorded only once it is complete
			out = append(out, activeFault{held, effects, run.Site{Nodes: []string{t.Node}}, held.End})
		}
	}
	out = append(out, rec.actionTriggerHolds()...)
	slices.SortFunc(out, func(a, b activeFault) int { return cmp.Compare(a.Start, b.Start) })
	for i := 1; i < len(out); i++ {
		out[i].maxEndSoFar = max(out[i].maxEndSoFar, out[i-1].maxEndSoFar)
	}
	return out
}

// isFaultActive reports whether a fault with one of the effects was active on a node ("" for any node) at some
// time in s.
func (rec *record) isFaultActive(node string, s run.Span, effects plan.Effects) bool {
	all := rec.index().activeFaults()
	for i := sort.Search(len(all), func(i int) bool { return all[i].Start > s.End }) - 1; i >= 0; i-- {
		switch f := &all[i]; {
		case f.maxEndSoFar < s.Start:
			return false
		case f.End < s.Start || !f.effects.Any(effects):
		case node == "" || f.site.Touches(node):
			return true
		}
	}
	return false
}

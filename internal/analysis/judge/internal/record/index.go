package record

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"sort"
	"sync"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// A Index caches data that is derived from a record and needed in many places, so that the time to judge a run
// stays linear in the number of faults and events. The cached data does not depend on a correction.
type Index struct {
	SortedEvents  []run.Event            // events by time; equal times keep the file's order
	byFault       map[string][]run.Event // events of each fault id, by time
	lastByType    map[run.EventType]int  // position in record.events of the last event of each type
	Deadline      Deadline
	BaselineBands map[run.Span]stats.BaselineBand // cache of package loadmetrics, by baseline span

	// Each of these functions computes its result on the first call and caches it.
	loadEnd      func() int64
	activeFaults func() []activeFault
	QueuedSpans  func() []run.Span
	Interference func() *interference.Model
	Summaries    func() opstats.Summaries
	DropModel    func() opstats.DropModel
	RetryIDs     func() []int64
}

// Index returns the record's index, and builds it on the first call. Copies of the record that are made after that call
// share the index.
func (rec *Record) Index() *Index {
	if rec.cachedIndex != nil {
		return rec.cachedIndex
	}
	x := &Index{
		SortedEvents: slices.Clone(rec.Events), byFault: map[string][]run.Event{}, lastByType: map[run.EventType]int{},
		BaselineBands: map[run.Span]stats.BaselineBand{},
		loadEnd:       sync.OnceValue(rec.findLoadEnd), activeFaults: sync.OnceValue(rec.FindActiveFaults),
		QueuedSpans:  sync.OnceValue(rec.FindQueuedSpans),
		Interference: sync.OnceValue(rec.findLosses),
		Summaries:    sync.OnceValue(func() opstats.Summaries { return opstats.FindSummaries(rec.MeasuredOps) }),
		DropModel:    sync.OnceValue(rec.newDropModel),
		RetryIDs:     sync.OnceValue(rec.findRetryIDs),
	}
	x.Deadline = NewDeadline(rec.MeasuredOps, &rec.Plan)
	slices.SortStableFunc(x.SortedEvents, func(a, b run.Event) int { return cmp.Compare(a.T, b.T) })
	for _, e := range x.SortedEvents {
		if e.Fault != "" {
			x.byFault[e.Fault] = append(x.byFault[e.Fault], e)
		}
	}
	for i, e := range rec.Events {
		x.lastByType[e.Type] = i
	}
	rec.cachedIndex = x
	return x
}

// LastEvent returns the last event of a type.
func (rec *Record) LastEvent(t run.EventType) (run.Event, bool) {
	if i, ok := rec.Index().lastByType[t]; ok {
		return rec.Events[i], true
	}
	return run.Event{}, false
}

// HasEvent reports whether an event of type t was recorded for the fault with the given id.
func (rec *Record) HasEvent(fault string, t run.EventType) bool {
	return slices.ContainsFunc(rec.Index().byFault[fault], func(e run.Event) bool { return e.Type == t })
}

func EffectsOf(f run.Fault) plan.Effects { return plan.EffectsOf(f.Kind, f.Requested) }

// EffectsOfEvent returns the effects of the fault or action that an event is about.
func EffectsOfEvent(e run.Event) plan.Effects { return plan.EffectsOf(e.Kind, e.Requested) }

// triggerHoldEffects are the effects of a trigger that keeps a node blocked, which is like a pause.
const triggerHoldEffects = plan.StallsProcess | plan.LoadsHostDisk

// An activeFault is the period in which a fault may have had an effect.
type activeFault struct {
	run.Span
	effects     plan.Effects
	Site        run.Site
	maxEndSoFar int64 // the latest end among this fault and all that start before it
}

// FindActiveFaults returns the faults that were injected, sorted by start.
func (rec *Record) FindActiveFaults() (out []activeFault) {
	for _, p := range rec.Plan.Faults {
		f := run.Fault{ID: p.ID}
		fired, healed := rec.ReadFaultEvents(&f)
		if !healed {
			f.End = math.MaxInt64 - FaultTimeSlackNanos
		}
		if fired {
			out = append(out, activeFault{
				run.Span{Start: f.Start - FaultTimeSlackNanos, End: f.End + FaultTimeSlackNanos},
				p.Effects(), f.Site(),
				f.End + FaultTimeSlackNanos,
			})
		}
		// A trigger that fired may keep its node stopped until the fault has been injected.
		if t := f.Trigger; t != nil && t.At != 0 {
			held := run.Span{Start: t.At - FaultTimeSlackNanos, End: f.Start + FaultTimeSlackNanos}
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

// IsFaultActive reports whether a fault with one of the effects was active on a node ("" for any node) at some
// time in s.
func (rec *Record) IsFaultActive(node string, s run.Span, effects plan.Effects) bool {
	all := rec.Index().activeFaults()
	for i := sort.Search(len(all), func(i int) bool { return all[i].Start > s.End }) - 1; i >= 0; i-- {
		switch f := &all[i]; {
		case f.maxEndSoFar < s.Start:
			return false
		case f.End < s.Start || !f.effects.Any(effects):
		case node == "" || f.Site.Touches(node):
			return true
		}
	}
	return false
}

// findRetryIDs returns the sorted IDs of all attempts but the first of each request.
func (rec *Record) findRetryIDs() (ids []int64) {
	for o := range rec.MeasuredOps.All() {
		if o.ID >= history.RetryIDStep {
			ids = append(ids, o.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

func (rec *Record) newDropModel() opstats.DropModel {
	recorded := opstats.Load{Ops: rec.MeasuredOps.During, Timeout: int64(rec.Plan.Load.Timeout)}
	if t := rec.Testbed.Tool; t != nil && t.LinkLatency {
		recorded.RoundTrips = rec.BackgroundOps.During
	}
	return opstats.NewDropModel(recorded)
}

func ConcatOps(first, second iter.Seq[*history.Op]) iter.Seq[*history.Op] {
	return func(yield func(*history.Op) bool) {
		for o := range first {
			if !yield(o) {
				return
			}
		}
		second(yield)
	}
}

func EmptiesDisk(e run.Event) bool {
	return e.Requested["data"] == "lost" && EffectsOfEvent(e).Any(plan.LosesSyncedData)
}

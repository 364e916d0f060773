package judge

import (
	"cmp"
	"math"
	"slices"
	"sort"
	"strings"
	"sync"

	"brownout/internal/run"
	"brownout/internal/stats"
)

// An index caches the data that many rules derive from a record, so that the time to judge a run stays linear in the
// number of faults and events. Nothing in it depends on a [correction].
type index struct {
	sorted   []run.Event            // events by time; equal times keep the file's order
	byFault  map[string][]run.Event // events of each fault id, by time
	last     map[run.EventType]int  // position in record.events of the last event of each type
	deadline Deadline
	bands    map[span]stats.Band // cached results of baselineBand, by baseline span

	end          func() int64
	active       func() []activeFault
	waiting      func() []span
	disturbances func() []disturbance
	starvation   func() []usage
	intervals    func() map[int]span
}

// index builds the index on first use. Copies of the record that are made later share it.
func (rec *record) index() *index {
	if rec.indexed != nil {
		return rec.indexed
	}
	x := &index{
		sorted: slices.Clone(rec.events), byFault: map[string][]run.Event{}, last: map[run.EventType]int{},
		bands: map[span]stats.Band{},
		end:   sync.OnceValue(rec.findEnd), active: sync.OnceValue(rec.findActive),
		waiting: sync.OnceValue(rec.waiting), disturbances: sync.OnceValue(rec.disturbances),
		starvation: sync.OnceValue(rec.findStarvation), intervals: sync.OnceValue(rec.intervals),
	}
	x.deadline = NewDeadline(rec.table, &rec.plan)
	slices.SortStableFunc(x.sorted, func(a, b run.Event) int { return cmp.Compare(a.T, b.T) })
	for _, e := range x.sorted {
		if e.Fault != "" {
			x.byFault[e.Fault] = append(x.byFault[e.Fault], e)
		}
	}
	for i, e := range rec.events {
		x.last[e.Type] = i
	}
	rec.indexed = x
	return x
}

// last returns the last event of a type.
func (rec *record) last(t run.EventType) (run.Event, bool) {
	if i, ok := rec.index().last[t]; ok {
		return rec.events[i], true
	}
	return run.Event{}, false
}

// hasEvent reports whether a fault has an event of a type.
func (rec *record) hasEvent(fault string, t run.EventType) bool {
	return slices.ContainsFunc(rec.index().byFault[fault], func(e run.Event) bool { return e.Type == t })
}

// An activeFault is the period in which a fault may have had an effect.
type activeFault struct {
	span
	family string
	nodes  []string
	reach  int64 // the latest end among this fault and all that start before it
}

// findActiveFaults returns the faults that were injected, sorted by start.
func (rec *record) findActive() (out []activeFault) {
	for _, p := range rec.plan.Faults {
		f := run.Fault{ID: p.ID}
		fired, healed := rec.follow(&f)
		if !healed {
			f.End = math.MaxInt64 - slack
		}
		if family, _, _ := strings.Cut(p.Kind, "."); fired {
			out = append(out, activeFault{span{f.Start - slack, f.End + slack}, family, f.Nodes, f.End + slack})
		}
		if t := f.Trigger; t != nil && t.At != 0 { // the trigger may stop its node until the fault is in place
			held := span{t.At - slack, f.Start + slack}
			out = append(out, activeFault{held, "process", []string{t.Node}, held.end})
		}
	}
	slices.SortFunc(out, func(a, b activeFault) int { return cmp.Compare(a.start, b.start) })
	for i := 1; i < len(out); i++ {
		out[i].reach = max(out[i].reach, out[i-1].reach)
	}
	return out
}

// faultActive reports whether a fault of one of the given families was active on a node ("" for any node) at some time
// in s.
func (rec *record) faulty(node string, s run.Still, families []string) bool {
	all := rec.index().active()
	// at is a node, or a link such as "n1>n2".
	on := func(at string) bool { return slices.Contains(strings.Split(at, ">"), node) }
	for i := sort.Search(len(all), func(i int) bool { return all[i].start > s.End }) - 1; i >= 0; i-- {
		switch f := &all[i]; {
		case f.reach < s.Start:
			return false
		case f.end < s.Start || !slices.Contains(families, f.family):
		case node == "" || slices.ContainsFunc(f.nodes, on):
			return true
		}
	}
	return false
}

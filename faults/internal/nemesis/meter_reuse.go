package nemesis

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sort"
	"sync"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/selector"
)

// Short faults may repeat on the same nodes or links with gaps that are too short for a meter to verify one heal and
// take the next baseline. Such a series of faults shares one meter, which takes its baseline before the first fault and
// verifies the heal after the last fault.

// A reusableMeter can measure consecutive identical faults on the same nodes or links.
type reusableMeter interface {
	// Again discards the measurements of the previous fault, but keeps the baseline.
	Again()
}

// meterSuccessors maps the index of a fault to the index of the fault that takes over its meter. The successor is the
// next identical fault on the same nodes or links, if it begins too soon to take its own baseline.
func meterSuccessors(fs []plan.Fault) map[int]int {
	out := map[int]int{}
	taken := map[int]bool{}
	same := func(f, g *plan.Fault) bool {
		return f.When == nil && g.When == nil && f.Kind == g.Kind && f.Provider == g.Provider && f.Plane == g.Plane &&
			slices.Equal(selectorWords(*f), selectorWords(*g)) && maps.Equal(f.Params, g.Params)
	}
	byStart := sortedIndexes(fs, func(f *plan.Fault) time.Duration { return f.Start })
	for i := range fs {
		f := &fs[i]
		next := -1
		if f.End <= f.Start || f.Follow != "" {
			continue
		}
		from := sort.Search(len(fs), func(k int) bool { return fs[byStart[k]].Start >= f.End })
		for _, j := range byStart[from:] {
			g := &fs[j]
			if next >= 0 || g.Start-f.End >= baselineLeadTime {
				break
			}
			if !taken[j] && g.End > g.Start && g.Follow == "" && same(f, g) {
				next = j
			}
		}
		if next >= 0 {
			out[i] = next
			taken[next] = true
		}
	}
	return out
}

// sortedIndexes returns the indexes of the faults, sorted by the time that key returns.
func sortedIndexes(fs []plan.Fault, key func(*plan.Fault) time.Duration) []int {
	all := make([]int, len(fs))
	for i := range all {
		all[i] = i
	}
	slices.SortStableFunc(all, func(a, b int) int { return cmp.Compare(key(&fs[a]), key(&fs[b])) })
	return all
}

// baselineTimes returns when each fault selects its nodes and takes its baseline. Normally that is shortly before the
// fault begins. The time is earlier if the baseline would otherwise include the effect of another fault that has ended
// by the fault's start.
func baselineTimes(fs []plan.Fault) []time.Duration {
	byEnd := sortedIndexes(fs, func(f *plan.Fault) time.Duration { return f.End })
	out := make([]time.Duration, len(fs))
	for i, f := range fs {
		at := f.Start - baselineLeadTime
		ended := sort.Search(len(fs), func(k int) bool { return fs[byEnd[k]].End > f.Start })
		// Visit the ended faults latest first: once the baseline has moved ahead of one fault, it may overlap an
		// earlier one.
		for _, j := range slices.Backward(byEnd[:ended]) {
			if g := &fs[j]; g.End <= at || f.When != nil {
				break
			} else if i != j && g.Start < at+baselineLeadTime && mayAffectMeter(f, *g) {
				at = g.Start - baselineLeadTime
			}
		}
		out[i] = at
	}
	return out
}

// mayAffectMeter reports whether the fault g might distort the measurement of the fault f. It compares the selectors of
// both faults, because their nodes are not selected yet.
func mayAffectMeter(f, g plan.Fault) bool {
	if canSubtractOtherFaults(f.Kind, []activeFault{{kind: g.Kind}}, nil) {
		return false
	}
	if f.On != "" && g.On != "" && !dependsOnRoles(f) && !dependsOnRoles(g) {
		selectorF := selector.Parse(f.On)
		selectorG := selector.Parse(g.On)
		shared := slices.ContainsFunc(selectorF.Words, func(w selector.Word) bool { return selectorG.Has(w.Name) })
		if !shared && !selectorF.Has(selector.All) && !selectorG.Has(selector.All) {
			return false
		}
	}
	somewhere := fault.Site{Nodes: []string{"n"}, Links: []fault.Link{{From: "n", To: "client"}}}
	return meterIsAffectedBy(f.Kind, somewhere, g.Kind, somewhere)
}

// A meterHandover passes the meter of a healed fault to the next fault of a series.
type meterHandover struct {
	offer      chan *placement // carries the placement with the meter; closed if there is no meter to pass
	accepted   chan bool       // carries whether the successor accepted the meter
	closeOffer func()          // closes offer; safe to call repeatedly
}

func newMeterHandover() *meterHandover {
	g := &meterHandover{offer: make(chan *placement), accepted: make(chan bool)}
	g.closeOffer = sync.OnceFunc(func() { close(g.offer) })
	return g
}

// inheritMeter waits for the meter of the preceding fault, and returns the placement with that meter. It returns nil if
// there is no such meter, or if the selectors select other nodes or links than they did for the preceding fault.
func (n *Nemesis) inheritMeter(ctx context.Context, l *faultRun) *placement {
	if l.handover == nil {
		return nil
	}
	select {
	case a, ok := <-l.handover.offer:
		if !ok {
			return nil
		}
		n.sleepUntil(ctx, n.plannedTime(l.Start))
		current, err := n.resolvePlacement(ctx, l, n.selectDeadline(l))
		if err != nil || !slices.Equal(current.site.Names(), a.site.Names()) {
			l.handover.accepted <- false
			return nil
		}
		resetMeter, _ := meterResetFunc(a.meter)
		resetMeter()
		l.handover.accepted <- true
		a.site = current.site
		a.roleHolders = current.roleHolders
		return a
	case <-ctx.Done():
		return nil
	}
}

// passMeter offers the meter of a healed fault to its successor, and reports whether the successor accepted it.
func (r *faultRun) passMeter(ctx context.Context, a *placement) bool {
	if _, ok := meterResetFunc(a.meter); !ok || r.successor == nil {
		return false
	}
	offered := *a
	select {
	case r.successor.handover.offer <- &offered:
		if <-r.successor.handover.accepted {
			a.meter = nil // the successor owns the meter and closes it
			return true
		}
	case <-r.successor.done:
	case <-ctx.Done():
	}
	return false
}

// meterResetFunc returns a function that resets a meter for the next fault. ok is false if the meter, or the meter that
// it wraps, is not a [reusableMeter].
func meterResetFunc(m fault.Meter) (reset func(), ok bool) {
	inner := m
	if w, ok := m.(interface{ About() fault.Meter }); ok {
		inner = w.About()
	}
	s, ok := inner.(reusableMeter)
	return func() {
		s.Again()
		if w, ok := m.(interface{ Again() }); ok {
			w.Again()
		}
	}, ok
}

// reportHealFromSuccessor emits the heal verification of a fault that passed its meter on. It waits for the last fault
// of the series, and reports that fault's result.
func (n *Nemesis) reportHealFromSuccessor(l *faultRun) {
	<-l.successor.done
	n.mu.Lock()
	l.healEvent = l.successor.healEvent
	l.healCheckedAfter = l.successor.healCheckedAfter
	n.mu.Unlock()
	e := l.healEvent
	e.Type = run.FaultHealVerified
	e.Fault = l.ID
	e.Kind = l.Kind
	e.T = n.now()
	if l.healCheckedAfter == "" {
		e.Measured = nil
		e.Healed = run.HealedNo
		e.Text = "not checked: " + l.successor.ID + " followed too soon on the " +
			"same nodes or links, and its heal was not verified either"
	} else {
		e.Text = "checked after " + l.healCheckedAfter + ", the last fault on the same nodes or links: " + e.Text
	}
	n.emit(e)
}

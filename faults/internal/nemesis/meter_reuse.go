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

// Short faults may come again and again at one place, with less time between them than
// a meter needs to see the place healthy: after one, and before the next. Then one meter
// serves them all: its baseline is from before the first, and it looks after the last.

// A reusableMeter can measure consecutive identical faults on one site.
type reusableMeter interface {
	// Again forgets what was seen of the fault before, but not the baseline.
	Again()
}

// successors returns which fault takes over the meter of which, by their indexes: the next one
// that is the same, at the same place, and begins too soon for a baseline of its own.
func successors(fs []plan.Fault) map[int]int {
	out := map[int]int{}
	taken := map[int]bool{}
	same := func(f, g *plan.Fault) bool {
		return f.When == nil && g.When == nil && f.Kind == g.Kind && f.Provider == g.Provider && f.Plane == g.Plane &&
			slices.Equal(selectors(*f), selectors(*g)) && maps.Equal(f.Params, g.Params)
	}
	byStart := indexes(fs, func(f *plan.Fault) time.Duration { return f.Start })
	for i := range fs {
		f := &fs[i]
		next := -1
		if f.End <= f.Start || f.Follow != "" {
			continue
		}
		from := sort.Search(len(fs), func(k int) bool { return fs[byStart[k]].Start >= f.End })
		for _, j := range byStart[from:] {
			g := &fs[j]
			if next >= 0 || g.Start-f.End >= lead {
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

// indexes returns the indexes of faults in the order of a time.
func indexes(fs []plan.Fault, of func(*plan.Fault) time.Duration) []int {
	all := make([]int, len(fs))
	for i := range all {
		all[i] = i
	}
	slices.SortStableFunc(all, func(a, b int) int { return cmp.Compare(of(&fs[a]), of(&fs[b])) })
	return all
}

// aimFrom returns when each fault selects its nodes and takes its baseline: shortly before it begins, or earlier if
// another fault that its meter would see is active then and gone at its start.
func aimFrom(fs []plan.Fault) []time.Duration {
	byEnd := indexes(fs, func(f *plan.Fault) time.Duration { return f.End })
	out := make([]time.Duration, len(fs))
	for i, f := range fs {
		at := f.Start - lead
		ended := sort.Search(len(fs), func(k int) bool { return fs[byEnd[k]].End > f.Start })
		for _, j := range slices.Backward(byEnd[:ended]) { // each may lie behind another
			if g := &fs[j]; g.End <= at || f.When != nil {
				break
			} else if i != j && g.Start < at+lead && mayDisturb(f, *g) {
				at = g.Start - lead
			}
		}
		out[i] = at
	}
	return out
}

// mayDisturb reports whether the meter of a fault might see another one, as far as
// selectors tell before they are resolved.
func mayDisturb(f, g plan.Fault) bool {
	if accounted(f.Kind, []activeFault{{kind: g.Kind}}, nil) {
		return false
	}
	if f.On != "" && g.On != "" && !roleBound(f) && !roleBound(g) {
		at := selector.Parse(f.On)
		bt := selector.Parse(g.On)
		shared := slices.ContainsFunc(at.Words, func(w selector.Word) bool { return bt.Has(w.Name) })
		if !shared && !at.Has(selector.All) && !bt.Has(selector.All) {
			return false
		}
	}
	somewhere := fault.Site{Nodes: []string{"n"}, Links: []fault.Link{{From: "n", To: "client"}}}
	return disturbs(f.Kind, somewhere, g.Kind, somewhere)
}

// A handover is the meter that a fault leaves to its successor.
type handover struct {
	offer chan *placement // closed if there is none
	taken chan bool       // the successor's answer
	none  func()          // closes offer, once
}

func newHandover() *handover {
	g := &handover{offer: make(chan *placement), taken: make(chan bool)}
	g.none = sync.OnceFunc(func() { close(g.offer) })
	return g
}

// inherit waits for the meter of the fault before. It returns nil if there is none, or
// if selectors mean another place by now.
func (n *Nemesis) inherit(ctx context.Context, l *faultRun) *placement {
	if l.handover == nil {
		return nil
	}
	select {
	case a, ok := <-l.handover.offer:
		if !ok {
			return nil
		}
		n.sleepUntil(ctx, n.planned(l.Start))
		now, err := n.resolve(ctx, l, n.patience(l))
		if err != nil || !slices.Equal(now.site.Names(), a.site.Names()) {
			l.handover.taken <- false
			return nil
		}
		anew, _ := serves(a.meter)
		anew()
		l.handover.taken <- true
		a.site = now.site
		a.seats = now.seats
		return a
	case <-ctx.Done():
		return nil
	}
}

// leave gives the meter of a healed fault to its successor, and reports whether that took it.
func (l *faultRun) leave(ctx context.Context, a *placement) bool {
	if _, ok := serves(a.meter); !ok || l.successor == nil {
		return false
	}
	all := *a
	select {
	case l.successor.handover.offer <- &all:
		if <-l.successor.handover.taken {
			a.meter = nil // it is the successor's to close
			return true
		}
	case <-l.successor.done:
	case <-ctx.Done():
	}
	return false
}

// serves reports whether a meter, or the one within it, can serve again, and returns what
// has it begin anew.
func serves(m fault.Meter) (anew func(), ok bool) {
	within := m
	if w, ok := m.(interface{ About() fault.Meter }); ok {
		within = w.About()
	}
	s, ok := within.(reusableMeter)
	return func() {
		s.Again()
		if w, ok := m.(interface{ Again() }); ok {
			w.Again()
		}
	}, ok
}

// vouched tells that a fault is gone by what was seen after the last one that came after
// it at the same place.
func (n *Nemesis) vouched(l *faultRun) {
	<-l.successor.done
	n.mu.Lock()
	l.proof = l.successor.proof
	l.proofOf = l.successor.proofOf
	n.mu.Unlock()
	e := l.proof
	e.Type = run.FaultVerified
	e.Fault = l.ID
	e.Kind = l.Kind
	e.T = n.now()
	if l.proofOf == "" {
		e.Measured = nil
		e.Healed = run.HealedNo
		e.Text = "not checked: " + l.successor.ID + " followed too soon on the " +
			"same nodes or links, and its heal was not verified either"
	} else {
		e.Text = "checked after " + l.proofOf + ", the last fault on the same nodes or links: " + e.Text
	}
	n.emit(e)
}

package nemesis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/run"
)

// An observation is a meter's result for a fault.
type observation struct {
	values map[string]any
	bit    run.Bit
	why    string
	at     time.Duration // when it ended
	took   time.Duration
	undone bool // by somebody else
}

// outweighs says which of two stints of a fault tells more: one without the fault, if
// that is sure, and else the longer one.
func (s *observation) outweighs(o *observation) bool {
	without := func(l *observation) bool { return l.bit == run.BitNo && (l.undone || l.took >= firstLook) }
	if without(s) != without(o) {
		return without(s)
	}
	return s.took > o.took
}

// margin keeps the last probes of a meter clear of the heal.
const margin = 10 * time.Millisecond

// measure lets the meter look while the fault is in force and the other faults
// that it would see as well are as they were when it began. A fault that follows
// a course is measured at its peak, and looked for between its turns.
func (n *Nemesis) measure(ctx context.Context, l *faultRun, a *placement, c *profiled) *observation {
	began := n.clock.Now()
	seen := &observation{bit: run.BitUnmeasured, why: a.why}
	defer func() { seen.at = n.clock.Now(); seen.took = seen.at - began }()
	if a.meter == nil {
		n.see(l, seen)
		return seen
	}
	if at, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, at.Add(-min(margin, time.Until(at)/4)))
		defer cancel()
		fault.Sleep(ctx, min(settle, time.Until(at)/4))
	} else {
		fault.Sleep(ctx, settle)
	}
	var others []activeFault
	var note string
	dose := l.dose
	var between turns
	if c != nil {
		defer func() { between.judge(seen); n.see(l, seen) }()
		dose = c.kind.At(dose, l.Profile.Peak())
	}
	length := firstLook
	var good time.Time // when the latest reading ended
	for {
		if seen.bit != run.BitYes {
			// Another fault that was about to go when this one came is gone for good.
			others = n.disturbing(l, a.site)
			note = beside(l.Kind, a.beside, others)
		}
		window, cancel := n.undisturbed(ctx, l, a.site, others)
		if c != nil {
			turn, healthy, over := c.window(window)
			if ctx.Err() != nil && seen.bit != run.BitUnmeasured { // the fault ended before another peak came
				over()
				cancel()
				return seen
			}
			if healthy {
				between.look(turn, a.meter)
				over()
				cancel()
				if ctx.Err() != nil {
					return seen
				}
				continue
			}
			fault.Sleep(turn, settle)
			window, cancel = turn, func(undisturbed context.CancelFunc) context.CancelFunc {
				return func() { over(); undisturbed() }
			}(cancel)
		}
		limited, stop := context.WithTimeout(window, length)
		r, answer, err := a.meter.Measure(limited, dose)
		unsure, isUnsure := errors.AsType[*fault.UnsureError](err)
		early := limited.Err() == nil // it has seen enough
		early = early && (c == nil || !l.Profile.OnOff() || between.away+between.still > 0)
		stop()
		cancel()
		switch {
		case isUnsure && (seen.bit == run.BitUnmeasured || seen.bit == run.BitNo && run.CauseOf(seen.values) != ""):
			// A "no" without a cause is evidence, and stays.
			seen.values = r.Values
			seen.bit = run.BitUnmeasured
			seen.why = unsure.Why + note
		case err != nil && !isUnsure && seen.bit == run.BitYes && time.Since(good) >= firstLook: // it may have been undone meanwhile
			seen.bit = run.BitUnmeasured
			seen.why = fmt.Sprintf("not measured for its last %s: %v; before that: %s",
				fault.Short(time.Since(good)), err, seen.why)
		case err != nil && seen.values != nil: // what was seen before still counts
		case err != nil:
			seen.why = err.Error() + note
		case answer.Yes:
			seen.values = r.Values
			seen.bit = run.BitYes
			seen.why = answer.Why + note
		default:
			seen.values = r.Values
			seen.bit = run.BitNo
			seen.why = answer.Why + note
		}
		n.see(l, seen)
		if err == nil {
			good = time.Now()
		} else if early && seen.bit == run.BitYes { // it shall look again
			early = !fault.Sleep(ctx, verifyPause)
		}
		if ctx.Err() != nil || early {
			return seen
		}
		if seen.bit == run.BitYes && !l.told {
			l.told = true
			n.emit(run.Event{
				T: n.now(), Type: run.FaultMeasured, Fault: l.ID, Kind: l.Kind, Measured: seen.values, Bit: seen.bit,
				Text: seen.why, Data: run.Pack(run.MeasureData{Final: new(false)}),
			})
		}
		if m, ok := a.meter.(interface{ UnmetYet() bool }); !ok || !m.UnmetYet() { // who waits for the node to meet it wants to know soon
			length *= 2
		}
	}
}

// see keeps a reading for List.
func (n *Nemesis) see(l *faultRun, seen *observation) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l.state.Measured = maps.Clone(seen.values)
	l.state.Bit = seen.bit
	l.state.Why = seen.why
}

// beside says in words which other faults are part of a reading of a kind.
func beside(kind string, base, now []activeFault) string {
	if slices.Equal(base, now) {
		if now == nil {
			return ""
		}
		return "; on top of " + listFaults(now) + ", already active at baseline"
	}
	if accounted(kind, base, now) {
		return fmt.Sprintf("; other active faults: %s (at baseline: %s); their effect is subtracted",
			cmp.Or(listFaults(now), "none"), cmp.Or(listFaults(base), "none"))
	}
	return fmt.Sprintf("; note: other active faults changed between the baseline (%s) and the measurement (%s)",
		cmp.Or(listFaults(base), "none"), cmp.Or(listFaults(now), "none"))
}

// accounted reports whether a meter of a kind knows what the faults do that came
// or went since its baseline: on links it does, but for real traffic.
func accounted(kind string, base, now []activeFault) bool {
	predictable := func(kind string) bool { return strings.HasPrefix(kind, "net.") && kind != "net.flood" }
	for _, f := range slices.Concat(base, now) {
		unchanged := slices.Contains(base, f) && slices.Contains(now, f)
		if !unchanged && !predictable(f.kind) {
			return false
		}
	}
	return predictable(kind)
}

// An activeFault is another fault that a probe would see.
type activeFault struct {
	id, kind string
	profiled bool
	percent  int // of its full intensity, if it has a profile
}

func (f activeFault) String() string {
	if f.profiled {
		return fmt.Sprintf("%s %s at %d%%", f.id, f.kind, f.percent)
	}
	return f.id + " " + f.kind
}

func listFaults(faults []activeFault) string {
	var names []string
	for _, f := range faults {
		names = append(names, f.String())
	}
	return strings.Join(names, ", ")
}

// active notes where a fault is in force, or that it is no longer.
func (n *Nemesis) active(l *faultRun, site fault.Site, on bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l.active = on
	l.site = site
	if on {
		l.state.Nodes = site.Names()
	} else {
		for _, node := range nodesAt(site) {
			n.healedAt.Store(node, time.Now())
		}
	}
	close(n.change)
	n.change = make(chan struct{})
}

// exitGrace is how long after a heal a process may still exit because of the fault.
const exitGrace = time.Second

// Faulted reports whether a fault acts on a node, or has just been healed there.
func (n *Nemesis) Faulted(node string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if at, ok := n.healedAt.Load(node); ok && time.Since(at.(time.Time)) < exitGrace {
		return true
	}
	return slices.ContainsFunc(n.lives, func(l *faultRun) bool {
		return l.active && slices.Contains(nodesAt(l.site), node)
	})
}

// nodesAt returns the nodes of a site, and both ends of its links.
func nodesAt(site fault.Site) (nodes []string) {
	for _, name := range site.Names() {
		nodes = append(nodes, strings.Split(name, ">")...)
	}
	return nodes
}

// disturbing returns the other faults in force that a meter of l at site would see.
func (n *Nemesis) disturbing(l *faultRun, site fault.Site) []activeFault {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.disturbingLocked(l, site)
}

func (n *Nemesis) disturbingLocked(l *faultRun, site fault.Site) (others []activeFault) {
	for _, o := range n.lives {
		if o != l && o.active && disturbs(l.Kind, site, o.Kind, o.site) {
			f := activeFault{id: o.ID, kind: o.Kind, profiled: o.Profile != nil}
			if f.profiled {
				f.percent = int(math.Round(o.severity * 100))
			}
			others = append(others, f)
		}
	}
	slices.SortFunc(others, func(a, b activeFault) int { return cmp.Compare(a.id, b.id) })
	return others
}

// undisturbed waits until the faults that disturb l are just these, and
// returns a context that ends when they no longer are.
func (n *Nemesis) undisturbed(
	ctx context.Context, l *faultRun, site fault.Site, others []activeFault,
) (context.Context, context.CancelFunc) {
	are := func(now []activeFault) bool { return slices.Equal(now, others) }
	n.await(ctx, l, site, are)
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		n.await(ctx, l, site, func(now []activeFault) bool { return !are(now) })
		cancel()
	}()
	return ctx, cancel
}

// await waits until the faults that disturb l at site are as wanted, or for the
// end of ctx, and returns them.
func (n *Nemesis) await(ctx context.Context, l *faultRun, site fault.Site, wanted func(now []activeFault) bool) []activeFault {
	for {
		n.mu.Lock()
		now := n.disturbingLocked(l, site)
		change := n.change
		n.mu.Unlock()
		if wanted(now) {
			return now
		}
		select {
		case <-change:
		case <-ctx.Done():
			return now
		}
	}
}

// watchRole looks whether the nodes that were chosen for their role still have
// it, and says so once. If the fault follows its role, it ends the stint then
// and returns true.
func (n *Nemesis) watchRole(ctx context.Context, l *faultRun, a *placement, end context.CancelFunc) bool {
	if a.seats == nil {
		return false
	}
	for fault.Sleep(ctx, rolePoll) {
		words := moved(a.seats, n.at.Statuses(ctx))
		if words == "" || ctx.Err() != nil {
			continue
		}
		n.emit(run.Event{T: n.now(), Type: run.RoleMoved, Fault: l.ID, Kind: l.Kind, Nodes: a.site.Names(), Text: words})
		if l.Follow != "" {
			ends, _ := l.turn(n.clock.Now())
			n.sleepUntil(ctx, at(ends))
			end()
			return true
		}
		return false
	}
	return false
}

// verify has the meter look at the healed place until it sees it healthy.
// Other faults that it would see too are waited for, but for those that its
// baseline saw: they may be there, or gone by now. A look during which one of them came
// or went says only that the place was healthy, never that it was not.
func (n *Nemesis) verify(ctx context.Context, l *faultRun, a *placement) {
	e := run.Event{Type: run.FaultVerified, Fault: l.ID, Kind: l.Kind, Healed: run.HealedNo}
	defer func() {
		if e.T != 0 {
			n.prove(l, e)
		}
	}()
	if a.meter == nil {
		e.T = n.now()
		e.Text = a.why
		return
	}
	patience := ctx
	if errors.Is(context.Cause(ctx), errRemoved) { // by hand, as others that have no end
		ctx = context.WithoutCancel(ctx)
		var stop context.CancelFunc
		patience, stop = context.WithTimeout(ctx, verifyHasty)
		defer stop()
	}
	known := func(now []activeFault) bool {
		return !slices.ContainsFunc(now, func(o activeFault) bool { return !slices.Contains(a.beside, o) })
	}
	others := n.await(patience, l, a.site, known)
	if ctx.Err() == nil && !known(others) {
		e.T = n.now()
		e.Text = "not checked: other faults are still active here (" + listFaults(others) + ")"
		e.Measured = run.Overlapped.Mark(nil)
		return
	}
	note := ""
	if !slices.Equal(others, a.beside) {
		note = beside(l.Kind, a.beside, others)
	}
	within := fault.VerifyWithin
	if ctx.Err() != nil {
		within = verifyHasty
	}
	look, cancel := context.WithTimeout(context.WithoutCancel(ctx), within)
	defer cancel()
	if ctx.Err() == nil { // an interrupt makes it hasty also in the middle
		defer context.AfterFunc(ctx, func() { time.AfterFunc(verifyHasty, cancel) })()
	}
	again := ""
	for {
		same, stop := n.undisturbed(look, l, a.site, n.disturbing(l, a.site))
		r, answer, err := a.meter.Healed(look)
		_, over := errors.AsType[*fault.FinalError](err)
		changed := same.Err() != nil && look.Err() == nil
		stop()
		if changed && !over && (err != nil || !answer.Yes) && ctx.Err() == nil {
			cancel()
			n.verify(ctx, l, a)
			return
		}
		switch {
		case err != nil:
			e.Text = cmp.Or(e.Text, err.Error())
			if _, unsure := errors.AsType[*fault.UnsureError](err); unsure && e.Measured == nil {
				e.Measured = r.Values
			}
		default:
			e.Measured = r.Values
			e.Text = answer.Why + note
			if answer.Yes {
				e.Healed = run.HealedYes
				again = n.relapse(look, l, a, others, again)
				if again != "" {
					e.Healed = run.HealedNo
					e.Text = again
				}
			}
		}
		if e.Healed == run.HealedYes || over || !fault.Sleep(look, verifyPause) {
			e.T = n.now()
			return
		}
	}
}

// prove tells whether a fault was seen gone, and keeps it for those before it whose meter
// it took over.
func (n *Nemesis) prove(l *faultRun, e run.Event) {
	n.mu.Lock()
	l.proof = e
	l.proofOf = l.ID
	n.mu.Unlock()
	n.emit(e)
}

// slowMeters is implemented by a place whose meters need some time.
type slowMeters interface {
	// LooksFor returns for how long the meter of a kind looks to be sure of a dose.
	LooksFor(kind string, d fault.Dose) time.Duration
}

// tooShort says that a fault ended long before its meter could be sure, "" if the meter had
// time enough or saw it. What the meter found in too short a time is no proof that the fault
// did not bite.
func (n *Nemesis) tooShort(l *faultRun, a *placement, seen *observation) string {
	at, ok := n.at.(slowMeters)
	if !ok || a.meter == nil || l.endless || l.Profile != nil || endsItself(l.Fault) || seen.bit == run.BitYes || len(n.disturbing(l, a.site)) > 0 {
		return ""
	}
	if c := run.CauseOf(seen.values); c != "" && c != run.TooShort && !gradual(l.Kind) {
		return ""
	}
	need := at.LooksFor(l.Kind, l.dose)
	if seen.took >= need/2 || seen.bit == run.BitNo && fault.Dose(seen.values).Float("n") >= 2 && !gradual(l.Kind) {
		return ""
	}
	seen.values = run.MarkTooShort(maps.Clone(seen.values), need)
	line := ""
	if l.Line > 0 {
		line = fmt.Sprintf("line %d: ", l.Line)
	}
	return fmt.Sprintf("%sthe fault is too short to verify: measured for %s, and its probe needs %s", line,
		fault.Short(seen.took), fault.Short(need))
}

// gradual reports whether faults of a kind take effect little by little, so that also many
// samples of a short time say little.
func gradual(kind string) bool {
	family, _, _ := strings.Cut(kind, ".")
	return family == "cpu" || family == "memory" || family == "neighbour" || kind == "gc.storm"
}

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
	at     time.Duration // when the measurement ended
	took   time.Duration
	undone bool // true if another program reverted the fault
}

// outweighs reports whether s is more significant than o, for a fault that was active at several sites in turn. An
// observation that clearly found no effect wins. Otherwise the longer one does.
func (s *observation) outweighs(o *observation) bool {
	without := func(l *observation) bool { return l.bit == run.BitNo && (l.undone || l.took >= firstLook) }
	if without(s) != without(o) {
		return without(s)
	}
	return s.took > o.took
}

// healMargin is how long before the heal a measurement ends, so that the heal does not affect the last probes.
const margin = 10 * time.Millisecond

// measure runs the meter while the fault is active. It measures only while the other faults that the meter would also
// see stay unchanged. A fault with a profile is measured at its peak, and checked for being inactive in its off
// periods.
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
	var good time.Time // when the latest successful reading ended
	for {
		if seen.bit != run.BitYes {
			// Refresh the list: a fault that was about to end when this one began will not return.
			others = n.disturbing(l, a.site)
			note = beside(l.Kind, a.beside, others)
		}
		window, cancel := n.undisturbed(ctx, l, a.site, others)
		if c != nil {
			turn, healthy, over := c.window(window)
			if ctx.Err() != nil && seen.bit != run.BitUnmeasured { // the fault ended before its next peak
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
		early := limited.Err() == nil // the meter returned early because it has enough samples
		early = early && (c == nil || !l.Profile.OnOff() || between.away+between.still > 0)
		stop()
		cancel()
		switch {
		case isUnsure && (seen.bit == run.BitUnmeasured || seen.bit == run.BitNo && run.CauseOf(seen.values) != ""):
			// This replaces only a "no" with a known cause. A "no" without one is evidence against the fault, and
			// stays.
			seen.values = r.Values
			seen.bit = run.BitUnmeasured
			seen.why = unsure.Why + note
		case err != nil && !isUnsure && seen.bit == run.BitYes && time.Since(good) >= firstLook:
			// The fault may have been reverted since the last successful reading.
			seen.bit = run.BitUnmeasured
			seen.why = fmt.Sprintf("not measured for its last %s: %v; before that: %s",
				fault.Short(time.Since(good)), err, seen.why)
		case err != nil && seen.values != nil: // keep the earlier result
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
		} else if early && seen.bit == run.BitYes { // the meter failed early: measure again after a pause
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
		// Double the measurement time, unless the meter still waits for the fault to affect a node and should report
		// that promptly.
		if m, ok := a.meter.(interface{ UnmetYet() bool }); !ok || !m.UnmetYet() {
			length *= 2
		}
	}
}

// updateState stores an observation in the fault's state, which [Nemesis.List] returns.
func (n *Nemesis) see(l *faultRun, seen *observation) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l.state.Measured = maps.Clone(seen.values)
	l.state.Bit = seen.bit
	l.state.Why = seen.why
}

// overlapNote returns a suffix for a meter's message that names the other faults that were active at the baseline and
// during the measurement, or "" if there were none.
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

// compensatesFor reports whether the meter of a kind of fault can subtract the effect of the faults that began or ended
// since its baseline. Network meters can do so for other network faults, except for net.flood, which sends real
// traffic.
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

// An activeFault is another active fault that affects the meter of the fault being measured.
type activeFault struct {
	id, kind string
	profiled bool
	percent  int // current intensity in percent of the full one, if the fault has a profile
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

// setActive records that a fault has become active or inactive at site, and wakes the goroutines that wait for such a
// change.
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

// disturbingFaults returns the other active faults that a meter of l at site would see.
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

// whileUndisturbed waits until the faults that disturb l are exactly others, and returns a context that ends when they
// change.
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

// awaitDisturbing waits until wanted accepts the faults that disturb l at site, or until ctx ends. It returns those
// faults.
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

// watchRole polls whether the nodes that were selected by role still have that role, and emits one event when it moves.
// If the fault follows its role, watchRole then calls end to heal the fault at this site, and returns true.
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

// verifyHeal runs the meter until it finds the healed site healthy, or until a timeout. It first waits for the end of
// other faults that the meter would see, except those that were already active at its baseline. If such a fault begins
// or ends during a reading, that reading can show that the site is healthy, but not that it is unhealthy.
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
	// removed by a user: the other faults may have no end either, so wait only briefly
	if errors.Is(context.Cause(ctx), errRemoved) {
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
	if ctx.Err() == nil { // an interrupt during the verification also shortens its timeout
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

// recordHealResult emits the result of a heal verification. It also stores the result for the earlier faults whose
// meter l took over.
func (n *Nemesis) prove(l *faultRun, e run.Event) {
	n.mu.Lock()
	l.proof = e
	l.proofOf = l.ID
	n.mu.Unlock()
	n.emit(e)
}

// A measureTimer is an environment that knows how long its meters need to verify a fault.
type slowMeters interface {
	// LooksFor returns how long the meter of a kind of fault must observe to verify the intensity d.
	LooksFor(kind string, d fault.Dose) time.Duration
}

// checkTooShort returns a reason if a fault ended long before its meter could verify it, and marks the observation's
// values accordingly. It returns "" if the meter had enough time or verified the fault. A measurement that was too
// short is no evidence against the fault.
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

// takesEffectGradually reports whether faults of a kind take effect slowly, so that even many samples from a short time
// prove little.
func gradual(kind string) bool {
	family, _, _ := strings.Cut(kind, ".")
	return family == "cpu" || family == "memory" || family == "neighbour" || kind == "gc.storm"
}

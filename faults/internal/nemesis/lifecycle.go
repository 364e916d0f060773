package nemesis

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/seed"
)

// begin registers a fault.
func (n *Nemesis) begin(ctx context.Context, f plan.Fault) (*faultRun, context.Context) {
	ctx, cancel := context.WithCancelCause(ctx)
	n.mu.Lock()
	defer n.mu.Unlock()
	by := n.chosen[f.ID].Candidate
	l := &faultRun{
		Fault: f, by: by, dose: f.Params, from: f.Start - lead, cancel: cancel, fired: make(chan struct{}), done: make(chan struct{}),
		state: State{ID: f.ID, Kind: f.Kind, Provider: by.Name, Bit: run.BitUnmeasured},
	}
	l.ended, l.end = context.WithCancel(context.Background())
	l.line = n.line
	l.gate = n.gates[f.ID]
	l.state.Requested = l.requested()
	n.lives = append(n.lives, l)
	return l, ctx
}

// requested is the dose with its profile, for events and results.
func (l *faultRun) requested() fault.Dose {
	if l.Profile == nil {
		return l.Params
	}
	d := l.Params.Clone()
	d["profile"] = l.Profile.String()
	return d
}

// live plays one fault from its start to its end.
func (n *Nemesis) live(ctx context.Context, l *faultRun) {
	defer close(l.done)
	defer l.end()
	defer l.cancel(nil)
	defer func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.lives = slices.DeleteFunc(n.lives, func(o *faultRun) bool { return o == l })
		select {
		case <-l.fired:
		default:
			close(l.fired) // it never did
		}
	}()
	if l.successor != nil {
		defer l.successor.handover.none()
	}
	if l.When != nil {
		n.triggered(ctx, l)
		return
	}
	if inRounds(l.Fault) {
		n.rounds(ctx, l)
		return
	}
	a := n.inherit(ctx, l)
	var err error
	if a == nil && n.sleepUntil(ctx, l.planned(l.from)) {
		a, err = n.aim(ctx, l, l.planned(l.Start), n.patience(l))
	}
	if ctx.Err() != nil {
		a.close()
		return
	}
	if err != nil {
		n.fail(l, fmt.Errorf("%w: %w", errNotApplied, err))
		return
	}
	switch anew, ok := serves(a.meter); {
	case l.successor == nil:
	case !ok:
		l.successor.handover.none()
	case l.handover == nil: // the first of them: it is as short as the others
		anew()
	}
	l.awaitChained(ctx)
	n.hold(ctx, l, a)
}

// fail records that a fault could not be applied or healed.
func (n *Nemesis) fail(l *faultRun, err error) {
	n.mu.Lock()
	l.failure = err
	if !errors.Is(err, errNotApplied) {
		n.errs = append(n.errs, fmt.Errorf("%s %s: %w", l.ID, l.Kind, err))
	}
	n.mu.Unlock()
	e := run.Event{Type: run.FaultFailed, Fault: l.ID, Kind: l.Kind, Provider: l.by.Name, Remedy: fault.RemedyOf(err)}
	n.emit(e.WithError(err))
}

// A placement is the site of a fault, with a meter that has taken its baseline there.
type placement struct {
	site  fault.Site
	seats []roleHolder
	meter fault.Meter // nil if it cannot be measured
	why   string      // then
	// Faults in force at the baseline that the meter sees as well.
	beside []activeFault
}

func (a *placement) close() {
	if a != nil && a.meter != nil {
		a.meter.Close() // a meter only observes: what its end may say changes nothing
	}
}

// aim resolves the fault's selectors, takes the meter's baseline, waits until it is
// due, and resolves again: a fault hits whoever has the role then. If that is
// somebody else, all but the wait is done again. Selectors that mean nobody are asked
// again until a time.
func (n *Nemesis) aim(ctx context.Context, l *faultRun, due, until moment) (*placement, error) {
	for try := 1; ; try++ {
		a, err := n.resolve(ctx, l, until)
		if err != nil {
			return nil, err
		}
		a.meter, err = n.at.Meter(l.Kind, a.site, l.dose)
		if err != nil {
			a.why = "no probe: " + err.Error()
		} else {
			base, cancel := context.WithTimeout(ctx, fault.BaseWithin)
			a.beside = n.disturbing(l, a.site)
			if _, err = a.meter.Baseline(base); err != nil {
				a.close()
				a.meter = nil
				a.why = "no baseline: " + err.Error()
			}
			cancel()
		}
		if !n.sleepUntil(ctx, due) || !roleBound(l.Fault) || try == aimTries {
			return a, ctx.Err()
		}
		now, err := n.resolve(ctx, l, until)
		if err != nil {
			a.close()
			return nil, err
		}
		if slices.Equal(now.site.Names(), a.site.Names()) {
			a.seats = now.seats
			return a, nil
		}
		a.close()
	}
}

// resolve asks the nodes and applies the selectors, until a time if they mean
// nobody: an election may be on.
func (n *Nemesis) resolve(ctx context.Context, l *faultRun, until moment) (*placement, error) {
	for {
		st := n.at.Statuses(ctx)
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		// The same fresh stream each time: the same roles mean the same nodes.
		site, err := resolve(l.Fault, st, seed.Stream(n.seed, "fault/"+l.ID))
		if err == nil {
			return &placement{site: site, seats: seats(l.Fault, site, st)}, nil
		}
		if n.clock.Now() > until() {
			return nil, fmt.Errorf("select %s: %w", aimedAt(l.Fault), err)
		}
		if !fault.Sleep(ctx, rolePoll/4) {
			return nil, ctx.Err()
		}
	}
}

// hold has a fault in force from now to its end, and heals it whatever happens.
func (n *Nemesis) hold(ctx context.Context, l *faultRun, a *placement) {
	if !l.endless && !endsItself(l.Fault) && n.clock.Now() >= l.line.At(l.End) && ctx.Err() == nil {
		a.close()
		n.fail(l, tooLate(n.clock.Now()-l.line.At(l.Start), l.End-l.Start))
		return
	}
	for first := true; a != nil; first = false {
		n.active(l, a.site, true) // before it is, so that no meter takes it for its own
		if m, ok := a.meter.(fault.Firing); ok {
			m.Fires()
		}
		l.turned = n.clock.Now()
		inject := n.inject
		if first {
			inject = n.fire
		}
		inj, err := inject(ctx, l, a.site)
		if err != nil {
			n.active(l, a.site, false)
			a.close()
			if ctx.Err() == nil {
				n.fail(l, fmt.Errorf("%w: %w", errNotApplied, err))
			}
			return
		}
		if !first {
			n.emit(run.Event{
				T: int64(l.turned), Type: run.FaultChanged, Fault: l.ID, Kind: l.Kind, Nodes: a.site.Names(),
				Text: "followed its role",
			})
		}
		a = n.runAtSite(ctx, l, a, inj)
	}
}

// runAtSite has a fault in force at one place, heals it, and proves both. It
// returns the next place if the fault follows a role that has moved.
func (n *Nemesis) runAtSite(ctx context.Context, l *faultRun, a *placement, inj fault.Injection) (next *placement) {
	defer a.close()
	over, end := n.until(ctx, l, inj)
	defer end()
	checkReach := n.watchReach(l, a.site)
	looks := make(chan *observation, 1)
	c, _ := inj.(*profiled)
	h := n.handle(over, l, a, inj)
	go func() { looks <- n.measure(h.measure, l, a, c); close(h.hushed) }()
	undone := n.stand(h.stand, l, a, inj)
	follow := make(chan bool, 1)
	go func() { follow <- n.watchRole(over, l, a, end) }()
	<-over.Done()

	// To heal comes first: past every cancellation, and without waiting for a
	// meter that is late.
	var seen *observation
	select {
	case seen = <-looks:
	case <-time.After(grace):
	}
	told := ""
	wrong := false
	if end, planned := over.Deadline(); planned && errors.Is(context.Cause(over), context.DeadlineExceeded) {
		late := l.late
		if _, ok := inj.(fault.Finite); ok { // it ends as much later
			late = 0
		} else if comesBack(l.Fault) || l.Kind == "clock.offset" && late < l.End-l.Start {
			late -= l.injecting // the shutdown or the restart is part of the fault
		}
		told, wrong = mistimed(l.End-l.Start, late, time.Since(end))
	}
	n.release(l)
	err := n.heal(ctx, inj)
	healed := n.now()
	if err == nil {
		healed = n.ended(inj)
	}
	n.active(l, a.site, false)
	if seen == nil {
		seen = <-looks
	}
	if why := undone(); why != "" {
		seen.bit = run.BitNo
		seen.why = why + "; before that: " + seen.why
		seen.undone = true
		seen.values = run.Undone.Mark(maps.Clone(seen.values))
	} else if l.watch != nil && l.watch.unheld.Load() {
		seen.bit = run.BitNo
		seen.why = "the injection took so long that the node continued past the event; " + seen.why
	} else if wrong {
		seen.bit = run.BitNo
		seen.why = told + "; measured: " + seen.why
		if l.late > (l.End-l.Start)/2 { // the injection itself takes that long, as a restart does
			seen.values = run.MarkTooShort(maps.Clone(seen.values), 3*l.late)
		} else {
			seen.values = run.ProbeStarved.Mark(maps.Clone(seen.values))
		}
	} else {
		if why := n.tooShort(l, a, seen); why != "" {
			seen.bit = run.BitUnmeasured
			seen.why = why + "; " + seen.why
		}
		if told != "" {
			seen.why += "; " + told
		}
	}
	checkReach(seen)
	if l.seen == nil || seen.outweighs(l.seen) {
		l.seen = seen
	}
	_, due := l.turn(n.clock.Now())
	follows := <-follow && err == nil && ctx.Err() == nil && (l.endless || due < l.line.At(l.End))
	if follows {
		if next, err = n.aim(ctx, l, at(due), at(due+aimWithin)); err == nil {
			return next
		}
		if ctx.Err() == nil {
			n.fail(l, fmt.Errorf("%w: follow %s: %w", errNotApplied, l.Follow, err))
		}
	}
	n.emit(run.Event{T: int64(l.seen.at), Type: run.FaultMeasured, Fault: l.ID, Kind: l.Kind, Measured: l.seen.values, Bit: l.seen.bit, Text: l.seen.why})
	if err != nil && !follows {
		n.fail(l, fmt.Errorf("heal: %w", err))
		return nil
	}
	n.over(l, healed, a.site.Names())
	if l.leave(ctx, a) {
		n.vouched(l)
		return nil
	}
	n.verify(ctx, l, a)
	return nil
}

// until returns a context that ends when the fault shall: at its planned end,
// when it has ended by itself, or with ctx.
func (n *Nemesis) until(ctx context.Context, l *faultRun, inj fault.Injection) (context.Context, context.CancelFunc) {
	fin, ok := inj.(fault.Finite)
	switch {
	case l.End > l.Start && ok: // it lasts as long as it was asked to, however late it began
		return l.line.Until(ctx, func() time.Duration { return l.line.At(l.End) + l.late })
	case l.End > l.Start && comesBack(l.Fault): // a shutdown may outlast it, and the meter must see the node down
		return l.line.Until(ctx, func() time.Duration {
			return max(l.line.At(l.End), l.line.At(l.Start)+l.late+2*settle)
		})
	case l.End > l.Start:
		return l.line.Until(ctx, l.planned(l.End))
	case ok:
		ctx, cancel := context.WithCancel(ctx)
		go func() {
			select {
			case <-fin.Done():
				cancel()
			case <-ctx.Done():
			}
		}()
		return ctx, cancel
	case l.endless:
		return context.WithCancel(ctx)
	default:
		return context.WithDeadline(ctx, n.clock.Time(l.End)) // it has no length: over at once
	}
}

// endsItself reports whether a fault lasts as long as it was asked to, however late it begins.
func endsItself(f plan.Fault) bool {
	kind, _ := plan.KindNamed(f.Kind)
	return kind.InstantWith(f.Params) && f.Params.Duration("every") == 0 &&
		(!comesBack(f) || f.Params.Duration("restart") > 0)
}

// comesBack reports whether a fault takes nodes down once and starts them again.
func comesBack(f plan.Fault) bool {
	kind, _ := plan.KindNamed(f.Kind)
	return slices.ContainsFunc(kind.Params, func(p plan.Param) bool { return p.Name == "restart" })
}

// tooLate says that a fault was ready to begin only when it was to be over: to find the
// nodes and to measure them without it took too long.
func tooLate(late, length time.Duration) error {
	return fmt.Errorf("%w: it was ready %s late, after its planned duration of %s", errNotApplied, fault.Short(late),
		fault.Short(length))
}

// mistimed says that a fault of some length began much later than it was to, or ended
// much later, "" if neither; and whether that makes it another fault than was asked for.
func mistimed(length, begun, ended time.Duration) (why string, wrong bool) {
	most := max(length/10, 200*time.Millisecond)
	lasted := max(length-begun+ended, 0)
	switch {
	case length <= 0:
		return "", false
	case begun > most:
		return fmt.Sprintf("started %s late and was active for %s (requested %s)", fault.Short(begun),
			fault.Short(lasted), fault.Short(length)), lasted < length/2 || ended > most
	case ended > most:
		return fmt.Sprintf("active for %s (requested %s): brownout could not heal it in time", fault.Short(lasted),
			fault.Short(length)), true
	}
	return "", false
}

// heal tries more than once: nothing is worse than a fault that stays.
func (n *Nemesis) heal(ctx context.Context, inj fault.Injection) (err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), fault.HealTimeout(ctx))
	defer cancel()
	for range healTries {
		if err = inj.Heal(ctx); err == nil || !fault.Sleep(ctx, settle) {
			return err
		}
	}
	return err
}

func (n *Nemesis) now() int64 { return int64(n.clock.Now()) }

// A moment is when something is due on the clock. What is planned may be put off.
type moment = func() time.Duration

func at(t time.Duration) moment { return func() time.Duration { return t } }

func (n *Nemesis) planned(t time.Duration) moment {
	return func() time.Duration { return n.line.At(t) }
}

func (l *faultRun) planned(t time.Duration) moment {
	return func() time.Duration { return l.line.At(t) }
}

// patience returns how long to wait for a node that has the role a fault is aimed at.
func (n *Nemesis) patience(l *faultRun) moment {
	return func() time.Duration { return l.line.At(l.Start) + aimWithin }
}

// sleepUntil waits for a moment, or returns false if ctx ends before.
func (n *Nemesis) sleepUntil(ctx context.Context, due moment) bool { return n.line.Wait(ctx, due) }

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

// register creates the state of a fault and adds it to n.runs. The returned context ends when the fault is cancelled.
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

// requested returns the fault's parameters and its profile, as events and results report them.
func (l *faultRun) requested() fault.Dose {
	if l.Profile == nil {
		return l.Params
	}
	d := l.Params.Clone()
	d["profile"] = l.Profile.String()
	return d
}

// runFault runs the whole life cycle of one fault, from the selection of its nodes to the verification of its heal.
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
			close(l.fired) // the fault was never injected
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
	case l.handover == nil: // first fault of a series that shares a meter: reset the meter as for the later ones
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
	meter fault.Meter // nil if the fault cannot be measured
	why   string      // why meter is nil
	// baselineFaults are the other faults that were active at the baseline and that the meter also sees.
	beside []activeFault
}

func (a *placement) close() {
	if a != nil && a.meter != nil {
		a.meter.Close() // a meter only observes, so an error from Close does not matter
	}
}

// place resolves the fault's selectors, takes the meter's baseline, and waits until the time due. It then resolves the
// selectors again, because a fault must hit the node that has the role at that time. If the site has changed, it starts
// over. Selectors that match no node are retried until the deadline.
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

// resolve reads the nodes' statuses and applies the fault's selectors. If they match no node, an election may be in
// progress, so it retries until the deadline.
func (n *Nemesis) resolve(ctx context.Context, l *faultRun, until moment) (*placement, error) {
	for {
		st := n.at.Statuses(ctx)
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		// Each attempt restarts the same random stream, so the same roles select the same nodes.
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

// keepActive injects a fault, keeps it active until its end, and always heals it.
func (n *Nemesis) hold(ctx context.Context, l *faultRun, a *placement) {
	if !l.endless && !endsItself(l.Fault) && n.clock.Now() >= l.line.At(l.End) && ctx.Err() == nil {
		a.close()
		n.fail(l, tooLate(n.clock.Now()-l.line.At(l.Start), l.End-l.Start))
		return
	}
	for first := true; a != nil; first = false {
		n.active(l, a.site, true) // before the injection, so that other meters do not attribute it to their own fault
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

// runAtSite measures an injected fault at one site until it ends, heals it, and verifies the heal. If the fault follows
// a role that has moved, it returns the next placement instead of verifying the heal.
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

	// The heal has priority: it ignores cancellation, and does not wait for a slow meter.
	var seen *observation
	select {
	case seen = <-looks:
	case <-time.After(grace):
	}
	told := ""
	wrong := false
	if end, planned := over.Deadline(); planned && errors.Is(context.Cause(over), context.DeadlineExceeded) {
		late := l.late
		if _, ok := inj.(fault.Finite); ok { // a late start also delays its end, so its duration is right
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
		if l.late > (l.End-l.Start)/2 { // the injection itself was that slow, as a restart can be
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

// activeContext returns a context that ends when the fault must be healed: at its planned end, when it has ended by
// itself, or when ctx ends.
func (n *Nemesis) until(ctx context.Context, l *faultRun, inj fault.Injection) (context.Context, context.CancelFunc) {
	fin, ok := inj.(fault.Finite)
	switch {
	case l.End > l.Start && ok: // keep the requested duration, however late the fault began
		return l.line.Until(ctx, func() time.Duration { return l.line.At(l.End) + l.late })
	case l.End > l.Start && comesBack(l.Fault):
		// A shutdown may outlast the planned duration, and the meter must see the node down.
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
		return context.WithDeadline(ctx, n.clock.Time(l.End)) // a fault without a duration ends at once
	}
}

// endsItself reports whether a fault ends by itself after its requested duration, however late it begins.
func endsItself(f plan.Fault) bool {
	kind, _ := plan.KindNamed(f.Kind)
	return kind.InstantWith(f.Params) && f.Params.Duration("every") == 0 &&
		(!comesBack(f) || f.Params.Duration("restart") > 0)
}

// restartsNodes reports whether a fault takes nodes down once and starts them again.
func comesBack(f plan.Fault) bool {
	kind, _ := plan.KindNamed(f.Kind)
	return slices.ContainsFunc(kind.Params, func(p plan.Param) bool { return p.Name == "restart" })
}

// tooLateError returns the error for a fault that was ready only after its planned end, because selecting its nodes and
// taking its baseline took too long.
func tooLate(late, length time.Duration) error {
	return fmt.Errorf("%w: it was ready %s late, after its planned duration of %s", errNotApplied, fault.Short(late),
		fault.Short(length))
}

// checkTiming describes a fault that started or ended much later than planned, or returns "" if it was on time. wrong
// is true if its actual duration is too far from the requested length to count as the requested fault.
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

// heal heals an injection even if ctx has ended. It retries after an error, so that a fault is not left active.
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

// A dueTime returns when something is due on the run's clock. It is a function because a planned time can be postponed
// while a caller waits for it.
type moment = func() time.Duration

// fixedTime returns a dueTime that is never postponed.
func at(t time.Duration) moment { return func() time.Duration { return t } }

// planned converts a time of the plan to a dueTime on the run's clock.
func (n *Nemesis) planned(t time.Duration) moment {
	return func() time.Duration { return n.line.At(t) }
}

func (l *faultRun) planned(t time.Duration) moment {
	return func() time.Duration { return l.line.At(t) }
}

// selectDeadline returns until when a fault waits for a node that has the role that it selects.
func (n *Nemesis) patience(l *faultRun) moment {
	return func() time.Duration { return l.line.At(l.Start) + aimWithin }
}

// sleepUntil waits until the time due. It returns false if ctx ends first.
func (n *Nemesis) sleepUntil(ctx context.Context, due moment) bool { return n.line.Wait(ctx, due) }

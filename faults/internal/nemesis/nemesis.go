// Package nemesis plays faults: it chooses a provider, aims, takes a baseline, injects,
// measures, heals and looks whether the fault is gone. It knows no family of faults.
package nemesis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/seed"
)

// Bounds of a fault's life.
const (
	lead        = 800 * time.Millisecond // before the start: to aim and to take the meter's baseline
	aimWithin   = 2 * time.Second        // past the start: for roles to settle, when an election is on
	aimTries    = 3                      // baselines taken because a role moved meanwhile
	settle      = 30 * time.Millisecond  // from the injection until the meter looks
	grace       = 5 * time.Millisecond   // past the end: for the meter, before the heal
	rolePoll    = 200 * time.Millisecond
	firstLook   = time.Second // after which a live view may know whether it bites
	healTries   = 3
	verifyHasty = time.Second // when the run was interrupted
	verifyPause = 100 * time.Millisecond
)

// mechanisms are what a nemesis needs of the place it plays at.
type mechanisms interface {
	// Statuses asks all nodes.
	Statuses(ctx context.Context) []cluster.Status
	// Missing says what the target lacks for a kind; nil if nothing.
	Missing(kind string) error
	// Candidates are the providers of a kind, in order of preference.
	Candidates(kind string) []fault.Candidate
	// Meter makes a meter for one fault.
	Meter(kind string, site fault.Site, d fault.Dose) (fault.Meter, error)
}

// A Nemesis plays faults: it aims each at whoever its selectors mean when it
// fires, injects, measures, heals it in any case, and looks whether it is gone.
// It is safe for concurrent use.
type Nemesis struct {
	at    mechanisms
	clock clock.Clock
	line  *clock.Line // of the plan, on that clock
	seed  uint64
	out   func(run.Event)

	ctx  context.Context // of faults added by hand
	stop context.CancelFunc
	wg   sync.WaitGroup // of their goroutines, and of the watchdog

	mu     sync.Mutex
	emits  sync.Mutex
	chosen map[string]chosen // by fault id
	probed map[string]error  // by kind and provider
	lives  []*life           // in force or about to be, in order of their start
	change chan struct{}     // closed and replaced when the faults in force change
	errs   []error           // of healing
	last   int               // number of the last fault added by hand
}

type chosen struct {
	fault.Candidate
	report run.Provider
}

// A State is a fault as it stands.
type State struct {
	ID        string
	Kind      string
	Nodes     []string // or links, as "n1>n2"; none before it fired
	Provider  string
	Requested map[string]any
	Measured  map[string]any
	Bit       run.Bit
	Why       string
}

// A life is one fault from its planned start to the proof that it is gone.
type life struct {
	plan.Fault
	by      fault.Candidate
	dose    fault.Dose    // of each injection: Params, but for rounds
	endless bool          // it ends when told to, or by itself
	late    time.Duration // from its planned start until its first injection returned
	turned  time.Duration // when it began at its present place; its turns count from then
	cancel  context.CancelCauseFunc
	seen    *look         // of the longest stint; of the goroutine that plays it
	told    bool          // that it bites, while it does; of the goroutine that measures it
	fired   chan struct{} // closed when it is in force, or never will be
	done    chan struct{} // closed when it is gone

	injecting time.Duration // the part of late that the injection took
	from      time.Duration // when it is aimed at
	changing  sync.Mutex    // held by a fix that changes it in force; see fixes.go

	heir   *life   // takes over its meter; see heirs
	legacy *legacy // of the fault whose heir it is

	// Guarded by Nemesis.mu.
	proof    run.Event // that it is gone, or not,
	proofOf  string    // and after which fault that was seen
	inForce  bool
	healed   bool    // for good: it is only looked at now
	held     *held   // nil: it cannot be changed now
	severity float64 // of a profile
	site     fault.Site
	state    State
	failure  error
}

// New returns a nemesis. Watchers run beside it until it is closed.
func New(ctx context.Context, at mechanisms, c clock.Clock, seed uint64, emit func(run.Event), watchers ...func(context.Context)) *Nemesis {
	n := &Nemesis{
		at: at, clock: c, line: clock.NewLine(c), seed: seed, out: emit,
		chosen: map[string]chosen{}, probed: map[string]error{}, change: make(chan struct{}),
	}
	n.ctx, n.stop = context.WithCancel(ctx)
	for _, watch := range watchers {
		n.wg.Go(func() { watch(n.ctx) })
	}
	return n
}

// Start sets the run's time line, which is known only when all is ready: the
// healthy links' profile is in force while a load is calibrated, before it.
// It must be called before [Nemesis.Play] and [Nemesis.Add].
func (n *Nemesis) Start(c clock.Clock) {
	n.clock, n.line = c, clock.NewLine(c)
	if at, ok := n.at.(interface{ Start(*clock.Line) }); ok {
		at.Start(n.line)
	}
}

// Line says when what is planned is due. A phase that is held on it keeps its faults.
func (n *Nemesis) Line() *clock.Line { return n.line }

func (n *Nemesis) emit(e run.Event) {
	n.emits.Lock()
	defer n.emits.Unlock()
	n.out(e)
}

// A Refusal is a fault of a plan that has no provider, or a fix that the target cannot
// have, and why.
type Refusal struct {
	Fault string // its id
	Err   error
}

func (r *Refusal) Error() string { return r.Fault + ": " + r.Err.Error() }
func (r *Refusal) Unwrap() error { return r.Err }

// Prepare chooses a provider for each fault. Its error joins a [*Refusal] for each
// that this host cannot give; it then matches [errors.ErrUnsupported].
func (n *Nemesis) Prepare(ctx context.Context, fs []plan.Fault) (map[string]run.Provider, error) {
	report := map[string]run.Provider{}
	var errs []error
	for _, f := range fs {
		c, err := n.choose(ctx, f)
		if err != nil {
			errs = append(errs, &Refusal{f.ID, err})
			continue
		}
		report[f.ID] = c.report
	}
	return report, errors.Join(errs...)
}

func (n *Nemesis) choose(ctx context.Context, f plan.Fault) (chosen, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if c, ok := n.chosen[f.ID]; ok {
		return c, nil
	}
	if err := n.at.Missing(f.Kind); err != nil {
		return chosen{}, err
	}
	cands := n.at.Candidates(f.Kind)
	own := map[string]fault.Provider{}
	for i, c := range cands {
		own[c.Name] = c.Provider
		cands[i].Provider = remembered{c.Provider, n.probed, f.Kind + " " + c.Name}
	}
	c, refused, err := Choose(ctx, f.Kind, f.Provider, cands)
	if err == nil {
		err = bound(f.Kind, c.Name, own[c.Name], f.Params)
	}
	if p, ok := own[c.Name].(fault.Preparer); ok && err == nil {
		err = p.Prepare(ctx, f.Params)
	}
	if err != nil {
		return chosen{}, err
	}
	n.chosen[f.ID] = chosen{c, run.Provider{Name: c.Name, Refused: refused}}
	return n.chosen[f.ID], nil
}

// remembered probes a provider once.
type remembered struct {
	fault.Provider
	probed map[string]error // guarded by Nemesis.mu
	key    string
}

func (r remembered) Probe(ctx context.Context) error {
	err, ok := r.probed[r.key]
	if !ok {
		err = r.Provider.Probe(ctx)
		if ctx.Err() == nil {
			r.probed[r.key] = err
		}
	}
	return err
}

// Play plays a timeline and returns when every fault of it is healed, also when
// ctx ends before its time. A fault that cannot be applied is an event, and the
// others go on.
func (n *Nemesis) Play(ctx context.Context, fs []plan.Fault) error {
	if _, err := n.Prepare(ctx, fs); err != nil {
		return err
	}
	var wg sync.WaitGroup
	var lives []*life
	var begun []context.Context
	for i, f := range fs {
		life, ctx := n.begin(ctx, f)
		// One that the plan gives no length is over when its injection says so.
		life.endless = f.End <= f.Start
		life.from = aimFrom(fs, i)
		lives, begun = append(lives, life), append(begun, ctx)
	}
	for i, next := range heirs(fs) {
		lives[i].heir, lives[next].legacy = lives[next], newLegacy()
	}
	for i, life := range lives {
		wg.Go(func() { n.live(begun[i], life) })
	}
	wg.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	var errs []error
	for _, l := range lives {
		if l.failure != nil && !errors.Is(l.failure, errNotApplied) {
			errs = append(errs, fmt.Errorf("%s %s: %w", l.ID, l.Kind, l.failure))
		}
	}
	return errors.Join(append(errs, ctx.Err())...)
}

// errNotApplied marks failures after which nothing is in force.
var errNotApplied = errors.New("not applied")

// Causes for which a fault ends before its time.
var (
	errRemoved = errors.New("removed")
	errClosed  = errors.New("all faults are healed")
)

// Add applies a fault now and returns its id when it is in force. It lasts for
// its planned length, or until it is removed or the nemesis closed.
func (n *Nemesis) Add(ctx context.Context, f plan.Fault) (string, error) {
	length := f.End - f.Start
	n.mu.Lock()
	for f.ID == "" || slices.ContainsFunc(n.lives, func(l *life) bool { return l.ID == f.ID }) {
		n.last++
		f.ID = fmt.Sprintf("h%d", n.last)
	}
	delete(n.chosen, f.ID)
	n.mu.Unlock()
	if _, err := n.choose(ctx, f); err != nil {
		return "", err
	}
	f.Start = n.clock.Now()
	f.End = f.Start + max(length, 0)
	l, life := n.begin(n.ctx, f)
	l.endless = length <= 0
	n.wg.Go(func() { n.live(life, l) })
	select {
	case <-l.fired:
	case <-ctx.Done():
		l.cancel(errRemoved)
		<-l.done
		return "", ctx.Err()
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return l.ID, l.failure
}

// List tells of the faults in force or about to be, oldest first.
func (n *Nemesis) List() []State {
	n.mu.Lock()
	defer n.mu.Unlock()
	var out []State
	for _, l := range n.lives {
		s := l.state
		s.Requested, s.Measured = maps.Clone(s.Requested), maps.Clone(s.Measured)
		out = append(out, s)
	}
	return out
}

// Remove heals a fault before its time and returns when it is gone.
func (n *Nemesis) Remove(ctx context.Context, id string) error {
	n.mu.Lock()
	i := slices.IndexFunc(n.lives, func(l *life) bool { return l.ID == id })
	if i < 0 {
		var ids []string
		for _, l := range n.lives {
			ids = append(ids, l.ID)
		}
		n.mu.Unlock()
		return fmt.Errorf("no fault %q in force (%s)", id, cmp.Or(strings.Join(ids, ", "), "none is"))
	}
	l := n.lives[i]
	n.mu.Unlock()
	l.cancel(errRemoved)
	select {
	case <-l.done:
	case <-ctx.Done():
		return ctx.Err()
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return l.failure
}

// HealNow has all faults in force healed before their time, as a person asked. Each is
// looked at afterwards as if its time had been over; those that are still to come stay planned.
func (n *Nemesis) HealNow() {
	var now []State
	n.mu.Lock()
	for _, l := range n.lives {
		if l.state.Nodes != nil && !l.healed {
			now = append(now, l.state)
			defer l.cancel(errRemoved) // after it was told
		}
	}
	n.mu.Unlock()
	for _, s := range now {
		n.emit(run.Event{T: n.now(), Type: run.FaultRemoved, Fault: s.ID, Kind: s.Kind, Nodes: s.Nodes})
	}
}

// Close heals every fault and returns what could not be healed. It waits for
// that until ctx ends.
func (n *Nemesis) Close(ctx context.Context) error {
	n.stop()
	n.mu.Lock()
	lives := slices.Clone(n.lives)
	n.mu.Unlock()
	for _, l := range lives {
		l.cancel(errClosed)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for _, l := range lives {
			<-l.done
		}
		n.wg.Wait()
	}()
	select {
	case <-done:
	case <-ctx.Done():
		return fmt.Errorf("heal all faults: %w", context.Cause(ctx))
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	err := errors.Join(n.errs...)
	n.errs = nil // told once
	return err
}

// begin registers a fault.
func (n *Nemesis) begin(ctx context.Context, f plan.Fault) (*life, context.Context) {
	ctx, cancel := context.WithCancelCause(ctx)
	n.mu.Lock()
	defer n.mu.Unlock()
	by := n.chosen[f.ID].Candidate
	l := &life{
		Fault: f, by: by, dose: f.Params, from: f.Start - lead, cancel: cancel, fired: make(chan struct{}), done: make(chan struct{}),
		state: State{ID: f.ID, Kind: f.Kind, Provider: by.Name, Bit: run.BitUnmeasured},
	}
	l.state.Requested = l.requested()
	n.lives = append(n.lives, l)
	return l, ctx
}

// requested is the dose with its profile, for events and results.
func (l *life) requested() fault.Dose {
	if l.Profile == nil {
		return l.Params
	}
	d := l.Params.Clone()
	d["profile"] = l.Profile.String()
	return d
}

// live plays one fault from its start to its end.
func (n *Nemesis) live(ctx context.Context, l *life) {
	defer close(l.done)
	defer l.cancel(nil)
	defer func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.lives = slices.DeleteFunc(n.lives, func(o *life) bool { return o == l })
		select {
		case <-l.fired:
		default:
			close(l.fired) // it never did
		}
	}()
	if l.heir != nil {
		defer l.heir.legacy.none()
	}
	if inRounds(l.Fault) {
		n.rounds(ctx, l)
		return
	}
	a := n.inherit(ctx, l)
	var err error
	if a == nil && n.sleepUntil(ctx, n.planned(l.from)) {
		a, err = n.aim(ctx, l, n.planned(l.Start), n.patience(l))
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
	case l.heir == nil:
	case !ok:
		l.heir.legacy.none()
	case l.legacy == nil: // the first of them: it is as short as the others
		anew()
	}
	n.hold(ctx, l, a)
}

// fail records that a fault could not be applied or healed.
func (n *Nemesis) fail(l *life, err error) {
	n.mu.Lock()
	l.failure = err
	if !errors.Is(err, errNotApplied) {
		n.errs = append(n.errs, fmt.Errorf("%s %s: %w", l.ID, l.Kind, err))
	}
	n.mu.Unlock()
	n.emit(run.Event{Type: run.FaultFailed, Fault: l.ID, Kind: l.Kind, Provider: l.by.Name, Text: err.Error()})
}

// An aim is where a fault is to be applied, with a meter that has seen the
// place healthy.
type aim struct {
	site  fault.Site
	seats []seat
	meter fault.Meter // nil if it cannot be measured
	why   string      // then
	// Faults in force at the baseline that the meter sees as well.
	beside []string
}

func (a *aim) close() {
	if a != nil && a.meter != nil {
		a.meter.Close() // a meter only observes: what its end may say changes nothing
	}
}

// aim resolves the fault's selectors, takes the meter's baseline, waits until it is
// due, and resolves again: a fault hits whoever has the role then. If that is
// somebody else, all but the wait is done again. Selectors that mean nobody are asked
// again until a time.
func (n *Nemesis) aim(ctx context.Context, l *life, due, until moment) (*aim, error) {
	for try := 1; ; try++ {
		a, err := n.resolve(ctx, l, until)
		if err != nil {
			return nil, err
		}
		a.meter, err = n.at.Meter(l.Kind, a.site, l.dose)
		if err != nil {
			a.why = "no meter: " + err.Error()
		} else {
			base, cancel := context.WithTimeout(ctx, fault.BaseWithin)
			a.beside = n.disturbing(l, a.site)
			if _, err = a.meter.Baseline(base); err != nil {
				a.close()
				a.meter, a.why = nil, "no baseline: "+err.Error()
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
func (n *Nemesis) resolve(ctx context.Context, l *life, until moment) (*aim, error) {
	for {
		st := n.at.Statuses(ctx)
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		// The same fresh stream each time: the same roles mean the same nodes.
		site, err := resolve(l.Fault, st, seed.Stream(n.seed, "fault/"+l.ID))
		if err == nil {
			return &aim{site: site, seats: seats(l.Fault, site, st)}, nil
		}
		if n.clock.Now() > until() {
			return nil, fmt.Errorf("aim %s: %w", aimedAt(l.Fault), err)
		}
		if !fault.Sleep(ctx, rolePoll/4) {
			return nil, ctx.Err()
		}
	}
}

// hold has a fault in force from now to its end, and heals it whatever happens.
func (n *Nemesis) hold(ctx context.Context, l *life, a *aim) {
	if !l.endless && !endsItself(l.Fault) && n.clock.Now() >= n.line.At(l.End) && ctx.Err() == nil {
		a.close()
		n.fail(l, tooLate(n.clock.Now()-n.line.At(l.Start), l.End-l.Start))
		return
	}
	for first := true; a != nil; first = false {
		n.inForce(l, a.site, true) // before it is, so that no meter takes it for its own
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
			n.inForce(l, a.site, false)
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
		a = n.stint(ctx, l, a, inj)
	}
}

// stint has a fault in force at one place, heals it, and proves both. It
// returns the next place if the fault follows a role that has moved.
func (n *Nemesis) stint(ctx context.Context, l *life, a *aim, inj fault.Injection) (next *aim) {
	defer a.close()
	over, end := n.until(ctx, l, inj)
	defer end()
	looks := make(chan *look, 1)
	c, _ := inj.(*course)
	h := n.handle(over, l, a, inj)
	go func() { looks <- n.measure(h.measure, l, a, c); close(h.hushed) }()
	undone := n.stand(h.stand, l, a, inj)
	follow := make(chan bool, 1)
	go func() { follow <- n.watchRole(over, l, a, end) }()
	<-over.Done()

	// To heal comes first: past every cancellation, and without waiting for a
	// meter that is late.
	var seen *look
	select {
	case seen = <-looks:
	case <-time.After(grace):
	}
	told, wrong := "", false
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
	n.inForce(l, a.site, false)
	if seen == nil {
		seen = <-looks
	}
	if why := undone(); why != "" {
		seen.bit, seen.why, seen.undone = run.BitNo, why+"; before that: "+seen.why, true
		seen.values = run.Undone.Mark(maps.Clone(seen.values))
	} else if wrong {
		seen.bit, seen.why = run.BitNo, told+"; meanwhile: "+seen.why
		if l.late > (l.End-l.Start)/2 { // the injection itself takes that long, as a restart does
			seen.values = run.MarkTooShort(maps.Clone(seen.values), 3*l.late)
		} else {
			seen.values = run.ProbeStarved.Mark(maps.Clone(seen.values))
		}
	} else {
		if why := n.tooShort(l, a, seen); why != "" {
			seen.bit, seen.why = run.BitUnmeasured, why+"; "+seen.why
		}
		if told != "" {
			seen.why += "; " + told
		}
	}
	if l.seen == nil || seen.outweighs(l.seen) {
		l.seen = seen
	}
	_, due := l.turn(n.clock.Now())
	follows := <-follow && err == nil && ctx.Err() == nil && (l.endless || due < n.line.At(l.End))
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
func (n *Nemesis) until(ctx context.Context, l *life, inj fault.Injection) (context.Context, context.CancelFunc) {
	fin, ok := inj.(fault.Finite)
	switch {
	case l.End > l.Start && ok: // it lasts as long as it was asked to, however late it began
		return n.line.Until(ctx, func() time.Duration { return n.line.At(l.End) + l.late })
	case l.End > l.Start && comesBack(l.Fault): // a shutdown may outlast it, and the meter must see the node down
		return n.line.Until(ctx, func() time.Duration {
			return max(n.line.At(l.End), n.line.At(l.Start)+l.late+2*settle)
		})
	case l.End > l.Start:
		return n.line.Until(ctx, n.planned(l.End))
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
	return kind.Instant && f.Params.Duration("every") == 0 && (!comesBack(f) || f.Params.Duration("restart") > 0)
}

// comesBack reports whether a fault takes nodes down once and starts them again.
func comesBack(f plan.Fault) bool {
	kind, _ := plan.KindNamed(f.Kind)
	return slices.ContainsFunc(kind.Params, func(p plan.Param) bool { return p.Name == "restart" })
}

// tooLate says that a fault was ready to begin only when it was to be over: to find the
// nodes and to measure them without it took too long.
func tooLate(late, length time.Duration) error {
	return fmt.Errorf("%w: began %s late, never in force: it was to last %s", errNotApplied, fault.Short(late), fault.Short(length))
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
		return fmt.Sprintf("it began %s late and was in force for %s, %s asked", fault.Short(begun), fault.Short(lasted), fault.Short(length)), lasted < length/2 || ended > most
	case ended > most:
		return fmt.Sprintf("it was in force for %s, %s asked: this process could not end it in time", fault.Short(lasted), fault.Short(length)), true
	}
	return "", false
}

// heal tries more than once: nothing is worse than a fault that stays.
func (n *Nemesis) heal(ctx context.Context, inj fault.Injection) (err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), fault.HealWithin)
	defer cancel()
	for range healTries {
		if err = inj.Heal(ctx); err == nil || !fault.Sleep(ctx, settle) {
			return err
		}
	}
	return err
}

// A look is what a meter saw of a fault.
type look struct {
	values map[string]any
	bit    run.Bit
	why    string
	at     time.Duration // when it ended
	took   time.Duration
	undone bool // by somebody else
}

// outweighs says which of two stints of a fault tells more: one without the fault, if
// that is sure, and else the longer one.
func (s *look) outweighs(o *look) bool {
	without := func(l *look) bool { return l.bit == run.BitNo && (l.undone || l.took >= firstLook) }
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
func (n *Nemesis) measure(ctx context.Context, l *life, a *aim, c *course) *look {
	began := n.clock.Now()
	seen := &look{bit: run.BitUnmeasured, why: a.why}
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
	var others []string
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
			seen.values, seen.bit, seen.why = r.Values, run.BitUnmeasured, unsure.Why+note
		case err != nil && !isUnsure && seen.bit == run.BitYes && time.Since(good) >= firstLook: // it may have been undone meanwhile
			seen.bit, seen.why = run.BitUnmeasured, fmt.Sprintf("not seen for its last %s: %v; before that: %s", fault.Short(time.Since(good)), err, seen.why)
		case err != nil && seen.values != nil: // what was seen before still counts
		case err != nil:
			seen.why = err.Error() + note
		case answer.Yes:
			seen.values, seen.bit, seen.why = r.Values, run.BitYes, answer.Why+note
		default:
			seen.values, seen.bit, seen.why = r.Values, run.BitNo, answer.Why+note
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
func (n *Nemesis) see(l *life, seen *look) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l.state.Measured, l.state.Bit, l.state.Why = maps.Clone(seen.values), seen.bit, seen.why
}

// beside says in words which other faults are part of a reading of a kind.
func beside(kind string, base, now []string) string {
	if slices.Equal(base, now) {
		if now == nil {
			return ""
		}
		return "; beyond " + strings.Join(now, ", ") + ", in force before it"
	}
	if accounted(kind, base, now) {
		return fmt.Sprintf("; in force beside it: %s, at the baseline: %s; their part is taken off",
			cmp.Or(strings.Join(now, ", "), "none"), cmp.Or(strings.Join(base, ", "), "none"))
	}
	return fmt.Sprintf("; NB: other faults of this place changed between baseline (%s) and reading (%s)",
		cmp.Or(strings.Join(base, ", "), "none"), cmp.Or(strings.Join(now, ", "), "none"))
}

// accounted reports whether a meter of a kind knows what the faults do that came
// or went since its baseline: on links it does, but for real traffic.
func accounted(kind string, base, now []string) bool {
	known := func(words string) bool {
		return strings.Contains(words, " net.") && !strings.Contains(words, " net.flood")
	}
	for _, one := range slices.Concat(base, now) {
		if !(slices.Contains(base, one) && slices.Contains(now, one)) && !known(one) {
			return false
		}
	}
	return known(" " + kind)
}

// inForce notes where a fault is in force, or that it is no longer.
func (n *Nemesis) inForce(l *life, site fault.Site, on bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l.inForce, l.site = on, site
	if on {
		l.state.Nodes = site.Names()
	}
	close(n.change)
	n.change = make(chan struct{})
}

// disturbing returns the other faults in force that a meter of l at site would see.
func (n *Nemesis) disturbing(l *life, site fault.Site) []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.disturbingLocked(l, site)
}

func (n *Nemesis) disturbingLocked(l *life, site fault.Site) (ids []string) {
	for _, o := range n.lives {
		if o != l && o.inForce && disturbs(l.Kind, site, o.Kind, o.site) {
			id := o.ID + " " + o.Kind
			if o.Profile != nil {
				id += fmt.Sprintf(" at %.0f%%", o.severity*100)
			}
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// undisturbed waits until the faults that disturb l are just these, and
// returns a context that ends when they no longer are.
func (n *Nemesis) undisturbed(ctx context.Context, l *life, site fault.Site, others []string) (context.Context, context.CancelFunc) {
	are := func(now []string) bool { return slices.Equal(now, others) }
	n.await(ctx, l, site, are)
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		n.await(ctx, l, site, func(now []string) bool { return !are(now) })
		cancel()
	}()
	return ctx, cancel
}

// await waits until the faults that disturb l at site are as wanted, or for the
// end of ctx, and returns them.
func (n *Nemesis) await(ctx context.Context, l *life, site fault.Site, wanted func(now []string) bool) []string {
	for {
		n.mu.Lock()
		now, change := n.disturbingLocked(l, site), n.change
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
func (n *Nemesis) watchRole(ctx context.Context, l *life, a *aim, end context.CancelFunc) bool {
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
func (n *Nemesis) verify(ctx context.Context, l *life, a *aim) {
	e := run.Event{Type: run.FaultVerified, Fault: l.ID, Kind: l.Kind, Healed: run.HealedNo}
	defer func() {
		if e.T != 0 {
			n.prove(l, e)
		}
	}()
	if a.meter == nil {
		e.T, e.Text = n.now(), a.why
		return
	}
	patience := ctx
	if errors.Is(context.Cause(ctx), errRemoved) { // by hand, as others that have no end
		ctx = context.WithoutCancel(ctx)
		var stop context.CancelFunc
		patience, stop = context.WithTimeout(ctx, verifyHasty)
		defer stop()
	}
	known := func(now []string) bool {
		return !slices.ContainsFunc(now, func(o string) bool { return !slices.Contains(a.beside, o) })
	}
	others := n.await(patience, l, a.site, known)
	if ctx.Err() == nil && !known(others) {
		e.T, e.Text = n.now(), "not looked at: other faults are in force here ("+strings.Join(others, ", ")+")"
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
		_, over := errors.AsType[*fault.OverError](err)
		changed := same.Err() != nil && look.Err() == nil
		if stop(); changed && !over && (err != nil || !answer.Yes) && ctx.Err() == nil {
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
			e.Measured, e.Text = r.Values, answer.Why+note
			if answer.Yes {
				e.Healed = run.HealedYes
				if again = n.relapse(look, l, a, others, again); again != "" {
					e.Healed, e.Text = run.HealedNo, again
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
func (n *Nemesis) prove(l *life, e run.Event) {
	n.mu.Lock()
	l.proof, l.proofOf = e, l.ID
	n.mu.Unlock()
	n.emit(e)
}

func (n *Nemesis) now() int64 { return int64(n.clock.Now()) }

// A moment is when something is due on the clock. What is planned may be put off.
type moment = func() time.Duration

func at(t time.Duration) moment { return func() time.Duration { return t } }

func (n *Nemesis) planned(t time.Duration) moment {
	return func() time.Duration { return n.line.At(t) }
}

// patience returns how long to wait for a node that has the role a fault is aimed at.
func (n *Nemesis) patience(l *life) moment {
	return func() time.Duration { return n.line.At(l.Start) + aimWithin }
}

// sleepUntil waits for a moment, or returns false if ctx ends before.
func (n *Nemesis) sleepUntil(ctx context.Context, due moment) bool { return n.line.Wait(ctx, due) }

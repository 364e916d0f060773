// Package nemesis runs the life cycle of faults: it chooses a provider, selects the nodes, takes a baseline, injects
// the fault, measures it, heals it and verifies the heal. It imports none of the packages that implement faults.
package nemesis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// Timeouts, delays and retry limits of a fault's life cycle.
const (
	// baselineLeadTime is how long before a fault's start its nodes are selected and its baseline is taken.
	baselineLeadTime = 800 * time.Millisecond
	// selectTimeout is how long after its start a fault waits for an election to fill the selected role.
	selectTimeout       = 2 * time.Second
	maxBaselineAttempts = 3                     // limit on the baselines that are taken if the selected role keeps moving
	settleTime          = 30 * time.Millisecond // time from the injection until the meter starts measuring
	meterGracePeriod    = 5 * time.Millisecond  // how long after a fault's end the heal waits for the meter
	enforcerGracePeriod = 50 * time.Millisecond // the same for the final reading of a [fault.EnforcerMeter]
	rolePollInterval    = 200 * time.Millisecond
	firstMeasureTime    = time.Second // length of the first measurement, after which a live view can show a result
	maxHealAttempts     = 3
	shortVerifyTimeout  = time.Second // timeout for verifying a heal after the run was interrupted
	verifyRetryInterval = 100 * time.Millisecond
	// cancelledHealTimeout is how long a heal may continue after a run in fast mode was cancelled.
	cancelledHealTimeout = 3 * time.Second
)

// An environment gives a nemesis access to the cluster and to the fault mechanisms. Optional features are separate
// interfaces, such as [fixApplier].
type environment interface {
	// Statuses returns the current status of all nodes.
	Statuses(ctx context.Context) []cluster.Status
	// Candidates returns the providers of a kind of fault, in order of preference.
	Candidates(kind string) []fault.Candidate
	// Meter creates the meter that measures whether one fault takes effect.
	Meter(kind string, site fault.Site, d fault.Dose) (fault.Meter, error)
}

// A Nemesis runs faults. It resolves each fault's selectors when the fault is due, injects and measures the fault,
// always heals it, and verifies the heal. It is safe for concurrent use.
//
// mu guards providerChoices and the fields below it, and the fields of each faultRun that are marked as guarded. emitMu
// only serializes the calls of onEvent.
type Nemesis struct {
	// WatchInterval is the time between two checks that a fault is still in place. 0 means [fault.WatchInterval].
	WatchInterval time.Duration

	env      environment
	clock    clock.Clock
	timeline *clock.Line // converts the times of the scenario's plan to times of clock
	seed     uint64
	onEvent  func(run.Event)

	ctx  context.Context // parent context of the faults started by Add
	stop context.CancelFunc
	wg   sync.WaitGroup // tracks the goroutines of the faults started by Add and of the watchers

	addMu    sync.Mutex // held from the check of a new fault's name until its registration
	actionMu sync.Mutex // held during an action without a trigger, so that only one of them runs at a time
	// membersMu is held during an action that restarts, adds or removes nodes. It is locked after actionMu.
	membersMu sync.Mutex
	healedAt  sync.Map // maps a node's name to the time.Time at which a fault was last healed there

	healFixTimes sync.Map // maps a fault's id to the plan time of the fix that heals it

	mu              sync.Mutex
	emitMu          sync.Mutex
	providerChoices map[string]providerChoice   // the provider of each fault, by fault id
	triggerProgress map[string]*triggerProgress // progress of each fault that has a trigger, by fault id
	awaitedFaults   map[string]*awaitedFault    // the faults that the triggers of actions wait for, by fault id
	probeResults    map[string]error            // cached results of Provider.Probe, by kind and provider name
	faultRuns       []*faultRun                 // active and pending faults, in order of their start
	activeChanged   chan struct{}               // closed and replaced when the active faults change
	healErrs        []error                     // errors of failed heals, which Close returns
	lastManualID    int                         // the number in the last fault id that Add generated
	endedFaults     []*faultRun                 // the latest requested faults that have ended, oldest first
}

// A providerChoice is the provider that was chosen for a fault, with the report of that choice.
type providerChoice struct {
	fault.Candidate
	report run.Provider
}

// A State is the current status of a fault.
type State struct {
	ID        string
	Kind      string
	Nodes     []string // the affected nodes, or links such as "n1>n2"; nil before the injection
	Provider  string
	Requested map[string]any
	Measured  map[string]any
	// Bit records whether a measurement verified that the fault took effect, and Why gives the evidence.
	Bit run.Bit
	Why string

	Name string // the user's name for the fault; may be empty
	// AwaitsLoad is set if the fault is proved to be in place, but the nodes have done nothing yet that it affects.
	AwaitsLoad bool
}

// A faultRun is the state of one fault, from its planned start until its heal is verified.
type faultRun struct {
	plan.Fault
	provider fault.Candidate
	// parameters of each injection; equal to Params unless the fault is reinjected in rounds
	injectionParams fault.Dose
	hasNoPlannedEnd bool          // true if the fault has no planned end, and so is removed or ends by itself
	startDelay      time.Duration // time from the planned start until the first injection returned
	siteStart       time.Duration // when the fault began on its current nodes or links; its periods count from then
	cancel          context.CancelCauseFunc
	// the measurement to report, chosen by [observation.outweighs]; owned by runFault's goroutine
	result *observation
	// true once a preliminary "verified" event was emitted; owned by the measuring goroutine
	reportedEarly bool
	injectionDone chan struct{} // closed once the fault is injected, or when it never will be
	done          chan struct{} // closed when the fault's life cycle has ended

	activeCtx context.Context // ends when the fault is healed, before the heal is verified
	markEnded context.CancelFunc

	injectDuration time.Duration // the part of startDelay that the injection itself took
	baselineAt     time.Duration // planned time at which the nodes are selected and the baseline is taken
	changeMu       sync.Mutex    // held while a fix changes the active fault; see fixes.go

	onRequest bool // true if [Nemesis.Add] started the fault

	timeline     *clock.Line // converts Start and End to clock times; it is the plan's line until a trigger fires
	injected     atomic.Bool
	progress     *triggerProgress // progress of the fault's trigger; nil if the fault has no trigger
	prerequisite *faultRun        // the fault that must be injected before this fault's trigger is armed, or nil
	// dependentTriggers tracks the triggered faults that wait for this fault and are planned to start no later than it.
	dependentTriggers []*triggerProgress
	triggerWatch      *triggerWatch // the armed trigger of the fault; nil until the trigger has fired

	// Guarded by Nemesis.mu.
	healEvent     run.Event // the event with the result of the heal verification
	readsEnforcer bool      // true if the fault's meter is a [fault.EnforcerMeter]
	active        bool
	// true once the fault has ended for good, and only the verification of its heal remains
	healed   bool
	handle   *faultHandle // nil while fixes cannot change the fault
	severity float64      // current severity, if the fault has a profile
	site     fault.Site
	state    State
	failure  error

	refusal       error        // why a request was refused; no event mentions such a fault
	reservedLinks []fault.Link // see [Nemesis.reserveLinks]

	isJudged       bool // true if a longer measurement is not expected to change state
	isHealDeferred bool // true once the heal or its verification has had to wait for other faults
}

// New returns a nemesis. The watchers run in the background until it is closed.
func New(
	ctx context.Context, env environment, c clock.Clock, seed uint64, emit func(run.Event), watchers ...func(context.Context),
) *Nemesis {
	n := &Nemesis{
		env: env, clock: c, timeline: clock.NewTimeline(c), seed: seed, onEvent: emit,
		providerChoices: map[string]providerChoice{}, triggerProgress: map[string]*triggerProgress{},
		probeResults: map[string]error{}, awaitedFaults: map[string]*awaitedFault{},
		activeChanged: make(chan struct{}),
	}
	n.ctx, n.stop = context.WithCancel(ctx)
	for _, watch := range watchers {
		n.wg.Go(func() { watch(n.ctx) })
	}
	return n
}

// Start sets the run's clock, which begins only after setup and load calibration. It must be called before
// [Nemesis.Play] and [Nemesis.Add].
func (n *Nemesis) Start(c clock.Clock) {
	n.clock, n.timeline = c, clock.NewTimeline(c)
	if starter, ok := n.env.(interface{ Start(*clock.Line) }); ok {
		starter.Start(n.timeline)
	}
}

// Line returns the timeline that maps planned times to clock times. A caller can use it to prolong a phase of the run,
// which also prolongs the faults of that phase.
func (n *Nemesis) Line() *clock.Line { return n.timeline }

func (n *Nemesis) emit(e run.Event) {
	n.emitMu.Lock()
	defer n.emitMu.Unlock()
	n.onEvent(e)
}

// Play runs a timeline and returns when all its faults are healed, even if ctx ends early. A fault that cannot be
// injected is recorded as an event and does not stop the others.
func (n *Nemesis) Play(ctx context.Context, fs []plan.Fault) error {
	if _, err := n.Prepare(ctx, fs); err != nil {
		return err
	}
	return errors.Join(n.waitForFaults(n.startFaults(ctx, fs)), ctx.Err())
}

// startFaults runs each of the prepared faults fs in its own goroutine.
func (n *Nemesis) startFaults(ctx context.Context, fs []plan.Fault) (runs []*faultRun) {
	var contexts []context.Context
	baselines := baselineTimes(fs)
	for i, f := range fs {
		faultRun, ctx := n.registerFault(ctx, f)
		// A fault without a planned duration ends when its injection reports that it is done.
		faultRun.hasNoPlannedEnd = f.End <= f.Start
		faultRun.baselineAt = baselines[i]
		if f.When != nil && f.When.After != "" {
			// In a repeated group of faults, the prerequisite's id has the same repetition suffix as this fault's id.
			after := f.When.After + strings.TrimPrefix(f.ID, plan.EntryID(f.ID))
			if j := slices.IndexFunc(fs[:i], func(g plan.Fault) bool { return g.ID == after }); j >= 0 {
				faultRun.prerequisite = runs[j]
				if f.Start <= fs[j].Start {
					runs[j].dependentTriggers = append(runs[j].dependentTriggers, faultRun.progress)
				}
			}
		}
		runs = append(runs, faultRun)
		contexts = append(contexts, ctx)
	}
	for i, faultRun := range runs {
		go n.runFault(contexts[i], faultRun)
	}
	return runs
}

// waitForFaults waits until the faults' life cycles have ended, and returns the errors of their heals.
func (n *Nemesis) waitForFaults(runs []*faultRun) error {
	for _, l := range runs {
		<-l.done
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	var errs []error
	for _, l := range runs {
		if l.failure != nil && !errors.Is(l.failure, errNotApplied) {
			errs = append(errs, fmt.Errorf("%s %s: %w", l.ID, l.Kind, l.failure))
		}
	}
	return errors.Join(errs...)
}

// errNotApplied marks failures that leave no fault active.
var errNotApplied = errors.New("not applied")

// Cancellation causes of a fault that is healed before its planned end.
var (
	errRemoved = errors.New("removed")
	errClosed  = errors.New("all faults are healed")
)

// List returns the active and pending faults, oldest first.
func (n *Nemesis) List() []State {
	n.mu.Lock()
	defer n.mu.Unlock()
	var out []State
	for _, l := range n.faultRuns {
		if l.isOverForUser() {
			continue
		}
		out = append(out, l.state.clone())
	}
	return out
}

// HealNow heals all active faults early, at a user's request, and verifies each heal. Pending faults stay planned.
func (n *Nemesis) HealNow() {
	var active []State
	n.mu.Lock()
	for _, l := range n.faultRuns {
		if l.state.Nodes != nil && !l.healed {
			active = append(active, l.state)
			defer l.cancel(errRemoved) // deferred, so that the FaultRemoved event is emitted first
		}
	}
	n.mu.Unlock()
	for _, s := range active {
		n.emit(run.Event{T: n.now(), Type: run.FaultRemoved, Fault: s.ID, Kind: s.Kind, Nodes: s.Nodes})
	}
}

// Close heals every fault, waiting until ctx ends, and returns the errors of failed heals.
func (n *Nemesis) Close(ctx context.Context) error {
	n.stop()
	n.mu.Lock()
	runs := slices.Clone(n.faultRuns)
	n.mu.Unlock()
	for _, l := range runs {
		l.cancel(errClosed)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for _, l := range runs {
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
	err := errors.Join(n.healErrs...)
	n.healErrs = nil // report each error only once
	return err
}

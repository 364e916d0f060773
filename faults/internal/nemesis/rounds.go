package nemesis

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/seed"
	"brownout/internal/selector"
	"brownout/internal/stats"
)

// A periodic fault that follows a role runs in rounds. Each round selects its node again when it is due, and so hits
// the node that has the role at that time. Simply moving the fault along with the role would not keep the interval:
// killing a leader causes an election, the fault would kill the new leader at once, and the interval would be as short
// as an election.

// placementTime is the time that is allowed for selecting a fault's nodes and taking a baseline there.
const placementTime = 500 * time.Millisecond

// runsInRounds reports whether a periodic fault runs in rounds: it is injected separately in each period, on freshly
// selected nodes. That needs enough time between two rounds to select the nodes. A fault that repeats too often for
// that stays on the same nodes until the selected role moves; see [faultRun.periodTimes].
//
// A fault with a severity profile never runs in rounds, since the profile has its own schedule. Nor does one that
// waits for garbage collections, since a round may have none, or one whose nodes each draw their own times.
func runsInRounds(f plan.Fault) bool {
	hasSeveralSchedules := fault.HasRandomTiming(f.Params) && selector.Parse(f.On).MaySelectSeveral()
	if plan.WaitsForCollection(f.Provider) || hasSeveralSchedules {
		return false
	}

	kind, ok := plan.LookupKind(f.Kind)
	pauseLength := f.Params.Duration("length")
	if f.Params.String("dist") == "pareto" {
		pauseLength *= 2 // allow for the longer mean of the Pareto distribution
	}
	return ok && kind.SelectorForm == plan.OnNodes && f.Follow != "" && f.Profile == nil &&
		f.Params.Interval().Min()-pauseLength >= placementTime
}

// periodTimes returns when the current pause of a periodic fault ends (now, if none is in progress), and when its next
// period begins. A fault that follows its role to another node waits for the next period.
func (r *faultRun) periodTimes(now time.Duration) (ends, next time.Duration) {
	every := r.Params.Duration("every")
	if every <= 0 {
		return now, now
	}
	if interval := r.Params.Interval(); interval.Dev > 0 {
		// Only the injection knows its random intervals, so assume that a period has just begun.
		return now + r.Params.Duration("length"), now + interval.Min()
	}
	last := r.siteStart + max(now-r.siteStart, 0)/every*every
	return max(last+r.Params.Duration("length"), now), last + every
}

// paramsForOneRound returns the parameters for injecting a periodic fault once. It removes the repeat interval if the
// kind of fault also works without one. Other kinds keep the interval, and are healed before they repeat.
func paramsForOneRound(f plan.Fault, rng *rand.Rand) fault.Dose {
	d := f.Params.Clone()
	if kind, _ := plan.LookupKind(f.Kind); kind.Instant {
		delete(d, "every_ns")
		delete(d, "spread_ns")
	}
	if d.String("dist") == "pareto" {
		d["length_ns"] = int64(fault.RandomParetoDuration(rng, d.Duration("length")))
		delete(d, "dist")
	}
	return d
}

// A roundResult is the result of one injection of a fault that runs in rounds.
type roundResult struct {
	injectedAt   time.Duration // when the round was injected
	effectSeenAt time.Duration // when the meter first saw the effect; equal to injectedAt if that is unknown
	endedAt      time.Duration
	deviation    time.Duration // by how much the random interval after this round exceeds the mean interval
	nodes        []string
	result       *observation
	cutShort     bool // true if the fault ended before this round did
	unaffected   bool // true if, during the round, the node performed no operation that the fault affects
}

// An onsetMeter is a meter that knows when it first saw the effect of its fault.
type onsetMeter interface {
	// Shown returns when the meter first saw the effect, or false if it saw none.
	Shown() (time.Time, bool)
}

// runRounds runs a fault in rounds until its end.
func (n *Nemesis) runRounds(ctx context.Context, l *faultRun) {
	interval := l.Params.Interval()
	rng := seed.Stream(n.seed, "rounds/"+l.ID)
	end := n.plannedTime(l.End)
	if l.hasNoPlannedEnd {
		end = fixedTime(clock.Never)
	}
	var all []roundResult
	var last *placement
	defer func() { last.close() }()
	baselineTime := func(due dueTimeFunc) dueTimeFunc { return func() time.Duration { return due() - baselineLeadTime } }
	for due := n.plannedTime(l.Start); due() < end() && n.sleepUntil(ctx, baselineTime(due)); {
		deadline := end // later rounds wait until the fault's end for a node with the role
		if all == nil {
			deadline = n.selectDeadline(l)
		}
		l.injectionParams = paramsForOneRound(l.Fault, rng)
		a, err := n.selectAndBaseline(ctx, l, due, deadline)
		switch now := n.clock.Now(); {
		case err != nil:
			err = fmt.Errorf("%w: %w", errNotApplied, err)
		case fault.IsEnding(n.withPlannedEnd(ctx, l), interval.Mean):
			err = tooLateError(now-n.timeline.At(l.Start), l.End-l.Start)
		}
		if err == nil {
			last.close()
			last = a
			var r roundResult
			if r, err = n.runRound(ctx, l, a, all); err == nil {
				r.deviation = interval.Draw(rng) - interval.Mean
				due = fixedTime(r.injectedAt + interval.Mean + r.deviation)
				all = append(all, r)
				continue
			}
		} else {
			a.close()
		}
		if ctx.Err() == nil && (all == nil || (!errors.Is(err, errNotApplied) && n.clock.Now() < end())) {
			n.recordFailure(l, err)
		}
		break
	}
	if all == nil {
		return
	}
	if !l.hasNoPlannedEnd {
		n.sleepUntil(ctx, end)
	}
	start := n.timeline.At(l.Start)
	endedAt := min(n.clock.Now(), end())
	obs := summarizeRounds(all, interval, endedAt-start)
	if timingNote, wrong := checkTiming(end()-start, all[0].injectedAt-start, 0); timingNote != "" {
		obs.why += "; " + timingNote
		if wrong {
			obs.effect = run.EffectAbsent
		}
	}
	n.updateState(l, obs)
	n.emit(run.Event{
		T: int64(endedAt), Type: run.FaultMeasured, Fault: l.ID, Kind: l.Kind, Measured: obs.values,
		Bit: obs.effect, Text: obs.why,
	})
	// A GC pause cannot be cut short, so the last round may end after the fault's planned end.
	n.markHealed(l, int64(max(endedAt, all[len(all)-1].endedAt)), affectedNodes(all))
	n.verifyHeal(ctx, l, last)
}

// runRound injects, measures and heals one round. before holds the earlier rounds.
func (n *Nemesis) runRound(
	ctx context.Context, l *faultRun, a *placement, before []roundResult,
) (r roundResult, err error) {
	r = roundResult{injectedAt: n.clock.Now(), nodes: a.site.Names()}
	r.effectSeenAt = r.injectedAt
	n.setActive(l, a.site, true)
	defer n.setActive(l, a.site, false)
	inject := n.inject
	if before == nil {
		inject = n.injectFirstTime
	}
	inj, err := inject(ctx, l, a.site)
	switch {
	case err != nil && (before == nil || ctx.Err() != nil):
		return r, fmt.Errorf("%w: %w", errNotApplied, err)
	case err != nil:
		r.result = &observation{effect: run.EffectAbsent, why: err.Error()}
		return r, nil
	case before != nil && !slices.Equal(before[len(before)-1].nodes, r.nodes):
		n.emit(run.Event{
			T: int64(r.injectedAt), Type: run.FaultChanged, Fault: l.ID, Kind: l.Kind, Nodes: r.nodes,
			Text: "followed its role",
		})
	}
	roundCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	if !l.hasNoPlannedEnd {
		roundCtx, cancel = n.timeline.Until(roundCtx, n.plannedTime(l.End))
		defer cancel()
	}
	fin, isFinite := inj.(fault.FiniteInjection)
	if isFinite {
		go func() {
			select {
			case <-fin.Done():
				cancel()
			case <-roundCtx.Done():
			}
		}()
	} else { // the effect is instantaneous: measure briefly, and finish long before the next round
		roundCtx, cancel = context.WithTimeout(roundCtx, min(l.Params.Interval().Min()/2, firstMeasureTime))
		defer cancel()
	}
	r.result = n.measure(roundCtx, l, a, nil)
	<-roundCtx.Done()
	if isFinite {
		select {
		case <-fin.Done():
		default:
			r.cutShort = true
		}
	}
	if m, ok := a.meter.(onsetMeter); ok {
		if at, ok := m.Shown(); ok {
			r.effectSeenAt = n.clock.Now() - time.Since(at)
		}
	}
	if m, ok := a.meter.(interface{ Spared() bool }); ok {
		r.unaffected = m.Spared()
	}
	if err := n.heal(ctx, inj); err != nil {
		return r, fmt.Errorf("heal: %w", err)
	}
	r.endedAt = n.clock.Now()
	return r, nil
}

// affectedNodes returns the nodes that the rounds were injected on, without duplicates.
func affectedNodes(all []roundResult) (nodes []string) {
	for _, r := range all {
		for _, name := range r.nodes {
			if !slices.Contains(nodes, name) {
				nodes = append(nodes, name)
			}
		}
	}
	return nodes
}

// The relative and absolute tolerance for the time from one round to the next. A round can be late because an election
// is in progress when the round is due.
const (
	roundRelTolerance = 0.1
	roundAbsTolerance = 100 * time.Millisecond
)

// summarizeRounds combines the rounds of a fault that lasted for length into one observation. It checks that the rounds
// took effect and ran at the requested interval. A tenth of the rounds may fail, to allow for a busy host. A pause of
// random length that is longer than the interval postpones the next round.
func summarizeRounds(all []roundResult, interval quantity.Spread, length time.Duration) *observation {
	every := interval.Mean
	obs := &observation{effect: run.EffectVerified}
	var bad []string
	var intervals, lengths []time.Duration
	missed := 0
	unaffected := 0
	badIntervals := 0
	for i, r := range all {
		if i > 0 {
			before := all[i-1]
			gap := r.effectSeenAt - before.effectSeenAt
			planned := every + before.deviation
			longest := max(planned, before.endedAt-before.injectedAt+placementTime)
			length -= longest - every
			intervals = append(intervals, gap)
			if slack := fault.Tolerance(planned, roundRelTolerance, roundAbsTolerance); gap < planned-slack ||
				gap > longest+slack {
				badIntervals++
			}
		}
		if r.cutShort && len(all) > 1 {
			continue
		}
		if p50, ok := r.result.values["p50_ns"].(int64); ok {
			lengths = append(lengths, time.Duration(p50))
		}
		switch {
		case r.result.effect == run.EffectVerified:
		case r.unaffected:
			unaffected++
		default:
			missed++
		}
		if r.result.effect != run.EffectVerified && len(bad) < 3 {
			bad = append(bad, fmt.Sprintf("round %d on %s: %s", i+1, strings.Join(r.nodes, ","), r.result.why))
		}
	}
	length -= max(all[len(all)-1].deviation, 0)
	requested := max(1+int((length-1)/every), len(all))
	obs.values = map[string]any{"n": len(all), "asked": requested, "nodes": strings.Join(affectedNodes(all), ",")}
	obs.why = fmt.Sprintf("%d of %d rounds (requested every %s)", len(all), requested, fault.FormatInterval(interval))
	if intervals != nil {
		obs.values["every_ns"] = int64(stats.Quantile(intervals, 0.5))
		obs.values["every_min_ns"], obs.values["every_max_ns"] = int64(slices.Min(intervals)), int64(slices.Max(intervals))
		obs.why += fmt.Sprintf(", measured interval %s (%s to %s)",
			fault.FormatDuration(stats.Quantile(intervals, 0.5)),
			fault.FormatDuration(slices.Min(intervals)), fault.FormatDuration(slices.Max(intervals)))
	}
	if lengths != nil {
		obs.values["p50_ns"] = int64(stats.Quantile(lengths, 0.5))
	}
	obs.why += ", on " + strings.Join(affectedNodes(all), ", ")
	if unaffected > 0 {
		obs.values["spared"] = unaffected
		obs.why += fmt.Sprintf("; %d hit a node that did nothing that the fault affects", unaffected)
	}
	if missed > len(all)/10 || unaffected == len(all) {
		obs.effect = run.EffectAbsent
		obs.why += fmt.Sprintf("; %d not verified: %s", missed+unaffected, strings.Join(bad, "; "))
	}
	if badIntervals > len(intervals)/10 {
		obs.effect = run.EffectAbsent
		obs.why += fmt.Sprintf("; %d of %d intervals were off: no node had the role when a round was due, "+
			"or the previous round took too long", badIntervals, len(intervals))
	}
	if len(all) < requested-max(requested/10, 1) {
		obs.effect = run.EffectAbsent
		obs.why += "; the other rounds did not run"
	}
	if i := slices.IndexFunc(all,
		func(r roundResult) bool { return r.result.effect == run.EffectVerified }); obs.effect == run.EffectVerified && i >= 0 {
		obs.why += fmt.Sprintf("; round %d: %s", i+1, all[i].result.why)
	}
	return obs
}

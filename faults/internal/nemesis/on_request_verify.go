package nemesis

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// This file holds the rules in which a requested fault differs from a planned one. Its user waits for each step, may
// be the only source of load, and may remove faults at any time and in any order.

const (
	removalGracePeriod = 250 * time.Millisecond // how long the heal of a removed fault waits for the meter
	minRefutingWindow  = 100 * time.Millisecond // a removal may cut a measurement too short to undo a verification
	// maxHinderedRestart is how long Remove waits for a restarted node that other faults may keep from becoming ready.
	maxHinderedRestart = 3 * time.Second
)

func freezesNodes(f plan.Fault) bool {
	kind, _ := plan.LookupKind(f.Kind)
	_, hasLength := kind.Param("length")
	return hasLength && kind.Subsystem == plan.SubsystemProcess
}

// firstMeasurement returns how long after the injection the meter starts, and when it gives its first result.
func (r *faultRun) firstMeasurement(a *placement) (settle, length time.Duration) {
	if a.readsEnforcer() && r.onRequest {
		return 0, firstMeasureTime / 64
	}
	if a.readsEnforcer() {
		return 0, firstMeasureTime
	}
	if !r.onRequest || r.Profile != nil {
		return settleTime, firstMeasureTime
	}
	if plan.EffectsOf(r.Kind, nil).Any(plan.AltersPackets) || freezesNodes(r.Fault) {
		return time.Millisecond, firstMeasureTime / 16
	}
	if restartsNodes(r.Fault) {
		return settleTime, firstMeasureTime / 16
	}

	switch plan.SubsystemOf(r.Kind) {
	case plan.SubsystemCPU:
		return 0, firstMeasureTime
	case plan.SubsystemDisk, plan.SubsystemRequests, plan.SubsystemDNS, plan.SubsystemNetwork:
		return settleTime, firstMeasureTime / 4
	}
	return settleTime, firstMeasureTime
}

// canRefute reports whether a negative reading, of a measurement that began at start, undoes a verification.
func (r *faultRun) canRefute(ctx context.Context, reading fault.Reading, start time.Time) bool {
	if reading.LacksOnlyLoad {
		return false
	}
	if !fault.WasRemoved(ctx) {
		return true
	}
	cutsPeriodShort := r.Params.Has("every_ns") && r.Params.Has("length_ns")
	removedAt := fault.MeasurementEnd(ctx)
	mayHaveSeenHeal := time.Since(removedAt) >= removalGracePeriod
	return !cutsPeriodShort && !mayHaveSeenHeal && removedAt.Sub(start) >= minRefutingWindow
}

// timeToJudge returns how long a fault must be measured before a mismatch is certain. It allows for every duration
// among the fault's parameters, such as a period.
func (n *Nemesis) timeToJudge(l *faultRun) time.Duration {
	need := firstMeasureTime
	if timer, ok := n.env.(measureTimeEstimator); ok {
		need = max(need, timer.LooksFor(l.Kind, l.injectionParams))
	}
	for key := range l.Params {
		name, isDuration := strings.CutSuffix(key, "_ns")
		if isDuration && name != "add" { // LooksFor covers the added delay
			need += l.Params.Duration(name)
		}
	}
	return need
}

// hasFailedForGood reports whether a fault that was measured for the time elapsed is not worth a longer wait.
func (n *Nemesis) hasFailedForGood(l *faultRun, obs *observation, elapsed time.Duration) bool {
	mayStillBeUnderWay := l.Profile != nil || plan.EffectsOf(l.Kind, nil).Any(plan.EndsProcess)
	hasFailed := obs.effect == run.EffectAbsent || run.CauseOf(obs.values) == run.CauseOtherFault
	return hasFailed && !mayStillBeUnderWay && elapsed >= n.timeToJudge(l)
}

// excuseEarlyRemoval marks a fault as unmeasured if it was removed before its meter could judge it.
func (n *Nemesis) excuseEarlyRemoval(l *faultRun, a *placement, obs *observation) {
	cause := run.CauseOf(obs.values)
	isTooShort := cause == run.CauseTooShort || (cause == "" && obs.duration < n.timeToJudge(l))
	if a.meter == nil || a.readsEnforcer() || obs.effect == run.EffectVerified || !isTooShort {
		return
	}

	obs.effect = run.EffectUnmeasured
	obs.values = run.CauseTooShort.Mark(maps.Clone(obs.values))
	obs.remedy = `send "wait" before removing it`
	obs.why = fmt.Sprintf("removed after %s, too early to verify; %s; %s",
		fault.FormatDuration(obs.duration), obs.remedy, obs.why)
}

// hasStandingFaults reports whether any fault is injected and not yet being healed.
func (n *Nemesis) hasStandingFaults() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.ContainsFunc(n.faultRuns, func(l *faultRun) bool { return l.handle != nil })
}

func (n *Nemesis) markHealDeferred(l *faultRun) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l.isHealDeferred = true
}

// deferHealCheck waits until another fault begins or ends, after a check that other faults may have made fail.
func (n *Nemesis) deferHealCheck(ctx context.Context, l *faultRun) {
	n.mu.Lock()
	changed := n.activeChanged
	n.mu.Unlock()
	if !n.hasStandingFaults() {
		return
	}

	n.markHealDeferred(l)
	select {
	case <-changed:
	case <-ctx.Done():
	}
}

// healBesideOthers is like [Nemesis.heal]. But a restarted node may need the peers that other requested faults keep
// from it, so its time to become ready does not run out while those last.
func (n *Nemesis) healBesideOthers(ctx context.Context, l *faultRun, inj fault.Injection) error {
	if !l.onRequest || !restartsNodes(l.Fault) {
		return n.heal(ctx, inj)
	}

	release := time.AfterFunc(maxHinderedRestart, func() {
		if n.hasStandingFaults() {
			n.markHealDeferred(l)
		}
	})
	defer release.Stop()
	for {
		began, wasHindered := time.Now(), n.hasStandingFaults()
		err := n.heal(ctx, inj)
		timedOut := err != nil && time.Since(began) >= fault.HealTimeout(ctx)
		wasHindered = wasHindered || n.hasStandingFaults()
		if !timedOut || !wasHindered || n.ctx.Err() != nil {
			return err
		}
	}
}

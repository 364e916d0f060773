package nemesis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/seed"
)

// promptStatusTimeout is how long a fault that is due waits for the status of a node.
const promptStatusTimeout = 20 * time.Millisecond

// A placement holds the nodes or links that were selected for a fault, and the meter that has taken its baseline there.
type placement struct {
	site          fault.Site
	statuses      []cluster.Status // from which the site was selected
	roleHolders   []roleHolder
	meter         fault.Meter // nil if the fault cannot be measured
	noMeterReason string      // why meter is nil
	// baselineFaults are the other faults that were active during the baseline and that affect the meter's
	// measurements.
	baselineFaults []activeFault
}

func (p *placement) readsEnforcer() bool {
	_, ok := fault.Unwrap(p.meter).(fault.EnforcerMeter)
	return ok
}

func (p *placement) close() {
	if p != nil && p.meter != nil {
		p.meter.Close() // a meter only observes, so an error from Close does not matter
	}
}

// selectAndBaseline resolves the fault's selectors, takes the meter's baseline, and waits until the time due. It then
// resolves the selectors again, because a fault must hit the node that has the role at that time. If the selected nodes
// or links have changed, it starts over. Selectors that match no node are retried until the deadline.
func (n *Nemesis) selectAndBaseline(ctx context.Context, l *faultRun, due, deadline dueTimeFunc) (*placement, error) {
	a, err := n.resolvePlacement(ctx, l, deadline)
	if err != nil {
		return nil, err
	}

	for try := 1; ; try++ {
		selectedAt := n.clock.Now()
		if err := n.admitRequest(ctx, l, a.site); err != nil {
			return nil, err
		}
		n.takeBaseline(ctx, l, a, due)

		if !dependsOnRoles(l.Fault) || try == maxBaselineAttempts {
			n.sleepUntil(ctx, due)
			return a, ctx.Err()
		}
		if isOverdue := n.clock.Now() >= due(); isOverdue && n.clock.Now()-selectedAt < rolePollInterval/2 {
			return a, nil
		}

		current, err := n.reselect(ctx, l, a, due, deadline)
		if err != nil {
			a.close()
			return nil, err
		}
		if slices.Equal(current.site.Names(), a.site.Names()) {
			a.roleHolders = current.roleHolders
			return a, nil
		}
		a.close()
		a = current
	}
}

// takeBaseline gives a placement its meter, and takes that meter's baseline.
func (n *Nemesis) takeBaseline(ctx context.Context, l *faultRun, a *placement, due dueTimeFunc) {
	meter, err := n.newMeter(l, a.site)
	if err != nil {
		a.noMeterReason = "no probe: " + err.Error()
		return
	}
	a.meter = meter
	n.mu.Lock()
	l.readsEnforcer = a.readsEnforcer()
	a.baselineFaults = n.interferingFaultsLocked(l, a.site)
	n.mu.Unlock()

	ctx, cancel := context.WithTimeout(ctx, fault.BaselineTimeout)
	defer cancel()
	hasPlannedStart := !l.onRequest && l.When == nil && !l.injected.Load()
	if wouldBeLate := due()-n.clock.Now() < baselineLeadTime/2; wouldBeLate && hasPlannedStart && !fault.IsFastMode(ctx) {
		ctx = fault.WithFastMode(ctx, fault.FastModeSettings{})
	}

	if _, err = meter.Baseline(ctx); err != nil {
		a.close()
		a.meter, a.noMeterReason = nil, "no baseline: "+err.Error()
	}
}

func (n *Nemesis) newMeter(l *faultRun, site fault.Site) (fault.Meter, error) {
	provider, hasOwnMeter := l.provider.Provider.(fault.MeteredProvider)
	if hasOwnMeter {
		return provider.NewMeter(site, l.injectionParams)
	}
	return n.env.Meter(l.Kind, site, l.injectionParams)
}

// resolvePlacement reads the nodes' statuses and applies the fault's selectors. If the selectors match no node, an
// election may be in progress, so it retries until the deadline.
func (n *Nemesis) resolvePlacement(ctx context.Context, l *faultRun, deadline dueTimeFunc) (*placement, error) {
	for {
		st := n.freshStatusesFor(ctx, l)
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		a, err := n.place(l, st)
		if err == nil {
			return a, nil
		}
		if n.clock.Now() > deadline() {
			return nil, fmt.Errorf("select %s: %w", describeSelectors(l.Fault), err)
		}
		if !clock.Sleep(ctx, rolePollInterval/4) {
			return nil, ctx.Err()
		}
	}
}

// freshStatusesFor is like statusesFor, but does not select a role by a cached answer, which a deposed leader may have.
func (n *Nemesis) freshStatusesFor(ctx context.Context, l *faultRun) []cluster.Status {
	if dependsOnRoles(l.Fault) {
		ctx = cluster.WithFreshRoles(ctx)
	}
	return n.statusesFor(ctx, l)
}

// place applies a fault's selectors. Each call restarts the same random stream, so the same roles select the same nodes.
func (n *Nemesis) place(l *faultRun, st []cluster.Status) (*placement, error) {
	site, err := resolveSite(l.Fault, st, seed.Stream(n.seed, "fault/"+l.ID))
	if err != nil {
		return nil, err
	}
	return &placement{site: site, statuses: st, roleHolders: roleHoldersOf(l.Fault, site, st)}, nil
}

// reselect waits until a fault is due, and applies its selectors again. A node that other faults have made slow does
// not delay that, unless the others report a change.
func (n *Nemesis) reselect(
	ctx context.Context, l *faultRun, before *placement, due, deadline dueTimeFunc,
) (*placement, error) {
	recent := before.statuses
	if due()-n.clock.Now() > baselineLeadTime {
		n.sleepUntil(ctx, func() time.Duration { return due() - baselineLeadTime })
		recent = n.freshStatusesFor(ctx, l)
	}
	n.sleepUntil(ctx, due)

	brief, cancel := context.WithTimeout(ctx, promptStatusTimeout)
	defer cancel()
	prompt := n.statusesFor(brief, l)
	isKnown := true
	if fault.HasEnded(brief) {
		paused, _ := n.silencedNodes()
		prompt, isKnown = fillSlowStatuses(prompt, recent, paused)
	}

	if a, err := n.place(l, prompt); isKnown && err == nil && ctx.Err() == nil {
		return a, nil
	}
	return n.resolvePlacement(ctx, l, deadline)
}

// fillSlowStatuses gives each node that did not answer promptly its recent status. ok is false if the answers of the
// others show that the leader may have changed since.
func fillSlowStatuses(prompt, recent []cluster.Status, paused []string) (_ []cluster.Status, ok bool) {
	if len(prompt) != len(recent) {
		return nil, false
	}
	sameLeader := func(a, b cluster.ShardStatus) bool { return a.Leader == b.Leader && a.Role == b.Role }

	filled := slices.Clone(prompt)
	for i, now := range prompt {
		was := recent[i]
		isUnchanged := now.Role == was.Role && now.Leader == was.Leader && slices.EqualFunc(now.Shards, was.Shards, sameLeader)
		if now.Node != was.Node || (now.Err == nil && !isUnchanged) {
			return nil, false
		}

		isStopped := errors.Is(now.Err, cluster.ErrNotRunning) || slices.Contains(paused, now.Node)
		if now.Err != nil && !isStopped {
			filled[i] = was
		}
	}
	return filled, true
}

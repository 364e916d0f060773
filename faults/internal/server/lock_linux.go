package server

import (
	"context"
	"errors"
	"fmt"
	"time"

	"brownout/faults/internal/admin"
	"brownout/faults/internal/fault"
	"brownout/kvserver"
)

func (b *Bench) injectLockHold(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	return b.locks.Inject(ctx, site.Nodes, d, holdRequestOf)
}

func (b *Bench) injectLockConvoy(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	inj, err := b.locks.Inject(ctx, site.Nodes, d, convoyRequestOf)
	if err != nil {
		return nil, err
	}

	endConvoy := func(ctx context.Context) { _ = inj.Heal(ctx) } // the fault's heal tries again, and reports an error
	return convoyInjection{inj, fault.OnEnding(ctx, d.Duration("period"), endConvoy)}, nil
}

// A convoyInjection ends just before its fault does, so that the node begins no round at the fault's end.
type convoyInjection struct {
	fault.Injection
	stopAwaitingEnd func()
}

func (c convoyInjection) Heal(ctx context.Context) error {
	c.stopAwaitingEnd()
	return c.Injection.Heal(ctx)
}

func newLockHoldMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	r, err := holdRequestOf(d)
	if err != nil {
		return nil, err
	}

	e := holdEvaluator{r.Holds[0]}
	if b.Played {
		return &lockUsageMeter{
			bench: b, nodeNames: site.Nodes, evaluator: e,
			addedHold: e.meanAddedHold(), healCheckTime: lockHealCheckDuration,
		}, nil
	}
	intervals := probeIntervals{writes: 15 * time.Millisecond, reads: 15 * time.Millisecond}
	return &lockLatencyMeter{bench: b, nodeNames: site.Nodes, evaluator: e, intervals: intervals}, nil
}

func newLockConvoyMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	r, err := convoyRequestOf(d)
	if err != nil {
		return nil, err
	}

	e := convoyEvaluator{r.Convoys[0]}
	if b.Played {
		// With a long period, a short check could fall between two rounds.
		healCheckTime := max(min(e.cycleTime(), fault.RecurrenceTimeout), lockHealCheckDuration)
		return &lockUsageMeter{bench: b, nodeNames: site.Nodes, evaluator: e, healCheckTime: healCheckTime}, nil
	}
	intervals := probeIntervals{writes: e.probeInterval(), reads: 20 * time.Millisecond}
	return &lockLatencyMeter{bench: b, nodeNames: site.Nodes, evaluator: e, intervals: intervals}, nil
}

// holdRequestOf converts the parameters of lock.hold to a request for the target.
func holdRequestOf(d fault.Dose) (kvserver.LockRequest, error) {
	h := kvserver.LockHold{AddNS: int64(d.Duration("add")), Which: d.String("which"), Share: 100, Busy: d.Bool("busy")}
	if h.Which == "" {
		h.Which = "apply"
	}
	if d.Has("share") {
		h.Share = d.Float("share")
	}
	if h.AddNS <= 0 || h.Share <= 0 || h.Share > 100 {
		return kvserver.LockRequest{}, errors.New("lock.hold: add must be above 0s, " +
			"and share above 0% and at most 100%")
	}
	return kvserver.LockRequest{Holds: []kvserver.LockHold{h}}, nil
}

// convoyRequestOf converts the parameters of lock.convoy to a request for the target.
func convoyRequestOf(d fault.Dose) (kvserver.LockRequest, error) {
	c := kvserver.LockConvoy{
		HoldNS: int64(d.Duration("hold")), PeriodNS: int64(d.Duration("period")),
		Contenders: int64(d.Float("contenders")), Busy: d.Bool("busy"),
	}
	if c.HoldNS <= 0 || c.PeriodNS <= 0 || c.Contenders < 0 || 10*c.HoldNS*(1+c.Contenders) > 9*c.PeriodNS {
		return kvserver.LockRequest{}, fmt.Errorf("lock.convoy: %d tasks that hold the lock for %v each, every %v: "+
			"the total must be above 0s and at most 90%% of the period",
			1+c.Contenders, d.Duration("hold"), d.Duration("period"))
	}
	return kvserver.LockRequest{Convoys: []kvserver.LockConvoy{c}}, nil
}

// setLocks sends a node the combined requests of all its active lock.hold and lock.convoy faults.
func (b *Bench) setLocks(ctx context.Context, node string, requests []kvserver.LockRequest) error {
	var all kvserver.LockRequest
	for _, r := range requests {
		all.Holds = append(all.Holds, r.Holds...)
		all.Convoys = append(all.Convoys, r.Convoys...)
	}
	if err := admin.PostWithRetry(ctx, b.Bench, node, "/fault/lock", all); err != nil {
		return fmt.Errorf("request a lock fault on %s: %w", node, err)
	}
	return nil
}

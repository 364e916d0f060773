package server

import (
	"context"
	"errors"
	"fmt"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/admin"
	"brownout/faults/internal/clock"
	"brownout/faults/internal/fault"
	"brownout/kvserver"
)

func skewOf(d fault.Dose) (kvserver.ClockRequest, error) {
	rate := d.Float("rate") / 100
	if d.String("direction") == "back" {
		rate = -rate
	}
	r := kvserver.ClockRequest{OffsetNS: int64(clock.Signed(d)), Rate: rate}
	switch {
	case (r.OffsetNS == 0) == (r.Rate == 0):
		return r, errors.New("clock.skew: set either add or rate")
	case r.Rate <= -1:
		return r, fmt.Errorf("a drift of -%v%% would stop or reverse the clock: use less than 100%%", d.Float("rate"))
	}
	return r, nil
}

func (b *Bench) injectSkew(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	return b.skews.Inject(ctx, site.Nodes, d, skewOf)
}

// A drift is what a node's clock has gained while it ran at a wrong rate. A clock
// goes on when a program ends: the next one is told.
type drift struct {
	life   int // of the program that was told last
	told   time.Duration
	gained time.Duration // until since
	rate   float64
	since  time.Time
}

// setSkew tells a node's program how wrong its clock is in all.
func (b *Bench) setSkew(ctx context.Context, n *cluster.Node, asked []kvserver.ClockRequest) error {
	var sum kvserver.ClockRequest
	for _, r := range asked {
		sum.OffsetNS += r.OffsetNS
		sum.Rate += r.Rate
	}
	now, d := time.Now(), drift{}
	if was, ok := b.drifts[n.Name()]; ok && sum.Rate != 0 {
		d = was
		d.gained += time.Duration(d.rate * float64(now.Sub(d.since)))
	}
	if life := n.Lives(); d.life != life {
		d.life, d.told = life, d.gained
	}
	d.rate, d.since = sum.Rate, now
	sum.OffsetNS += int64(d.told) // what it has gained since, it knows itself
	if err := admin.Tell(ctx, b.Bench, n.Name(), "/fault/clock", sum); err != nil {
		return err
	}
	b.drifts[n.Name()] = d
	return nil
}

package sweep

import (
	"math"

	"brownout/internal/analysis/opstats"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// offeredRates returns a load's average operations per second, by operation kind and for "all". It returns nil if the
// rate depends on the store or changes over time.
func offeredRates(l plan.Load) map[string]float64 {
	if l.Closed || l.Rate == 0 || l.Retries > 0 || len(l.Thin) > 0 || l.Entries != nil {
		return nil
	}
	out := map[string]float64{"all": l.Rate}
	for _, s := range l.Mix {
		out[s.Kind] = s.P * l.Rate
	}
	return out
}

// arrivalCorrection returns the [opstats.ArrivalFactor] of a phase, for a trial that did not store it.
func arrivalCorrection(p run.Phase, kind string, rate float64) float64 {
	o := p.Ops[kind]
	seconds := float64(p.End-p.Start) / 1e9
	return opstats.ArrivalFactor(rate*seconds, o.All(), int64(math.Round(o.Rate*seconds))+o.Aborts)
}

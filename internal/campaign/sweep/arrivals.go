package sweep

import (
	"math"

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

// maxArrivalStdDevs is the largest difference between actual and planned arrivals, in standard deviations, that counts
// as random variation.
const maxArrivalStdDevs = 4

// arrivalCorrection returns the factor that removes the random variation of Poisson arrivals from a phase's throughput.
// If 100 operations are planned, the arrivals vary by about 10 %, which would hide a 10 % loss of throughput.
// Throughput follows the arrivals only while the store keeps up, so the correction fades as the store falls behind.
func arrivalCorrection(p run.Phase, kind string, rate float64) float64 {
	o := p.Ops[kind]
	seconds := float64(p.End-p.Start) / 1e9
	planned := rate * seconds
	due := float64(o.All())
	if due == 0 || math.Abs(due-planned) > maxArrivalStdDevs*math.Sqrt(planned) {
		return 1
	}
	served := min(max((o.Rate*seconds+float64(o.Aborts))/due, 0.5), 1)
	return math.Pow(planned/due, square(2*served-1))
}

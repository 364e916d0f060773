package workload

import (
	"math"
	"math/rand/v2"
	"slices"

	"brownout/internal/plan"
)

// meanGap is the mean time between two arrivals of a steady load, in the unit of an [arrivalProcess]. That unit is
// enough for 9e9 operations.
const meanGap = 1e9

// An arrivalProcess returns the time of the next arrival of a steady load.
type arrivalProcess func() int64

func newArrivalProcess(l plan.Load, random *rand.Rand) arrivalProcess {
	if l.Stratified {
		return stratifiedArrivals(random)
	}
	return poissonArrivals(random)
}

// poissonArrivals has exponentially distributed gaps, like independent outside requests.
func poissonArrivals(random *rand.Rand) arrivalProcess {
	var latest int64
	return func() int64 {
		latest += int64(math.Round(float64(-meanGap * portableLog(randUnit(random)))))
		return latest
	}
}

// stratifiedArrivals divides the time into strata, and puts the same number of arrivals at random times in each.
// Requests still bunch, but the seed hardly changes how many of them meet a stall.
func stratifiedArrivals(random *rand.Rand) arrivalProcess {
	const stratumLength = plan.ArrivalsPerStratum * meanGap

	var times [plan.ArrivalsPerStratum]int64
	var count int64
	return func() int64 {
		index := count % plan.ArrivalsPerStratum
		if index == 0 {
			for i := range times {
				times[i] = count*meanGap + int64(random.Uint64()%stratumLength)
			}
			slices.Sort(times[:])
		}

		count++
		return times[index]
	}
}

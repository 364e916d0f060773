package opstats

import "math"

// maxArrivalStdDevs is the largest difference between actual and planned arrivals, in standard deviations, that counts
// as random variation.
const maxArrivalStdDevs = 4

// ArrivalFactor returns the factor that removes the chance of an open loop's arrivals from a throughput. If 100
// operations are planned, the arrivals vary by about 10 %, which would hide a 10 % loss of throughput.
//
// Throughput follows the arrivals only while the store keeps up. So the correction fades as the store serves fewer of
// them, and is gone at one half.
func ArrivalFactor(planned float64, arrived, served int64) float64 {
	due := float64(arrived)
	if isPlanned := math.Abs(due-planned) <= maxArrivalStdDevs*math.Sqrt(planned); !isPlanned || arrived == 0 {
		return 1
	}

	keepingUp := min(max(2*float64(served)/due-1, 0), 1)
	return math.Pow(planned/due, keepingUp*keepingUp)
}

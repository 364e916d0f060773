package runtest

import "brownout/internal/run"

// MeasuredAtLeastRequested reports whether a probe measured at least the requested delay, pause or downtime. A fault
// mechanism guarantees only this lower bound. A busy host lengthens the effect, and the probe then correctly refuses to
// verify the fault. A test that takes a single measurement should accept such an overshoot; `brownout calibrate` checks
// the tolerance.
func MeasuredAtLeastRequested(requested, measured map[string]any) bool {
	requestedNS := max(toNanoseconds(requested["add_ns"]), toNanoseconds(requested["length_ns"]))
	return measured[run.OnlyRestartLateKey] == true ||
		(requestedNS > 0 && toNanoseconds(measured["p50_ns"]) >= requestedNS)
}

func toNanoseconds(value any) int64 {
	if fromJSON, ok := value.(float64); ok {
		return int64(fromJSON)
	}
	ns, _ := value.(int64)
	return ns
}

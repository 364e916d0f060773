package runtest

import "brownout/internal/run"

// Overshot reports whether a probe measured at least the requested delay, pause or downtime. A fault mechanism
// guarantees only that lower bound: a busy host adds to it, and the probe then correctly does not verify the fault. A
// test that takes a single reading accepts such an overshoot; `brownout calibrate` checks the tolerance.
func Overshot(requested, measured map[string]any) bool {
	requestedNS := max(nanoseconds(requested["add_ns"]), nanoseconds(requested["length_ns"]))
	return measured[run.OnlyLate] == true || (requestedNS > 0 && nanoseconds(measured["p50_ns"]) >= requestedNS)
}

func nanoseconds(value any) int64 {
	if fromJSON, ok := value.(float64); ok {
		return int64(fromJSON)
	}
	ns, _ := value.(int64)
	return ns
}

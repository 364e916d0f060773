package runtest

import (
	"brownout/internal/plan"
	"brownout/internal/run"
)

// Overshot reports whether a probe measured at least the requested delay, pause or downtime. A mechanism guarantees
// only that lower bound: a busy host adds to it, and the probe then rightly does not verify the fault. A test that has
// one reading accepts this; `brownout calibrate` checks the tolerance.
func Overshot(requested, measured plan.Params) bool {
	least := max(requested.Duration("add"), requested.Duration("length"))
	return measured[run.OnlyLate] == true || least > 0 && measured.Duration("p50") >= least
}

//go:build !linux

package scenarios

import "brownout/internal/plan"

// Locate returns err: no plan runs on this system, so none is refused at a position.
func Locate(err error, _ *plan.Plan, _ []byte) error { return err }

//go:build !linux

package scenarios

import "brownout/internal/plan"

// Locate returns err unchanged. Plans run only on Linux, so on this system no error has a position to add.
func Locate(err error, _ *plan.Plan, _ []byte) error { return err }

//go:build !linux

package privileges

// Check reports that a cluster needs Linux.
func Check() *Lack { return &Lack{Why: "not running on Linux"} }

// Package unsupported defines the error for a kernel feature that this host lacks. The error names the feature, the
// cause and a remedy.
//
// The package imports no other brownout package, so that mechanisms and faults need not import each other.
package unsupported

import (
	"errors"
	"fmt"
)

// An Error reports that the host lacks a feature. It matches [errors.ErrUnsupported].
type Error struct {
	What string // the mechanism, as in "TAP device"
	Why  string // the cause, as in "/dev/net/tun does not exist"
	Cure string // the remedy, as in "modprobe tun"
}

func (e *Error) Error() string { return fmt.Sprintf("%s: %s (%s)", e.What, e.Why, e.Cure) }

// Is makes every Error match [errors.ErrUnsupported].
func (e *Error) Is(target error) bool { return target == errors.ErrUnsupported }

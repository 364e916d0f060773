// Package unsupported defines the error for a kernel feature that this host lacks: what, why, and the remedy.
//
// It is a leaf so that mechanisms and faults need not import each other.
package unsupported

import (
	"errors"
	"fmt"
)

// An Error matches [errors.ErrUnsupported].
type Error struct {
	What string // the mechanism, as in "TAP device"
	Why  string // the cause, as in "/dev/net/tun does not exist"
	Cure string // the remedy
}

func (e *Error) Error() string { return fmt.Sprintf("%s: %s (%s)", e.What, e.Why, e.Cure) }

// Is makes every Error match [errors.ErrUnsupported].
func (e *Error) Is(target error) bool { return target == errors.ErrUnsupported }

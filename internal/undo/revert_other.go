//go:build !linux

package undo

import (
	"context"
	"errors"
)

// Revert returns [errors.ErrUnsupported] on this platform.
func Revert(Record) error { return errors.ErrUnsupported }

// FindLeftovers returns [errors.ErrUnsupported] on this platform.
func FindLeftovers(context.Context, bool) ([]Record, error) { return nil, errors.ErrUnsupported }

// RemoveLeftovers returns [errors.ErrUnsupported] on this platform.
func RemoveLeftovers(context.Context, bool) ([]Record, error) { return nil, errors.ErrUnsupported }

//go:build !linux

package undo

import (
	"context"
	"errors"
)

// Revert returns [errors.ErrUnsupported] on this platform.
func Revert(Record) error { return errors.ErrUnsupported }

// Find returns [errors.ErrUnsupported] on this platform.
func Find(context.Context, bool) ([]Record, error) { return nil, errors.ErrUnsupported }

// Sweep returns [errors.ErrUnsupported] on this platform.
func Sweep(context.Context, bool) ([]Record, error) { return nil, errors.ErrUnsupported }

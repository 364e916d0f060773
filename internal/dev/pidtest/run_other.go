//go:build !linux

package pidtest

import (
	"context"
	"errors"
)

// Run needs Linux.
func Run(context.Context, Options) (Score, error) { return Score{}, errors.ErrUnsupported }

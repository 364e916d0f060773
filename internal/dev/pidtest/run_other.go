//go:build !linux

package pidtest

import (
	"context"
	"errors"
)

// Run returns [errors.ErrUnsupported], because it needs Linux.
func Run(context.Context, Options) (Score, error) { return Score{}, errors.ErrUnsupported }

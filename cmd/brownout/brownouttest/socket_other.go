//go:build !linux

package brownouttest

import "errors"

func replaceSocket(uintptr, []byte) error { return errors.ErrUnsupported }

// Package nospace recognizes the error of a full disk, also after a helper process has sent it as text.
package nospace

import (
	"strings"
	"syscall"
)

// Is reports whether an error is a full disk or an exhausted quota.
func Is(err error) bool {
	return err != nil && (strings.Contains(err.Error(), syscall.ENOSPC.Error()) ||
		strings.Contains(err.Error(), syscall.EDQUOT.Error()))
}

// At reports whether an error is a full disk at a path that begins with prefix.
func At(err error, prefix string) bool { return Is(err) && strings.Contains(err.Error(), prefix) }

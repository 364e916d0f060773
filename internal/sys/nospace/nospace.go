// Package nospace recognizes errors that are caused by a full disk. It matches the error text, so it also works for
// errors that a helper process has sent as a string.
package nospace

import (
	"strings"
	"syscall"
)

// Is reports whether err was caused by a full disk (ENOSPC) or an exhausted disk quota (EDQUOT).
func Is(err error) bool {
	return err != nil && (strings.Contains(err.Error(), syscall.ENOSPC.Error()) ||
		strings.Contains(err.Error(), syscall.EDQUOT.Error()))
}

// IsUnderPath reports whether err was caused by a full disk or an exhausted quota, and mentions a path that begins with
// prefix.
func IsUnderPath(err error, prefix string) bool {
	return Is(err) && strings.Contains(err.Error(), prefix)
}

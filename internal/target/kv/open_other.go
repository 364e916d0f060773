//go:build !linux

package kv

import "brownout/internal/target/kind"

// Open is nil on this system, because nodes run only on Linux.
var Open kind.Constructor

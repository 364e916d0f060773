//go:build !linux

package program

import "brownout/internal/target/kind"

// Open is nil: nodes run on Linux only.
var Open kind.Constructor

//go:build !linux

package compose

import "brownout/internal/target/kind"

// Open is nil: nodes need Linux.
var Open kind.Constructor

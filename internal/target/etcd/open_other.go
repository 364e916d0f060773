//go:build !linux

package etcd

import "brownout/internal/target/kind"

// Open is nil: nodes run on Linux only.
var Open kind.Constructor

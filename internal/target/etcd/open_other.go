//go:build !linux

package etcd

import "brownout/internal/target/kind"

// Open is nil on this platform, because nodes run only on Linux.
var Open kind.Constructor

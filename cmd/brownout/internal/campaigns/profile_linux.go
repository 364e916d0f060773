package campaigns

import (
	"context"

	"brownout/faults"
)

// canDelayFsyncOnPlainDisk reports whether this host can delay a node's fsyncs without slowfs.
func canDelayFsyncOnPlainDisk(ctx context.Context) bool {
	// An interrupt must not be mistaken for a missing feature.
	return faults.Supported(context.WithoutCancel(ctx), "disk.delay", "seccomp")
}

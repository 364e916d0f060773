package disk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/tenant"
	"brownout/internal/faultfs"
	"brownout/internal/sys/seccomp"
)

// These constants limit the work of [MeasureOverhead], which measures the overhead of disk fault injection while no
// fault is active.
const (
	maxOverheadRounds    = 60
	overheadTimeout      = 400 * time.Millisecond
	overheadBlockBytes   = 4096
	overheadSyscallCount = 200
)

// MeasureOverhead measures and describes the overhead of disk fault injection. With slowfs, it compares an append with
// fdatasync on slowfs with one on the backing file system. With seccomp, it measures the cost of an intercepted system
// call. It returns "" for plain disks.
func MeasureOverhead(ctx context.Context, c *cluster.Cluster) (string, error) {
	n := c.Nodes()[0]
	if len(n.Trapped()) > 0 {
		cost, err := seccomp.MeasureOverhead(overheadSyscallCount)
		return fmt.Sprintf("seccomp adds %s per intercepted call (p50, n=%d)", fault.FormatDuration(cost),
			overheadSyscallCount), err
	}
	if _, err := n.DiskStats(ctx); errors.Is(err, errors.ErrUnsupported) {
		return "", nil
	} else if err != nil {
		return "", err
	}
	var files [2]*os.File
	for i, p := range []*diskProber{newProberAt(n, n.Dir(), faultfs.Fsync), newProberAt(n, n.Data(), faultfs.Fsync)} {
		p.selectVolumeParts(0)
		f, err := os.OpenFile(p.path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
		if err != nil {
			return "", fmt.Errorf("measure the overhead of slowfs: %w", err)
		}
		defer func() { f.Close(); os.Remove(p.path) }()
		files[i] = f
	}
	var took [2][]time.Duration
	block := tenant.RandomBytes(overheadBlockBytes)
	for i, begin := 0, time.Now(); i < maxOverheadRounds && (i < 3 || time.Since(begin) < overheadTimeout) &&
		ctx.Err() == nil; i++ {
		for j, f := range files {
			from := time.Now()
			_, err := f.WriteAt(block, int64(i)*overheadBlockBytes)
			if err = cmp.Or(err, unix.Fdatasync(int(f.Fd()))); err != nil {
				return "", fmt.Errorf("measure the overhead of slowfs: %w", err)
			}
			took[j] = append(took[j], time.Since(from))
		}
	}
	for _, t := range took {
		slices.Sort(t)
	}
	if len(took[0]) == 0 {
		return "", ctx.Err()
	}
	native := took[0][len(took[0])/2]
	slowfs := took[1][len(took[1])/2]
	return fmt.Sprintf("4 KiB append with fdatasync: %s on slowfs, %s native (p50, n=%d): %.2fx",
		fault.FormatDuration(slowfs),
		fault.FormatDuration(native), len(took[0]), float64(slowfs)/float64(native)), ctx.Err()
}

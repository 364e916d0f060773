package disk

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/tenant"
	"brownout/internal/clock"
	"brownout/internal/faultfs"
	"brownout/internal/stats"
	"brownout/internal/sys/seccomp"
)

// These constants limit the work of [MeasureOverhead].
const (
	overheadThreads      = 8
	maxOverheadRounds    = 30
	overheadRoundsTime   = 100 * time.Millisecond // no thread begins another round after this time
	overheadTimeout      = 5 * time.Second
	overheadBlockBytes   = 4096
	overheadSyscallCount = 200
)

// MeasureOverhead measures and describes the overhead of disk fault injection while no fault is active. With slowfs, it
// compares writes with fdatasync on slowfs with those on the backing file system. With seccomp, it measures the cost of
// an intercepted system call. It returns "" for plain disks.
func MeasureOverhead(ctx context.Context, c *cluster.Cluster) (string, error) {
	n := c.Nodes()[0]
	if len(n.Trapped()) > 0 {
		cost, err := seccomp.MeasureOverhead(overheadSyscallCount)
		return fmt.Sprintf("seccomp adds %s per intercepted call (p50, n=%d)", fault.FormatDuration(cost),
			overheadSyscallCount), err
	}
	if !n.Slowable() {
		return "", nil
	}

	p := newProberAt(n, n.Dir(), faultfs.Fsync)
	p.selectVolumeParts(0)
	native, err := measureSyncCost(p.path)
	if err != nil {
		return "", fmt.Errorf("measure the host's disk: %w", err)
	}
	slowfs, err := measureSyncCostInSandbox(ctx, n, filepath.Base(p.path))
	if err != nil {
		return "", fmt.Errorf("measure the overhead of slowfs: %w", err)
	}
	return fmt.Sprintf("4 KiB append with fdatasync: %s on slowfs, %s native (p50): %.2fx; %d threads: %.2fx",
		fault.FormatDuration(slowfs.alone), fault.FormatDuration(native.alone),
		float64(slowfs.alone)/float64(native.alone),
		overheadThreads, float64(slowfs.concurrent)/float64(native.concurrent)), nil
}

// A syncCost is the median latency of an append with fdatasync, by one thread and by overheadThreads on one file.
type syncCost struct{ alone, concurrent time.Duration }

// measureSyncCostInSandbox runs measureSyncCost in a helper process, whose fsyncs take the same path as the node's.
func measureSyncCostInSandbox(ctx context.Context, n *cluster.Node, name string) (cost syncCost, err error) {
	ctx, cancel := context.WithTimeout(ctx, overheadTimeout)
	defer cancel()
	helper := &remoteProbe{node: n, name: name}
	helper.pid, err = n.StartBeside(ctx, cluster.Command{Argv: []string{
		"/bin/brownout", "_fileprobe", "-cost", "-file", "/data/" + name, "-out", "/run/" + name,
	}})
	if err != nil {
		return cost, err
	}
	defer helper.stop()

	for clock.Sleep(ctx, fastProbeInterval) {
		if report, _ := os.ReadFile(helper.logPath()); len(report) > 0 {
			if _, err := fmt.Sscan(string(report), &cost.alone, &cost.concurrent); err != nil {
				return cost, fmt.Errorf("the probe reported %.200q", report)
			}
			return cost, nil
		}
	}
	return cost, fmt.Errorf("no result within %s: %w", overheadTimeout, ctx.Err())
}

// reportSyncCost is the helper's side of measureSyncCostInSandbox.
func reportSyncCost(path string, report *os.File) (exitCode int) {
	cost, err := measureSyncCost(path)
	if err != nil {
		fmt.Fprint(report, err)
		return 1
	}
	fmt.Fprint(report, int64(cost.alone), int64(cost.concurrent))
	return 0
}

func measureSyncCost(path string) (cost syncCost, err error) {
	fd, err := unix.Open(path, unix.O_CREAT|unix.O_EXCL|unix.O_WRONLY|unix.O_APPEND|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return cost, fmt.Errorf("create %s: %w", path, err)
	}
	defer os.Remove(path)
	defer unix.Close(fd)

	// A thread in a system call keeps its P for a while, so without more of them the threads would take turns.
	runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + overheadThreads)
	defer func() { runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) - overheadThreads) }()

	if cost.alone, err = medianSyncLatency(fd, 1); err == nil {
		cost.concurrent, err = medianSyncLatency(fd, overheadThreads)
	}
	return cost, err
}

func medianSyncLatency(fd, threads int) (time.Duration, error) {
	block := tenant.RandomBytes(overheadBlockBytes)
	latencies := make([][]time.Duration, threads)
	var writers errgroup.Group
	for i := range threads {
		writers.Go(func() error {
			for began := time.Now(); len(latencies[i]) < maxOverheadRounds && time.Since(began) < overheadRoundsTime; {
				from := time.Now()
				_, err := unix.Write(fd, block)
				if err = cmp.Or(err, unix.Fdatasync(fd)); err != nil {
					return err
				}
				latencies[i] = append(latencies[i], time.Since(from))
			}
			return nil
		})
	}
	err := writers.Wait()
	return stats.Quantile(slices.Concat(latencies...), 0.5), err
}

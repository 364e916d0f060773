package disk

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/faultfs"
	"brownout/internal/sys/cgroup"
)

// An ioSample is a cgroup's cumulative I/O on a device at one time, from the kernel's counters.
type ioSample struct {
	at time.Time
	n  int64 // the count of operations or bytes, or [idlePhaseMarker]
}

// idlePhaseMarker is stored instead of an I/O count when the probe resumes its I/O after an idle phase. While the probe
// was idle, the cgroup may have requested less than the limit.
const idlePhaseMarker = -1

// An ioCounter identifies one of a cgroup's I/O counters: its file, the device, the direction and the unit.
type ioCounter struct {
	file            string
	dev             uint64
	op              faultfs.Op
	countsBytes     bool
	countsSubmitted bool // whether the counter counts submitted I/O instead of completed I/O
}

func (c ioCounter) read() (int64, error) {
	b, err := os.ReadFile(c.file)
	if err != nil {
		return 0, err
	}
	word := "Read"
	key := "rios"
	switch {
	case c.op == faultfs.Write && c.countsBytes:
		word = "Write"
		key = "wbytes"
	case c.op == faultfs.Write:
		word = "Write"
		key = "wios"
	case c.countsBytes:
		key = "rbytes"
	}
	return cgroup.ParseIOCounter(string(b), c.dev, word, key)
}

// readCompleted returns the cgroup's completed I/O just after a probe operation of size opSize has finished.
// countAtSubmit is the value of the counter when that operation was submitted.
func (c ioCounter) readCompleted(countAtSubmit, opSize int64) (int64, error) {
	if c.countsSubmitted {
		return countAtSubmit + opSize, nil
	}
	return c.read()
}

// runThrottleProbe reads or writes several files concurrently with direct I/O, alternating between busy and idle
// phases. It reports the result of each operation. It also reports the cgroup's completed I/O whenever the kernel
// releases a batch of throttled operations.
//
// Some kernel counters count submitted I/O, which includes I/O of the node that is still queued. The probe then reads
// the counter when it submits an operation, and reports that value plus the operation once the operation completes.
// This is exact, because blk-throttle has one FIFO queue for each cgroup and direction.
func runThrottleProbe(
	op faultfs.Op, file string, counter ioCounter, size int, busy, idle time.Duration, emit func(fileEvent),
) int {
	start := time.Now()
	var last atomic.Int64 // when the latest operation ended
	opSize := int64(1)
	if counter.countsBytes {
		opSize = int64(size)
	}
	reportBatch := func(now, before int64) {
		if now-last.Swap(now) < int64(minGapBetweenBatches) {
			return
		}
		if n, err := counter.readCompleted(before, opSize); err == nil { // on failure, the meter does without this sample
			emit(fileEvent{eventIOCounter, now, n})
		}
	}
	var wg sync.WaitGroup
	errs := make([]error, throttleQueueDepth)
	for i := range throttleQueueDepth {
		p := &diskProber{
			node: "this", path: file, op: op, opBytes: size, burstOps: 1, skipSetup: true,
			useDirectIO: true,
		}
		if i > 0 {
			p.path += "-" + strconv.Itoa(i)
		}
		var before int64
		p.beforeOp = func() {
			if at := time.Since(start) % (busy + idle); at > busy {
				fault.Sleep(context.Background(), busy+idle-at)
				emit(fileEvent{eventIOCounter, fault.Monotonic(), idlePhaseMarker})
			}
			if counter.countsSubmitted {
				before, _ = counter.read() // ignore the error, since the counter was readable when the helper started
			}
		}
		p.classify = func(_ []byte, err error) any {
			errno, _ := errors.AsType[syscall.Errno](err)
			now := fault.Monotonic()
			reportBatch(now, before)
			emit(fileEvent{eventOpFinished, now, int64(errno)})
			return nil
		}
		wg.Go(func() { errs[i] = p.run(context.Background()) })
	}
	wg.Wait()
	fmt.Fprintln(os.Stderr, "_fileprobe:", errors.Join(errs...)) // the probers return only on an error
	return 1
}

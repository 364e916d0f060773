package disk

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"syscall"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/faultfs"
)

// A busyPhase bounds a period in which the probe of a cgroup I/O limit works as fast as it can. Without a limit,
// maxOps ends the phase early, so that the probe does not saturate the device.
type busyPhase struct {
	maxDuration time.Duration
	maxOps      int64
}

// runThrottleProbe reads or writes several files concurrently with direct I/O, and reports the result of each
// operation. Each line on stdin starts one busy phase.
func runThrottleProbe(op faultfs.Op, file string, size int, phase busyPhase, emit func(fileEvent)) int {
	permits := make(chan struct{})
	go phase.grantOnRequest(permits)

	failed := make(chan error)
	for i := range throttleQueueDepth {
		p := &diskProber{
			node: "this", path: file + "-" + strconv.Itoa(i), op: op, opBytes: size, burstOps: 1, skipSetup: true,
			useDirectIO: true,
		}
		p.beforeOp = func() { <-permits }
		p.classify = func(_ []byte, err error) any {
			errno, _ := errors.AsType[syscall.Errno](err)
			emit(fileEvent{eventOpFinished, fault.Monotonic(), int64(errno)})
			return nil
		}
		go func() { failed <- p.run(context.Background()) }()
	}

	fmt.Fprintln(os.Stderr, "_fileprobe:", <-failed) // a prober returns only on an error
	return 1
}

// grantOnRequest sends a permit for each operation of a busy phase, whenever a line arrives on stdin.
func (b busyPhase) grantOnRequest(permits chan<- struct{}) {
	for requests := bufio.NewScanner(os.Stdin); requests.Scan(); {
		permits <- struct{}{} // the time starts once a prober has created its file
		began := time.Now()
		for n := int64(1); n < b.maxOps && time.Since(began) < b.maxDuration; n++ {
			permits <- struct{}{}
		}
	}
}

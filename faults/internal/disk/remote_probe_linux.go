package disk

import (
	"context"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/tenant"
	"brownout/internal/faultfs"
)

// A fileEvent is one record in the log of a probe's helper process. It records the start of an operation, the result of
// an operation, or the cgroup's I/O counter for the device. What is the type of the event, and At is its time in
// nanoseconds of CLOCK_MONOTONIC.
type fileEvent struct{ What, At, Value int64 }

// These are the values of fileEvent.What, followed by the encoded size of an event.
const (
	eventOpStarted  = iota
	eventOpFinished // the event's Value is the errno, or 0
	eventIOCounter  // the event's Value is a count of operations or bytes

	fileEventBytes = 24
)

// FileProbeMain is the main function of "brownout _fileprobe". That is a disk probe in a separate process, for faults
// that apply to processes (seccomp, cgroups) instead of a file system. The process exits with its sandbox.
func FileProbeMain(args []string) int {
	fs := flag.NewFlagSet("_fileprobe", flag.ContinueOnError)
	op := fs.String("op", "fsync", "operation class")
	file := fs.String("file", "", "file to operate on")
	out := fs.String("out", "", "file for the event log")
	pace := fs.Duration("pace", fastProbeInterval, "pause between operations")
	bare := fs.Bool("bare", false, "no preparatory I/O between operations")
	size := fs.Int("size", 64, "bytes of each operation")
	busy := fs.Duration("busy", 0, "duration of each burst of direct I/O")
	counterFile := fs.String("account", "", "the cgroup's I/O statistics file")
	dev := fs.Uint64("device", 0, "device number in the statistics file")
	bytes := fs.Bool("bytes", false, "count bytes, not operations")
	submitted := fs.Bool("asked", false, "the statistics count submitted I/O, not completed I/O")
	waitForStart := fs.Bool("told", false, "wait for a line on stdin before starting")
	rest := fs.Duration("rest", 0, "pause between bursts")
	if err := fs.Parse(args); err != nil {
		return 2
	}
	if *waitForStart { // wait until the parent has moved this process into a cgroup
		if _, err := os.Stdin.Read(make([]byte, 1)); err != nil {
			return 1
		}
	}
	log, err := os.OpenFile(*out, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		fmt.Fprintln(os.Stderr, "_fileprobe:", err)
		return 1
	}
	emit := func(e fileEvent) {
		b, _ := binary.Append(nil, binary.NativeEndian, e) // cannot fail for a value of fixed size
		_, _ = log.Write(b)                                // on failure, the meter just lacks this event
	}
	if *busy > 0 {
		return runThrottleProbe(faultfs.Op(*op), *file,
			ioCounter{*counterFile, *dev, faultfs.Op(*op), *bytes, *submitted}, *size, *busy, *rest, emit)
	}
	p := &diskProber{
		node: "this", path: *file, op: faultfs.Op(*op), opBytes: 64, burstOps: 1, interval: *pace,
		skipSetup: *bare,
	}
	p.beforeOp = func() { emit(fileEvent{At: fault.Monotonic()}) }
	p.classify = func(_ []byte, err error) any {
		errno, _ := errors.AsType[syscall.Errno](err)
		emit(fileEvent{eventOpFinished, fault.Monotonic(), int64(errno)})
		return nil
	}
	if err := p.run(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, "_fileprobe:", err)
		return 1
	}
	return 0
}

// A remoteProbe runs a disk probe in a helper process: either in the node's sandbox, under the target's seccomp filter,
// or in the node's cgroup.
type remoteProbe struct {
	node      *cluster.Node
	name      string
	pid       int
	logOffset int64 // the number of bytes of the helper's log that have been read
	// set only if the helper runs in the node's cgroup, where it alternates between phases of direct I/O and idle
	// phases
	cgroupBench  *fault.Bench
	counter      ioCounter // the I/O counter that a helper in the node's cgroup reports
	busyDuration time.Duration
	helper       *tenant.LoadProcess
}

func (r *remoteProbe) logPath() string {
	if r.cgroupBench != nil {
		return filepath.Join(r.node.Dir(), r.name)
	}
	return filepath.Join(r.node.Root(), "run", r.name)
}

func (r *remoteProbe) start(p *diskProber) (err error) {
	if r.cgroupBench != nil {
		r.helper, err = tenant.StartHelper(r.cgroupBench, r.node.Group(), []string{
			"_fileprobe", "-op", string(p.op), "-file", p.path, "-out", r.logPath(), "-pace", "0s", "-bare",
			"-size", strconv.Itoa(p.opBytes), "-busy", r.busyDuration.String(), "-rest",
			(idleToBusyRatio * r.busyDuration).String(), "-told",
			"-account", r.counter.file, "-device", strconv.FormatUint(r.counter.dev, 10), fmt.Sprintf("-bytes=%v",
				r.counter.countsBytes), fmt.Sprintf("-asked=%v", r.counter.countsSubmitted),
		}, nil)
		if err == nil {
			err = r.helper.Begin()
		}
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), fault.BaselineTimeout)
	defer cancel()
	r.pid, err = r.node.StartBeside(ctx, cluster.Command{Argv: []string{
		"/bin/brownout", "_fileprobe", "-op", string(p.op), "-file", "/data/" + r.name, "-out", "/run/" + r.name,
		"-pace", p.interval.String(), fmt.Sprintf("-bare=%v", p.skipSetup),
	}})
	return err
}

// readEvents adds the helper's new log events to the prober.
func (r *remoteProbe) readEvents(p *diskProber) error {
	f, err := os.Open(r.logPath())
	if errors.Is(err, os.ErrNotExist) {
		return nil // the helper has not started yet
	}
	if err != nil {
		return err
	}
	defer f.Close()
	epoch := time.Now().Add(-time.Duration(fault.Monotonic()))
	buf := make([]byte, 1<<16)
	for {
		n, _ := f.ReadAt(buf, r.logOffset)
		n -= n % fileEventBytes
		if n == 0 {
			return nil
		}
		r.logOffset += int64(n)
		for b := buf[:n]; len(b) > 0; b = b[fileEventBytes:] {
			var e fileEvent
			if _, err := binary.Decode(b, binary.NativeEndian, &e); err != nil {
				return err
			}
			at := epoch.Add(time.Duration(e.At))
			switch e.What {
			case eventOpStarted:
				p.opStart = at
				continue
			case eventIOCounter:
				p.ioSamples = append(p.ioSamples, ioSample{at, e.Value})
				continue
			}
			x := probeResult{from: p.opStart, to: at}
			if x.from.IsZero() { // concurrent operations have no start event
				x.from = at
			}
			p.opStart = time.Time{}
			err := error(nil)
			if e.Value != 0 {
				err = syscall.Errno(e.Value)
			}
			if p.classify != nil {
				x.outcome = p.classify(nil, err)
			} else if err != nil {
				return fmt.Errorf("probe %s's disk: %s: %w", p.node, p.op, err)
			}
			if len(p.results) == maxKeptProbes {
				p.results = append(p.results[:0], p.results[maxKeptProbes/2:]...)
			}
			p.results = append(p.results, x)
		}
	}
}

func (r *remoteProbe) stop() {
	switch {
	case r.helper != nil:
		r.helper.End()
	case r.pid == 0:
		return
	default:
		ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
		defer cancel()
		_ = r.node.KillBeside(ctx, r.pid) // the helper may have exited; in any case it dies with the sandbox
	}
	files, _ := filepath.Glob(filepath.Join(r.node.Data(), r.name) + "*")
	for _, name := range append(files, r.logPath()) {
		_ = os.Remove(name)
	}
}

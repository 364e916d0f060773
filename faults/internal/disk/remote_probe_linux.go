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
	"brownout/internal/sys/cgroup"
)

// A fileEvent is one record in the log of a probe's helper process. It records the start or the result of an
// operation. What is the type of the event, and At is its time in nanoseconds of CLOCK_MONOTONIC.
type fileEvent struct{ What, At, Value int64 }

// These are the values of fileEvent.What, followed by the encoded size of an event.
const (
	eventOpStarted  = iota
	eventOpFinished // the event's Value is the errno, or 0

	fileEventBytes = 24
)

// intervalSuffix turns the name of a helper's log into that of the file with its current pause between operations.
const intervalSuffix = ".interval"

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
	maxOps := fs.Int64("ops", 0, "maximum number of operations in each burst")
	cost := fs.Bool("cost", false, "report the latency of appends with fdatasync, and exit")
	if err := fs.Parse(args); err != nil {
		return 2
	}
	log, err := os.OpenFile(*out, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		fmt.Fprintln(os.Stderr, "_fileprobe:", err)
		return 1
	}
	if *cost {
		return reportSyncCost(*file, log)
	}
	emit := func(e fileEvent) {
		b, _ := binary.Append(nil, binary.NativeEndian, e) // cannot fail for a value of fixed size
		_, _ = log.Write(b)                                // on failure, the meter just lacks this event
	}
	if *busy > 0 {
		return runThrottleProbe(faultfs.Op(*op), *file, *size, busyPhase{*busy, *maxOps}, emit)
	}
	p := &diskProber{
		node: "this", path: *file, op: faultfs.Op(*op), opBytes: 64, burstOps: 1, interval: *pace,
		skipSetup: *bare,
	}
	intervalFile, _ := os.Open(*out + intervalSuffix) // without it, the pause stays the same
	p.beforeOp = func() { emit(fileEvent{At: fault.Monotonic()}) }
	p.classify = func(_ []byte, err error) any {
		errno, _ := errors.AsType[syscall.Errno](err)
		emit(fileEvent{eventOpFinished, fault.Monotonic(), int64(errno)})
		var interval [8]byte
		if _, err := intervalFile.ReadAt(interval[:], 0); err == nil {
			p.setInterval(time.Duration(binary.NativeEndian.Uint64(interval[:])))
		}
		return nil
	}
	if err := p.run(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, "_fileprobe:", err)
		return 1
	}
	return 0
}

// A remoteProbe runs a disk probe in a helper process: either in the node's sandbox, under the target's seccomp filter,
// or in a cgroup with an I/O limit.
type remoteProbe struct {
	node         *cluster.Node
	name         string
	pid          int
	logOffset    int64 // the number of bytes of the helper's log that have been read
	intervalFile *os.File
	// set only if the helper runs in a cgroup of its own, where it does direct I/O on request
	cgroupBench *fault.Bench
	group       *cgroup.Group
	phase       busyPhase
	helper      *tenant.LoadProcess
}

func (r *remoteProbe) logPath() string {
	if r.cgroupBench != nil {
		return filepath.Join(r.node.Dir(), r.name)
	}
	return filepath.Join(r.node.Root(), "run", r.name)
}

func (r *remoteProbe) start(p *diskProber) (err error) {
	if r.cgroupBench != nil {
		r.helper, err = tenant.StartHelper(r.cgroupBench, r.group, []string{
			"_fileprobe", "-op", string(p.op), "-file", p.path, "-out", r.logPath(), "-pace", "0s", "-bare",
			"-size", strconv.Itoa(p.opBytes), "-busy", r.phase.maxDuration.String(),
			"-ops", strconv.FormatInt(r.phase.maxOps, 10),
		}, nil)
		if err == nil {
			err = r.helper.Begin()
		}
		return err
	}

	r.intervalFile, err = os.OpenFile(r.logPath()+intervalSuffix, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
	if err != nil {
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

// setInterval changes the pause between the operations of a helper in the node's sandbox, from its next operation on.
func (r *remoteProbe) setInterval(d time.Duration) {
	if r.intervalFile != nil {
		d = max(d, fastProbeInterval) // the helper's log has no other bound
		_, _ = r.intervalFile.WriteAt(binary.NativeEndian.AppendUint64(nil, uint64(d)), 0)
	}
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
			if e.What == eventOpStarted {
				p.opStart = at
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
	if r.intervalFile != nil {
		r.intervalFile.Close()
		_ = os.Remove(r.intervalFile.Name())
	}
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

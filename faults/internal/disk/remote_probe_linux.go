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

// A fileEvent is one record in the log of a probe helper: the start of an operation, its result, or the cgroup's I/O
// counter for the device. At is in nanoseconds of CLOCK_MONOTONIC.
type fileEvent struct{ What, At, Value int64 }

// Values of fileEvent.What, followed by the encoded size of an event.
const (
	fileBegan   = iota
	fileEnded   // Value is the errno, or 0
	fileCounted // Value is a count of operations or bytes

	fileEventBytes = 24
)

// FileProbeMain is "brownout _fileprobe": a disk probe in a separate process, for faults that apply to processes
// (seccomp, cgroups) instead of a file system. It exits with its sandbox.
func FileProbeMain(args []string) int {
	fs := flag.NewFlagSet("_fileprobe", flag.ContinueOnError)
	op := fs.String("op", "fsync", "operation class")
	file := fs.String("file", "", "file to operate on")
	out := fs.String("out", "", "file for the event log")
	pace := fs.Duration("pace", diskFast, "pause between operations")
	bare := fs.Bool("bare", false, "no preparatory I/O between operations")
	size := fs.Int("size", 64, "bytes of each operation")
	busy := fs.Duration("busy", 0, "duration of each burst of direct I/O")
	counts := fs.String("account", "", "the cgroup's I/O statistics file")
	dev := fs.Uint64("device", 0, "device number in the statistics file")
	bytes := fs.Bool("bytes", false, "count bytes, not operations")
	asked := fs.Bool("asked", false, "the statistics count submitted I/O, not completed I/O")
	told := fs.Bool("told", false, "wait for a line on stdin before starting")
	rest := fs.Duration("rest", 0, "pause between bursts")
	if err := fs.Parse(args); err != nil {
		return 2
	}
	if *told { // wait until the parent has moved this process into a cgroup
		if _, err := os.Stdin.Read(make([]byte, 1)); err != nil {
			return 1
		}
	}
	log, err := os.OpenFile(*out, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		fmt.Fprintln(os.Stderr, "_fileprobe:", err)
		return 1
	}
	tell := func(e fileEvent) {
		b, _ := binary.Append(nil, binary.NativeEndian, e) // cannot fail for a value of fixed size
		_, _ = log.Write(b)                                // on failure, the meter just lacks this event
	}
	if *busy > 0 {
		return workInTurns(faultfs.Op(*op), *file, account{*counts, *dev, faultfs.Op(*op), *bytes, *asked}, *size, *busy, *rest, tell)
	}
	p := &diskProber{node: "this", path: *file, op: faultfs.Op(*op), size: 64, train: 1, pace: *pace, bare: *bare}
	p.begin = func() { tell(fileEvent{At: fault.Monotonic()}) }
	p.judge = func(_ []byte, err error) any {
		errno, _ := errors.AsType[syscall.Errno](err)
		tell(fileEvent{fileEnded, fault.Monotonic(), int64(errno)})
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
type remote struct {
	n      *cluster.Node
	name   string
	pid    int
	read   int64        // bytes of the helper's log that have been read
	inside *fault.Bench // set only for a helper in the node's cgroup, which does direct I/O in busy phases
	counts account      // the I/O counter that such a helper reports
	busy   time.Duration
	helper *tenant.Tenant
}

func (r *remote) log() string {
	if r.inside != nil {
		return filepath.Join(r.n.Dir(), r.name)
	}
	return filepath.Join(r.n.Root(), "run", r.name)
}

func (r *remote) start(p *diskProber) (err error) {
	if r.inside != nil {
		r.helper, err = tenant.StartHelper(r.inside, r.n.Group(), []string{
			"_fileprobe", "-op", string(p.op), "-file", p.path, "-out", r.log(), "-pace", "0s", "-bare",
			"-size", strconv.Itoa(p.size), "-busy", r.busy.String(), "-rest", (throttleRest * r.busy).String(), "-told",
			"-account", r.counts.file, "-device", strconv.FormatUint(r.counts.dev, 10), fmt.Sprintf("-bytes=%v", r.counts.bytes), fmt.Sprintf("-asked=%v", r.counts.asked),
		}, nil)
		if err == nil {
			err = r.helper.Begin()
		}
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), fault.BaseWithin)
	defer cancel()
	r.pid, err = r.n.StartBeside(ctx, cluster.Command{Argv: []string{
		"/bin/brownout", "_fileprobe", "-op", string(p.op), "-file", "/data/" + r.name, "-out", "/run/" + r.name,
		"-pace", p.pace.String(), fmt.Sprintf("-bare=%v", p.bare),
	}})
	return err
}

// readEvents adds the helper's new log events to the prober.
func (r *remote) follow(p *diskProber) error {
	f, err := os.Open(r.log())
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
		n, _ := f.ReadAt(buf, r.read)
		n -= n % fileEventBytes
		if n == 0 {
			return nil
		}
		r.read += int64(n)
		for b := buf[:n]; len(b) > 0; b = b[fileEventBytes:] {
			var e fileEvent
			if _, err := binary.Decode(b, binary.NativeEndian, &e); err != nil {
				return err
			}
			at := epoch.Add(time.Duration(e.At))
			switch e.What {
			case fileBegan:
				p.began = at
				continue
			case fileCounted:
				p.counts = append(p.counts, groupCount{at, e.Value})
				continue
			}
			x := diskProbe{from: p.began, to: at}
			if x.from.IsZero() { // concurrent operations have no start event
				x.from = at
			}
			p.began = time.Time{}
			err := error(nil)
			if e.Value != 0 {
				err = syscall.Errno(e.Value)
			}
			if p.judge != nil {
				x.note = p.judge(nil, err)
			} else if err != nil {
				return fmt.Errorf("probe %s's disk: %s: %w", p.node, p.op, err)
			}
			if len(p.seen) == maxDisk {
				p.seen = append(p.seen[:0], p.seen[maxDisk/2:]...)
			}
			p.seen = append(p.seen, x)
		}
	}
}

func (r *remote) end() {
	switch {
	case r.helper != nil:
		r.helper.End()
	case r.pid == 0:
		return
	default:
		ctx, cancel := context.WithTimeout(context.Background(), closeWithin)
		defer cancel()
		_ = r.n.KillBeside(ctx, r.pid) // the helper may have exited; in any case it dies with the sandbox
	}
	files, _ := filepath.Glob(filepath.Join(r.n.Data(), r.name) + "*")
	for _, name := range append(files, r.log()) {
		_ = os.Remove(name)
	}
}

package wire

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"time"
	"unsafe"

	"github.com/HdrHistogram/hdrhistogram-go"
	"golang.org/x/sys/unix"

	"brownout/internal/clock"
	"brownout/internal/sys/sched"
)

const (
	controlFD, tapFD = 3, 4

	maxBytesInFlight = 256 << 20 // limit on the bytes of frames in flight; further frames are dropped and counted
	memoryLimit      = 512 << 20 // heap size at which the garbage collector runs, as a last resort

	realTimePriority = 20 // SCHED_FIFO priority of the threads; any real-time priority would do
	// realTimeCPULimit is how long a real-time thread may run without sleeping before the kernel kills it.
	realTimeCPULimit = time.Second

	// If a frame is overdue by backlogLateness, the TAP has more frames than the loop can forward one by one. The loop
	// then keeps reading before it writes, so that frames that are due together are written together.
	backlogLateness = 50 * time.Microsecond

	maxStalls = 1000

	// The loop alternates between reading and writing. It reads more, because one written frame can make its receiver
	// send several, and the TAP's queue holds fewer frames than the engine.
	maxReadsPerPass  = 512
	maxWritesPerPass = 64
)

// Main runs the link emulator's process and returns its exit code.
func Main(args []string) int {
	if err := serve(args); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

func serve(args []string) error {
	fs := flag.NewFlagSet("_wire", flag.ContinueOnError)
	seed := fs.Uint64("seed", 0, "random seed")
	if err := fs.Parse(args); err != nil {
		return err
	}
	// Forwarding does not allocate once the buffer pools are warm. A garbage collection would stop the world, and its
	// worker threads may be starved of CPU.
	debug.SetGCPercent(-1)
	debug.SetMemoryLimit(memoryLimit)
	runtime.GOMAXPROCS(max(4, runtime.GOMAXPROCS(0))) // keep a Go processor (P) free for the loop whenever it wakes up

	file := os.NewFile(controlFD, "control")
	conn, err := net.FileConn(file)
	file.Close()
	if err != nil {
		return fmt.Errorf("open control socket: %w", err)
	}
	defer conn.Close()
	l, err := newForwardingLoop(*seed)
	if err != nil {
		return err
	}
	loopErr := make(chan error, 1)
	go func() { loopErr <- l.run() }()
	controlErr := make(chan error, 1)
	go func() { controlErr <- l.serveRequests(conn) }()
	select {
	case err := <-loopErr:
		return err
	case err := <-controlErr:
		return err // returning exits the process, which also ends the loop
	}
}

// A forwardingLoop moves frames between the TAP device and the engine. Only the goroutine that calls run uses its
// fields, except for the request and reply channels, wakeFD and schedClass.
type forwardingLoop struct {
	engine          *Engine
	clock           clock.Clock
	pacer           pacer
	saturation      saturationDetector
	timerFD, wakeFD int // a timerfd for the next due frame, and an eventfd that signals a request

	requests   chan request
	replies    chan reply
	schedClass Sched // the current scheduling class; used only by serveRequests

	scratch                []byte
	writeBatch             []Frame       // the frames that are being written to the TAP device together
	mergeBuf               []byte        // buffer in which writeBatch is merged into one GSO packet
	maxWriteBatchLen       int           // largest number of frames that this kernel accepts in one write
	timerDeadline          time.Duration // when the timer fires, or 0 if it is not armed
	lastBusyCheck          time.Duration
	timesBlocked           int64         // the thread's voluntary context switches at lastBusyCheck
	lastYield              time.Duration // when the loop last yielded to the Go scheduler
	start                  time.Duration
	lateness, transitTimes *hdrhistogram.Histogram
	stats                  Stats // holds only the counters and the list of stalls; the rest is computed on request
}

func newForwardingLoop(seed uint64) (*forwardingLoop, error) {
	const from, to, digits = 1, int64(10 * time.Second), 2
	l := &forwardingLoop{
		engine: New(seed, maxBytesInFlight), clock: clock.NewWithZero(0),
		requests: make(chan request, 1), replies: make(chan reply, 1),
		scratch:    make([]byte, maxFrameSize),
		stats:      Stats{Still: make([]Still, 0, maxStalls)},
		writeBatch: make([]Frame, 0, maxBatchFrames), mergeBuf: make([]byte, 0,
			maxFrameSize), maxWriteBatchLen: maxBatchFrames,
		lateness: hdrhistogram.New(from, to, digits), transitTimes: hdrhistogram.New(from, to, digits),
	}
	l.start = l.clock.Now()
	l.saturation.windowStart = l.start

	var err error
	if l.timerFD, err = unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC); err != nil {
		return nil, fmt.Errorf("timerfd_create: %w", err)
	}
	if l.wakeFD, err = unix.Eventfd(0, unix.EFD_NONBLOCK|unix.EFD_CLOEXEC); err != nil {
		return nil, fmt.Errorf("eventfd: %w", err)
	}
	if err := unix.SetNonblock(tapFD, true); err != nil {
		return nil, fmt.Errorf("set TAP non-blocking: %w", err)
	}
	return l, nil
}

// serveRequests serves the requests of the parent process until the parent disconnects or sends opQuit. It does the
// JSON encoding and decoding, to keep that work off the forwarding loop.
func (l *forwardingLoop) serveRequests(conn net.Conn) error {
	l.schedClass = raisePriority()
	in := bufio.NewReaderSize(conn, 64<<10)
	one := nativeEndian.AppendUint64(nil, 1)
	for {
		line, err := in.ReadBytes('\n')
		if errors.Is(err, io.EOF) || errors.Is(err, unix.ECONNRESET) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("read request: %w", err)
		}
		var q request
		var r reply
		if err := json.Unmarshal(line, &q); err != nil {
			return fmt.Errorf("read request: %w", err)
		}
		switch q.Op {
		case opQuit:
			return nil
		case opSet, opStats, opTally, opPing:
			l.requests <- q
			if _, err := unix.Write(l.wakeFD, one); err != nil {
				return fmt.Errorf("wake the forwarding loop: %w", err)
			}
			r = <-l.replies
		default:
			r.Error = fmt.Sprintf("unknown request %q", q.Op)
		}
		if r.Stats != nil {
			l.schedClass = raisePriority()
			r.Stats.Sched = l.schedClass
			r.Stats.CPU = cpuTime()
		}
		b, err := json.Marshal(r)
		if err != nil {
			return fmt.Errorf("write reply: %w", err)
		}
		if _, err := conn.Write(append(b, '\n')); err != nil {
			return fmt.Errorf("write reply: %w", err)
		}
		if q.Op == opSet {
			// Include any threads that the Go runtime has started meanwhile. The reply has already been sent.
			l.schedClass = raisePriority()
		}
	}
}

// handleRequest executes one request on the loop's goroutine.
func (l *forwardingLoop) handleRequest(q request) (r reply) {
	if q.Src < 0 || q.Src >= MaxPorts || q.Dst < 0 || q.Dst >= MaxPorts || q.Stage < 0 || q.Stage > MaxFilters {
		r.Error = fmt.Sprintf("no pair %d to %d", q.Src, q.Dst)
		return r
	}

	switch q.Op {
	case opTally:
		_, _ = l.receive() // run gets the same read error again and handles it
		r.Tally = l.engine.Tally(q.Src, q.Dst, q.Stage)
	case opSet:
		// Frames that arrived before the change get the previous impairment. Frames that the change releases are
		// written before the reply, so that no later frame overtakes them if the caller then routes the pair around the
		// emulator.
		_, _ = l.receive() // run gets the same read error again and handles it
		now := l.clock.Now()
		l.engine.SetStage(q.Src, q.Dst, q.Stage, q.Impairment, now)
		l.send(now, math.MaxInt)
	case opStats:
		s := l.stats
		s.Lateness = summarizeHistogram(l.lateness)
		s.Transit = summarizeHistogram(l.transitTimes)
		s.Still = slices.Clone(s.Still) // the loop keeps changing the original while the reply is sent
		s.Drops = slices.Clone(s.Drops)
		s.Saturations = slices.Clone(l.saturation.periods)
		s.Uptime = l.clock.Now() - l.start
		s.Held = l.engine.QueuedFrames()
		for _, p := range l.engine.stages {
			s.Pairs = append(s.Pairs, PairStats{p.src, p.dst, int(p.stage), p.impairment, p.Counters})
		}
		slices.SortFunc(s.Pairs, func(a, b PairStats) int { return cmp.Or(a.Src-b.Src, a.Dst-b.Dst, a.Stage-b.Stage) })
		if q.Reset {
			l.lateness.Reset()
			l.transitTimes.Reset()
		}
		r.Stats = &s
	}
	return r
}

// run forwards frames until an error occurs.
func (l *forwardingLoop) run() error {
	// The goroutine is not locked to a thread. All threads have the same priority (see raisePriority), and with a
	// locked thread each yield to the Go scheduler would cost two thread switches.
	for {
		drained, err := l.receive()
		if err != nil {
			return err
		}

		select {
		case q := <-l.requests:
			l.replies <- l.handleRequest(q)
		default:
		}

		now := l.send(l.clock.Now(), maxWritesPerPass)
		l.saturation.advance(now)
		l.sleepIfAlwaysBusy(now)
		if !drained {
			continue
		}
		if err := l.wait(now); err != nil {
			return err
		}
	}
}

// receive reads up to maxReadsPerPass frames from the TAP, and sends the frames that become due meanwhile. It reports
// whether the TAP's queue is empty.
func (l *forwardingLoop) receive() (drained bool, err error) {
	for range maxReadsPerPass {
		now := l.clock.Now()
		if due, hasFrames := l.engine.Next(); hasFrames && due <= now && now-due < backlogLateness {
			now = l.send(now, maxWritesPerPass)
		}

		n, errno := rawRead(tapFD, l.scratch)
		if errno == unix.EAGAIN || errno == unix.EINTR {
			return true, nil
		}
		if errno != 0 {
			return false, fmt.Errorf("read TAP: %w", errno)
		}
		l.stats.Reads++
		l.pacer.recordFrame(now)

		src, dst, arrival, ok := readMark(l.scratch[:n])
		if !ok {
			l.stats.Strays++
			continue
		}
		matched := l.scratch[markFilterOffset]
		restoreMAC(l.scratch[:n], src, dst)

		var b []byte
		if bufferSizes[sizeClass(n)] < maxFrameSize {
			b = l.engine.Alloc(n)
			copy(b, l.scratch[:n])
		} else {
			b = l.scratch[:n]
			l.scratch = l.engine.Alloc(maxFrameSize)
		}

		overflows := l.engine.overflows
		l.engine.PushMatched(src, dst, matched, b, arrival)
		if l.engine.overflows > overflows {
			l.recordDrop()
		}
	}
	return false, nil
}

// send writes the frames that are due, with at most maxWrites writes, and returns the current time.
func (l *forwardingLoop) send(now time.Duration, maxWrites int) time.Duration {
	for range maxWrites {
		l.writeBatch = l.engine.PopBatch(l.writeBatch[:0], now, l.maxWriteBatchLen)
		if len(l.writeBatch) == 0 {
			return now
		}
		l.flushBatch()
		now = l.clock.Now()
		for _, f := range l.writeBatch {
			// A frame that is more than 10 s late exceeds the histogram's range, and is recorded as 10 s late.
			h := l.transitTimes
			if f.Delayed {
				h = l.lateness
			}
			h.RecordValue(min(max(int64(now-f.Due), 1), h.HighestTrackableValue()))
			if now-f.Due >= MinStallDuration {
				l.recordStall(f.Due, now)
			}
			l.saturation.recordWrite(&f, now)
			l.engine.RecordSent(&f, now)
			l.engine.Free(f.Data)
		}
	}
	return now
}

// recordStall records that frames that were due at from were not written until to.
func (l *forwardingLoop) recordStall(from, to time.Duration) {
	all := l.stats.Still
	if n := len(all); n > 0 && (from <= all[n-1].End || n == cap(all)) {
		all[n-1].Start, all[n-1].End = min(all[n-1].Start, from), to
		return
	}
	l.stats.Still = append(all, Still{from, to})
}

// recordDrop records that a frame was lost just now.
func (l *forwardingLoop) recordDrop() {
	const maxSpans, maxGap = 256, 100 * time.Millisecond

	now := l.clock.Now()
	if n := len(l.stats.Drops); n > 0 && (now-l.stats.Drops[n-1].End <= maxGap || n == maxSpans) {
		l.stats.Drops[n-1].End = now
		return
	}
	l.stats.Drops = append(l.stats.Drops, Still{now, now})
}

// flushBatch writes the frames of l.writeBatch to the TAP device, in a single write if possible.
func (l *forwardingLoop) flushBatch() {
	l.stats.Writes += uint64(len(l.writeBatch))
	if len(l.writeBatch) > 1 {
		switch rawWrite(tapFD, mergeDatagrams(l.mergeBuf, l.writeBatch)) {
		case 0:
			l.stats.Trains++
			return
		case unix.EINVAL: // kernels before 6.2 reject UDP GSO packets on a TAP device
			l.maxWriteBatchLen = 1
		}
	}
	for _, f := range l.writeBatch {
		if rawWrite(tapFD, f.Data) != 0 {
			l.stats.WriteErrors++
			l.recordDrop()
		}
	}
}

func rawRead(fd int, b []byte) (int, unix.Errno) {
	n, _, errno := unix.RawSyscall(unix.SYS_READ, uintptr(fd), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)))
	return int(n), errno
}

func rawWrite(fd int, b []byte) unix.Errno {
	for range 3 {
		_, _, errno := unix.RawSyscall(unix.SYS_WRITE, uintptr(fd), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)))
		if errno != unix.EINTR {
			return errno
		}
	}
	return unix.EINTR
}

// raisePriority gives this process real-time scheduling or, if that is not allowed, the highest nice priority. It
// returns the resulting class.
func raisePriority() Sched {
	if sched.SetRealTimePriority(realTimePriority, realTimeCPULimit, true) == nil {
		return SchedFIFO
	}
	if sched.SetNormal(-20) == nil {
		return SchedNice
	}
	return SchedNormal
}

func cpuTime() time.Duration {
	var u unix.Rusage
	if unix.Getrusage(unix.RUSAGE_SELF, &u) != nil {
		return 0
	}
	return time.Duration(unix.TimevalToNsec(u.Utime) + unix.TimevalToNsec(u.Stime))
}

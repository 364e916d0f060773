package wire

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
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
	// realTimeCPULimit is how long a real-time thread may run without sleeping before the kernel kills it. The loop
	// avoids that by sleeping for forcedSleep whenever it has been busy for maxBusyTime.
	realTimeCPULimit = time.Second
	maxBusyTime      = 200 * time.Millisecond
	forcedSleep      = 50 * time.Microsecond

	// Sleeps end late, by an amount that the loop estimates. The loop wakes up early by that amount, at most
	// maxEarlyWake, and busy-waits for the rest. Busy-waiting takes at most 1/spinBudgetDivisor of the time.
	maxEarlyWake      = 100 * time.Microsecond
	spinBudgetDivisor = 20
	maxSpinBudget     = 10 * time.Millisecond // upper limit on the busy-wait time that the loop can save up

	// The Go scheduler preempts a goroutine every 10 ms, which could happen just when the loop wakes up to send. The
	// loop therefore yields every yieldInterval, when no frame is due for at least yieldMargin.
	yieldInterval = 5 * time.Millisecond
	yieldMargin   = 200 * time.Microsecond

	// While traffic flows and every impairment delays frames by more than twice readBatchInterval, incoming frames do
	// not wake the loop. They wait for up to readBatchInterval and are read together.
	readBatchInterval = time.Millisecond

	// If a frame is overdue by backlogLateness, the TAP has more frames than the loop can forward one by one. The loop
	// then keeps reading before it writes, so that frames that are due together are written together.
	backlogLateness = 50 * time.Microsecond

	idleTimeout = 50 * time.Millisecond // the loop counts as idle after this long without a frame

	maxStalls    = 1000
	maxReadBatch = 64 // limit on the frames that are read before the loop checks its timer and requests
	// limit on the frames that are read before an impairment changes; reading that many takes about 0.5 ms
	maxReadsBeforeChange = 512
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
	epoll           int // epoll set of timerFD, wakeFD and the TAP device
	epollWithoutTAP int // epoll set of only timerFD and wakeFD; see readBatchInterval
	timerFD, wakeFD int // a timerfd for the next due frame, and an eventfd that signals a request

	requests   chan request
	replies    chan reply
	schedClass Sched // the current scheduling class; used only by serveRequests

	scratch                []byte
	writeBatch             []Frame       // the frames that are being written to the TAP device together
	mergeBuf               []byte        // buffer in which writeBatch is merged into one GSO packet
	maxWriteBatchLen       int           // largest number of frames that this kernel accepts in one write
	timerDeadline          time.Duration // when the timer fires, or 0 if it is not armed
	earlyWake              time.Duration // estimate of how late a sleep ends
	spinBudget             time.Duration // remaining time that may be spent busy-waiting
	lastSpinRefill         time.Duration // when spinBudget was last refilled
	lastSleep              time.Duration // when the thread last blocked in the kernel
	readSinceSleep         bool          // whether a frame has been read since the last sleep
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
	var err error
	for _, ep := range []*int{&l.epoll, &l.epollWithoutTAP} {
		if *ep, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC); err != nil {
			return nil, fmt.Errorf("epoll_create1: %w", err)
		}
	}
	if l.timerFD, err = unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC); err != nil {
		return nil, fmt.Errorf("timerfd_create: %w", err)
	}
	if l.wakeFD, err = unix.Eventfd(0, unix.EFD_NONBLOCK|unix.EFD_CLOEXEC); err != nil {
		return nil, fmt.Errorf("eventfd: %w", err)
	}
	if err := unix.SetNonblock(tapFD, true); err != nil {
		return nil, fmt.Errorf("set TAP non-blocking: %w", err)
	}
	for _, w := range []struct{ epoll, fd int }{
		{l.epoll, tapFD},
		{l.epoll, l.timerFD},
		{l.epoll, l.wakeFD},
		{l.epollWithoutTAP, l.timerFD},
		{l.epollWithoutTAP, l.wakeFD},
	} {
		if err := unix.EpollCtl(w.epoll, unix.EPOLL_CTL_ADD, w.fd,
			&unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(w.fd)}); err != nil {
			return nil, fmt.Errorf("epoll_ctl: %w", err)
		}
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
		case opSet, opStats, opPing:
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
	switch q.Op {
	case opSet:
		if q.Src < 0 || q.Src >= MaxPorts || q.Dst < 0 || q.Dst >= MaxPorts || q.Stage < 0 || q.Stage > MaxFilters {
			r.Error = fmt.Sprintf("no pair %d to %d", q.Src, q.Dst)
			return r
		}
		// Frames that arrived before the change get the previous impairment. Frames that the change releases are
		// written before the reply, so that no later frame overtakes them if the caller then routes the pair around the
		// emulator.
		for first := l.stats.Reads; l.stats.Reads-first < maxReadsBeforeChange; {
			n := l.stats.Reads
			if l.receive() != nil || l.stats.Reads-n < maxReadBatch {
				break // run gets the same read error again and handles it
			}
		}
		now := l.clock.Now()
		l.engine.SetStage(q.Src, q.Dst, q.Stage, q.Impairment, now)
		l.send(now)
	case opStats:
		s := l.stats
		s.Lateness = summarizeHistogram(l.lateness)
		s.Transit = summarizeHistogram(l.transitTimes)
		s.Still = slices.Clone(s.Still) // the loop keeps changing the original while the reply is sent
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
	events := make([]unix.EpollEvent, 4)
	now := l.clock.Now()
	l.lastSpinRefill = now
	l.lastSleep = now
	for {
		now = l.send(l.clock.Now())
		n, err := l.wait(events, now)
		if err != nil {
			return err
		}
		for _, ev := range events[:n] {
			switch int(ev.Fd) {
			case l.timerFD:
				rawRead(l.timerFD, l.scratch[:8])
				l.timerDeadline = 0
			case l.wakeFD:
				rawRead(l.wakeFD, l.scratch[:8])
				select {
				case q := <-l.requests:
					l.replies <- l.handleRequest(q)
				default:
				}
			case tapFD:
				if err := l.receive(); err != nil {
					return err
				}
			}
		}
	}
}

// wait blocks until a frame or a request arrives, or until the next frame is almost due. Once a frame is almost due,
// wait returns immediately, so that the caller busy-waits until the frame is due. It returns the number of events.
func (l *forwardingLoop) wait(events []unix.EpollEvent, now time.Duration) (int, error) {
	l.spinBudget = min(maxSpinBudget, l.spinBudget+(now-l.lastSpinRefill)/spinBudgetDivisor)
	l.lastSpinRefill = now
	due, hasFrames := l.engine.Next()
	l.stats.Wakeups++

	early := l.earlyWake
	if early > l.spinBudget {
		early = 0
	}
	if hasFrames && due-now <= early {
		// Busy-wait, and poll for frames that arrive meanwhile.
		n := l.poll(events)
		spent := l.clock.Now() - now
		l.spinBudget -= spent
		l.stats.Spun += spent
		return n, nil
	}
	if now-l.lastSleep > maxBusyTime {
		// The loop has not slept for maxBusyTime. Sleep briefly to let other threads run, and to reset the kernel's
		// real-time watchdog.
		l.stats.Yields++
		ts := unix.NsecToTimespec(int64(forcedSleep))
		unix.ClockNanosleep(unix.CLOCK_MONOTONIC, 0, &ts, nil)
		l.lastSleep = l.clock.Now()
		return 0, nil
	}
	// Skip the sleep if events are already pending.
	if n := l.poll(events); n > 0 {
		return n, nil
	}
	if hasFrames && now-l.lastYield > yieldInterval && due-now > early+yieldMargin {
		runtime.Gosched()
		l.lastYield = l.clock.Now()
		return 0, nil
	}
	epoll := l.epoll
	wake := time.Duration(0)
	if hasFrames {
		wake = due - early
		if l.readSinceSleep && l.engine.MinDelay() > 2*readBatchInterval {
			// Traffic is flowing. New frames carry their arrival time and are not due soon, so they can be read at the
			// next wakeup.
			epoll = l.epollWithoutTAP
			wake = min(wake, now+readBatchInterval)
		}
	}
	if wake != l.timerDeadline {
		its := unix.ItimerSpec{Value: unix.NsecToTimespec(int64(wake))}
		if err := unix.TimerfdSettime(l.timerFD, unix.TFD_TIMER_ABSTIME, &its, nil); err != nil {
			return 0, fmt.Errorf("timerfd_settime: %w", err)
		}
		l.timerDeadline = wake
	}
	n, err := l.sleep(epoll, events, hasFrames || l.readSinceSleep)
	l.readSinceSleep = false
	woke := l.clock.Now()
	l.lastSleep = woke
	l.lastSpinRefill = woke
	l.spinBudget = min(maxSpinBudget, l.spinBudget+(woke-now)/spinBudgetDivisor)
	if errors.Is(err, unix.EINTR) {
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("epoll_wait: %w", err)
	}
	if hasFrames && n == 1 && int(events[0].Fd) == l.timerFD && wake > now {
		l.updateEarlyWake(woke - wake)
	}
	return n, nil
}

// sleep waits for events. A short sleep lasts at most idleTimeout and bypasses the Go scheduler, whose monitor thread
// would otherwise wake up with each frame and use more CPU time than the loop.
func (l *forwardingLoop) sleep(epoll int, events []unix.EpollEvent, short bool) (int, error) {
	if !short {
		return unix.EpollWait(epoll, events, -1)
	}
	n, _, errno := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(epoll), uintptr(unsafe.Pointer(&events[0])),
		uintptr(len(events)), uintptr(idleTimeout.Milliseconds()), 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}

// updateEarlyWake tracks the 80th percentile of how late sleeps end. It raises the estimate by one step if this sleep
// ended later than estimated, and otherwise lowers it by a quarter of a step.
func (l *forwardingLoop) updateEarlyWake(late time.Duration) {
	const step = 2 * time.Microsecond
	if late > l.earlyWake {
		l.earlyWake = min(maxEarlyWake, l.earlyWake+step)
	} else {
		l.earlyWake = max(0, l.earlyWake-step/4)
	}
}

// poll returns the number of pending events without blocking. It bypasses the Go scheduler, which saves 100 ns.
func (l *forwardingLoop) poll(events []unix.EpollEvent) int {
	n, _, errno := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(l.epoll), uintptr(unsafe.Pointer(&events[0])),
		uintptr(len(events)), 0, 0, 0)
	if errno != 0 {
		return 0
	}
	return int(n)
}

// receive reads up to maxReadBatch frames from the TAP, and sends the frames that become due meanwhile.
func (l *forwardingLoop) receive() error {
	for range maxReadBatch {
		n, errno := rawRead(tapFD, l.scratch)
		switch errno {
		case 0:
		case unix.EAGAIN, unix.EINTR:
			return nil
		default:
			return fmt.Errorf("read TAP: %w", errno)
		}
		l.stats.Reads++
		l.readSinceSleep = true
		src, dst, arrival, ok := readMark(l.scratch[:n])
		if !ok {
			l.stats.Strays++
			continue
		}
		matched := l.scratch[markFilterOffset]
		restoreMAC(l.scratch[:n], src, dst)
		var b []byte
		if n <= smallBufferSize {
			b = l.engine.Alloc(n)
			copy(b, l.scratch[:n])
		} else {
			b = l.scratch[:n]
			l.scratch = l.engine.Alloc(maxFrameSize)
		}
		l.engine.PushMatched(src, dst, matched, b, arrival)
		now := l.clock.Now()
		if due, hasFrames := l.engine.Next(); hasFrames && due <= now && now-due < backlogLateness {
			l.send(now)
		}
	}
	return nil
}

// send writes all frames that are due, and returns the current time.
func (l *forwardingLoop) send(now time.Duration) time.Duration {
	for {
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
			l.engine.Free(f.Data)
		}
	}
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
	if sched.SetOwnNice(-20) == nil {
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

package stages

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"os"
	"runtime"
	"runtime/metrics"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"brownout/kvserver/stages/stagefile"
)

// These constants configure stall detection. A watcher thread wakes on a periodic timer. If it runs later than a normal
// wakeup explains, any other sleeping thread of the process would have been delayed too.
const (
	// The watcher thread polls at slowPollInterval until some of its wakeups have been late, and then at
	// fastPollInterval. Each wakeup costs 0.1 ms of CPU time, because Go's runtime polls many times per millisecond
	// while a goroutine is blocked in the kernel.
	fastPollInterval = 4 * time.Millisecond // short enough to detect every stall of 5 ms
	slowPollInterval = 20 * time.Millisecond
	minStallNS       = int64(300 * time.Microsecond)
	// The watcher uses fastPollInterval for fastPollDuration after its accumulated lateness has exceeded
	// latenessThreshold. The accumulated lateness decays by one eighth per wakeup.
	latenessThreshold = int64(8 * time.Millisecond)
	fastPollDuration  = int64(time.Second)
	// Go's runtime preempts a goroutine after 10 ms. If the watcher got no processor for longer than that, and the
	// process used almost no CPU time meanwhile, then the whole process was stopped.
	minStoppedStallNS = int64(12 * time.Millisecond)
)

// watchStalls records the stalls of this process (see [Still]) until the recorder is closed.
//
// The kernel's schedstat gives the time for which the thread was runnable but had no CPU. The timerfd's expiration
// count explains the rest of a delay. Several expirations mean that the thread could not read the timer, so it was
// stopped. One expiration means that the thread was either stopped while returning from the kernel or delayed by Go's
// runtime. The CPU time that the process used distinguishes these two cases.
func (r *Recorder) watchStalls() error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_CLOEXEC)
	if err != nil {
		return fmt.Errorf("create timer: %w", err)
	}
	defer unix.Close(fd)
	sched, err := os.Open("/proc/thread-self/schedstat")
	if err != nil {
		return err
	}
	defer sched.Close()
	waited, err := readRunQueueDelay(int(sched.Fd()))
	if err != nil {
		return err
	}
	var interval, due, late, fastPollUntil int64
	setInterval := func(next time.Duration) error {
		interval = int64(next)
		due = r.Now() + interval
		t := unix.NsecToTimespec(interval)
		if err := unix.TimerfdSettime(fd, 0, &unix.ItimerSpec{Interval: t, Value: t}, nil); err != nil {
			return fmt.Errorf("set timer: %w", err)
		}
		return nil
	}
	if err := setInterval(slowPollInterval); err != nil {
		return err
	}
	// last is when the thread last ran. No stall is recorded before that time, so that no period is recorded twice.
	last := due
	used := processCPUTime()
	gc := gcPauseTracker{}
	gc.longestSinceLastCall()
	var buf [8]byte
	for closed := false; !closed; {
		select {
		case <-r.stop: // poll once more, to catch a stall that began during the previous poll
			closed = true
		default:
		}
		if _, err := unix.Read(fd, buf[:]); errors.Is(err, unix.EINTR) {
			continue
		} else if err != nil {
			return fmt.Errorf("read timer: %w", err)
		}
		now := r.Now()
		expirations := int64(binary.NativeEndian.Uint64(buf[:]))
		before := waited
		if waited, err = readRunQueueDelay(int(sched.Fd())); err != nil {
			return err
		}
		usedBefore := used
		used = processCPUTime()
		if now-max(due, last) >= minStallNS {
			for _, s := range classifyStall(max(due, last), now, waited-before, due+(expirations-1)*interval,
				used-usedBefore, gc.longestSinceLastCall) {
				r.Note(&s)
			}
		}
		late += max(now-due, 0) - late/8
		if late > latenessThreshold {
			fastPollUntil = now + fastPollDuration
		}
		due += expirations * interval
		last = now
		next := slowPollInterval
		if now < fastPollUntil {
			next = fastPollInterval
		}
		if int64(next) != interval {
			if err := setInterval(next); err != nil {
				return err
			}
		}
	}
	return nil
}

// classifyStall splits the delay between due and now into stall records (kind Still) by cause. runQueueWait is how long
// the thread waited for a CPU. lastExpiry is when the timer last expired before the thread read it. cpuUsed is the CPU
// time that the process used meanwhile, and gcPause returns the longest recent GC pause. All values are in nanoseconds.
func classifyStall(due, now, runQueueWait, lastExpiry, cpuUsed int64, gcPause func() int64) (out []stagefile.Record) {
	add := func(code uint8, until int64) {
		until = min(until, now)
		if until-due >= minStallNS {
			out = append(out, stagefile.Record{
				Kind: stagefile.Still, Code: code, Peer: stagefile.NoPeer,
				T: [9]int64{stagefile.StillFrom: due, stagefile.StillUntil: until},
			})
			due = until
		}
	}
	add(stagefile.NoCPU, due+runQueueWait)
	stopped := lastExpiry-due >= int64(fastPollInterval)
	if stopped {
		add(stagefile.Stopped, lastExpiry)
	}
	if now-due >= minStallNS {
		code := uint8(stagefile.Busy)
		switch left := now - due; {
		case gcPause() >= left/2:
			code = stagefile.Collecting
		case (stopped || left >= minStoppedStallNS) && cpuUsed < left/4:
			// the process was stopped after the timer's last expiration
			code = stagefile.Stopped
		}
		add(code, now)
	}
	return out
}

// processCPUTime returns the CPU time that all threads of the process have used, in nanoseconds.
func processCPUTime() int64 {
	var t unix.Timespec
	_, _, errno := unix.RawSyscall(unix.SYS_CLOCK_GETTIME, unix.CLOCK_PROCESS_CPUTIME_ID,
		uintptr(unsafe.Pointer(&t)), 0)
	if errno != 0 {
		return 0
	}
	return t.Nano()
}

// readRunQueueDelay returns how long a thread has waited for a CPU so far, in nanoseconds. That is the second field of
// its schedstat file, fd. The read does not block, so a raw system call is safe.
func readRunQueueDelay(fd int) (int64, error) {
	var buf [80]byte
	n, _, errno := unix.RawSyscall6(unix.SYS_PREAD64, uintptr(fd), uintptr(unsafe.Pointer(&buf)),
		uintptr(len(buf)), 0, 0, 0)
	if errno != 0 {
		return 0, fmt.Errorf("read schedstat: %w", errno)
	}
	field := 0
	ns := int64(0)
	for _, c := range buf[:n] {
		switch {
		case c < '0' || c > '9':
			field++
		case field == 1:
			ns = ns*10 + int64(c-'0')
		}
	}
	return ns, nil
}

// A gcPauseTracker follows the runtime's histogram of garbage collection pauses.
type gcPauseTracker struct {
	sample [1]metrics.Sample
	counts []uint64
}

// longestSinceLastCall returns a lower bound, in nanoseconds, for the longest pause that has ended since the previous
// call.
func (p *gcPauseTracker) longestSinceLastCall() int64 {
	p.sample[0].Name = "/sched/pauses/total/gc:seconds"
	metrics.Read(p.sample[:])
	if p.sample[0].Value.Kind() != metrics.KindFloat64Histogram {
		return 0
	}
	h := p.sample[0].Value.Float64Histogram()
	longest := 0.0
	for i, n := range h.Counts {
		if i >= len(p.counts) {
			p.counts = append(p.counts, 0)
		}
		if n > p.counts[i] && !math.IsInf(h.Buckets[i], 0) {
			longest = max(longest, h.Buckets[i])
		}
		p.counts[i] = n
	}
	return int64(longest * 1e9)
}

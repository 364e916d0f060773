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
)

// How this process is watched: a thread wants to run every so often, and when it could not
// for longer than waking takes, neither could any other that had been asleep.
const (
	// Each look costs 0.1 ms of a CPU: while a goroutine waits in the kernel, Go's runtime looks
	// after it many times a millisecond. So there are few until some of them were late.
	stillEvery = 4 * time.Millisecond // a stall of 5 ms is always seen
	calmEvery  = 20 * time.Millisecond
	stillLeast = int64(300 * time.Microsecond)
	// Looks are frequent for a while after they were late by so much together, of which
	// an eighth is forgotten with each look.
	alarming   = int64(8 * time.Millisecond)
	alarmedFor = int64(time.Second)
	// Go's runtime takes a processor back from a goroutine after 10 ms. If a thread got none for
	// longer, and the process used hardly any CPU time meanwhile, then all of it was stopped.
	stoppedLeast = int64(12 * time.Millisecond)
)

// watchStill notes times in which this process stood still, see [Still], until the recorder is closed.
//
// The kernel counts how long the thread was ready and had no CPU. What is left of its being late is
// told apart by the timer, which counts in the kernel how often it has gone off: often, and the
// thread did not come to read it, so that it was stopped; once, and it was stopped on its way back
// from the kernel, or Go's runtime had it wait. Then the process' CPU time tells.
func (r *Recorder) watchStill() error {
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
	waited, err := runDelay(int(sched.Fd()))
	if err != nil {
		return err
	}
	var every, due, late, calmFrom int64
	look := func(so time.Duration) error {
		every = int64(so)
		due = r.Now() + every
		t := unix.NsecToTimespec(every)
		if err := unix.TimerfdSettime(fd, 0, &unix.ItimerSpec{Interval: t, Value: t}, nil); err != nil {
			return fmt.Errorf("set timer: %w", err)
		}
		return nil
	}
	if err := look(calmEvery); err != nil {
		return err
	}
	// it ran then, so that nothing is told twice
	last := due
	used := processTime()
	gc := pauses{}
	gc.longest()
	var buf [8]byte
	for closed := false; !closed; {
		select {
		case <-r.stop: // one more look follows, for a stall that began during the last one
			closed = true
		default:
		}
		if _, err := unix.Read(fd, buf[:]); errors.Is(err, unix.EINTR) {
			continue
		} else if err != nil {
			return fmt.Errorf("read timer: %w", err)
		}
		now := r.Now()
		times := int64(binary.NativeEndian.Uint64(buf[:]))
		before := waited
		if waited, err = runDelay(int(sched.Fd())); err != nil {
			return err
		}
		usedBefore := used
		used = processTime()
		if now-max(due, last) >= stillLeast {
			for _, s := range parts(max(due, last), now, waited-before, due+(times-1)*every, used-usedBefore, gc.longest) {
				r.Note(&s)
			}
		}
		late += max(now-due, 0) - late/8
		if late > alarming {
			calmFrom = now + alarmedFor
		}
		due += times * every
		last = now
		so := calmEvery
		if now < calmFrom {
			so = stillEvery
		}
		if int64(so) != every {
			if err := look(so); err != nil {
				return err
			}
		}
	}
	return nil
}

// parts says why a thread that was due ran only now: for so long it had no CPU, and inKernel is
// when the timer had last gone off before the thread read it. The process used so much CPU time meanwhile.
func parts(due, now, noCPU, inKernel, used int64, collected func() int64) (out []Record) {
	add := func(code uint8, until int64) {
		until = min(until, now)
		if until-due >= stillLeast {
			out = append(out, Record{Kind: Still, Code: code, Peer: NoPeer, T: [9]int64{StillFrom: due, StillUntil: until}})
			due = until
		}
	}
	add(NoCPU, due+noCPU)
	stopped := inKernel-due >= int64(stillEvery)
	if stopped {
		add(Stopped, inKernel)
	}
	if now-due >= stillLeast {
		code := uint8(Busy)
		switch left := now - due; {
		case collected() >= left/2:
			code = Collecting
		case (stopped || left >= stoppedLeast) && used < left/4: // the timer has not gone off again
			code = Stopped
		}
		add(code, now)
	}
	return out
}

// processTime is the CPU time that all threads of the process have used, in ns.
func processTime() int64 {
	var t unix.Timespec
	_, _, errno := unix.RawSyscall(unix.SYS_CLOCK_GETTIME, unix.CLOCK_PROCESS_CPUTIME_ID, uintptr(unsafe.Pointer(&t)), 0)
	if errno != 0 {
		return 0
	}
	return t.Nano()
}

// runDelay is how long a thread has waited for a CPU so far, in ns: the second number
// of its schedstat. It does not block, so that the runtime need not know of it.
func runDelay(fd int) (int64, error) {
	var buf [80]byte
	n, _, errno := unix.RawSyscall6(unix.SYS_PREAD64, uintptr(fd), uintptr(unsafe.Pointer(&buf)), uintptr(len(buf)), 0, 0, 0)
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

// pauses are those for the garbage collector, as the runtime counts them.
type pauses struct {
	sample [1]metrics.Sample
	counts []uint64
}

// longest is the longest that ended since it was last asked, in ns, at least.
func (p *pauses) longest() int64 {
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

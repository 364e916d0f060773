package tracer

import (
	"fmt"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// wallClocks are the clocks that follow the time of day.
var wallClocks = []int{unix.CLOCK_REALTIME, unix.CLOCK_REALTIME_COARSE, unix.CLOCK_REALTIME_ALARM, unix.CLOCK_TAI}

const (
	futexLockPI   = 6 // FUTEX_LOCK_PI, whose deadline is always a time of day
	futexPrivate  = 128
	futexRealtime = 256

	// Results of an interrupted system call that only a tracer sees. Both become EINTR if a signal handler runs.
	restartFromArguments = -514 // ERESTARTNOHAND
	restartFromKernel    = -516 // ERESTART_RESTARTBLOCK
)

// seccompFilter is the BPF program that stops a thread for the tracer at each system call that may return or take a
// time of day.
var seccompFilter = func() []unix.SockFilter {
	// As jump targets, allow and stop are placeholders that are resolved below. Other targets are the number of
	// instructions to skip.
	const next, allow, stop = 0, 254, 255
	load := func(offset uint32) unix.SockFilter {
		return unix.SockFilter{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: offset}
	}
	arg := func(i uint32) unix.SockFilter { return load(16 + 8*i) }
	is := func(k uint32, yes, no uint8) unix.SockFilter {
		return unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ, K: k, Jt: yes, Jf: no}
	}
	has := func(k uint32, yes, no uint8) unix.SockFilter {
		return unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JSET, K: k, Jt: yes, Jf: no}
	}
	program := []unix.SockFilter{load(4), is(unix.AUDIT_ARCH_X86_64, next, allow), load(0)}
	rule := func(call uint32, body ...unix.SockFilter) {
		program = append(append(program, is(call, next, uint8(len(body)))), body...)
	}
	rule(unix.SYS_FUTEX, arg(3), is(0, allow, next), arg(1), has(futexRealtime, stop, next),
		is(futexLockPI, stop, next), is(futexLockPI|futexPrivate, stop, allow))
	rule(unix.SYS_CLOCK_GETTIME, arg(5), is(bypassMarker, allow, next), arg(0), is(unix.CLOCK_REALTIME, stop, next),
		is(unix.CLOCK_REALTIME_COARSE, stop, next), is(unix.CLOCK_TAI, stop, allow))
	rule(unix.SYS_GETTIMEOFDAY, arg(5), is(bypassMarker, allow, stop))
	rule(unix.SYS_CLOCK_NANOSLEEP, arg(0), is(unix.CLOCK_MONOTONIC, allow, next),
		arg(1), has(unix.TIMER_ABSTIME, stop, allow))
	rule(unix.SYS_TIMERFD_SETTIME, arg(1), has(unix.TIMER_ABSTIME, stop, allow))
	rule(unix.SYS_TIMER_SETTIME, arg(1), has(unix.TIMER_ABSTIME, stop, allow))
	rule(unix.SYS_MQ_TIMEDSEND, arg(4), is(0, allow, stop))
	rule(unix.SYS_MQ_TIMEDRECEIVE, arg(4), is(0, allow, stop))
	program = append(program, is(sysTime, stop, allow))
	for i := range program {
		for _, target := range []*uint8{&program[i].Jt, &program[i].Jf} {
			if *target >= allow {
				*target = *target - allow + uint8(len(program)-i-1)
			}
		}
	}
	return append(program,
		unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
		unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_TRACE})
}()

// wallClockDeadline reports whether a system call has a time of day as its deadline. If so, the argument at index arg
// points to a struct of the returned number of 64-bit words, whose last two are the deadline.
func wallClockDeadline(tid int, r *registers) (arg, words int, ok bool) {
	id := int(int32(r.rdi))
	absolute := func(clock int) bool { return r.rsi&unix.TIMER_ABSTIME != 0 && slices.Contains(wallClocks, clock) }
	switch r.syscallNr {
	case unix.SYS_FUTEX:
		return 3, 2, r.rsi&futexRealtime != 0 || uint32(r.rsi)&^futexPrivate == futexLockPI
	case unix.SYS_CLOCK_NANOSLEEP:
		return 2, 2, absolute(id)
	case unix.SYS_TIMERFD_SETTIME:
		return 2, 4, absolute(readProcInt(tid, fmt.Sprint("fdinfo/", id), "clockid:"))
	case unix.SYS_TIMER_SETTIME:
		return 2, 4, absolute(readProcInt(tid, "timers", fmt.Sprintf("ID: %d\n", id), "ClockID:"))
	case unix.SYS_MQ_TIMEDSEND, unix.SYS_MQ_TIMEDRECEIVE:
		return 4, 2, true
	}
	return 0, 0, false
}

// restartThroughFilter makes the kernel restart an interrupted wait from its original arguments. The call then passes
// through the seccomp filter again, and its deadline is converted with the new skew.
func restartThroughFilter(tid int, r *registers) {
	if r.result != restartFromKernel {
		return
	}
	if _, _, ok := wallClockDeadline(tid, r); ok {
		r.result = restartFromArguments
	}
}

// convertSyscall applies the skew to a system call that the filter has stopped. It returns a function to run at the
// call's exit, or nil.
func (s Skew) convertSyscall(tid int, r *registers) func(*registers) {
	switch r.syscallNr {
	case unix.SYS_CLOCK_GETTIME:
		return s.convertResult(tid, r.rsi, time.Nanosecond)
	case unix.SYS_GETTIMEOFDAY:
		return s.convertResult(tid, r.rdi, time.Microsecond)
	case sysTime:
		return func(r *registers) {
			if r.result > 0 {
				now := time.Now()
				r.result = now.Add(s.At(now.UnixNano())).Unix()
				pokeWords(tid, r.rdi, r.result) // ignore a failure, since the pointer may be null
			}
		}
	}
	return s.convertDeadline(tid, r)
}

// convertResult returns a function that adds the skew to the time that a system call has stored at addr. unit is the
// unit of that time's fractional part.
func (s Skew) convertResult(tid int, addr uint64, unit time.Duration) func(*registers) {
	return func(r *registers) {
		if value := peekWords(tid, addr, 2); r.result == 0 && value != nil {
			t := value[0]*1e9 + value[1]*int64(unit)
			t += int64(s.At(t))
			pokeWords(tid, addr, t/1e9, t%1e9/int64(unit))
		}
	}
}

// convertDeadline converts a system call's deadline to host time. It passes the kernel a copy, since other threads may
// read the original.
func (s Skew) convertDeadline(tid int, r *registers) func(*registers) {
	arg, words, ok := wallClockDeadline(tid, r)
	if !ok {
		return nil
	}
	original := *r.arg(arg)
	value := peekWords(tid, original, words)
	if value == nil {
		return nil
	}
	sec := value[words-2]
	nsec := value[words-1]
	// Leave the deadline unchanged if it disarms a timer, means "never", or is invalid.
	if sec <= 0 || sec >= farFutureNanos/1e9 || nsec < 0 || nsec >= 1e9 {
		return nil
	}
	t := s.hostTime(sec*1e9 + nsec)
	if !pokeWords(tid, r.scratchAddr(), append(value[:words-2], t/1e9, t%1e9)...) {
		return nil
	}
	*r.arg(arg) = r.scratchAddr()
	return func(r *registers) { *r.arg(arg) = original }
}

package stacks

import (
	"strconv"
	"strings"
)

// Frames appended to the stack of a thread that sleeps on a futex, to show what it waits for.
const (
	mutexFrame     = ";[mutex]"
	conditionFrame = ";[condition]"
)

// isFutexWait reports whether fn is a kernel function in which threads wait on a futex. The exact name differs between
// kernel versions and builds.
func isFutexWait(fn string) bool { return strings.HasPrefix(strings.TrimLeft(fn, "_"), "futex_") }

// classifyFutexWait distinguishes a wait for a lock from a wait for work. It returns mutexFrame, conditionFrame, or ""
// if it cannot tell. It uses the arguments of futex(2) as listed in /proc/PID/task/TID/syscall: number, address,
// operation, expected value, timeout, and so on. Stacks do not show the difference if the C library has no symbols and
// no frame pointers, which is common.
//
// A mutex waits while its futex word has the value for "contended": 2, or in musl the highest bit plus an owner. musl's
// condition variables also wait on 2, but on a word in the waiter's own stack frame. Rust's mutexes and glibc's
// read-write locks use the same operation as condition variables, but without a timeout.
func classifyFutexWait(call string) string {
	const (
		opWait, opLockPI, opWaitBitset, opLockPI2 = 0, 6, 9, 13
		flags                                     = 128 | 256 // FUTEX_PRIVATE_FLAG and FUTEX_CLOCK_REALTIME
	)
	words := strings.Fields(call)
	if len(words) < 5 { // the thread has woken up, and the file reads "running"
		return ""
	}
	var args [3]uint64
	for i := range args {
		var err error
		if args[i], err = strconv.ParseUint(words[2+i], 0, 64); err != nil {
			return ""
		}
	}
	op := uint32(args[0]) &^ flags
	value := uint32(args[1])
	timeout := args[2]
	const ownFrame = 512
	address, _ := strconv.ParseUint(words[1], 0, 64)
	stack, _ := strconv.ParseUint(words[len(words)-2], 0, 64)
	contended := (value == 2 && address-stack >= ownFrame) || (value > 1<<31 && value != 1<<32-1)
	if op == opLockPI || op == opLockPI2 || (op == opWait && contended) ||
		(op == opWaitBitset && timeout == 0 && (value == 2 || value == 3)) {
		return mutexFrame
	}
	return conditionFrame
}

// isJavaLockWait reports whether the frames of a JVM's thread show a wait for a monitor, or for a lock of the package
// java.util.concurrent.
func isJavaLockWait(frames string) bool {
	waitsForEvent := containsAny(frames, []string{"ConditionObject.await", "ObjectMonitor::wait"})
	return !waitsForEvent && containsAny(frames, []string{
		";ObjectMonitor::enter", ";ObjectMonitor::Enter", ".locks.ReentrantLock", ".locks.ReentrantReadWriteLock",
		".locks.StampedLock",
	})
}

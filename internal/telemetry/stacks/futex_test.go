package stacks

import (
	"testing"

	"brownout/internal/run"
)

func TestFutexArgumentsDistinguishLockWaitsFromIdleWaits(t *testing.T) {
	const rest = " 0x0 0xffffffff 0x7ffd3c1e8a10 0x7f52a1ea4f16\n"
	for _, tt := range []struct{ name, call, want string }{
		{"glibc's mutex", "202 0x55d0c8a3e0c0 0x80 0x2 0x0" + rest, run.StackLock},
		{"musl's mutex", "202 0x55d0c8a3e0c0 0x80 0x80000010 0x0" + rest, run.StackLock},
		{"a priority-inheritance mutex", "202 0x55d0c8a3e0c0 0x86 0x0 0x0" + rest, run.StackLock},
		{"Rust's mutex", "202 0x55d0c8a3e0c0 0x89 0x2 0x0" + rest, run.StackLock},
		{"a condition variable", "202 0x55d0c8a3e0c0 0x189 0x0 0x0" + rest, run.StackIdle},
		{"musl's condition variable", "202 0x7ffd3c1e8a94 0x80 0x2 0x0" + rest, run.StackIdle},
		{"musl's semaphore", "202 0x55d0c8a3e0c0 0x80 0xffffffff 0x0" + rest, run.StackIdle},
		{"a condition variable with a timeout", "202 0x55d0c8a3e0c0 0x89 0x2 0x7f52a05fe8e0" + rest, run.StackIdle},
		{"a parked thread of Rust", "202 0x55d0c8a3e0c0 0x89 0xffffffff 0x0" + rest, run.StackIdle},
		{"a JVM's safepoint", "202 0x55d0c8a3e0c0 0x80 0x2f 0x0" + rest, run.StackIdle},
		{"an idle thread of Go", "202 0xc000080148 0x80 0x0 0x0" + rest, run.StackIdle},
	} {
		if got := run.StackKind("[libc.so.6];do_futex;futex_wait"+classifyFutexWait(tt.call), false); got != tt.want {
			t.Errorf("%s: %s, want %s", tt.name, got, tt.want)
		}
	}
	for _, call := range []string{"running\n", "-1 0x7ffd3c1e8a10 0x7f52a1ea4f16\n", "202 a b c d e"} {
		if got := classifyFutexWait(call); got != "" {
			t.Errorf("futexPurpose(%q) = %q, want none", call, got)
		}
	}
}

func TestJavaLockWaitIsDistinguishedFromWaitForWork(t *testing.T) {
	const locks = "java.util.concurrent.locks."
	for frames, want := range map[string]bool{
		"App.price;ObjectMonitor::enter;ObjectMonitor::EnterI":                   true,
		"App.price;" + locks + "ReentrantLock.lock;Unsafe_Park":                  true,
		"App.next;ObjectMonitor::wait;ObjectMonitor::enter":                      false,
		"App.next;" + locks + "AbstractQueuedSynchronizer$ConditionObject.await": false,
	} {
		if got := isJavaLockWait(frames); got != want {
			t.Errorf("isJavaLockWait(%q) = %v, want %v", frames, got, want)
		}
	}
}

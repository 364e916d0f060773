package proc

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// DropPrivileges permanently removes this thread's privileges, so that a program that it executes has none and can gain
// none. It clears the supplementary groups and all five capability sets, sets gid and uid, and sets no_new_privs. With
// uid 0, the thread stays root but has no capabilities.
//
// The same goroutine must call [syscall.Exec] next: it stays locked to the thread, and the other, still privileged
// threads end with the exec. DropPrivileges uses raw system calls, since Go's setuid changes all threads but not their
// bounding sets.
//
// warnings lists the steps that the host refused, such as dropping the bounding set without CAP_SETPCAP. An error means
// that the user or group did not change.
func DropPrivileges(uid, gid int) (warnings []error, err error) {
	runtime.LockOSThread() // never unlocked, because the caller must exec on this thread
	if err := DropBoundingCapabilities(); err != nil {
		warnings = append(warnings, err)
	}
	if err := unix.Prctl(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0); err != nil &&
		!errors.Is(err, unix.EINVAL) {
		warnings = append(warnings, fmt.Errorf("clear ambient capabilities: %w", err))
	}
	for _, c := range []struct {
		what string
		trap uintptr
		a, b uintptr
	}{
		{"set groups", syscall.SYS_SETGROUPS, 0, 0},
		{"set gid", syscall.SYS_SETRESGID, uintptr(gid), uintptr(gid)},
		{"set uid", syscall.SYS_SETRESUID, uintptr(uid), uintptr(uid)},
	} {
		if _, _, e := syscall.RawSyscall(c.trap, c.a, c.b, c.b); e != 0 {
			if c.trap == syscall.SYS_SETGROUPS && uid == unix.Getuid() {
				warnings = append(warnings, fmt.Errorf("%s: %w", c.what, e)) // the thread already runs as the requested user
				continue
			}
			return warnings, fmt.Errorf("%s: %w", c.what, e)
		}
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return warnings, fmt.Errorf("set no_new_privs: %w", err)
	}
	if uid == 0 { // otherwise an exec would give root all capabilities of its bounding set again
		const locked = 1<<0 | 1<<1 // SECBIT_NOROOT and its lock, capabilities(7)
		if err := unix.Prctl(unix.PR_SET_SECUREBITS, locked, 0, 0, 0); err != nil {
			warnings = append(warnings, fmt.Errorf("keep capabilities from root: %w", err))
		}
	}
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var none [2]unix.CapUserData
	if _, _, e := syscall.RawSyscall(syscall.SYS_CAPSET, uintptr(unsafe.Pointer(&header)),
		uintptr(unsafe.Pointer(&none[0])), 0); e != 0 {
		return warnings, fmt.Errorf("drop capabilities: %w", e)
	}
	return warnings, nil
}

// DropBoundingCapabilities removes all capabilities except those in keep from the calling thread's bounding set, so
// that its children cannot gain them from a file or a change of user.
func DropBoundingCapabilities(keep ...uintptr) error {
	for c := uintptr(0); c < 64; c++ {
		if slices.Contains(keep, c) {
			continue
		}
		err := unix.Prctl(unix.PR_CAPBSET_DROP, c, 0, 0, 0)
		if errors.Is(err, unix.EINVAL) {
			return nil // c is beyond the kernel's highest capability
		}
		if err != nil {
			return fmt.Errorf("drop capability %d from the bounding set: %w", c, err)
		}
	}
	return nil
}

package seccomp

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"

	"brownout/internal/sys/sysmon"
	"brownout/internal/sys/unsupported"
)

// Constants from linux/seccomp.h.
const (
	setModeFilter        = 1
	getActionAvail       = 2
	flagNewListener      = 1 << 3
	flagWaitKillable     = 1 << 5 // only fatal signals interrupt a waiting call; requires Linux 5.19
	retUserNotif         = 0x7fc00000
	retAllow             = 0x7fff0000
	retErrno             = 0x00050000 // plus the error number, which may be 0
	notifRecv            = 0xc0502100
	notifSend            = 0xc0182101
	notifIDValid         = 0x40082102
	notifSetFlags        = 0x40082104
	flagSyncWakeUp       = 1 // SECCOMP_USER_NOTIF_FD_SYNC_WAKE_UP; requires Linux 6.6
	flagContinue         = 1
	archOffset, nrOffset = 4, 0
)

// A Call is an intercepted system call, which is blocked until the listener continues or fails it.
type Call struct {
	ID     uint64
	TID    int // the calling thread's ID, in this process's PID namespace
	Number int
	Args   [6]uint64
}

// notification is the kernel's struct seccomp_notif.
type notification struct {
	id         uint64
	pid, flags uint32
	nr         int32
	arch       uint32
	ip         uint64
	args       [6]uint64
}

// response is the kernel's struct seccomp_notif_resp.
type response struct {
	id    uint64
	val   int64
	errno int32
	flags uint32
}

// A Listener receives the intercepted calls of all threads that have its filter.
type Listener struct {
	fd            int
	interruptible bool
}

func seccomp(op, flags uintptr, arg unsafe.Pointer) (uintptr, error) {
	r, _, errno := unix.Syscall(unix.SYS_SECCOMP, op, flags, uintptr(arg))
	if errno != 0 {
		return 0, errno
	}
	return r, nil
}

// Probe checks that the kernel supports seccomp user notification, and that this process can have a listener.
func Probe() error {
	action := uint32(retUserNotif)
	unsupportedErr := func(why string) error {
		return &unsupported.Error{
			What: "seccomp user notification", Why: why,
			Cure: "Linux 5.0 with CONFIG_SECCOMP_FILTER, outside of a sandbox that forbids seccomp(2)",
		}
	}
	if auditArch == 0 {
		return unsupportedErr("not supported on " + runtime.GOARCH)
	}
	_, err := seccomp(getActionAvail, 0, unsafe.Pointer(&action))
	switch {
	case err == nil:
		onDisposableThread(func() { err = probeListener() })
		return err
	case errors.Is(err, unix.EOPNOTSUPP), errors.Is(err, unix.ENOSYS), errors.Is(err, unix.EINVAL), errors.Is(err,
		unix.EPERM):
		return unsupportedErr(err.Error())
	}
	return fmt.Errorf("probe seccomp: %w", err)
}

// probeListener checks that this thread can have a listener, by installing a filter that intercepts nothing. The kernel
// allows only one listener among all filters of a thread.
func probeListener() error {
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("set no_new_privs: %w", err)
	}
	l, err := Install(nil)
	if err == nil {
		return l.Close()
	}
	why := err.Error()
	if errors.Is(err, unix.EBUSY) {
		why = "the container runtime already intercepts system calls, and the kernel allows only one listener"
	}
	return &unsupported.Error{
		What: "seccomp user notification", Why: why,
		Cure: "use provider: fuse with target.disk: slowfs, or run outside this container",
	}
}

// Install installs a filter that intercepts the given system calls on this OS thread and on the threads and processes
// that it starts. The thread must have no_new_privs set. It should exit soon, because its own calls are intercepted
// too.
func Install(calls []int) (*Listener, error) {
	f := buildFilter(calls, retUserNotif)
	fd, err := seccomp(setModeFilter, flagNewListener|flagWaitKillable, unsafe.Pointer(&f))
	interruptible := errors.Is(err, unix.EINVAL)
	if interruptible {
		fd, err = seccomp(setModeFilter, flagNewListener, unsafe.Pointer(&f))
	}
	if err != nil {
		return nil, fmt.Errorf("install seccomp filter: %w", err)
	}
	unix.CloseOnExec(int(fd))
	// With this flag, the kernel runs the blocked thread on the listener's CPU immediately after a reply, which halves
	// the cost of an interception.
	_, _, _ = unix.Syscall(unix.SYS_IOCTL, fd, notifSetFlags, flagSyncWakeUp)
	return &Listener{fd: int(fd), interruptible: interruptible}, nil
}

// IsInterruptible reports whether any signal interrupts a call that the listener has received, as before Linux 5.19.
func (l *Listener) IsInterruptible() bool { return l.interruptible }

// Skip is like [Install], but the given system calls do nothing and return 0. That needs no listener.
func Skip(calls []int) error {
	f := buildFilter(calls, retErrno)
	if _, err := seccomp(setModeFilter, 0, unsafe.Pointer(&f)); err != nil {
		return fmt.Errorf("install seccomp filter: %w", err)
	}
	return nil
}

// buildFilter returns a BPF program that takes an action on the given system calls, and allows all others.
func buildFilter(calls []int, action uint32) unix.SockFprog {
	const load, jumpEq, ret = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, unix.BPF_RET | unix.BPF_K
	p := []unix.SockFilter{
		{Code: load, K: archOffset},
		{Code: jumpEq, K: auditArch, Jt: 1},
		{Code: ret, K: retAllow},
		{Code: load, K: nrOffset},
	}
	for i, nr := range calls {
		p = append(p, unix.SockFilter{Code: jumpEq, K: uint32(nr), Jt: uint8(len(calls) - i)})
	}
	p = append(p, unix.SockFilter{Code: ret, K: retAllow}, unix.SockFilter{Code: ret, K: action})
	return unix.SockFprog{Len: uint16(len(p)), Filter: &p[0]}
}

// Serve passes every intercepted call to f, until no filtered thread is left or the listener is closed while idle. f
// must answer each call with [Listener.Continue] or [Listener.Fail], immediately or later.
func (l *Listener) Serve(f func(Call)) error {
	sysmon.ReserveProc()
	defer sysmon.ReleaseProc()

	// Poll first: on some kernels, a blocking receive does not return when the last filtered thread exits.
	fds := []unix.PollFd{{Fd: int32(l.fd), Events: unix.POLLIN}}
	for {
		_, err := unix.Poll(fds, -1)
		switch {
		case errors.Is(err, unix.EINTR):
			continue
		case err != nil:
			return fmt.Errorf("wait for system calls: %w", err)
		case fds[0].Revents == unix.POLLERR: // a signal interrupted the kernel's check for calls
			continue
		case fds[0].Revents&unix.POLLIN == 0:
			return nil
		}
		c, ok, err := l.receive()
		if err != nil {
			return err
		}
		if ok {
			f(c)
		}
	}
}

// receive returns the next call. ok is false if it was interrupted, or if its caller was killed.
func (l *Listener) receive() (c Call, ok bool, err error) {
	var n notification
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(l.fd), notifRecv, uintptr(unsafe.Pointer(&n)))
	if errno != 0 && errno != unix.EINTR && errno != unix.ENOENT {
		return Call{}, false, fmt.Errorf("receive a system call: %w", errno)
	}
	return Call{ID: n.id, TID: int(n.pid), Number: int(n.nr), Args: n.args}, errno == 0, nil
}

// Continue lets the kernel execute a call.
func (l *Listener) Continue(id uint64) { l.send(response{id: id, flags: flagContinue}) }

// Fail makes a call return errno without executing it; errno 0 returns success.
func (l *Listener) Fail(id uint64, errno unix.Errno) {
	l.send(response{id: id, errno: -int32(errno)})
}

// send replies to a call. It ignores errors, because the caller may have exited.
func (l *Listener) send(r response) {
	_, _, _ = unix.Syscall(unix.SYS_IOCTL, uintptr(l.fd), notifSend, uintptr(unsafe.Pointer(&r)))
}

// IsPending reports whether the thread that made the intercepted call with this ID is still blocked in it.
func (l *Listener) IsPending(id uint64) bool {
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(l.fd), notifIDValid, uintptr(unsafe.Pointer(&id)))
	return errno == 0
}

// Close closes the listener. Call it after Serve has returned.
func (l *Listener) Close() error { return os.NewSyscallError("close", unix.Close(l.fd)) }

package beat

import (
	"os"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A timerfdAlarm is an alarm backed by a timerfd. The Go runtime's own timers would wake the process twice, because the
// runtime sleeps first for whole milliseconds and then for the remainder. The alarm uses raw system calls, because
// ordinary ones wake the runtime's sysmon thread, which watches for blocking calls.
type timerfdAlarm struct {
	file *os.File
	conn syscall.RawConn
	fd   int

	// the readExpirations method, stored so that each wait does not create a new method value
	readFunc    func(fd uintptr) bool
	expirations uint64 // number of expirations since the timer was set
}

func newAlarm() alarm {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return newRuntimeAlarm()
	}
	f := os.NewFile(uintptr(fd), "timerfd")
	conn, err := f.SyscallConn()
	if err != nil {
		f.Close()
		return newRuntimeAlarm()
	}
	c := &timerfdAlarm{file: f, conn: conn, fd: fd}
	c.readFunc = c.readExpirations
	return c
}

func (a *timerfdAlarm) set(d time.Duration) {
	spec := unix.ItimerSpec{Value: unix.NsecToTimespec(int64(d))}
	// timerfd_settime cannot fail for a positive duration.
	_, _, _ = unix.RawSyscall6(unix.SYS_TIMERFD_SETTIME, uintptr(a.fd), 0, uintptr(unsafe.Pointer(&spec)), 0, 0, 0)
}

func (a *timerfdAlarm) wait() error { return a.conn.Read(a.readFunc) }

// readExpirations reads the timerfd without blocking, and reports whether the timer has expired.
func (a *timerfdAlarm) readExpirations(fd uintptr) bool {
	n, _, _ := unix.RawSyscall(unix.SYS_READ, fd, uintptr(unsafe.Pointer(&a.expirations)), unsafe.Sizeof(a.expirations))
	return n == unsafe.Sizeof(a.expirations)
}

func (a *timerfdAlarm) close() { a.file.Close() }

package epoll

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A Poller reports sockets that became readable. It is edge-triggered, and only one goroutine may use it. The events
// that a method returns are valid until the next call.
type Poller struct {
	fd, timerFD      int
	file             *os.File // wraps fd, so that Park can wait in the Go runtime's poller
	rawConn          syscall.RawConn
	lacksEpollPwait2 bool // true if the kernel lacks epoll_pwait2, which was added in Linux 5.11
	eventBuf         [256]unix.EpollEvent
	events           []Event
}

// An Event reports that a socket is readable.
type Event struct {
	// FD is the socket's file descriptor, and ID is the value that was passed to [Poller.Add].
	FD, ID int
	Closed bool // the peer closed the connection, or the socket has an error
}

// New returns an empty poller.
func New() (*Poller, error) {
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("create epoll: %w", err)
	}
	p := &Poller{fd: fd}
	err1 := unix.SetNonblock(fd, true)
	p.file = os.NewFile(uintptr(fd), "epoll")
	var err2, err3 error
	p.rawConn, err2 = p.file.SyscallConn()
	p.timerFD, err3 = unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err := errors.Join(err1, err2, err3, p.Add(p.timerFD, 0)); err != nil {
		p.Close()
		return nil, fmt.Errorf("create epoll: %w", err)
	}
	_, _, errno := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT2, uintptr(fd), uintptr(unsafe.Pointer(&p.eventBuf)), 1,
		uintptr(unsafe.Pointer(&kernelTimespec{})), 0, 0)
	p.lacksEpollPwait2 = errno != 0 && errno != unix.EINTR
	return p, nil
}

// A kernelTimespec is struct __kernel_timespec, whose fields have 64 bits on every architecture.
type kernelTimespec struct{ sec, nsec int64 }

// Close releases the poller, but not the sockets.
func (p *Poller) Close() {
	_, _ = unix.Close(p.timerFD), p.file.Close() // errors do not matter, since neither file buffers data
}

// Add starts watching the socket fd. The socket's events have id in [Event.ID].
func (p *Poller) Add(fd, id int) error {
	ev := unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLRDHUP | unix.EPOLLET, Fd: int32(fd), Pad: int32(id)}
	return unix.EpollCtl(p.fd, unix.EPOLL_CTL_ADD, fd, &ev)
}

// Remove stops watching a socket.
func (p *Poller) Remove(fd int) {
	_ = unix.EpollCtl(p.fd, unix.EPOLL_CTL_DEL, fd, nil) // it fails only for a socket that is not watched
}

// Poll returns the pending events without waiting.
func (p *Poller) Poll() []Event {
	p.events = p.events[:0]
	p.collectPendingEvents()
	return p.events
}

func (p *Poller) collectPendingEvents() {
	n, _, _ := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(p.fd), uintptr(unsafe.Pointer(&p.eventBuf)),
		uintptr(len(p.eventBuf)), 0, 0, 0)
	p.appendEvents(int(n))
}

func (p *Poller) appendEvents(n int) {
	for _, ev := range p.eventBuf[:max(n, 0)] {
		if int(ev.Fd) != p.timerFD {
			p.events = append(p.events, Event{int(ev.Fd), int(ev.Pad), ev.Events&^unix.EPOLLIN != 0})
		}
	}
	if n == len(p.eventBuf) {
		p.collectPendingEvents()
	}
}

// Wait waits for events for at most d. It does not yield to the Go scheduler: with GOMAXPROCS=1, no other goroutine
// runs meanwhile.
func (p *Poller) Wait(d time.Duration) ([]Event, error) {
	if p.lacksEpollPwait2 {
		return p.WaitYielding(d)
	}
	d = max(d, 0)
	p.events = p.events[:0]
	timeout := kernelTimespec{int64(d / time.Second), int64(d % time.Second)}
	n, _, errno := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT2, uintptr(p.fd), uintptr(unsafe.Pointer(&p.eventBuf)),
		uintptr(len(p.eventBuf)), uintptr(unsafe.Pointer(&timeout)), 0, 0)
	if errno != 0 && errno != unix.EINTR {
		return nil, fmt.Errorf("wait for sockets: %w", errno)
	}
	p.appendEvents(int(n))
	return p.events, nil
}

// WaitYielding waits for events for at most d. Unlike [Poller.Wait], it always parks the goroutine, so that other
// goroutines can run.
func (p *Poller) WaitYielding(d time.Duration) ([]Event, error) {
	p.events = p.events[:0]
	var errno syscall.Errno
	parked := false
	err := p.rawConn.Read(func(uintptr) bool {
		if parked {
			return true
		}
		// The runtime's poller reports only new events. If some are already pending, make the timer fire at once.
		p.collectPendingEvents()
		if len(p.events) > 0 {
			d = 0
		}
		spec := unix.ItimerSpec{Value: unix.NsecToTimespec(max(int64(d), 1))}
		_, _, errno = unix.RawSyscall6(unix.SYS_TIMERFD_SETTIME, uintptr(p.timerFD), 0, uintptr(unsafe.Pointer(&spec)),
			0, 0, 0)
		parked = true
		return errno != 0
	})
	if err == nil && errno != 0 {
		err = errno
	}
	if err != nil {
		return nil, fmt.Errorf("wait for sockets: %w", err)
	}
	p.collectPendingEvents()
	return p.events, nil
}

// Send writes to a socket and returns the number of bytes written, 0 for any error.
func Send(fd int, b []byte) int {
	n, _ := rawSocketIO(unix.SYS_SENDTO, fd, b, unix.MSG_NOSIGNAL)
	return n
}

// Receive reads from a socket and returns the number of bytes read, 0 for any error.
func Receive(fd int, b []byte) int {
	n, _ := rawSocketIO(unix.SYS_RECVFROM, fd, b, 0)
	return n
}

// IsOpenAndIdle reports whether a socket is open and has nothing to read.
func IsOpenAndIdle(fd int) bool {
	var b [1]byte
	_, errno := rawSocketIO(unix.SYS_RECVFROM, fd, b[:], unix.MSG_PEEK|unix.MSG_DONTWAIT)
	return errno == unix.EAGAIN
}

func rawSocketIO(trap uintptr, fd int, b []byte, flags uintptr) (int, syscall.Errno) {
	n, _, errno := unix.RawSyscall6(trap, uintptr(fd), uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)),
		flags, 0, 0)
	return max(int(n), 0), errno
}

package faultfs

import (
	"errors"
	"fmt"
	"log"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"brownout/internal/sys/sysmon"
)

// A connection reads and answers the kernel's FUSE requests, in goroutines called listeners. It replaces go-fuse's
// server loop, in which a goroutine that blocks in a system call makes Go's scheduler wake threads on other CPUs. An
// idle virtual CPU takes 50 µs or more to wake: an append with fdatasync takes 1.5 times as long as on the backing
// files with go-fuse's loop, and 1.3 times with this loop. While requests arrive one at a time, a single goroutine
// therefore reads them without notifying the scheduler.
type connection struct {
	fd            int // non-blocking descriptor of /dev/fuse
	protocol      *fuse.ProtocolServer
	log           *log.Logger
	idleListeners atomic.Int32  // number of listeners that wait for a request, or are about to
	inRawPoll     atomic.Bool   // a listener is waiting in a raw system call, unknown to Go's scheduler
	ended         chan struct{} // closed when the connection has ended
	markEnded     func()        // closes the ended channel; may be called repeatedly
	goroutines    sync.WaitGroup

	// preferSingleListener makes the connection keep one listener, and start another only when a request has to wait. A
	// second listener would be woken for the request after each close(2), because the kernel sends the release request
	// in the background.
	preferSingleListener bool

	yieldAfterNanos atomic.Int64 // nanoseconds that a listener may run before it yields to other goroutines
	mu              sync.Mutex   // guards the fields below; see updateAndTuneSysmon
	listenerCount   int
	hasRules        bool   // the server has active rules
	wakeSysmon      func() // wakes the runtime's monitor thread (sysmon); nil unless it is dozing
}

const (
	// rawPollTimeout is how long a listener waits in a raw system call, unknown to Go's scheduler. The listener keeps
	// its P meanwhile, and the runtime would send it a preemption signal after 10 ms. While sysmon dozes, the
	// listener waits for as long as it may run, because each timeout costs a wake-up.
	rawPollTimeout = 8 * time.Millisecond
	// yieldInterval is how long a listener runs before it yields to other goroutines. After 10 ms the runtime would
	// take the listener's P in every system call, and poll for such calls every 20 µs.
	yieldInterval = 4 * time.Millisecond
	// maxIdleListeners is the maximum number of goroutines that wait for FUSE requests at the same time.
	maxIdleListeners = 6
	// minProcs is the minimum GOMAXPROCS. Each listener keeps a P during its system calls, and the node's init needs
	// one more, in addition to the P that [sysmon.Relax] adds. More Ps would make garbage collections slower.
	minProcs = maxIdleListeners + 1
	// stuckCheckInterval bounds how long a request that blocks unexpectedly can keep a connection with a single
	// listener from serving other requests.
	stuckCheckInterval = 50 * time.Millisecond
)

// updateAndTuneSysmon calls change with c.mu held. It then lets the runtime's monitor thread (sysmon) sleep if there
// are no rules and every listener can have a P of its own. Without that, sysmon's wake-ups, and the yields that keep it
// from preempting a listener, take a quarter of the server's CPU time.
func (c *connection) updateAndTuneSysmon(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
	switch idle := !c.hasRules && c.listenerCount > 0 && c.listenerCount <= maxIdleListeners; {
	case idle && c.wakeSysmon == nil:
		c.wakeSysmon = sysmon.Doze()
		c.yieldAfterNanos.Store(int64(sysmon.DozeTimerSlack / 2))
	case !idle && c.wakeSysmon != nil:
		c.wakeSysmon()
		c.wakeSysmon = nil
		fallthrough
	case !idle:
		c.yieldAfterNanos.Store(int64(yieldInterval))
	}
}

// newConnection takes over a FUSE connection whose first request the server s has already answered. tree and opt must
// be the values with which s was created.
func newConnection(fd int, s *fuse.Server, tree fuse.RawFileSystem, opt *fuse.MountOptions) (*connection, error) {
	c := &connection{fd: fd, protocol: fuse.NewProtocolServer(tree, opt), log: opt.Logger, ended: make(chan struct{})}
	c.markEnded = sync.OnceFunc(func() { close(c.ended) })
	first := s.KernelSettings()
	in := unsafe.Slice((*byte)(unsafe.Pointer(first)), unsafe.Sizeof(*first))
	if n, status := c.protocol.HandleRequest([][]byte{in}, [][]byte{make([]byte, 4096)}); n == 0 || !status.Ok() {
		return nil, fmt.Errorf("repeat the first request: %v", status)
	}
	if err := unix.SetNonblock(fd, true); err != nil {
		return nil, fmt.Errorf("set the connection non-blocking: %w", err)
	}
	return c, nil
}

// serve answers all requests until the file system is unmounted or the
// connection aborted.
func (c *connection) serve() {
	if runtime.GOMAXPROCS(0) < minProcs {
		runtime.GOMAXPROCS(minProcs)
	}
	defer sysmon.Relax()()
	c.startListener()
	if c.preferSingleListener {
		c.ensureIdleListenerPeriodically()
	}
	c.goroutines.Wait()
}

// ensureIdleListener starts another listener if all existing listeners are busy. A request handler calls it before it
// blocks, so that other requests are still served.
func (c *connection) ensureIdleListener() {
	if c.idleListeners.Load() == 0 {
		c.startListener()
	}
}

// ensureIdleListenerPeriodically calls ensureIdleListener until the connection ends. This covers handlers that block
// unexpectedly, for example on a kernel lock.
func (c *connection) ensureIdleListenerPeriodically() {
	tick := time.NewTicker(stuckCheckInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			c.ensureIdleListener()
		case <-c.ended:
			return
		}
	}
}

// hasEnded reports whether the file system was unmounted, or its connection aborted.
func (c *connection) hasEnded() bool {
	select {
	case <-c.ended:
		return true
	default:
		return false
	}
}

// tryMarkIdle counts a listener as idle again. It returns false if enough listeners are idle already.
func (c *connection) tryMarkIdle() bool {
	if c.preferSingleListener {
		return c.idleListeners.CompareAndSwap(0, 1)
	}
	if c.idleListeners.Add(1) > maxIdleListeners {
		c.idleListeners.Add(-1)
		return false
	}
	return true
}

func (c *connection) startListener() {
	c.idleListeners.Add(1)
	c.updateAndTuneSysmon(func() { c.listenerCount++ })
	sysmon.ReserveProc()
	c.goroutines.Go(func() {
		defer sysmon.ReleaseProc()
		defer c.updateAndTuneSysmon(func() { c.listenerCount-- })
		l := listener{connection: c, requestBuffer: requestBufferPool.Get().(*requestBuffer), lastYield: time.Now()}
		defer requestBufferPool.Put(l.requestBuffer)
		if err := l.run(); err != nil { // the other listeners keep serving
			c.idleListeners.Add(-1)
			c.log.Print(err)
		}
	})
}

// A requestBuffer holds a FUSE request followed by its reply. At most one of the two is large.
type requestBuffer [maxWriteBytes + 8192]byte

// requestBufferPool is shared by all mounts, so that the remount after a power loss reuses the buffers.
var requestBufferPool = sync.Pool{New: func() any { return new(requestBuffer) }}

// A listener is a goroutine that reads and handles FUSE requests.
type listener struct {
	*connection
	*requestBuffer
	epollFD   int                // the listener's own epoll instance
	event     [1]unix.EpollEvent // the result of a wait; a local variable would be allocated for each request
	lastYield time.Time          // when the listener last yielded to other goroutines
}

// run handles requests one at a time, until the connection ends or enough other listeners are idle.
func (l *listener) run() (err error) {
	// Each listener has its own epoll instance. Of the instances that are waiting, the kernel wakes the oldest. So as
	// long as one listener is enough, the same listener gets every request.
	l.epollFD, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return fmt.Errorf("listen: epoll_create1: %w", err)
	}
	defer unix.Close(l.epollFD)
	event := unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLEXCLUSIVE}
	if err := unix.EpollCtl(l.epollFD, unix.EPOLL_CTL_ADD, l.fd, &event); err != nil {
		return fmt.Errorf("listen: epoll_ctl: %w", err)
	}
	for {
		n, errno := l.readRequest()
		switch errno {
		case 0:
		case unix.EAGAIN, unix.EINTR, unix.ENOENT:
			// another listener read the request, a signal arrived, or the caller canceled
			continue
		case unix.ENODEV: // the file system was unmounted, or the connection aborted
			l.markEnded()
			return nil
		default:
			return fmt.Errorf("read a request: %w", errno)
		}
		if l.idleListeners.Add(-1) == 0 && !l.preferSingleListener {
			l.startListener()
		}
		l.handleRequest(n)
		if !l.tryMarkIdle() {
			return nil
		}
	}
}

// readRequest waits for a request and reads it into the listener's buffer.
func (l *listener) readRequest() (bytes int, errno syscall.Errno) {
	yieldAfter := time.Duration(l.yieldAfterNanos.Load())
	if time.Since(l.lastYield) > yieldAfter {
		runtime.Gosched()
		l.lastYield = time.Now()
	}
	ready := uintptr(0)
	if l.inRawPoll.CompareAndSwap(false, true) {
		timeout := max(rawPollTimeout, yieldAfter)
		ready, _, errno = unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(l.epollFD),
			uintptr(unsafe.Pointer(&l.event[0])), 1, uintptr(timeout.Milliseconds()), 0, 0)
		l.inRawPoll.Store(false)
		if errno != 0 {
			return 0, errno // on EINTR the runtime wants to preempt this goroutine, and does so at the next call
		}
	}
	if ready == 0 {
		if _, err := unix.EpollWait(l.epollFD, l.event[:], -1); err != nil {
			errors.As(err, &errno)
			return 0, errno
		}
	}
	n, _, errno := unix.RawSyscall(unix.SYS_READ, uintptr(l.fd), uintptr(unsafe.Pointer(&l.requestBuffer[0])),
		uintptr(len(l.requestBuffer)))
	return int(n), errno
}

// handleRequest handles the request of the given size in the listener's buffer, and writes the reply.
func (l *listener) handleRequest(size int) {
	in := l.requestBuffer[:size]
	out := l.requestBuffer[(size+7)&^7:]
	n, status := l.protocol.HandleRequest([][]byte{in}, [][]byte{out})
	if !status.Ok() { // go-fuse could not parse the request and built no reply, so its caller would hang
		header := (*fuse.OutHeader)(unsafe.Pointer(&out[0]))
		*header = fuse.OutHeader{
			Length: uint32(unsafe.Sizeof(*header)), Status: -int32(status),
			Unique: (*fuse.InHeader)(unsafe.Pointer(&in[0])).Unique,
		}
		n = int(header.Length)
	}
	if n > 0 {
		// The write fails with ENOENT if the caller was killed or the connection has ended.
		_, _, _ = unix.RawSyscall(unix.SYS_WRITE, uintptr(l.fd), uintptr(unsafe.Pointer(&out[0])), uintptr(n))
	}
}

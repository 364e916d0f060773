package seccomp

import (
	"errors"
	"fmt"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"brownout/internal/sys/sysmon"
)

const maxIdleWorkers = 32

// A workerPool serves a listener with one goroutine for each call in progress. The goroutine that receives a call also
// handles it, because a handover would cost a second wake-up.
type workerPool struct {
	listener *Listener
	handle   func(Call)
	epollFD  int // wakes one worker, and no other until that worker has received its call
	idle     atomic.Int32
	workers  errgroup.Group
}

// ServeConcurrently is like [Listener.Serve], but f may block without delaying other calls.
func (l *Listener) ServeConcurrently(f func(Call)) error {
	epollFD, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return fmt.Errorf("wait for system calls: %w", err)
	}
	defer unix.Close(epollFD)

	p := &workerPool{listener: l, handle: f, epollFD: epollFD}
	if err := p.arm(unix.EPOLL_CTL_ADD); err != nil {
		return err
	}
	p.startWorker()
	return p.workers.Wait()
}

// arm lets the listener's next event wake a worker.
func (p *workerPool) arm(op int) error {
	event := unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLONESHOT}
	if err := unix.EpollCtl(p.epollFD, op, p.listener.fd, &event); err != nil {
		return fmt.Errorf("wait for system calls: %w", err)
	}
	return nil
}

func (p *workerPool) startWorker() {
	p.idle.Add(1)
	sysmon.ReserveProc()
	p.workers.Go(func() error {
		defer sysmon.ReleaseProc()
		return p.work()
	})
}

// work handles calls until no filtered thread is left, or enough other workers are idle.
func (p *workerPool) work() error {
	events := make([]unix.EpollEvent, 1)
	for {
		_, err := unix.EpollWait(p.epollFD, events, -1)
		switch {
		case errors.Is(err, unix.EINTR):
			continue
		case err != nil:
			return fmt.Errorf("wait for system calls: %w", err)
		case events[0].Events&unix.EPOLLHUP != 0:
			return p.arm(unix.EPOLL_CTL_MOD) // the next worker sees the same event
		}

		// The kernel reports EPOLLERR alone if a signal interrupts its check for calls.
		var c Call
		received := false
		if events[0].Events&unix.EPOLLIN != 0 {
			c, received, err = p.listener.receive()
		}
		if err := errors.Join(err, p.arm(unix.EPOLL_CTL_MOD)); err != nil {
			return err
		}
		if !received {
			continue
		}

		if p.idle.Add(-1) == 0 {
			p.startWorker()
		}
		p.handle(c)
		if p.idle.Load() >= maxIdleWorkers {
			return nil
		}
		p.idle.Add(1)
	}
}

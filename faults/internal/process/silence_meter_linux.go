package process

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/sys/netns"
)

// NewPowerCutMeter is like [NewKillMeter], but the meter also verifies that the nodes do not reply on the network while
// they are down.
func NewPowerCutMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	m, err := NewKillMeter(b, site, d)
	if err == nil {
		m.(*KillMeter).mustBeSilent = true
	}
	return m, err
}

const (
	synPort     = 1 // this port is usually closed; an accepted connection also counts as a reply
	synInterval = 10 * time.Millisecond
	synTimeout  = 900 * time.Millisecond // the kernel would repeat the SYN after a second
)

// A synProbe tries to connect to a node from the clients' namespace while the node is down. The kernel of a machine
// that has power replies with RST. A machine without power does not reply.
type synProbe struct {
	downtimeWatcher *downtimeWatcher

	mu             sync.Mutex
	sent, answered int
	err            error
}

// run probes from the exit of the node's last process until the node is started or ctx ends.
func (p *synProbe) run(ctx context.Context, client *os.File) {
	err := netns.Do(client, func() error {
		var open []unix.PollFd // the sockets that await a reply, oldest first
		defer func() {
			for _, s := range open {
				unix.Close(int(s.Fd))
			}
		}()
		for {
			if down, _ := p.downtimeWatcher.downtime(); down > 0 {
				fd, err := p.sendSYN()
				if err != nil {
					return err
				}
				open = append(open, unix.PollFd{Fd: int32(fd), Events: unix.POLLOUT})
			}
			if !clock.Sleep(ctx, synInterval) {
				return nil
			}
			if len(open) == 0 {
				continue
			}
			replies, _ := unix.Poll(open, 0)         // after EINTR, the next poll sees the replies
			if p.downtimeWatcher.restartHasBegun() { // checked after the poll, so that every counted reply predates the restart
				return nil
			}
			p.mu.Lock()
			p.sent++
			p.answered = p.answered + max(replies, 0)
			p.mu.Unlock()
			expired := len(open) - int(synTimeout/synInterval)
			open = slices.DeleteFunc(open, func(s unix.PollFd) bool {
				expired--
				if expired < 0 && s.Revents == 0 {
					return false
				}
				unix.Close(int(s.Fd))
				return true
			})
		}
	})
	p.mu.Lock()
	defer p.mu.Unlock()
	p.err = err
}

// sendSYN sends one SYN and returns its socket, which becomes writable once there is a reply.
func (p *synProbe) sendSYN() (int, error) {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return 0, err
	}
	// Without the socket mark, the SYN would count as a request of a load tool.
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_MARK, netns.DialMark)
	err = unix.Connect(fd, &unix.SockaddrInet4{Addr: p.downtimeWatcher.node.IP4().As4(), Port: synPort})
	if err != nil && err != unix.EINPROGRESS && err != unix.ECONNREFUSED {
		unix.Close(fd)
		return 0, err
	}
	return fd, nil
}

// counts returns how many connection attempts the probe has made, and how many of them got a reply.
func (p *synProbe) counts() (sent, answered int, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err != nil {
		err = fmt.Errorf("connect to %s while it is down: %w", p.downtimeWatcher.node.Name(), p.err)
	}
	return p.sent, p.answered, err
}

package wire

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/sys/proc"
)

// A ProcessConfig configures how a link emulator is started.
type ProcessConfig struct {
	Exe  string   // path of a program that calls [Main] when it is given Args
	Args []string // first arguments of the program, usually "_wire"
	Env  []string // the complete environment of the process
	Tap  *os.File // TAP device; the caller keeps it open until after the link emulator has exited
	Seed uint64   // random seed

	// ReplyTimeout is how long the link emulator may take to reply before it counts as hung. The default is 5 s.
	ReplyTimeout time.Duration
}

// Start starts a link emulator process and waits for its first reply. The process exits when this one does, both
// through the parent death signal and because its control socket closes.
func Start(ctx context.Context, p ProcessConfig) (*Client, error) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("make control socket: %w", err)
	}
	parentEnd := os.NewFile(uintptr(fds[0]), "wire control")
	childEnd := os.NewFile(uintptr(fds[1]), "wire control")
	conn, err := net.FileConn(parentEnd)
	parentEnd.Close()
	if err != nil {
		childEnd.Close()
		return nil, fmt.Errorf("make control socket: %w", err)
	}

	cmd := exec.Command(p.Exe, append(p.Args, "-seed", strconv.FormatUint(p.Seed, 10))...)
	cmd.Env = append([]string{"GODEBUG=asyncpreemptoff=1"}, p.Env...) // preemption signals would interrupt sleeps
	// the child receives these files as controlFD (3) and tapFD (4)
	cmd.ExtraFiles = []*os.File{childEnd, p.Tap}
	var stderr tailBuffer
	cmd.Stderr = &stderr
	// Use a separate process group: Ctrl-C and timeout(1) signal a whole group, and the links must carry traffic until
	// the run has ended.
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}

	c := &Client{
		requestToken: make(chan struct{}, 1), conn: conn, reader: bufio.NewReaderSize(conn, 64<<10),
		replyTimeout: cmp.Or(p.ReplyTimeout, defaultReplyTimeout), done: make(chan struct{}),
	}
	c.requestToken <- struct{}{}
	started := make(chan error, 1)
	go func() {
		// The kernel sends the parent death signal when the forking thread exits, so keep this thread alive until the
		// child has exited.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		proc.ResetTimerSlack()
		err := cmd.Start()
		childEnd.Close()
		started <- err
		if err != nil {
			return
		}
		_ = cmd.Wait() // cmd.ProcessState reports how the process exited
		c.err = c.exitError(cmd.ProcessState.String(), strings.TrimSpace(stderr.String()))
		close(c.done)
	}()
	if err := <-started; err != nil {
		conn.Close()
		return nil, fmt.Errorf("start the link emulator: %w", err)
	}
	c.pid = cmd.Process.Pid
	c.kill = sync.OnceFunc(func() { cmd.Process.Kill() })
	if err := c.Ping(ctx); err != nil {
		c.Close()
		return nil, fmt.Errorf("start the link emulator: %w", err)
	}
	return c, nil
}

// A tailBuffer keeps the last 4 KiB that were written to it.
type tailBuffer struct {
	mu sync.Mutex
	b  []byte
}

func (t *tailBuffer) Write(b []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	const maxLen = 4 << 10
	t.b = append(t.b, b...)
	if over := len(t.b) - maxLen; over > 0 {
		t.b = append(t.b[:0], t.b[over:]...)
	}
	return len(b), nil
}

func (t *tailBuffer) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return string(t.b)
}

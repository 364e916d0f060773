package sandbox

import (
	"errors"
	"io"
	"os"
	"strings"
	"sync"
	"syscall"

	"brownout/internal/escape/secret"
)

// An outputPipe is a pipe for a program's output, which the sandbox's init process copies to a writer. Unlike a log
// file, a pipe can be reopened as /dev/stdout by any user, and reopening does not truncate it.
type outputPipe struct {
	writeEnd *os.File // the end that the program writes to
	readEnd  *os.File
	raw      syscall.RawConn

	mu  sync.Mutex // guards dst and buf
	dst io.Writer
	buf [16 << 10]byte
}

// newOutputPipe returns a pipe whose data is copied to w until all writers, including the caller, have closed it.
func newOutputPipe(w io.Writer) (*outputPipe, error) {
	out, in, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	return startCopying(out, in, w)
}

// OutputDir holds the named pipes for a container's output, and is mounted over the container's /proc/1/fd. In Docker
// the service is process 1, so programs, cron jobs and health checks log to /proc/1/fd/1.
const OutputDir = "/dev/.output"

// newLogPipe returns the output pipe for the target's file descriptor fd.
func (s *Spec) newLogPipe(fd string, w io.Writer) (*outputPipe, error) {
	if s.Container == nil {
		return newOutputPipe(w)
	}
	path := OutputDir + "/" + fd
	if err := errors.Join(os.MkdirAll(OutputDir, 0o755), syscall.Mkfifo(path, 0o600)); err != nil {
		return nil, err
	}
	out, err := os.OpenFile(path, os.O_RDWR, 0) // with O_RDWR, the open does not wait for a writer
	if err != nil {
		return nil, err
	}
	in, err := os.OpenFile(path, os.O_WRONLY, 0)
	// The container's root must own the pipe, because entrypoint scripts chown /dev/stdout before they drop privileges.
	if err := errors.Join(err, os.Chown(path, ContainerIDBase, ContainerIDBase)); err != nil {
		CloseAll(in, out)
		return nil, err
	}
	return startCopying(out, in, w)
}

// startCopying starts a goroutine that copies from the read end of a pipe to w.
func startCopying(out, in *os.File, w io.Writer) (d *outputPipe, err error) {
	d = &outputPipe{writeEnd: in, readEnd: out, dst: w}
	d.raw, err = out.SyscallConn()
	if err = errors.Join(err, in.Chmod(0o666)); err != nil {
		CloseAll(in, out)
		return nil, err
	}
	go func() {
		for ended := false; !ended; {
			// After a false result, Read waits until the pipe is readable. Return false only if the pipe is empty.
			err := d.raw.Read(func(fd uintptr) bool {
				n, err := d.copyOnce(fd)
				ended = n == 0 && err == nil
				return !errors.Is(err, syscall.EAGAIN)
			})
			ended = ended || err != nil
		}
		out.Close()
	}()
	return d, nil
}

func (p *outputPipe) copyOnce(fd uintptr) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	n, err := syscall.Read(int(fd), p.buf[:])
	if n > 0 {
		_, _ = p.dst.Write(p.buf[:n]) // ignore the error: a full disk must not stop the program
	}
	return n, err
}

// flush returns once all data that was written before the call has been copied. It does nothing on a nil receiver.
func (p *outputPipe) flush() {
	if p == nil {
		return
	}
	const largestPipe = 1 << 20 // bounds the loop while another process keeps writing

	_ = p.raw.Control(func(fd uintptr) { // fails only if the pipe is closed, after all data was copied
		for left := largestPipe; left > 0; {
			n, _ := p.copyOnce(fd)
			if n <= 0 {
				return
			}
			left -= n
		}
	})
	p.mu.Lock()
	defer p.mu.Unlock()
	if w, ok := p.dst.(*secret.Writer); ok {
		_ = w.Flush() // ignore the error: a full disk must not stop the program
	}
}

// Limits on the output in an [ExecResult].
const (
	MaxStdoutBytes = 1 << 20
	maxTailBytes   = 16 << 10
	tailLines      = 20
)

// A jobOutput keeps the output of a one-off command.
type jobOutput struct {
	mu     sync.Mutex
	stdout []byte
	tail   []byte
}

// A jobStream writes a command's stdout or stderr to a jobOutput.
type jobStream struct {
	*jobOutput
	isStdout bool
}

func (s jobStream) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isStdout {
		s.stdout = append(s.stdout, p[:min(len(p), MaxStdoutBytes-len(s.stdout))]...)
	}
	s.tail = append(s.tail, p...)
	s.tail = s.tail[max(0, len(s.tail)-maxTailBytes):]
	return len(p), nil
}

func (o *jobOutput) result(code int) *ExecResult {
	o.mu.Lock()
	defer o.mu.Unlock()
	return &ExecResult{Code: code, Stdout: o.stdout, Tail: LastLines(secret.Mask(string(o.tail)), tailLines)}
}

func LastLines(text string, n int) string {
	all := strings.Split(strings.TrimRight(text, "\n"), "\n")
	return strings.Join(all[max(0, len(all)-n):], "\n")
}

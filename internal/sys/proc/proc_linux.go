package proc

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

func parseFile[T any](parse func([]byte) (T, error), path string) (T, error) {
	return readAndParse(nil, parse, path)
}

func readAndParse[T any](r *Reader, parse func([]byte) (T, error), path string) (T, error) {
	b, err := r.Read(path)
	if err != nil {
		var none T
		return none, wrapESRCH(err)
	}
	return parse(b)
}

// ReadFile reads a small kernel file. It is faster than [os.ReadFile], which spends most of its time registering the
// file with the poller.
func ReadFile(path string) ([]byte, error) {
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: path, Err: err}
	}
	defer unix.Close(fd)
	b := make([]byte, 0, 1024)
	for {
		n, err := unix.Read(fd, b[len(b):cap(b)])
		if err == unix.EINTR {
			continue
		}
		if err != nil {
			return nil, &os.PathError{Op: "read", Path: path, Err: err}
		}
		if n == 0 {
			return b, nil
		}
		b = b[:len(b)+n]
		if len(b) == cap(b) {
			b = slices.Grow(b, len(b))
		}
	}
}

// wrapESRCH makes ESRCH match [os.ErrNotExist]. The kernel returns ESRCH if a process exits after its file was opened.
func wrapESRCH(err error) error {
	if errors.Is(err, syscall.ESRCH) {
		return fmt.Errorf("%w: %w", os.ErrNotExist, err)
	}
	return err
}

func pidPath(pid int, name string) string { return "/proc/" + pidString(pid) + "/" + name }

func pidString(pid int) string { return strconv.Itoa(pid) }

// ReadStat reads /proc/PID/stat. Like all functions that read a process's files, it returns [os.ErrNotExist] if the
// process does not exist.
func ReadStat(pid int) (Stat, error) { return parseFile(ParseStat, pidPath(pid, "stat")) }

// State reads only the state of a process, for frequent polling; see [Stat].State.
func State(pid int) (byte, error) { return parseFile(parseState, pidPath(pid, "stat")) }

// ClockOffset reads /proc/PID/timens_offsets and returns how far the process's monotonic clock is ahead of the host's.
func ClockOffset(pid int) (time.Duration, error) {
	return parseFile(ParseClockOffset, pidPath(pid, "timens_offsets"))
}

// ReadIO reads /proc/PID/io.
func ReadIO(pid int) (IO, error) { return parseFile(ParseIO, pidPath(pid, "io")) }

// ReadSchedStats sums the schedstat of a process's current threads. The sum can decrease when threads exit.
func ReadSchedStats(pid int) (SchedStat, error) {
	tasks, err := os.ReadDir(pidPath(pid, "task"))
	if err != nil {
		return SchedStat{}, wrapESRCH(err)
	}
	var sum SchedStat
	for _, t := range tasks {
		s, err := parseFile(ParseSchedStat, pidPath(pid, "task/"+t.Name()+"/schedstat"))
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err != nil {
			return SchedStat{}, err
		}
		sum.Run += s.Run
		sum.Wait += s.Wait
		sum.Slices += s.Slices
	}
	return sum, nil
}

// ReadThreadSchedStat reads the scheduling times of one thread.
func ReadThreadSchedStat(pid, tid int) (SchedStat, error) {
	return parseFile(ParseSchedStat, pidPath(pid, "task/"+strconv.Itoa(tid)+"/schedstat"))
}

// ReadVMStat reads /proc/vmstat.
func ReadVMStat() (VMStat, error) { return parseFile(ParseVMStat, "/proc/vmstat") }

// A Task is one thread of a process.
type Task struct {
	TID         int
	Name        string
	State       byte
	WaitChannel string // the kernel function in which the thread sleeps (wchan); "" if it is running or unknown
}

// Tasks returns all threads of a process.
func Tasks(pid int) ([]Task, error) {
	tids, err := Threads(pid)
	var out []Task
	for _, tid := range tids {
		t, err := readTask(nil, pid, tid)
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		out = append(out, t)
	}
	return out, err
}

// Threads returns the thread IDs of a process.
func Threads(pid int) ([]int, error) {
	tasks, err := os.ReadDir(pidPath(pid, "task"))
	if err != nil {
		return nil, wrapESRCH(err)
	}
	var tids []int
	for _, t := range tasks {
		if n, err := strconv.Atoi(t.Name()); err == nil {
			tids = append(tids, n)
		}
	}
	return tids, nil
}

// ReadStatus reads /proc/PID/status. pid may be a thread ID.
func ReadStatus(pid int) (Status, error) { return parseFile(ParseStatus, pidPath(pid, "status")) }

// ReadMemInfo reads /proc/meminfo.
func ReadMemInfo() (MemInfo, error) { return parseFile(ParseMemInfo, "/proc/meminfo") }

// ReadHost reads /proc/stat.
func ReadHost() (Host, error) { return parseFile(ParseHost, "/proc/stat") }

// ReadPressure reads a pressure stall file, for example /proc/pressure/io or a cgroup's io.pressure.
func ReadPressure(path string) (Pressure, error) { return parseFile(ParsePressure, path) }

// EntryPoint returns the address at which the kernel started the program of a 64-bit process. The error matches
// [fs.ErrNotExist] if the process has exited or is exiting.
func EntryPoint(pid int) (uint64, error) { return parseFile(parseEntryPoint, pidPath(pid, "auxv")) }

func parseEntryPoint(pairs []byte) (uint64, error) {
	const atEntry = 9 // AT_ENTRY; see getauxval(3)
	for ; len(pairs) >= 16; pairs = pairs[16:] {
		if binary.NativeEndian.Uint64(pairs) == atEntry {
			return binary.NativeEndian.Uint64(pairs[8:]), nil
		}
	}
	return 0, fs.ErrNotExist
}

// StartTime returns the start time of a process in ticks since boot. Together with the pid, it identifies the process
// until the host reboots.
func StartTime(pid int) (uint64, error) {
	s, err := ReadStat(pid)
	return s.Start, err
}

// Children returns the pids of a process's children, ascending.
func Children(pid int) ([]int, error) {
	tasks, err := os.ReadDir(pidPath(pid, "task"))
	if err != nil {
		return nil, wrapESRCH(err)
	}
	var pids []int
	for _, t := range tasks {
		b, err := os.ReadFile(pidPath(pid, "task/"+t.Name()+"/children"))
		if errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ESRCH) {
			if _, err := os.Stat(pidPath(pid, "task/"+t.Name())); err == nil {
				return findChildrenByScanningProc(pid) // the kernel was built without CONFIG_PROC_CHILDREN
			}
			continue // the thread ended
		}
		if err != nil {
			return nil, err
		}
		for _, f := range strings.Fields(string(b)) {
			n, err := strconv.Atoi(f)
			if err != nil {
				return nil, fmt.Errorf("parse children of %d: %w", pid, err)
			}
			pids = append(pids, n)
		}
	}
	slices.Sort(pids)
	return pids, nil
}

// Tree returns a process and all its descendants.
func Tree(root int) []int {
	pids := []int{root}
	for i := 0; i < len(pids); i++ {
		children, _ := Children(pids[i]) // a process that has exited has none
		pids = append(pids, children...)
	}
	return pids
}

// findChildrenByScanningProc finds the children of pid by reading the parent pid of every process.
func findChildrenByScanningProc(pid int) ([]int, error) {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil, err
	}
	var pids []int
	for _, e := range entries {
		n, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		if s, err := ReadStat(n); err == nil && s.PPID == pid {
			pids = append(pids, n)
		}
	}
	slices.Sort(pids)
	return pids, nil
}

// A Pidfd refers to one process. Unlike a pid, it is never reused.
type Pidfd struct {
	f   *os.File
	pid int
}

// OpenPidfd returns a pidfd of a process; see pidfd_open(2). The process need not be a child. The error matches
// [os.ErrNotExist] if the process does not exist.
func OpenPidfd(pid int) (*Pidfd, error) {
	fd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return nil, fmt.Errorf("open pidfd of %d: %w", pid, wrapESRCH(err))
	}
	if err := unix.SetNonblock(fd, true); err != nil { // the runtime's poller needs a non-blocking file
		unix.Close(fd)
		return nil, fmt.Errorf("open pidfd of %d: %w", pid, err)
	}
	return &Pidfd{os.NewFile(uintptr(fd), "pidfd"), pid}, nil
}

// PID returns the pid that was opened.
func (p *Pidfd) PID() int { return p.pid }

// Signal sends a signal to the process. The error matches [os.ErrNotExist] if the process has exited.
func (p *Pidfd) Signal(sig syscall.Signal) error {
	return p.withFD(func(fd int) error {
		if err := unix.PidfdSendSignal(fd, sig, nil, 0); err != nil {
			return fmt.Errorf("signal %d: %w", p.pid, wrapESRCH(err))
		}
		return nil
	})
}

// HasExited reports whether the process has exited. A zombie counts as exited.
func (p *Pidfd) HasExited() bool {
	ended := false
	_ = p.withFD(func(fd int) error { ended = isReadable(fd); return nil })
	return ended
}

// WasKilled reports whether a signal ended the process. It returns false until the parent has reaped the process, and
// always before Linux 6.15.
func (p *Pidfd) WasKilled() bool {
	info := unix.PidfdInfo{Mask: unix.PIDFD_INFO_EXIT}
	err := p.withFD(func(fd int) error { return unix.IoctlPidfdInfo(fd, &info) })
	return err == nil && info.Mask&unix.PIDFD_INFO_EXIT != 0 && unix.WaitStatus(info.Exit_code).Signaled()
}

// Wait returns when the process has exited, or with ctx's error. It does not reap the process, so the parent must still
// wait for it. Calls must not be concurrent.
func (p *Pidfd) Wait(ctx context.Context) error {
	c, err := p.f.SyscallConn()
	if err != nil {
		return err
	}
	if err := p.f.SetReadDeadline(time.Time{}); err != nil {
		return fmt.Errorf("wait for %d: %w", p.pid, err)
	}
	deadlineSet := make(chan struct{})
	stop := context.AfterFunc(ctx, func() { defer close(deadlineSet); _ = p.f.SetReadDeadline(time.Unix(1, 0)) })
	defer func() {
		if !stop() {
			<-deadlineSet // wait for the callback, or its deadline could interrupt the next Wait
		}
	}()
	if err := c.Read(func(fd uintptr) bool { return isReadable(int(fd)) }); err != nil {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return fmt.Errorf("wait for %d: %w", p.pid, err)
	}
	return nil
}

// Close closes the pidfd.
func (p *Pidfd) Close() error { return p.f.Close() }

func (p *Pidfd) withFD(f func(fd int) error) error {
	c, err := p.f.SyscallConn()
	if err != nil {
		return err
	}
	var ferr error
	if err := c.Control(func(fd uintptr) { ferr = f(int(fd)) }); err != nil {
		return err
	}
	return ferr
}

func isReadable(fd int) bool {
	fds := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
	for {
		n, err := unix.Poll(fds, 0)
		if err != unix.EINTR {
			return n > 0 && fds[0].Revents&unix.POLLIN != 0
		}
	}
}

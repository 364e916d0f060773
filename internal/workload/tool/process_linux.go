package tool

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/sys/mount"
	"brownout/internal/sys/netns"
	"brownout/internal/sys/proc"
	"brownout/internal/undo"
)

// InitSubcommand is the hidden subcommand that makes brownout run [InitMain].
const InitSubcommand = "_command"

// ExitCodeNotStarted is the exit code of a command that could not be executed, as in a shell.
const ExitCodeNotStarted = 127

// fdControl is the file descriptor of the init process's end of a pipe from the supervisor. Each byte on the pipe is
// the number of a signal to send to all processes of the command.
const fdControl = 3

// A Shell starts commands in the clients' network namespace. The commands see the host's file system.
type Shell struct {
	Exe       string // the path of the brownout executable
	Run       string // the run's short id, which marks the processes for cleanup
	Dir       string // working directory
	HostsFile string // file that replaces /etc/hosts
	NetNS     *os.File
}

// A Command is a program with its arguments, and the environment variables that it gets in addition to the
// supervisor's.
type Command struct{ Argv, Env []string }

// A MissingProgramError reports a command whose program is not installed on this host.
type MissingProgramError struct {
	Path string // the command's position in the scenario, such as checks[0]
	Err  error
}

func (e *MissingProgramError) Error() string { return e.Path + ": " + e.Err.Error() }

// A process is a command that runs under an init process in its own PID namespace, so that none of its children
// outlives it.
type process struct {
	cmd      *exec.Cmd
	control  *os.File
	done     chan struct{} // closed when the command has exited and all its output is written
	exitCode int

	mu      sync.Mutex
	usedCPU time.Duration // the highest CPU time measured so far
}

// start starts a command. If terminal is set, the command's output goes through a pseudo-terminal, which makes C
// programs flush each line.
func (s Shell) start(c Command, out io.Writer, terminal bool) (*process, error) {
	owner, err := undo.CurrentOwner(s.Run)
	if err != nil {
		return nil, err
	}
	childEnd, control, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer childEnd.Close()
	r, w, err := openOutputPipe(terminal)
	if err != nil {
		return nil, errors.Join(err, control.Close())
	}
	defer w.Close()
	cmd := exec.Command(s.Exe, slices.Concat([]string{InitSubcommand, s.HostsFile, s.Dir}, c.Argv)...)
	cmd.Stdout = w
	cmd.Stderr = w
	cmd.ExtraFiles = []*os.File{childEnd}
	cmd.Env = slices.Concat(slices.DeleteFunc(os.Environ(), isProxyVariable),
		[]string{"PYTHONUNBUFFERED=1", "TERM=dumb", "NO_COLOR=1", "PAGER=cat"}, c.Env,
		[]string{undo.RunEnvVar + "=" + owner.String()})
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWNS}
	if err := netns.Do(s.NetNS, func() error { proc.ResetTimerSlack(); return cmd.Start() }); err != nil {
		return nil, errors.Join(err, control.Close(), r.Close())
	}
	p := &process{cmd: cmd, control: control, done: make(chan struct{})}
	go func() {
		defer close(p.done)
		_, _ = io.Copy(out, r) // reading a pseudo-terminal ends with EIO, not EOF
		r.Close()
		_ = cmd.Wait() // cmd.ProcessState has the exit status
		control.Close()
		p.exitCode = exitCode(cmd.ProcessState.Sys().(syscall.WaitStatus))
		p.updateCPUTime(cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime())
	}()
	return p, nil
}

// isProxyVariable reports whether an environment variable is a proxy setting. The clients' namespace cannot reach the
// host's proxy.
func isProxyVariable(variable string) bool {
	name, _, _ := strings.Cut(strings.ToLower(variable), "=")
	return name == "http_proxy" || name == "https_proxy" || name == "all_proxy"
}

// openOutputPipe returns the two ends of a raw pseudo-terminal, or of a pipe if no terminal is wanted or available.
func openOutputPipe(terminal bool) (r, w *os.File, err error) {
	if !terminal {
		return os.Pipe()
	}
	master, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return os.Pipe()
	}
	r = os.NewFile(uintptr(master), "terminal")
	err = unix.IoctlSetPointerInt(master, unix.TIOCSPTLCK, 0)
	peer, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(master), unix.TIOCGPTPEER,
		unix.O_RDWR|unix.O_NOCTTY|unix.O_CLOEXEC)
	if err != nil || errno != 0 {
		r.Close()
		return os.Pipe()
	}
	if t, err := unix.IoctlGetTermios(int(peer), unix.TCGETS); err == nil {
		t.Oflag &^= unix.OPOST
		_ = unix.IoctlSetTermios(int(peer), unix.TCSETS, t) // if this fails, lines end in CR LF, which also parses
	}
	return r, os.NewFile(peer, "terminal"), nil
}

func exitCode(s syscall.WaitStatus) int {
	if s.Signaled() {
		return 128 + int(s.Signal())
	}
	return s.ExitStatus()
}

// signal sends a signal to the command and all its children, unless they have exited.
func (p *process) signal(s syscall.Signal) { _, _ = p.control.Write([]byte{byte(s)}) }

// stop interrupts the command, kills it after grace, and waits for its end.
func (p *process) stop(grace time.Duration) {
	p.signal(syscall.SIGINT)
	p.signal(syscall.SIGCONT)
	defer time.AfterFunc(grace, func() { _ = p.cmd.Process.Kill() }).Stop()
	<-p.done
}

// cpuTime returns the CPU time of all processes in the namespace, the exited ones included.
func (p *process) cpuTime() (sum time.Duration) {
	dir := fmt.Sprintf("/proc/%d/root/proc/", p.cmd.Process.Pid)
	// Until the init process has mounted its own /proc, the directory is the host's.
	if b, _ := os.ReadFile(dir + "1/cmdline"); !strings.Contains(string(b), "\x00"+InitSubcommand+"\x00") {
		return p.updateCPUTime(0)
	}
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if _, err := strconv.Atoi(e.Name()); err == nil {
			b, _ := os.ReadFile(dir + e.Name() + "/stat")
			if st, err := proc.ParseStat(b); err == nil {
				sum += st.User + st.System + st.Reaped
			}
		}
	}
	return p.updateCPUTime(sum)
}

// updateCPUTime records a measurement of the CPU time, and returns the highest measurement so far.
func (p *process) updateCPUTime(used time.Duration) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.usedCPU = max(p.usedCPU, used)
	return p.usedCPU
}

// Exec runs a command to its end and returns its exit code and last lines. If ctx ends first, the command is killed and
// the error is the cause.
func (s Shell) Exec(ctx context.Context, c Command) (code int, tail string, err error) {
	var out TailWriter
	p, err := s.start(c, &out, false)
	if err != nil {
		return ExitCodeNotStarted, "", err
	}
	select {
	case <-p.done:
	case <-ctx.Done():
		p.stop(0)
		err = context.Cause(ctx)
	}
	return p.exitCode, out.String(), err
}

// InitMain is the main function of pid 1 in a command's namespace. args are the hosts file, the working directory and
// the command. It exits with the command's code, or as soon as the supervisor is gone; the kernel then kills the
// remaining processes.
func InitMain(args []string) int {
	if len(args) < 3 || os.Getpid() != 1 {
		fmt.Fprintln(os.Stderr, InitSubcommand+": this is an internal process of brownout, not a command")
		return 2
	}
	syscall.CloseOnExec(fdControl)
	err := mount.MakePrivate()
	if err == nil {
		err = errors.Join(mount.Proc("/proc"), mount.Bind(args[0], "/etc/hosts"), os.Chdir(args[1]))
	}
	cmd := exec.Command(args[2], args[3:]...)
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return ExitCodeNotStarted
	}
	go func() {
		control := os.NewFile(fdControl, "supervisor")
		for b := make([]byte, 1); ; {
			if _, err := control.Read(b); err != nil {
				os.Exit(1)
			}
			_ = syscall.Kill(-1, syscall.Signal(b[0])) // signals every process in this namespace except init
		}
	}()
	for code := 0; ; {
		var status syscall.WaitStatus
		switch pid, err := syscall.Wait4(-1, &status, 0, nil); {
		case errors.Is(err, syscall.ECHILD):
			return code
		case pid == cmd.Process.Pid:
			code = exitCode(status)
			_ = syscall.Kill(-1, syscall.SIGKILL) // reaping the remaining processes adds their CPU time to that of init
		}
	}
}

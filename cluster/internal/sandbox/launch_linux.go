package sandbox

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"brownout/internal/sys/mount"
	"brownout/internal/sys/proc"
)

// Flags of "brownout _init" for its helper processes.
const (
	launchFlag = "--launch" // runs a launcher, which prepares and executes a node's command; see launchMain
	EnterFlag  = "--enter"  // runs a user's command inside a node's container; see enterMain
)

// LastLaunchFile holds the launchSpec of a container's latest start, which enterMain reads.
const LastLaunchFile = PrivateDir + "/launch.json"

// A launchSpec describes the command that a launcher executes.
//
// The launcher is a helper process that performs the steps of a start that can block, so that init never blocks. The
// launcher uses the node's disk, which init serves, and runs in the node's cgroup, which a fault may have frozen. It
// waits for its launchSpec, so init can move it into the cgroup first. It keeps its PID when it executes the command.
type launchSpec struct {
	Argv, Env []string
	Container *ContainerSpec
	Files     int64  // limit on the number of open files; 0 means no limit is set
	Dir       string // see [Command.Dir]
}

var LauncherArgv = []string{"brownout", "_init", launchFlag}

// launchMain reads a launchSpec from file descriptor 3 and executes it. Like a shell, it exits with 127 if the program
// is missing and with 126 on other errors.
func launchMain() int {
	runtime.LockOSThread() // the capability bounding set is per thread
	pipe := os.NewFile(3, "launch")
	var l launchSpec
	err := errors.Join(json.NewDecoder(pipe).Decode(&l), pipe.Close())
	if err == nil && l.Container != nil {
		err = l.Container.enter()
	}
	if err == nil && l.Dir != "" {
		err = enterWorkingDir(l.Dir)
	}
	if err == nil && l.Files > 0 {
		err = l.limitFiles()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "brownout: error:", err)
		return 126
	}
	path, err := l.findProgram()
	if err == nil {
		err = syscall.Exec(path, l.Argv, l.Env)
	}
	if errors.Is(err, os.ErrNotExist) {
		if _, statErr := os.Stat(path); statErr == nil {
			err = errors.New("its interpreter or ELF loader does not exist")
		}
		fmt.Fprintf(os.Stderr, "brownout: error: execute %s: %v\n", l.Argv[0], err)
		return 127
	}
	fmt.Fprintf(os.Stderr, "brownout: error: execute %s: %v\n", l.Argv[0], err)
	return 126
}

// enterWorkingDir changes to dir, and creates it if necessary.
func enterWorkingDir(dir string) error {
	if err := cmp.Or(os.MkdirAll(dir, 0o755), os.Chdir(dir)); err != nil {
		return fmt.Errorf("working directory: %w", err)
	}
	return nil
}

// limitFiles sets the soft and the hard limit of open files. A container's own ulimit applies if it is lower.
func (l launchSpec) limitFiles() error {
	limit := allowedLimit(unix.RLIMIT_NOFILE, [2]int64{l.Files, l.Files})
	if l.Container != nil {
		if own, ok := l.Container.Ulimits["nofile"]; ok {
			limit.Cur = min(limit.Cur, uint64(own[0]))
		}
	}
	return os.NewSyscallError("setrlimit", syscall.Setrlimit(unix.RLIMIT_NOFILE, limit))
}

func (l launchSpec) searchPath() string {
	for _, kv := range l.Env {
		if path, ok := strings.CutPrefix(kv, "PATH="); ok {
			return path
		}
	}
	return SearchPath
}

// findProgram returns the path of the file to execute. Outside a container, /bin/brownout stands for this binary, which
// cannot be placed in /bin because that is the host's directory.
func (l launchSpec) findProgram() (string, error) {
	name, path := l.Argv[0], l.searchPath()
	if l.Container == nil && (name == "/bin/brownout" || name == "brownout") {
		return SelfPath, nil
	}
	if strings.Contains(name, "/") {
		return name, nil
	}
	for _, dir := range filepath.SplitList(path) {
		p := filepath.Join(dir, name)
		if st, err := os.Stat(p); err == nil && st.Mode().IsRegular() && st.Mode()&0o111 != 0 {
			return p, nil
		}
	}
	return "", fmt.Errorf("find %s in %s: %w", name, path, os.ErrNotExist)
}

// WithUserNamespace sets attr so that the new process is root in a container's user namespace and has its own mount
// namespace.
func WithUserNamespace(attr *syscall.SysProcAttr) *syscall.SysProcAttr {
	ids := []syscall.SysProcIDMap{{ContainerID: 0, HostID: ContainerIDBase, Size: ContainerIDs}}
	attr.Cloneflags = syscall.CLONE_NEWUSER | syscall.CLONE_NEWNS
	attr.UidMappings = ids
	attr.GidMappings = ids
	attr.GidMappingsEnableSetgroups = true
	attr.Credential = &syscall.Credential{}
	return attr
}

// containerCaps are the capabilities of a container's root, in its user namespace. Docker also grants MKNOD and
// NET_RAW, which have no effect there.
var containerCaps = []uintptr{
	unix.CAP_CHOWN, unix.CAP_DAC_OVERRIDE, unix.CAP_FOWNER, unix.CAP_FSETID, unix.CAP_KILL, unix.CAP_SETGID,
	unix.CAP_SETUID, unix.CAP_SETPCAP, unix.CAP_NET_BIND_SERVICE, unix.CAP_SYS_CHROOT, unix.CAP_AUDIT_WRITE,
	unix.CAP_SETFCAP,
}

// enter turns the launcher into a process of the container. The mounts exist only in the launcher's own namespace, so
// none of them outlives the command or keeps the disk mounted after a power loss.
func (c *ContainerSpec) enter() error {
	trees := make([]*os.File, len(c.Mounts))
	for i, m := range c.Mounts {
		var err error
		if trees[i], err = c.cloneMount(m); err != nil {
			return fmt.Errorf("mount %s: %w", m.Target, err)
		}
	}
	root := ContainerRoot
	if c.RootOnDisk {
		root = DiskRoot
	}
	// An inherited mount is locked, and a locked mount cannot become the root.
	if err := mount.Bind(root, root); err != nil {
		return err
	}
	if err := mount.PivotRoot(root); err != nil {
		return err
	}
	var readOnly []string        // made read-only last, because mount points are created inside them
	for i, m := range c.Mounts { // after the pivot, no symlink in the image can lead out of it
		at := ResolveInRoot("/", m.Target)
		if err := mount.Attach(trees[i], at); err != nil {
			return fmt.Errorf("mount %s: %w", m.Target, err)
		}
		hidden := func(p string) bool { return strings.HasPrefix(p+"/", at+"/") }
		readOnly = slices.DeleteFunc(readOnly, hidden)
		if m.ReadOnly {
			readOnly = append(readOnly, at)
		}
	}
	if err := errors.Join(os.MkdirAll(ResolveInRoot("/", c.Dir), 0o755), os.Chdir(c.Dir)); err != nil {
		return fmt.Errorf("working directory: %w", err)
	}
	if c.ReadOnly {
		readOnly = append(readOnly, "/")
	}
	for _, at := range readOnly {
		if err := mount.RemountReadOnly(at); err != nil {
			return err
		}
	}
	for name, limit := range c.Ulimits {
		if err := syscall.Setrlimit(RlimitByName[name], allowedLimit(RlimitByName[name], limit)); err != nil {
			return fmt.Errorf("set ulimit %s: %w", name, err)
		}
	}
	if err := proc.DropBoundingCapabilities(containerCaps...); err != nil {
		return err
	}
	groups := append([]int{c.GID}, c.Groups...)
	if err := errors.Join(syscall.Setgroups(groups), syscall.Setgid(c.GID), syscall.Setuid(c.UID)); err != nil {
		return fmt.Errorf("become user %d:%d: %w", c.UID, c.GID, err)
	}
	return nil
}

var RlimitByName = map[string]int{
	"as": unix.RLIMIT_AS, "core": unix.RLIMIT_CORE, "cpu": unix.RLIMIT_CPU, "data": unix.RLIMIT_DATA,
	"fsize": unix.RLIMIT_FSIZE, "locks": unix.RLIMIT_LOCKS, "memlock": unix.RLIMIT_MEMLOCK,
	"msgqueue": unix.RLIMIT_MSGQUEUE, "nice": unix.RLIMIT_NICE, "nofile": unix.RLIMIT_NOFILE,
	"nproc": unix.RLIMIT_NPROC, "rss": unix.RLIMIT_RSS, "rtprio": unix.RLIMIT_RTPRIO, "rttime": unix.RLIMIT_RTTIME,
	"sigpending": unix.RLIMIT_SIGPENDING, "stack": unix.RLIMIT_STACK,
}

// allowedLimit caps a soft and a hard limit at this process's hard limit. A limit of -1 means unlimited.
func allowedLimit(resource int, limit [2]int64) *syscall.Rlimit {
	var current syscall.Rlimit
	_ = syscall.Getrlimit(resource, &current) // cannot fail for a valid resource
	hard := min(uint64(limit[1]), current.Max)
	return &syscall.Rlimit{Cur: min(uint64(limit[0]), hard), Max: hard}
}

// enterMain runs argv in the container with the target's environment and user, and returns its exit code.
func enterMain(argv []string) int {
	// Survive these signals, which the terminal also sends to the command.
	signal.Notify(make(chan os.Signal, 1), os.Interrupt, syscall.SIGQUIT)
	var l launchSpec
	text, err := os.ReadFile(LastLaunchFile)
	if err == nil {
		err = json.Unmarshal(text, &l)
	}
	r, w, pipeErr := os.Pipe()
	if err = errors.Join(err, pipeErr); err == nil {
		l.Argv = argv
		l.Env = append(l.Env, "TERM="+os.Getenv("TERM"), "BROWNOUT_NODE="+os.Getenv("BROWNOUT_NODE"))
		go l.send(w)
		err = (&exec.Cmd{
			Path: SelfPath, Args: LauncherArgv, Env: []string{}, ExtraFiles: []*os.File{r},
			Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr,
			SysProcAttr: WithUserNamespace(&syscall.SysProcAttr{}),
		}).Run()
	}
	if ended, ok := errors.AsType[*exec.ExitError](err); ok {
		return newExitInfo(0, ended.Sys().(syscall.WaitStatus)).ShellExitCode()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "brownout: enter the container:", err)
		return 126
	}
	return 0
}

// send writes l to a launcher's pipe and closes the pipe. It blocks while the pipe is full.
func (l launchSpec) send(pipe *os.File) {
	_ = json.NewEncoder(pipe).Encode(l) // fails only if the launcher was killed, and that exit is reported
	pipe.Close()
}

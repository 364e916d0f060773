package sandbox

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/plan"
	"brownout/internal/run/gocover"
	"brownout/internal/sys/proc"
)

// startCommand runs the command of a request as the node's user, and returns its PID inside the sandbox. The verb
// decides whether the command runs in the node's cgroup, under its seccomp trap and in its container:
//
//	                  cgroup  trap  container
//	VerbStart         yes     yes   yes
//	VerbExec          yes     yes   yes
//	VerbExecOutsideCgroup          no      no    yes
//	VerbStartSidecar  no      yes   no
func (in *initProcess) startCommand(req Request, stdout, stderr uintptr) (pid int, notes []string, err error) {
	s := in.spec
	l, err := in.prepareLaunch(req)
	if err != nil {
		return 0, nil, err
	}
	null, err := os.Open("/dev/null")
	if err != nil {
		return 0, nil, err
	}
	defer null.Close()
	attr := &syscall.ProcAttr{
		// The working directory must not be /data. The child changes to it before its exec, while a thread of init
		// waits for the child without yielding to the goroutines that serve the disk.
		Dir:   "/",
		Files: []uintptr{null.Fd(), stdout, stderr},
		Sys:   &syscall.SysProcAttr{Setsid: true},
	}
	if l.Container != nil {
		WithUserNamespace(attr.Sys)
	} else if s.UID != 0 {
		attr.Sys.Credential = &syscall.Credential{Uid: uint32(s.UID), Gid: uint32(s.UID)}
	}
	trap := in.trap
	numTasksFiles := 0
	if req.Verb == VerbExecOutsideCgroup {
		trap = nil
	}
	path := SelfPath
	argv := LauncherArgv
	inNodeCgroup := req.Verb == VerbExec || req.Verb == VerbStart
	if inNodeCgroup {
		// The launcher process sets the limit on open files, because in init the limit would also apply to slowfs.
		l.Files = s.Files
	}
	needsSetup := l.Container != nil || l.Files > 0 || l.Dir != "" || in.tracer.mustTrace(req.Verb)
	useLauncher := needsSetup || req.Verb == VerbExec || mayUseDisk(l)
	if useLauncher {
		r, w, err := os.Pipe()
		if err != nil {
			return 0, nil, err
		}
		defer r.Close()
		// Send the launcher its command only on return, when the launcher has joined the cgroup.
		defer func() { in.releaseLauncher(pid, req.Verb, l, w) }()
		attr.Files = append(attr.Files, r.Fd())
	} else {
		argv = l.Argv
		attr.Env = l.Env
		if path, err = l.findProgram(); err != nil {
			return 0, nil, err
		}
		if req.Verb == VerbStart {
			numTasksFiles = s.NumTasksFiles
			attr.Sys.UseCgroupFD = s.HasCgroupV2Dir
			attr.Sys.CgroupFD = fdCgroup
		}
	}
	if l.Container != nil && trap != nil && len(trap.classes) > 0 {
		// ForkExec keeps its Go scheduler processor (P) while seccomp intercepts a write of the child. The goroutine
		// that handles that write therefore needs a second P, and the GC must not stop the world.
		runtime.GOMAXPROCS(max(2, runtime.GOMAXPROCS(0)))
		defer debug.SetGCPercent(debug.SetGCPercent(-1))
	}
	var cpus []int
	if inNodeCgroup {
		cpus = s.CPUs
	}
	proc.RunOnDisposableThread(func() {
		err = shiftClocks(req.ClockOffset)
		if err == nil && inNodeCgroup {
			err = in.useCgroupNamespace(attr.Sys)
		}
		if err == nil {
			pid, notes, err = spawn(path, argv, attr, numTasksFiles, cpus, trap)
		}
	})
	if err == nil && useLauncher && inNodeCgroup {
		err = in.joinCgroup(pid)
	}
	if err == nil && inNodeCgroup {
		// Before Linux 6.2, entering a cpuset resets the CPU affinity, so set it again. That fails only while a fault's
		// cpuset excludes all of these CPUs.
		_ = proc.PinToCPUs(pid, cpus)
	}
	if err != nil {
		return 0, nil, fmt.Errorf("execute %s: %w", l.Argv[0], err)
	}
	return pid, notes, nil
}

// mayUseDisk reports whether finding or executing a program may use the disk that init serves.
func mayUseDisk(l launchSpec) bool {
	return slices.ContainsFunc(append(filepath.SplitList(l.searchPath()), l.Argv[0]), diskPaths{"/data": true}.contains)
}

// prepareLaunch writes the files that a request's command needs, and returns what to execute.
func (in *initProcess) prepareLaunch(req Request) (launchSpec, error) {
	s := in.spec
	c := req.Run
	if len(c.Argv) == 0 {
		return launchSpec{}, errors.New("no program given")
	}
	if req.Verb == VerbStart {
		c.Env = s.withCoverDir(c.Env)
	}

	if s.Container == nil || req.Verb == VerbStartSidecar {
		for name, content := range c.Files {
			if err := writeCommandFile(name, content, s.UID, s.Disk == plan.DiskSlowFS); err != nil {
				return launchSpec{}, err
			}
		}
		return launchSpec{Argv: c.Argv, Env: withDefaultEnv(c.Env), Dir: c.Dir}, nil
	}
	l := launchSpec{Argv: c.Argv, Env: c.Env, Container: s.Container}
	if req.Verb != VerbStart {
		return l, nil
	}
	text, err := json.Marshal(l)
	return l, errors.Join(err, os.WriteFile(LastLaunchFile, text, 0o600), s.Container.resetTmpfsMounts())
}

// joinCgroup moves a launcher process (see launchSpec) into the node's cgroup. If that fails, it kills the process.
func (in *initProcess) joinCgroup(pid int) error {
	for i := range in.spec.NumProcsFiles {
		if _, err := syscall.Write(fdFirstTasksFile+in.spec.NumTasksFiles+i, []byte(strconv.Itoa(pid))); err != nil {
			return errors.Join(fmt.Errorf("join cgroup: %w", err), syscall.Kill(pid, syscall.SIGKILL))
		}
	}
	return nil
}

// shiftClocks puts the future children of this thread into a time namespace whose monotonic and boot clocks are shifted
// by offset; see time_namespaces(7). It sets the offsets through the thread's own /proc directory, because /proc/self
// refers to the main thread.
func shiftClocks(offset time.Duration) error {
	if offset == 0 {
		return nil
	}
	if err := unix.Unshare(unix.CLONE_NEWTIME); err != nil {
		return fmt.Errorf("make a time namespace: %w", err)
	}
	sec := int64(offset / time.Second)
	nsec := int64(offset % time.Second)
	if nsec < 0 {
		sec--
		nsec += int64(time.Second)
	}
	text := fmt.Sprintf("monotonic %d %d\nboottime %d %d\n", sec, nsec, sec, nsec)
	if err := os.WriteFile(fmt.Sprintf("/proc/%d/timens_offsets", unix.Gettid()), []byte(text), 0); err != nil {
		return fmt.Errorf("shift clocks by %v: %w", offset, err)
	}
	return nil
}

// spawn gives this thread the cgroups, CPU affinity, privileges and seccomp filter that the program is to inherit, and
// then forks and executes the program. The thread must not be used for anything else afterwards.
//
// Inheriting from a thread, instead of using a stub program, saves one exec for every node. A thread can join v1
// cgroups through their tasks files (60 µs for seven hierarchies). It cannot join a v2 cgroup on its own, so the child
// is cloned into that cgroup (clone3 with CLONE_INTO_CGROUP).
func spawn(
	path string, argv []string, attr *syscall.ProcAttr, numTasksFiles int, cpus []int, trap *syscallTrap,
) (pid int, notes []string, err error) {
	for i := range numTasksFiles {
		if _, err := syscall.Write(fdFirstTasksFile+i, []byte("0")); err != nil {
			return 0, nil, fmt.Errorf("join cgroup: %w", err)
		}
	}
	if cpus != nil {
		_ = proc.SetAffinity(0, cpus) // fails only while a fault's cpuset excludes all of these CPUs
	}
	if attr.Sys.Credential == nil { // the program runs as root, but without capabilities
		missing, err := proc.DropPrivileges(0, 0)
		for _, m := range missing {
			notes = append(notes, m.Error())
		}
		if err != nil {
			return 0, notes, err
		}
	} else {
		if err := proc.DropBoundingCapabilities(); err != nil {
			notes = append(notes, err.Error())
		}
		if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
			return 0, nil, fmt.Errorf("set no_new_privs: %w", err)
		}
	}
	if trap != nil {
		if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
			return 0, notes, fmt.Errorf("set no_new_privs: %w", err)
		}
		if err := trap.install(); err != nil {
			return 0, notes, err
		}
	}
	pid, err = syscall.ForkExec(path, argv, attr)
	return pid, notes, err
}

// withDefaultEnv returns env with defaults for the variables that every program expects, such as PATH and HOME.
func withDefaultEnv(env []string) []string {
	env = slices.Clone(env)
	for _, kv := range []string{
		"PATH=" + SearchPath, "HOME=/data", "USER=" + NodeUser, "LOGNAME=" + NodeUser, "LANG=C.UTF-8", "TMPDIR=/tmp",
	} {
		name, _, _ := strings.Cut(kv, "=")
		if !slices.ContainsFunc(env, func(e string) bool { return strings.HasPrefix(e, name+"=") }) {
			env = append(env, kv)
		}
	}
	return env
}

// writeCommandFile writes one of the files in [Command.Files]. On slowfs it refuses paths in /data: init must not use a
// file system that it serves, and must not change the backing files without the kernel's cache noticing.
func writeCommandFile(name string, content []byte, uid int, onSlowFS bool) error {
	p := filepath.Join("/", name)
	if onSlowFS && strings.HasPrefix(p, "/data/") {
		return fmt.Errorf("write %s: /data is reserved for the target; put generated files in /run", name)
	}
	dir := filepath.Dir(p)
	if _, err := os.Stat(dir); errors.Is(err, os.ErrNotExist) {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return fmt.Errorf("write %s: %w", name, err)
		}
		if err := os.Lchown(dir, uid, uid); err != nil {
			return fmt.Errorf("write %s: %w", name, err)
		}
	}
	// Try without O_CREAT first. In /tmp, fs.protected_regular denies even root O_CREAT on the file that the node owns
	// from an earlier start.
	f, err := os.OpenFile(p, os.O_WRONLY|os.O_TRUNC, 0)
	if errors.Is(err, os.ErrNotExist) {
		f, err = os.OpenFile(p, os.O_WRONLY|os.O_CREATE, 0o640)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	_, err = f.Write(content)
	if err := errors.Join(err, f.Close(), os.Lchown(p, uid, uid)); err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	return nil
}

// withCoverDir returns env with a default for GOCOVERDIR. Every external program gets it, because a script may start
// the instrumented binary.
func (s *Spec) withCoverDir(env []string) []string {
	if _, isSet := LookupEnv(env, gocover.DirVariable); isSet || !s.IsExternalProgram {
		return env
	}

	dir := "/" + NotesDir
	if s.Container != nil {
		dir = "/dev/shm" // every user of every image can write there
	}
	return append(slices.Clone(env), gocover.DirVariable+"="+dir)
}

func LookupEnv(env []string, name string) (value string, isSet bool) {
	for _, entry := range env {
		if value, ok := strings.CutPrefix(entry, name+"="); ok {
			return value, true
		}
	}
	return "", false
}

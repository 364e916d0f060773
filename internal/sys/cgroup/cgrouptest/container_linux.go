// Package cgrouptest starts processes for tests as container runtimes do on hosts that have only cgroup v2: in a group
// that the processes see as the root cgroup.
package cgrouptest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// containerArgv0 is argv[0] of a process that is about to set up a container and execute the command in it.
const containerArgv0 = "cgrouptest-inside"

// Container creates the group dir, which must be directly below the root of the v2 hierarchy, and returns a command
// that runs argv in it. The command has its own PID, mount and cgroup namespaces, and the group's files at
// /sys/fs/cgroup. The caller removes dir. The calling program must call [Main] first when it starts.
func Container(ctx context.Context, dir string, argv ...string) (*exec.Cmd, error) {
	top := filepath.Dir(dir)
	all, err := os.ReadFile(filepath.Join(top, "cgroup.controllers"))
	if err != nil {
		return nil, err
	}
	for _, c := range strings.Fields(string(all)) {
		if err := os.WriteFile(filepath.Join(top, "cgroup.subtree_control"), []byte("+"+c), 0); err != nil {
			return nil, err
		}
	}
	if err := os.Mkdir(dir, 0o755); err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, "/proc/self/exe")
	cmd.Args = append([]string{containerArgv0, dir}, argv...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWPID | unix.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	return cmd, nil
}

// Main sets up the container and executes the requested command, if [Container] started this process. Otherwise it
// returns immediately.
func Main() {
	if os.Args[0] != containerArgv0 {
		return
	}
	fmt.Fprintln(os.Stderr, "start a container:", execInContainer(os.Args[1], os.Args[2:]))
	os.Exit(125)
}

func execInContainer(dir string, argv []string) error {
	if len(argv) == 0 {
		return errors.New("no command given")
	}
	if err := os.WriteFile(filepath.Join(dir, "cgroup.procs"), []byte("0"), 0); err != nil {
		return err
	}
	runtime.LockOSThread() // the new namespace applies only to this thread, which must also call exec
	if err := unix.Unshare(unix.CLONE_NEWCGROUP); err != nil {
		return fmt.Errorf("unshare: %w", err)
	}
	const groups = "/sys/fs/cgroup"
	if err := errors.Join(
		// keep the following mounts from propagating to the host
		unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""),
		unix.Mount("proc", "/proc", "proc", 0, ""),
		unix.Unmount(groups, unix.MNT_DETACH),
		unix.Mount("cgroup2", groups, "cgroup2", 0, ""),
	); err != nil {
		return fmt.Errorf("mount: %w", err)
	}
	return syscall.Exec(argv[0], argv, os.Environ())
}

// Package cgrouptest starts processes as container runtimes do on hosts with cgroup v2
// alone, for tests: in a group that they see as the root of all.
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

// inside is argv[0] of a process that is about to become a container's.
const inside = "cgrouptest-inside"

// Container makes the group dir, which must be right below the root of the v2 hierarchy,
// and returns a command that runs argv in it, with PID, mount and cgroup namespaces of
// its own and the group's files at /sys/fs/cgroup. The caller removes dir. The program
// that calls this must call [Main] first of all when it starts.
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
	cmd.Args = append([]string{inside, dir}, argv...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWPID | unix.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	return cmd, nil
}

// Main returns at once, unless [Container] started this process: then it executes the requested command.
func Main() {
	if os.Args[0] != inside {
		return
	}
	fmt.Fprintln(os.Stderr, "start a container:", become(os.Args[1], os.Args[2:]))
	os.Exit(125)
}

func become(dir string, argv []string) error {
	if len(argv) == 0 {
		return errors.New("no command given")
	}
	if err := os.WriteFile(filepath.Join(dir, "cgroup.procs"), []byte("0"), 0); err != nil {
		return err
	}
	runtime.LockOSThread() // a namespace is its thread's until that calls exec
	if err := unix.Unshare(unix.CLONE_NEWCGROUP); err != nil {
		return fmt.Errorf("unshare: %w", err)
	}
	const groups = "/sys/fs/cgroup"
	if err := errors.Join(
		unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""), // what follows is for this process alone
		unix.Mount("proc", "/proc", "proc", 0, ""),
		unix.Unmount(groups, unix.MNT_DETACH),
		unix.Mount("cgroup2", groups, "cgroup2", 0, ""),
	); err != nil {
		return fmt.Errorf("mount: %w", err)
	}
	return syscall.Exec(argv[0], argv, os.Environ())
}

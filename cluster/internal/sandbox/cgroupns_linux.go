package sandbox

import (
	"fmt"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// On cgroup v2, a node's own cgroup is mounted at /sys/fs/cgroup. A JVM appends the path in /proc/self/cgroup to that
// mount point, so the path must be "/". As in Docker, the node's processes therefore get a cgroup namespace.

// needsCgroupNamespace reports whether the node's processes get a cgroup namespace. A node without its own user gets
// none, because its processes are forked without CAP_SYS_ADMIN.
func (s *Spec) needsCgroupNamespace() bool {
	return len(s.Cgroups) > 0 && len(s.Cgroups[0].Controllers) == 0 && s.UID != 0
}

// newCgroupNamespace returns a cgroup namespace whose root is the node's cgroup. Only a member of that cgroup can
// create such a namespace, so the function starts an idle helper process there and kills it afterwards.
func newCgroupNamespace() (*os.File, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer CloseAll(r, w)
	pid, err := syscall.ForkExec(SelfPath, LauncherArgv, &syscall.ProcAttr{
		Files: []uintptr{0, 1, 2, r.Fd()},
		Sys:   &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWCGROUP, UseCgroupFD: true, CgroupFD: fdCgroup},
	})
	if err != nil {
		return nil, err
	}
	defer func() {
		_ = syscall.Kill(pid, syscall.SIGKILL) // cannot fail for a child that has not been reaped
		// If the wait is interrupted, initProcess.reapChildren collects the child.
		_, _ = syscall.Wait4(pid, nil, 0, nil)
	}()
	return os.Open(fmt.Sprintf("/proc/%d/ns/cgroup", pid))
}

// useCgroupNamespace puts the next child of this thread into a cgroup namespace whose root is the node's cgroup. A
// child that is cloned into the cgroup creates its own namespace, because with nsdelegate the kernel refuses that clone
// from inside an existing cgroup namespace.
func (in *initProcess) useCgroupNamespace(attr *syscall.SysProcAttr) error {
	switch {
	case in.cgroupNS == nil:
		return nil
	case attr.UseCgroupFD:
		attr.Cloneflags |= unix.CLONE_NEWCGROUP
		return nil
	}
	return os.NewSyscallError("setns", unix.Setns(int(in.cgroupNS.Fd()), unix.CLONE_NEWCGROUP))
}

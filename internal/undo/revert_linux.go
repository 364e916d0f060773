package undo

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/dm"
	"brownout/internal/sys/link"
	"brownout/internal/sys/lsm"
	"brownout/internal/sys/mount"
	"brownout/internal/sys/proc"
)

// Revert removes the resource that a record names, whichever run created it. It returns [os.ErrNotExist] if the
// resource is already gone. If brownout did not create the resource, Revert leaves it alone and returns an error.
func Revert(r Record) error {
	switch r.Kind {
	case KindCgroup:
		return revertCgroup(r.Name)
	case KindProcess:
		return revertProcess(r.Name, r.Born)
	case KindMount:
		return revertMount(r.Name)
	case KindLoopDevice:
		return revertLoopDevice(r.Name)
	case KindDeviceMapper:
		return revertDeviceMapper(r.Name)
	case KindLink:
		return revertLink(r.Name)
	case KindAppArmor:
		if _, ok := ParseOwner(r.Name); !ok {
			return fmt.Errorf("the AppArmor namespace %q is not named after a run", r.Name)
		}
		return lsm.RemoveNamespace(r.Name)
	}
	return fmt.Errorf("unknown kind %q", r.Kind)
}

// killWaitTimeout limits the wait for killed processes to exit.
const killWaitTimeout = time.Second

// revertCgroup kills the processes of the cgroups with the given name, and removes those cgroups from all hierarchies.
func revertCgroup(name string) error {
	owner, ok := ParseOwner(name)
	if !ok && !cgroup.IsShared(name) {
		return fmt.Errorf("cgroup %q is not named after a run", name)
	}
	if owner.ID == cgroup.SupervisorID {
		return cgroup.RemoveSupervisorGroup(name)
	}
	host, err := cgroup.Discover()
	if err != nil {
		return err
	}
	if cgroup.IsShared(name) { // it may hold a container's own processes or a live run, which must not be killed
		return host.Restore()
	}
	g, err := host.Open(name)
	if errors.Is(err, errors.ErrUnsupported) {
		return os.ErrNotExist // the host does not support cgroups, so none was created
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), killWaitTimeout)
	defer cancel()
	return g.Delete(ctx)
}

// InUse reports whether cgroups that are named after the owner exist on this host.
func (o Owner) InUse() bool {
	host, err := cgroup.Discover()
	if err != nil {
		return false // the error is reported later, when the cgroups are created
	}
	_, err = host.Open(o.String())
	return err == nil
}

// hasProcessesOfOtherPIDNamespace reports whether g holds processes of another PID namespace, which cgroup.procs lists
// as 0. The PID in the name of such a cgroup is meaningless in this namespace.
func hasProcessesOfOtherPIDNamespace(g *cgroup.Group) bool {
	found := false
	for _, top := range g.Paths() {
		_ = filepath.WalkDir(top, func(path string, d fs.DirEntry, err error) error {
			if err == nil && d.IsDir() {
				b, _ := os.ReadFile(filepath.Join(path, "cgroup.procs"))
				found = found || slices.Contains(strings.Fields(string(b)), "0")
			}
			return nil // ignore errors: a cgroup that disappears during the walk has no processes
		})
	}
	return found
}

// revertProcess kills a process if its start time still matches the recorded one.
func revertProcess(name string, wantStartTime uint64) error {
	pid, err := strconv.Atoi(name)
	if err != nil || pid <= 1 {
		return fmt.Errorf("%q is not the pid of a brownout process", name)
	}
	p, err := proc.OpenPidfd(pid) // the handle guards against pid reuse between the check and the kill
	if err != nil {
		return err
	}
	defer p.Close()
	if startTime, ok := liveStartTime(pid); !ok || startTime != wantStartTime {
		return os.ErrNotExist
	}
	if err := p.Signal(syscall.SIGKILL); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(context.Background(), killWaitTimeout,
		fmt.Errorf("still running %v after SIGKILL", killWaitTimeout))
	defer cancel()
	if err := p.Wait(ctx); err != nil {
		return context.Cause(ctx)
	}
	return nil
}

// wasCreatedByBrownout reports whether brownout created the mount.
func wasCreatedByBrownout(m *mount.Entry) bool {
	return strings.HasPrefix(m.Source, NamePrefix) || m.FSType == "fuse.slowfs"
}

func revertMount(point string) error {
	mounts, err := mount.ReadTable("self")
	if err != nil {
		return err
	}

	slices.Reverse(mounts) // search from the end, because an unmount removes the last of several mounts at one point
	i := slices.IndexFunc(mounts, func(m *mount.Entry) bool { return m.Mountpoint == point })
	if i < 0 {
		return os.ErrNotExist
	}
	if m := mounts[i]; !wasCreatedByBrownout(m) {
		return fmt.Errorf("%s is a mount of %s (%s), which brownout did not create", point, m.Source, m.FSType)
	}
	return unix.Unmount(point, unix.MNT_DETACH)
}

// revertLoopDevice detaches a loop device whose backing file is named bo-*.
func revertLoopDevice(dev string) error {
	name := filepath.Base(dev)
	file, err := loopBackingFile(name)
	if err != nil {
		return os.ErrNotExist
	}
	if !strings.HasPrefix(filepath.Base(file), NamePrefix) {
		return fmt.Errorf("%s is backed by %s, which brownout did not create", dev, file)
	}
	f, err := os.OpenFile("/dev/"+name, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := unix.IoctlSetInt(int(f.Fd()), unix.LOOP_CLR_FD, 0); err != nil && !errors.Is(err, unix.ENXIO) {
		return fmt.Errorf("detach %s: %w", dev, err)
	}
	return nil
}

// revertDeviceMapper removes a device-mapper device that is named after a run. If an exiting process still uses the
// device, it is removed when its last user closes it.
func revertDeviceMapper(name string) error {
	if _, ok := deviceMapperOwner(name); !ok {
		return fmt.Errorf("dm device %q is not named after a run", name)
	}
	names, err := dm.List()
	if err != nil {
		return err
	}
	if !slices.Contains(names, name) {
		return os.ErrNotExist
	}
	return dm.Device{Name: name}.Remove()
}

// deviceMapperOwner returns the owner of a device-mapper device. The device's name is the owner's name, a dash, and a
// suffix for its purpose.
func deviceMapperOwner(name string) (Owner, bool) {
	i := strings.LastIndex(name, "-")
	if i < 0 {
		return Owner{}, false
	}
	return ParseOwner(name[:i])
}

// loopBackingFile returns the path of the file that backs the loop device with the given name, such as loop0.
func loopBackingFile(name string) (string, error) {
	b, err := os.ReadFile("/sys/block/" + name + "/loop/backing_file")
	return strings.TrimSuffix(strings.TrimSpace(string(b)), " (deleted)"), err
}

// revertLink deletes a network interface in this process's network namespace. The interface's name must begin with bo-.
func revertLink(name string) error {
	if !strings.HasPrefix(name, NamePrefix) {
		return fmt.Errorf("link %q was not created by brownout", name)
	}
	i, err := net.InterfaceByName(name)
	if err != nil {
		return os.ErrNotExist
	}
	return link.Delete(i.Index)
}

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"brownout/internal/run"
	"brownout/internal/sys/stamp"
)

// A saboteur interferes with a run in progress, as another program on the host could. It finds the run's resources
// through /proc and /sys, without the code under test.
type saboteur struct {
	cmd       *exec.Cmd
	dir       string // the run directory
	runExited <-chan struct{}
}

// cgroupPIDs returns the processes in one of the run's cgroups, such as "n1".
func (p saboteur) cgroupPIDs(group string) (out []int) {
	for _, root := range []string{"/sys/fs/cgroup/cpu", "/sys/fs/cgroup/unified", "/sys/fs/cgroup"} {
		files, _ := filepath.Glob(fmt.Sprintf("%s/bo-*-%d-*/%s/cgroup.procs", root, p.cmd.Process.Pid, group))
		for _, f := range files {
			b, _ := os.ReadFile(f)
			for _, w := range strings.Fields(string(b)) {
				if pid, err := strconv.Atoi(w); err == nil {
					out = append(out, pid)
				}
			}
		}
		if len(out) > 0 {
			break
		}
	}
	return out
}

// writeNodeCgroup writes to a file of n1's cgroup, in whichever hierarchy has the file.
func (p saboteur) writeNodeCgroup(file, value string) error {
	return p.writeRunCgroup("n1/"+file, value)
}

// writeRunCgroup writes to a file below the run's cgroup.
func (p saboteur) writeRunCgroup(file, value string) error {
	for _, root := range []string{"/sys/fs/cgroup/*", "/sys/fs/cgroup"} {
		files, _ := filepath.Glob(fmt.Sprintf("%s/bo-*-%d-*/%s", root, p.cmd.Process.Pid, file))
		files = slices.DeleteFunc(files, func(path string) bool { return strings.Contains(path, "/bo-supervisor-") })
		if len(files) > 0 {
			return os.WriteFile(files[0], []byte(value), 0)
		}
	}
	return fmt.Errorf("no %s in a cgroup of the run", file)
}

// limitRunCPU limits the whole run to a tenth of a CPU.
func (p saboteur) limitRunCPU() error {
	if err := p.writeRunCgroup("cpu.cfs_quota_us", "10000"); err == nil {
		return nil
	}
	return p.writeRunCgroup("cpu.max", "10000 100000")
}

// writeNodeCgroupV1OrV2 writes a value to a cgroup v1 file of n1 or, if that fails, another value to a cgroup v2 file.
func (p saboteur) writeNodeCgroupV1OrV2(fileA, a, fileB, b string) error {
	if err := p.writeNodeCgroup(fileA, a); err == nil {
		return nil
	}
	return p.writeNodeCgroup(fileB, b)
}

// burnerFiles returns the path of the named file in each cgroup of the CPU burners, which are the processes that take
// CPU time from the nodes.
func (p saboteur) burnerFiles(file string) (files []string) {
	for _, root := range []string{"/sys/fs/cgroup/*", "/sys/fs/cgroup"} {
		more, _ := filepath.Glob(fmt.Sprintf("%s/bo-*-%d-*/t*/%s", root, p.cmd.Process.Pid, file))
		files = append(files, more...)
	}
	return files
}

// burnerQuota returns the cgroup v1 or v2 file that holds the quota of a CPU-burning process, and the fields in that
// file.
func (p saboteur) burnerQuota() (file string, words []string, err error) {
	for _, f := range append(p.burnerFiles("cpu.cfs_quota_us"), p.burnerFiles("cpu.max")...) {
		b, err := os.ReadFile(f)
		if err != nil {
			return "", nil, err
		}
		words := strings.Fields(string(b))
		if us, err := strconv.Atoi(words[0]); err == nil && us > 0 {
			return f, words, nil
		}
	}
	return "", nil, errors.New("no burner has a quota")
}

// halveBurnerQuota halves the CPU quota of one of the processes that take CPU time from the nodes.
func (p saboteur) halveBurnerQuota() error {
	file, words, err := p.burnerQuota()
	if err != nil {
		return err
	}
	us, _ := strconv.Atoi(words[0]) // burnerQuota has checked that the first field is a number
	words[0] = strconv.Itoa(us / 2)
	return os.WriteFile(file, []byte(strings.Join(words, " ")), 0)
}

// moveBurnerOutOfCgroup moves a CPU-burning process out of the cgroup that limits it.
func (p saboteur) moveBurnerOutOfCgroup() error {
	file, _, err := p.burnerQuota()
	if err != nil {
		return err
	}
	group := filepath.Dir(file)
	pid, err := os.ReadFile(filepath.Join(group, "cgroup.procs"))
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(group, "../../cgroup.procs"), bytes.TrimSpace(pid), 0)
}

// freezeBurners freezes a cgroup of CPU-burning processes and never thaws it. With the cgroup v1 freezer, those
// processes cannot even be killed.
func (p saboteur) freezeBurners() error {
	if files := p.burnerFiles("freezer.state"); len(files) > 0 {
		return os.WriteFile(files[0], []byte("FROZEN"), 0)
	}
	files := p.burnerFiles("cgroup.freeze")
	if len(files) == 0 {
		return errors.New("no burner has a freezer")
	}
	return os.WriteFile(files[0], []byte("1"), 0)
}

// keepNodeThawed thaws the cgroup of the node n1 whenever the run freezes it, until the fault's final measurement. It
// also runs a busy loop in n1's cgroups, so that n1 demands a whole CPU.
func (p saboteur) keepNodeThawed() error {
	groups, err := p.joinCgroupsScript()
	if err != nil {
		return err
	}
	spin := exec.Command("sh", "-c", groups+"while :; do :; done")
	if err := spin.Start(); err != nil {
		return err
	}
	defer func() { _ = spin.Process.Kill(); _ = spin.Wait() }()
	over := make(chan struct{})
	go func() { p.awaitEvent(isFinalMeasurement); close(over) }()
	for {
		if err := p.writeNodeCgroup("cgroup.freeze", "0"); err != nil {
			return err
		}
		select {
		case <-over:
			return nil
		case <-time.After(time.Millisecond):
		}
	}
}

// keepMemoryUnlimited removes n1's memory limit whenever the run sets one, until the fault's final measurement.
func (p saboteur) keepMemoryUnlimited() error {
	over := make(chan struct{})
	go func() { p.awaitEvent(isFinalMeasurement); close(over) }()
	for {
		if err := p.writeNodeCgroupV1OrV2("memory.limit_in_bytes", "-1", "memory.high", "max"); err != nil {
			return err
		}
		select {
		case <-over:
			return nil
		case <-time.After(time.Millisecond):
		}
	}
}

// isFinalMeasurement reports whether e is the last measurement of a fault's intensity.
func isFinalMeasurement(e run.Event) bool {
	return e.Type == run.FaultMeasured && e.Data["final"] == nil
}

// joinCgroupsScript returns shell commands that move the shell into n1's cgroups.
func (p saboteur) joinCgroupsScript() (string, error) {
	var join strings.Builder
	for _, root := range []string{"/sys/fs/cgroup/*", "/sys/fs/cgroup"} {
		files, err := filepath.Glob(fmt.Sprintf("%s/bo-*-%d-*/n1/cgroup.procs", root, p.cmd.Process.Pid))
		if err != nil {
			return "", err
		}
		for _, f := range files {
			fmt.Fprintf(&join, "echo $$ > %s; ", f)
		}
	}
	if join.Len() == 0 {
		return "", errors.New("n1 has no cgroup")
	}
	return join.String(), nil
}

// moveNodeOutOfMemoryCgroup moves n1's processes out of its cgroup in the hierarchy that limits memory.
func (p saboteur) moveNodeOutOfMemoryCgroup() error {
	for _, root := range []string{"/sys/fs/cgroup/memory", "/sys/fs/cgroup"} {
		runs, _ := filepath.Glob(fmt.Sprintf("%s/bo-*-%d-*", root, p.cmd.Process.Pid))
		if len(runs) == 0 {
			continue
		}
		for _, pid := range p.cgroupPIDs("n1") {
			err := os.WriteFile(root+"/cgroup.procs", []byte(strconv.Itoa(pid)), 0)
			if err != nil && !errors.Is(err, unix.ESRCH) {
				return err
			}
		}
		return nil
	}
	return fmt.Errorf("no cgroup of the run")
}

// adminSocketPath returns the host's path to the admin socket of a process in a node's sandbox.
func adminSocketPath(pid int) string {
	return filepath.Join("/proc", strconv.Itoa(pid), "root", "run", "admin.sock")
}

// hideAdminSocket renames the admin socket of n1's program until the fault's final measurement.
func (p saboteur) hideAdminSocket() error {
	pids := p.cgroupPIDs("n1")
	if len(pids) == 0 {
		return fmt.Errorf("n1 has no process")
	}
	sock := adminSocketPath(pids[0])
	if err := os.Rename(sock, sock+".away"); err != nil {
		return err
	}
	p.awaitEvent(isFinalMeasurement)
	return os.Rename(sock+".away", sock)
}

// killAndRestartNode kills n1's program and restarts it in its sandbox, but with the host's clocks.
func (p saboteur) killAndRestartNode() error {
	return p.restartNodeAfterExit(func(pid int) error { return unix.Kill(pid, unix.SIGKILL) })
}

// restartNodeAfterExit calls end with the pid of n1's program, waits until the program has exited, and restarts it in
// its sandbox.
func (p saboteur) restartNodeAfterExit(end func(pid int) error) error {
	pids := p.cgroupPIDs("n1")
	if len(pids) == 0 {
		return fmt.Errorf("n1 has no process")
	}
	proc := fmt.Sprintf("/proc/%d/", pids[0])
	args, err1 := os.ReadFile(proc + "cmdline")
	env, err2 := os.ReadFile(proc + "environ")
	st, err3 := os.ReadFile(proc + "stat")
	info, err4 := os.Stat(proc)
	groups, err5 := p.joinCgroupsScript()
	exe, err6 := os.Readlink(proc + "exe") // the path as seen inside the sandbox
	if err := errors.Join(err1, err2, err3, err4, err5, err6); err != nil {
		return err
	}
	_, rest, _ := strings.Cut(string(st), ") ")
	// the parent process is in the sandbox's namespaces, so nsenter can join them through it
	parentPID := strings.Fields(rest)[1]
	uid := strconv.Itoa(int(info.Sys().(*syscall.Stat_t).Uid))
	if err := end(pids[0]); err != nil {
		return err
	}
	p.awaitEvent(func(e run.Event) bool { return e.Type == run.NodeExited })
	argv := strings.Split(strings.TrimRight(string(args), "\x00"), "\x00")
	const tries, minUptime = 5, 300 * time.Millisecond
	for range tries { // brownout may kill the new process while it cleans up after the old one, so retry
		restart := exec.Command("bash",
			append([]string{"-c", groups + `exec nsenter -t "$0" -m -n -p -r -w -S "$1" -G "$1" "${@:2}"`, parentPID, uid, exe}, argv[1:]...)...)
		restart.Env = strings.Split(strings.TrimRight(string(env), "\x00"), "\x00")
		restart.Env = append(restart.Env, "PATH=/usr/bin:/bin:/usr/sbin:/sbin")
		if err := restart.Start(); err != nil {
			return err
		}
		ended := make(chan struct{})
		go func() { _ = restart.Wait(); close(ended) }() // the process ends when the sandbox does
		select {
		case <-ended:
		case <-time.After(minUptime):
			return nil
		}
	}
	return errors.New("n1 does not stay alive")
}

// killByArg sends SIGKILL to the run's processes that have word as an argument.
func (p saboteur) killByArg(word string) error { return p.signalByArg(word, unix.SIGKILL) }

// signalByArg sends sig to the run's processes that have word as an argument.
func (p saboteur) signalByArg(word string, sig unix.Signal) error {
	n := 0
	all, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, f := range all {
		b, _ := os.ReadFile(f)
		pid, _ := strconv.Atoi(strings.Split(f, "/")[2])
		if !bytes.Contains(b, []byte("\x00"+word+"\x00")) || !p.isDescendant(pid) {
			continue
		}
		if err := unix.Kill(pid, sig); err != nil {
			return err
		}
		n++
	}
	if n == 0 {
		return fmt.Errorf("the run has no process %s", word)
	}
	return nil
}

// pauseLinkEmulator stops the link emulator, calls meanwhile, and resumes the emulator.
func (p saboteur) pauseLinkEmulator(meanwhile func() error) error {
	if err := p.signalByArg("_wire", unix.SIGSTOP); err != nil {
		return err
	}
	return errors.Join(meanwhile(), p.signalByArg("_wire", unix.SIGCONT))
}

// floodUDP sends the given number of UDP datagrams from n1 to an address without a listener.
func (p saboteur) floodUDP(to netip.AddrPort, datagrams int) error {
	pids := p.cgroupPIDs("n1")
	if len(pids) == 0 {
		return fmt.Errorf("n1 has no process")
	}
	ns, err := os.Open(fmt.Sprintf("/proc/%d/ns/net", pids[0]))
	if err != nil {
		return err
	}
	defer ns.Close()
	s, err := stamp.Open(ns, netip.IPv4Unspecified(), 1<<20)
	if err != nil {
		return err
	}
	defer s.Close()
	if sent := s.Send(to, slices.Repeat([][]byte{make([]byte, 64)}, datagrams)); sent < datagrams {
		return fmt.Errorf("sent only %d of %d datagrams", sent, datagrams)
	}
	return nil
}

// withHighestPriority calls f on a thread with the nice value -20, if the host allows that.
func withHighestPriority(f func()) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	tid := unix.Gettid()
	priority, err := unix.Getpriority(unix.PRIO_PROCESS, tid) // the system call returns 20 minus the nice value
	if err == nil && unix.Setpriority(unix.PRIO_PROCESS, tid, -20) == nil {
		defer func() { _ = unix.Setpriority(unix.PRIO_PROCESS, tid, 20-priority) }() // raising it is always allowed
	}
	f()
}

// isDescendant reports whether a process is a descendant of the run's process.
func (p saboteur) isDescendant(pid int) bool {
	for pid > 1 && pid != p.cmd.Process.Pid {
		b, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		_, rest, _ := strings.Cut(string(b), ") ")
		fields := strings.Fields(rest)
		if len(fields) < 2 {
			return false
		}
		pid, _ = strconv.Atoi(fields[1])
	}
	return pid == p.cmd.Process.Pid
}

// removeFilters removes the tc filters from all ports of the virtual switch that connects the run's nodes.
func (p saboteur) removeFilters() error { return p.removeFiltersAt("bo-port") }

// removeFiltersAt removes the tc filters from the switch ports whose names begin with prefix.
func (p saboteur) removeFiltersAt(prefix string) error {
	fds, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", p.cmd.Process.Pid))
	if err != nil {
		return err
	}
	n := 0
	for _, fd := range fds {
		if to, _ := os.Readlink(fd); !strings.HasPrefix(to, "net:") {
			continue
		}
		ns, err := netns.GetFromPath(fd)
		if err != nil {
			return err
		}
		h, err := netlink.NewHandleAt(ns)
		ns.Close()
		if err != nil {
			return err
		}
		links, _ := h.LinkList()
		for _, l := range links {
			if !strings.HasPrefix(l.Attrs().Name, prefix) {
				continue
			}
			qdiscs, _ := h.QdiscList(l)
			for _, q := range qdiscs {
				if q.Type() == "clsact" && h.QdiscDel(q) == nil {
					n++
				}
			}
		}
		h.Close()
	}
	if n == 0 {
		return fmt.Errorf("no filter on any port of the switch")
	}
	return nil
}

// bypassSlowfs bind-mounts n1's real data directory over slowfs, the FUSE file system that injects the disk faults.
func (p saboteur) bypassSlowfs() error {
	return p.inMountNamespace(func() error { return unix.Mount("/.brownout/disk", "/data", "", unix.MS_BIND, "") })
}

// mountTmpfs mounts a tmpfs over dir in n1's mount namespace.
func (p saboteur) mountTmpfs(dir string) error {
	return p.inMountNamespace(func() error { return unix.Mount("tmpfs", dir, "tmpfs", 0, "mode=0777") })
}

// abortFUSE makes the kernel abort the connection of n1's FUSE file system.
func (p saboteur) abortFUSE() error {
	return p.inMountNamespace(func() error {
		// The unmount fails with EBUSY, but it still aborts the connection.
		if err := unix.Unmount("/data", unix.MNT_FORCE); err != unix.EBUSY {
			return fmt.Errorf("umount -f: %w", err)
		}
		return nil
	})
}

// inMountNamespace calls do in the mount namespace of n1's program.
func (p saboteur) inMountNamespace(do func() error) error {
	pids := p.cgroupPIDs("n1")
	if len(pids) == 0 {
		return fmt.Errorf("n1 has no process")
	}
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, so that the thread ends with the goroutine
		done <- func() error {
			f, err := os.Open(fmt.Sprintf("/proc/%d/ns/mnt", pids[0]))
			if err != nil {
				return err
			}
			defer f.Close()
			if err := unix.Unshare(unix.CLONE_FS); err != nil {
				return err
			}
			if err := unix.Setns(int(f.Fd()), unix.CLONE_NEWNS); err != nil {
				return err
			}
			return do()
		}()
	}()
	return <-done
}

// postAdmin sends an HTTP POST request to the admin socket of n1's program.
func (p saboteur) postAdmin(path, body string) error {
	pids := p.cgroupPIDs("n1")
	if len(pids) == 0 {
		return fmt.Errorf("n1 has no process")
	}
	c := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, "unix", adminSocketPath(pids[0]))
	}}}
	resp, err := c.Post("http://n1"+path, "application/json", strings.NewReader(body))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", path, resp.Status)
	}
	return nil
}

// hasEvent reports whether the run has written an event that satisfies match.
func (p saboteur) hasEvent(match func(run.Event) bool) bool {
	events, _ := run.ReadEvents(os.DirFS(p.dir)) // ignore the error: the last line may be half written
	return slices.ContainsFunc(events, match)
}

// awaitEvent polls until the run has written an event that satisfies match. It returns false if the run ends first.
func (p saboteur) awaitEvent(match func(run.Event) bool) bool {
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for !p.hasEvent(match) {
		select {
		case <-p.runExited:
			return false
		case <-tick.C:
		}
	}
	return true
}

package sandbox

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// The kernel does not forward syncfs(2) and sync(2) to a FUSE server, and sync(2) would also flush the disks of all
// other nodes. The sandbox's init process therefore intercepts both calls (see syscallTrap) and syncs only the node's
// disk.

// syncfs handles a syncfs(2) or sync(2) call of the target's thread tid.
func (d *diskServer) syncfs(tid int) syscall.Errno {
	s := d.server.Load()
	if s == nil {
		return errnoOf(syncLoopFS("/"))
	}
	flushed := flushMappings(d.paths)
	if errno := s.Syncfs(tid); errno != 0 {
		return errno
	}
	return flushed
}

// errnoOf returns the errno in err: 0 if err is nil, and EIO if err has no errno.
func errnoOf(err error) syscall.Errno {
	if errno, ok := errors.AsType[syscall.Errno](err); ok || err == nil {
		return errno
	}
	return syscall.EIO
}

// fsyncFlag is the flag that makes "brownout _init" run fsyncMain, the helper process of flushMappings.
const fsyncFlag = "--fsync"

// flushMappings fsyncs the slowfs files that have shared mappings, because their dirty pages are still in the kernel. A
// helper process makes the calls: if init were killed while it waited for its own file system, it could never exit.
func flushMappings(disk diskPaths) syscall.Errno {
	files := mappedFiles(disk)
	if len(files) == 0 {
		return 0
	}
	r, w, err := os.Pipe()
	if err != nil {
		return errnoOf(err)
	}
	defer r.Close()
	argv := append([]string{"brownout", "_init", fsyncFlag}, files...)
	_, err = syscall.ForkExec(SelfPath, argv, &syscall.ProcAttr{Dir: "/", Files: []uintptr{0, w.Fd(), 2}})
	w.Close()
	var errno [1]byte
	if err == nil { // there is no need to wait for the helper, because init's main loop reaps it
		_, err = io.ReadFull(r, errno[:])
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "init: flush mapped files for a syncfs:", err)
		return syscall.EIO
	}
	return syscall.Errno(errno[0])
}

// fsyncMain fsyncs files and prints the last errno as one byte.
func fsyncMain(files []string) int {
	var errno syscall.Errno
	for _, name := range files {
		f, err := os.Open(name)
		if err != nil { // the file was removed
			continue
		}
		// Ignore EINVAL, which a mapping without a real file returns, such as /[aio].
		if err := f.Sync(); err != nil && !errors.Is(err, syscall.EINVAL) {
			errno = errnoOf(err)
		}
		f.Close()
	}
	_, _ = os.Stdout.Write([]byte{byte(errno)}) // if the write fails, init reports the missing byte
	return 0
}

// mappedFiles returns a path for each file on the disk that a process of the node has mapped shared.
func mappedFiles(disk diskPaths) []string {
	byInode := map[string]string{}
	lists, _ := filepath.Glob("/proc/[0-9]*/maps")
	for _, list := range lists {
		text, _ := os.ReadFile(list) // the process may have exited
		for line := range strings.Lines(string(text)) {
			// The fields are addresses, permissions, offset, device, inode and path; see proc_pid_maps(5).
			f := strings.SplitN(line, " ", 6)
			if len(f) < 6 || !strings.HasSuffix(f[1], "s") {
				continue
			}
			switch path := strings.TrimSpace(f[5]); {
			case !disk.contains(path), isProbeFile(path):
			case strings.HasSuffix(path, " (deleted)"): // the file may have another hard link
				byInode[f[4]] = filepath.Join(filepath.Dir(list), "map_files", f[0])
			default: // open the file through the process's root directory, because a container has its own
				byInode[f[4]] = filepath.Join(filepath.Dir(list), "root", path)
			}
		}
	}
	return slices.Collect(maps.Values(byInode))
}

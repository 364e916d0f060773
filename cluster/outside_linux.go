package cluster

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"brownout/cluster/internal/sandbox"
)

// An OutsideFile is a file that a node writes outside its disk, where no disk fault reaches it.
type OutsideFile struct {
	Path string // path as the node sees it
	Head string // the first KiB of the file
	// Read is the file's access time, which shows when the file was read or mapped after its last change.
	Read time.Time
}

// OutsideFiles returns the files outside the node's disk that the node has changed after its startup, or has mapped for
// writing. It omits executables, the files that receive the node's stdout and stderr, and the files on a container's
// tmpfs, which is emptied at each start.
func (n *Node) OutsideFiles() (files []OutsideFile) {
	if _, isExternal := n.sandboxOptions(); !isExternal {
		return nil
	}
	mapped, output := n.filesInUse()
	root, err := os.OpenRoot(n.Root()) // os.Root keeps the node's symlinks from escaping its root
	if err != nil {
		return nil // the sandbox has exited, which is reported as a testbed failure
	}
	defer root.Close()
	for dir, seenAt := range n.writableMounts() {
		walkMount(root, dir, func(name string, st fs.FileInfo) {
			rel, _ := filepath.Rel(dir, name)
			path := filepath.Join(seenAt, rel)
			if st.Size() == 0 || output[path] || (!mapped[path] && n.sandbox.wasStarting(st.ModTime())) {
				return
			}
			if head := readFileHead(root.OpenFile, name); !strings.HasPrefix(head, elfMagic) {
				files = append(files, OutsideFile{path, head, time.Unix(st.Sys().(*syscall.Stat_t).Atim.Unix())})
			}
		})
	}
	slices.SortFunc(files, func(a, b OutsideFile) int { return cmp.Compare(a.Path, b.Path) })
	return files
}

// writableMounts returns the sandbox's writable mounts that survive a restart, except the disk. It maps the path of
// each, relative to the sandbox's root, to the path at which the node sees it.
func (n *Node) writableMounts() map[string]string {
	c := n.sandbox.container
	if c == nil {
		return map[string]string{
			".": "/", "tmp": "/tmp", "var": "/var", "dev/shm": "/dev/shm",
			sandbox.NotesDir: "/notes",
		}
	}
	layer := sandbox.ContainerRoot // without an overlay, the root is a copy of the image
	switch n.sandbox.cluster.containerLayer() {
	case sandbox.OverlayOnDisk:
		layer = sandbox.ContainerDir + "/upper"
	case sandbox.OverlayInMemory:
		layer = sandbox.ContainerDir + "/memory/upper"
	}
	places := map[string]string{layer[1:]: "/"}
	for _, m := range c.Mounts {
		if (m.Kind == MountShared || m.Kind == MountBind) && !m.ReadOnly && !m.IsOnDisk() {
			places[filepath.Join(m.From[1:], m.Subpath)] = sandbox.ResolveInRoot(c.Root, m.Target)
		}
	}
	return places
}

// walkMount visits the regular files at and below top that are on top's file system. It never accesses the node's disk,
// which may hang.
func walkMount(root *os.Root, top string, visit func(name string, st fs.FileInfo)) {
	var device uint64
	var walk func(name string)
	walk = func(name string) {
		if name == "data" || name == sandbox.PrivateDir[1:] {
			return
		}
		st, err := root.Lstat(name)
		if err != nil { // the node has removed the file
			return
		}
		fileDevice := st.Sys().(*syscall.Stat_t).Dev
		device = cmp.Or(device, fileDevice)
		if st.Mode().IsRegular() && fileDevice == device {
			visit(name, st)
		}
		if !st.IsDir() || fileDevice != device {
			return
		}
		dir, err := root.OpenFile(name, os.O_RDONLY|unix.O_DIRECTORY, 0)
		if err != nil {
			return
		}
		children, _ := dir.Readdirnames(-1) // ReadDir would stat each entry
		dir.Close()
		for _, child := range children {
			walk(filepath.Join(name, child))
		}
	}
	walk(top)
}

// filesInUse returns the paths that the node's processes have mapped for writing, and the paths of their standard
// output and error. A write through a mapping need not change the file's modification time.
func (n *Node) filesInUse() (mapped, output map[string]bool) {
	mapped = map[string]bool{}
	output = map[string]bool{}
	pids, _ := n.Pids() // a node that is down has no processes, and any process may exit meanwhile
	for _, pid := range pids {
		for _, fd := range []int{1, 2} {
			path, _ := os.Readlink(fmt.Sprintf("/proc/%d/fd/%d", pid, fd))
			output[path] = true
		}
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/maps", pid))
		for line := range strings.Lines(string(text)) {
			if f := strings.SplitN(line, " ", 6); len(f) == 6 && f[1] == "rw-s" {
				mapped[strings.TrimSpace(f[5])] = true
			}
		}
	}
	return mapped, output
}

const elfMagic = "\x7fELF"

// readFileHead returns the first KiB of a file without changing its access time. It returns "" if the file cannot be
// read.
func readFileHead(open func(string, int, fs.FileMode) (*os.File, error), name string) string {
	f, err := open(name, os.O_RDONLY|unix.O_NOATIME|unix.O_NONBLOCK, 0)
	if err != nil {
		return ""
	}
	defer f.Close()
	head := make([]byte, 1024)
	size, _ := f.ReadAt(head, 0)
	return string(head[:size])
}

// A startupPeriod is the time from a start of the node until it is ready. The first period lasts until the cluster is
// up. end is zero while the period lasts.
type startupPeriod struct{ start, end time.Time }

// setStarting records the beginning or the end of a period in which the node is starting up.
func (b *sandboxState) setStarting(starting bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch last := len(b.startupPeriods) - 1; {
	case !b.clusterUp.Load():
	case last < 0:
		b.startupPeriods = []startupPeriod{{end: time.Now()}}
	case starting && !b.startupPeriods[last].end.IsZero():
		var now unix.Timespec
		_ = unix.ClockGettime(unix.CLOCK_REALTIME_COARSE, &now) // file times use this clock, which lags behind time.Now
		b.startupPeriods = append(b.startupPeriods, startupPeriod{start: time.Unix(now.Unix())})
	case !starting && b.startupPeriods[last].end.IsZero():
		b.startupPeriods[last].end = time.Now()
	}
}

// wasStarting reports whether the node was starting up at the given time. During startup, scripts write configuration
// files and programs unpack files.
func (b *sandboxState) wasStarting(at time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.ContainsFunc(b.startupPeriods, func(s startupPeriod) bool {
		return !at.Before(s.start) && (s.end.IsZero() || at.Before(s.end))
	})
}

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
)

// An OutsideFile is a file that a node writes outside its disk, where no disk fault reaches it.
type OutsideFile struct {
	Path string    // as the node sees it
	Head string    // its first bytes
	Read time.Time // when it was last read or mapped, if that was after a change
}

// OutsideFiles returns the files outside the disk that the node changed while it was ready, or has mapped for writing.
// It omits programs, the node's redirected output, and a container's tmpfs, which each start empties.
func (n *Node) OutsideFiles() (files []OutsideFile) {
	if _, foreign := n.furniture(); !foreign {
		return nil
	}
	mapped, output := n.filesInUse()
	root, err := os.OpenRoot(n.Root()) // no link of the node leads out of it
	if err != nil {
		return nil // the end of a sandbox is reported as a failure of the testbed
	}
	defer root.Close()
	for dir, seenAt := range n.writablePlaces() {
		walkMount(root, dir, func(name string, st fs.FileInfo) {
			rel, _ := filepath.Rel(dir, name)
			path := filepath.Join(seenAt, rel)
			if st.Size() == 0 || output[path] || !mapped[path] && n.sandbox.wasStarting(st.ModTime()) {
				return
			}
			if head := headOf(root.OpenFile, name); !strings.HasPrefix(head, elfMagic) {
				files = append(files, OutsideFile{path, head, time.Unix(st.Sys().(*syscall.Stat_t).Atim.Unix())})
			}
		})
	}
	slices.SortFunc(files, func(a, b OutsideFile) int { return cmp.Compare(a.Path, b.Path) })
	return files
}

// writablePlaces maps the sandbox's mounts that outlast a restart, except the disk, to where the node sees them.
func (n *Node) writablePlaces() map[string]string {
	c := n.sandbox.container
	if c == nil {
		return map[string]string{".": "/", "tmp": "/tmp", "var": "/var", "dev/shm": "/dev/shm", notesDir: "/notes"}
	}
	layer := containerRoot // a copy of the image
	switch n.sandbox.c.containerLayer() {
	case overlayOnDisk:
		layer = containerDir + "/upper"
	case overlayInMemory:
		layer = containerDir + "/memory/upper"
	}
	places := map[string]string{layer[1:]: "/"}
	for _, m := range c.Mounts {
		if (m.Kind == MountShared || m.Kind == MountBind) && !m.ReadOnly && !m.onDisk() {
			places[filepath.Join(m.From[1:], m.Subpath)] = resolveIn(c.Root, m.Target)
		}
	}
	return places
}

// walkMount visits the regular files at and below top that are on its file system. It never touches the disk, which
// may hang.
func walkMount(root *os.Root, top string, visit func(name string, st fs.FileInfo)) {
	var device uint64
	var walk func(name string)
	walk = func(name string) {
		if name == "data" || name == private[1:] {
			return
		}
		st, err := root.Lstat(name)
		if err != nil { // the node has removed it
			return
		}
		on := st.Sys().(*syscall.Stat_t).Dev
		device = cmp.Or(device, on)
		if st.Mode().IsRegular() && on == device {
			visit(name, st)
		}
		if !st.IsDir() || on != device {
			return
		}
		dir, err := root.OpenFile(name, os.O_RDONLY|unix.O_DIRECTORY, 0)
		if err != nil {
			return
		}
		children, _ := dir.Readdirnames(-1) // ReadDir would stat each
		dir.Close()
		for _, child := range children {
			walk(filepath.Join(name, child))
		}
	}
	walk(top)
}

// filesInUse returns the paths that the node's processes have mapped for writing, which need not change a file's
// time, and those of their standard output and error.
func (n *Node) filesInUse() (mapped, output map[string]bool) {
	mapped = map[string]bool{}
	output = map[string]bool{}
	pids, _ := n.Pids() // none while it is down, and each may exit at any time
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

// headOf returns the first bytes of a file without changing its access time; "" if it cannot be read.
func headOf(open func(string, int, fs.FileMode) (*os.File, error), name string) string {
	f, err := open(name, os.O_RDONLY|unix.O_NOATIME|unix.O_NONBLOCK, 0)
	if err != nil {
		return ""
	}
	defer f.Close()
	head := make([]byte, 1024)
	size, _ := f.ReadAt(head, 0)
	return string(head[:size])
}

// A startup is the time from a start of the node until it is ready. The first one lasts until the cluster is up.
type startup struct{ from, to time.Time }

// setStarting begins or ends a startup.
func (b *sandbox) setStarting(starting bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch last := len(b.startups) - 1; {
	case !b.up.Load():
	case last < 0:
		b.startups = []startup{{to: time.Now()}}
	case starting && !b.startups[last].to.IsZero():
		var now unix.Timespec
		_ = unix.ClockGettime(unix.CLOCK_REALTIME_COARSE, &now) // the clock of file times, which lags
		b.startups = append(b.startups, startup{from: time.Unix(now.Unix())})
	case !starting && b.startups[last].to.IsZero():
		b.startups[last].to = time.Now()
	}
}

// wasStarting reports whether a time is in a startup, when scripts write configuration and programs unpack files.
func (b *sandbox) wasStarting(at time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.ContainsFunc(b.startups, func(s startup) bool {
		return !at.Before(s.from) && (s.to.IsZero() || at.Before(s.to))
	})
}

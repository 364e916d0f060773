package symbols

import (
	"io"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/sys/proc"
)

// maxPerfMapRead is the maximum number of bytes that are read from a perf map at a time.
const maxPerfMapRead = 32 << 20

// A perfMapFile is a process's perf map, and how much of its file has been read.
type perfMapFile struct {
	perfMap
	path      string
	size      int64 // the file's size when it was last read
	modified  time.Time
	readBytes int64
}

// RefreshGeneratedNames updates the names of the code that the process has generated, and reports whether any may have
// changed. The names come from a JVM's memory if possible, and otherwise from the process's perf map.
func (p *Process) RefreshGeneratedNames() (changed bool) {
	changed = p.refreshJVMNames()
	if p.jvm.hotSpot != nil {
		return changed
	}
	// Looking for a perf map can block on the process's file system, so skip a process that generates no code.
	if p.VM() == "" && !slices.ContainsFunc(p.maps, func(m mapping) bool { return m.isAnonymous() }) {
		return false
	}
	return p.readPerfMap()
}

// HasGeneratedNames reports whether [Process.RefreshGeneratedNames] has found a source of names.
func (p *Process) HasGeneratedNames() bool { return p.jvm.hotSpot != nil || len(p.jit.pages) > 0 }

// readPerfMap reads the new lines of the process's perf map, and reports whether there were any. Node.js and CPython
// append to the map, whereas a JVM writes all of it again.
func (p *Process) readPerfMap() (changed bool) {
	m := &p.jit
	if m.path == "" {
		m.path = p.dir + "/root/tmp/perf-" + p.innerPID() + ".map"
	}
	// The inspected process controls this path, so do not block on a FIFO or follow a symlink.
	file, err := os.OpenFile(m.path, os.O_RDONLY|syscall.O_NONBLOCK|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return false
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() || (info.Size() == m.size && info.ModTime().Equal(m.modified)) {
		return false
	}
	if info.ModTime().Before(p.earliestStart()) { // an earlier process with the same PID left the file
		return false
	}
	if info.Size() < m.readBytes || p.VM() == JVM {
		m.readBytes = 0
	}
	m.size = min(info.Size(), m.readBytes+maxPerfMapRead)
	m.modified = info.ModTime()
	m.readBytes += m.read(io.NewSectionReader(file, m.readBytes, maxPerfMapRead))
	return true
}

// earliestStart returns a time shortly before the process started, or the zero time if that is not known.
func (p *Process) earliestStart() time.Time {
	const margin = 2 * time.Second
	text, _ := os.ReadFile(p.dir + "/stat") // an empty text fails to parse
	stat, err := proc.ParseStat(text)
	var uptime unix.Timespec
	if err != nil || unix.ClockGettime(unix.CLOCK_BOOTTIME, &uptime) != nil {
		return time.Time{}
	}
	age := time.Duration(uptime.Nano()) - time.Duration(stat.Start)*proc.Tick
	return time.Now().Add(-age - margin)
}

// innerPID returns the process's PID in its own PID namespace.
func (p *Process) innerPID() string {
	b, _ := os.ReadFile(p.dir + "/status")
	for line := range strings.Lines(string(b)) {
		if ids, ok := strings.CutPrefix(line, "NSpid:"); ok {
			if f := strings.Fields(ids); len(f) > 0 {
				return f[len(f)-1]
			}
		}
	}
	return path.Base(p.dir)
}

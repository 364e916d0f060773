package seccomp

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// A Path holds the positions of a system call's path argument and of its directory descriptor argument. dirArg is -1 if
// the call has no directory descriptor.
type Path struct{ pathArg, dirArg int }

// SyncCalls, WriteCalls and ReadCalls list system calls whose first argument is a file descriptor.
var (
	SyncCalls  = []int{unix.SYS_FSYNC, unix.SYS_FDATASYNC, unix.SYS_SYNC_FILE_RANGE}
	WriteCalls = []int{unix.SYS_PWRITE64, unix.SYS_WRITE, unix.SYS_WRITEV, unix.SYS_PWRITEV, unix.SYS_PWRITEV2}
	ReadCalls  = []int{unix.SYS_PREAD64, unix.SYS_READ, unix.SYS_READV, unix.SYS_PREADV, unix.SYS_PREADV2}
)

// FsyncCalls lists the calls that make one file durable.
var FsyncCalls = []int{unix.SYS_FSYNC, unix.SYS_FDATASYNC}

// FlaggedSyncCalls lists the calls that make a file durable only with a flag; see [Call.HasSyncFlag].
var FlaggedSyncCalls = []int{unix.SYS_MSYNC, unix.SYS_PWRITEV2}

// SyncfsCalls lists the calls that sync whole file systems. sync(2) has no arguments, so [Call.FilePath] does not apply
// to it.
var SyncfsCalls = []int{unix.SYS_SYNCFS, unix.SYS_SYNC}

// HasSyncFlag reports whether the call is one of [FlaggedSyncCalls], and waits until its data are durable.
func (c Call) HasSyncFlag() bool {
	switch c.Number {
	case unix.SYS_MSYNC:
		return c.Args[2]&unix.MS_SYNC != 0
	case unix.SYS_PWRITEV2:
		return c.Args[5]&(unix.RWF_DSYNC|unix.RWF_SYNC) != 0
	}
	return false
}

// FileLink returns the link in /proc to the file that the call's first argument names. That argument is a descriptor,
// or the address of an msync. The result is "" if no shared mapping has that address.
func (c Call) FileLink() string {
	if c.Number != unix.SYS_MSYNC {
		return fmt.Sprintf("/proc/%d/fd/%d", c.TID, int32(c.Args[0]))
	}

	maps, err := os.Open(fmt.Sprintf("/proc/%d/maps", c.TID))
	if err != nil { // the caller has been killed
		return ""
	}
	defer maps.Close()

	start, end, found := sharedMappingAt(maps, c.Args[0])
	if !found {
		return ""
	}
	return fmt.Sprintf("/proc/%d/map_files/%x-%x", c.TID, start, end)
}

// sharedMappingAt finds the shared mapping that has an address in the text of /proc/PID/maps. It runs for each msync,
// and a process can have thousands of mappings, so it reads and parses no more than it must.
func sharedMappingAt(maps io.Reader, address uint64) (start, end uint64, found bool) {
	const sharedFlagOffset = 3 // in permissions such as "rw-s"
	for lines := bufio.NewScanner(maps); lines.Scan(); {
		addresses, rest, _ := bytes.Cut(lines.Bytes(), []byte(" "))
		if len(rest) <= sharedFlagOffset || rest[sharedFlagOffset] != 's' {
			continue
		}

		startText, endText, _ := strings.Cut(string(addresses), "-")
		start, startErr := strconv.ParseUint(startText, 16, 64)
		end, endErr := strconv.ParseUint(endText, 16, 64)
		isValid := startErr == nil && endErr == nil
		if isValid && start <= address && address < end {
			return start, end, true
		}
	}
	return 0, 0, false
}

// FilePath returns the path of the file that the call operates on, as the calling thread sees it, or a name such as
// "pipe:[7]". The calling process can change its memory at any time, so the result must not be used for security
// decisions.
func (c Call) FilePath() (string, error) {
	p, ok := Opens[c.Number]
	if !ok {
		p, ok = Renames[c.Number]
	}
	if !ok {
		return os.Readlink(c.FileLink())
	}
	path, err := c.readString(c.Args[p.pathArg])
	if err != nil || filepath.IsAbs(path) {
		return filepath.Clean(path), err
	}
	dir := fmt.Sprintf("/proc/%d/cwd", c.TID)
	if p.dirArg >= 0 && int32(c.Args[p.dirArg]) != unix.AT_FDCWD {
		dir = fmt.Sprintf("/proc/%d/fd/%d", c.TID, int32(c.Args[p.dirArg]))
	}
	if dir, err = os.Readlink(dir); err != nil {
		return "", err
	}
	return filepath.Join(dir, path), nil
}

// readString reads a NUL-terminated string from the caller's memory.
func (c Call) readString(addr uint64) (string, error) {
	mem, err := os.Open(fmt.Sprintf("/proc/%d/mem", c.TID))
	if err != nil {
		return "", err
	}
	defer mem.Close()
	var out []byte
	for len(out) < unix.PathMax {
		chunk := make([]byte, 256-addr%256) // stay within one page, since the next may be unmapped
		n, err := mem.ReadAt(chunk, int64(addr))
		if i := bytes.IndexByte(chunk[:n], 0); i >= 0 {
			return string(append(out, chunk[:i]...)), nil
		}
		if err != nil {
			return "", err
		}
		out = append(out, chunk[:n]...)
		addr += uint64(n)
	}
	return "", unix.ENAMETOOLONG
}

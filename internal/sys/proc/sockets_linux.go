package proc

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// SocketInodes returns the inode numbers of the sockets that the given processes have open. It ignores processes that
// have exited.
func SocketInodes(pids []int) (map[uint32]bool, error) {
	inodes := map[uint32]bool{}
	for _, pid := range pids {
		if err := addSockets(inodes, pid); err != nil && !errors.Is(wrapESRCH(err), fs.ErrNotExist) {
			return nil, err
		}
	}
	return inodes, nil
}

func addSockets(inodes map[uint32]bool, pid int) error {
	dir, err := os.Open(pidPath(pid, "fd"))
	if err != nil {
		return err
	}
	defer dir.Close()
	names, err := dir.Readdirnames(0)
	if err != nil {
		return err
	}
	var target [32]byte
	for _, name := range names {
		n, err := unix.Readlinkat(int(dir.Fd()), name, target[:])
		if errors.Is(err, fs.ErrPermission) {
			if state, _ := State(pid); state != 'Z' && state != 0 {
				return &fs.PathError{Op: "readlink", Path: dir.Name(), Err: err}
			}
		}
		if rest, ok := bytes.CutPrefix(target[:max(n, 0)], []byte("socket:[")); ok {
			inode, _ := strconv.ParseUint(string(bytes.TrimSuffix(rest, []byte("]"))), 10, 32)
			inodes[uint32(inode)] = true
		}
	}
	return nil
}

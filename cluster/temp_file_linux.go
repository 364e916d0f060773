package cluster

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// CopyTempFile creates a file in the node's /dev/shm, which is in memory and which containers have too. It returns the
// path at which the node's commands can read the file, and a function that removes the file.
func (n *Node) CopyTempFile(name string, content io.Reader) (path string, remove func(), err error) {
	const shm = "/dev/shm"
	dir := shm
	if c := n.sandbox.container; c != nil {
		for _, m := range c.Mounts {
			if m.Target == shm {
				dir = filepath.Join(m.From, m.Subpath)
			}
		}
	}
	root, err := os.OpenRoot(n.Root()) // os.Root keeps the node's symlinks from escaping its root
	if err != nil {
		return "", nil, err
	}
	inSandbox := filepath.Join(dir[1:], name)
	f, err := root.OpenFile(inSandbox, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o444)
	if err != nil {
		return "", nil, errors.Join(err, root.Close())
	}
	remove = func() {
		_ = root.Remove(inSandbox) // the node may have removed the file
		root.Close()
	}
	_, err = io.Copy(f, content)
	if err = errors.Join(err, f.Chmod(0o444), f.Close()); err != nil {
		remove()
		return "", nil, fmt.Errorf("copy to %s: %w", shm, err)
	}
	return filepath.Join(shm, name), remove, nil
}

package session

import (
	"crypto/sha256"
	"encoding/hex"
	"io"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// A fileVersion identifies the contents of a file. It changes when the file is written or replaced.
type fileVersion struct {
	device, inode uint64
	size          int64
	ctime         unix.Timespec
}

var (
	// hashCacheMu guards hashCache. It is held while a file is read, so that parallel runs read the file only once.
	hashCacheMu sync.Mutex
	hashCache   = map[fileVersion]string{}
)

// fileHash returns the SHA-256 of a file. The result is cached for all runs of this process until the file changes.
func fileHash(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	var st unix.Stat_t
	if err := unix.Fstat(int(f.Fd()), &st); err != nil {
		return "", err
	}
	version := fileVersion{uint64(st.Dev), st.Ino, st.Size, st.Ctim}
	hashCacheMu.Lock()
	defer hashCacheMu.Unlock()
	if hashCache[version] == "" {
		h := sha256.New()
		if _, err := io.Copy(h, f); err != nil {
			return "", err
		}
		hashCache[version] = hex.EncodeToString(h.Sum(nil))
	}
	return hashCache[version], nil
}

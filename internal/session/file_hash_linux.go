package session

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"golang.org/x/sys/unix"
)

// A fileVersion identifies the contents of a file. It changes when the file is written or replaced.
type fileVersion struct {
	Device, Inode uint64
	Size, Changed int64
}

type knownHash struct {
	File   fileVersion
	SHA256 string
}

const maxKnownHashes = 32

var (
	// knownHashesMu is held while a file is read, so that parallel runs read the file only once.
	knownHashesMu sync.Mutex
	knownHashes   []knownHash // the latest first
)

// fileHash returns the SHA-256 of a file. A large program takes longer to hash than to start, so the result is kept in
// the user's cache until the file changes.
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
	version := fileVersion{uint64(st.Dev), st.Ino, st.Size, st.Ctim.Nano()}

	knownHashesMu.Lock()
	defer knownHashesMu.Unlock()
	if knownHashes == nil {
		stored, _ := os.ReadFile(hashCachePath())
		_ = json.Unmarshal(stored, &knownHashes) // a missing or damaged cache is an empty one
	}
	isUsable := func(k knownHash) bool { return k.File == version && len(k.SHA256) == 2*sha256.Size }
	if i := slices.IndexFunc(knownHashes, isUsable); i >= 0 {
		return knownHashes[i].SHA256, nil
	}

	h := sha256.New()
	if _, err := io.Copy(h, f); err != nil {
		return "", err
	}
	sum := hex.EncodeToString(h.Sum(nil))
	knownHashes = slices.Insert(knownHashes[:min(len(knownHashes), maxKnownHashes-1)], 0, knownHash{version, sum})
	if path := hashCachePath(); path != "" && os.MkdirAll(filepath.Dir(path), 0o755) == nil {
		encoded, _ := json.Marshal(knownHashes)
		_ = os.WriteFile(path, encoded, 0o644)
	}
	return sum, nil
}

// hashCachePath returns the file that keeps hashes between runs, or "". sudo may keep the caller's home, in which root
// must create nothing.
func hashCachePath() string {
	cache, err := os.UserCacheDir()
	var home unix.Stat_t
	if err != nil || unix.Stat(os.Getenv("HOME"), &home) != nil || int(home.Uid) != os.Geteuid() {
		return ""
	}
	return filepath.Join(cache, "brownout", "hashes.json")
}

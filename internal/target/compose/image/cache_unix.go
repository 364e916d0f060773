//go:build unix

package image

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"brownout/internal/quantity"
)

// Environment variables that configure the [Cache].
const (
	DirEnv   = "BROWNOUT_IMAGES"
	LimitEnv = "BROWNOUT_IMAGE_LIMIT"
)

const (
	defaultLimitBytes = 16 << 30
	partialSuffix     = ".partial" // suffix of the files and directories that are still being written
)

// A Cache is a directory that holds unpacked images, each under its ID, and the lists of images in archives.
type Cache struct {
	Dir   string // "" if the user has no cache directory, in which case listings are not cached
	Limit int64  // maximum uncompressed size of one image or archive, in bytes
}

// DefaultCache returns the cache that the environment selects, by default in the user's cache directory.
func DefaultCache() (c Cache, err error) {
	c.Limit = defaultLimitBytes
	if text := os.Getenv(LimitEnv); text != "" {
		if c.Limit, err = quantity.ParseSize(text); err != nil {
			return c, fmt.Errorf("%s: %w", LimitEnv, err)
		}
	}
	if dir := os.Getenv(DirEnv); dir != "" {
		c.Dir, err = filepath.Abs(dir)
	} else if dir, err := os.UserCacheDir(); err == nil {
		c.Dir = filepath.Join(dir, "brownout", "images")
	}
	return c, err
}

// List returns the images in an archive or layout. It reads an unchanged archive only once.
func (c Cache) List(source string) ([]Image, error) {
	var images []Image
	listing := c.listingPath(source)
	if b, err := os.ReadFile(listing); err != nil || json.Unmarshal(b, &images) != nil {
		a, err := openArchive(source, "", c.Limit, true)
		if err != nil {
			return nil, err
		}
		defer a.Close()
		base, _, _ := strings.Cut(filepath.Base(source), ".")
		if images, err = listImages(a, base); err != nil {
			return nil, err
		}
		// Ignore errors. The cached listing is optional, and a partly written one fails to parse.
		if b, err := json.Marshal(images); err == nil && listing != "" && os.MkdirAll(c.Dir, 0o700) == nil {
			_ = os.WriteFile(listing, b, 0o600)
		}
	}
	for i := range images {
		images[i].Source = source
	}
	return images, nil
}

// listingPath returns the path of the cached listing for the current version of an archive. It returns "" for a
// directory, which is cheap to list.
func (c Cache) listingPath(source string) string {
	var st unix.Stat_t
	if c.Dir == "" || unix.Stat(source, &st) != nil || st.Mode&unix.S_IFMT != unix.S_IFREG {
		return ""
	}
	const cacheFormatVersion = 2 // Increment cacheFormatVersion when [Image] gains a field.
	version := sha256.Sum256(fmt.Append(nil, cacheFormatVersion, filepath.Base(source), st.Dev, st.Ino, st.Size, st.Mtim, st.Ctim))
	return filepath.Join(c.Dir, hex.EncodeToString(version[:16])+".json")
}

// Unpack returns the root directory of the image with this ID, and unpacks it from source unless it is cached. When run
// as root, it adds idBase to the user and group ID of each file.
func (c Cache) Unpack(source, id string, idBase int) (string, error) {
	sum, err := hex.DecodeString(strings.TrimPrefix(id, "sha256:"))
	if err != nil || len(sum) != sha256.Size {
		return "", fmt.Errorf("%q is not an image ID", id)
	}
	if c.Dir == "" {
		return "", fmt.Errorf("no cache directory for images; set %s", DirEnv)
	}
	// The effective UID and idBase together determine the files' owners.
	dir := filepath.Join(c.Dir, fmt.Sprintf("%x-%d-%d", sum, os.Geteuid(), idBase))
	root := filepath.Join(dir, "rootfs")
	if _, err := os.Stat(root); err == nil {
		return root, nil
	}
	images, err := c.List(source)
	if err != nil {
		return "", fmt.Errorf("%s: %w", source, err)
	}
	i := slices.IndexFunc(images, func(i Image) bool { return i.ID == id })
	if i < 0 {
		return "", fmt.Errorf("%s no longer has image %s", source, id)
	}
	if err := os.MkdirAll(c.Dir, 0o700); err != nil {
		return "", err
	}
	lock, err := c.lock(unix.LOCK_EX)
	if err != nil {
		return "", err
	}
	defer lock.Close()
	if _, err := os.Stat(root); err == nil { // Another process unpacked the image while this one waited for the lock.
		return root, nil
	}
	if _, err := c.removePartial(); err != nil {
		return "", err
	}
	if err = c.extract(images[i], dir+partialSuffix, idBase); err == nil {
		err = errors.Join(syncFileSystem(lock), os.RemoveAll(dir))
	}
	if err == nil {
		err = os.Rename(dir+partialSuffix, dir)
	}
	if err != nil {
		return "", errors.Join(fmt.Errorf("unpack %s: %w", source, err), os.RemoveAll(dir+partialSuffix))
	}
	return root, nil
}

// Clean removes the partly unpacked images that killed processes left behind, and returns their paths. It does nothing
// while another process holds the cache's lock.
func (c Cache) Clean() ([]string, error) {
	lock, err := c.lock(unix.LOCK_EX | unix.LOCK_NB)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.EWOULDBLOCK) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer lock.Close()
	return c.removePartial()
}

// lock locks the cache's directory until the file is closed or the process dies.
func (c Cache) lock(how int) (*os.File, error) {
	f, err := os.Open(c.Dir)
	if err != nil {
		return nil, err
	}
	for err = unix.EINTR; err == unix.EINTR; {
		err = unix.Flock(int(f.Fd()), how)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("lock %s: %w", c.Dir, err), f.Close())
	}
	return f, nil
}

// removePartial removes partly unpacked images. The caller must hold the lock.
func (c Cache) removePartial() (removed []string, err error) {
	entries, err := os.ReadDir(c.Dir)
	for _, e := range entries {
		id, _, _ := strings.Cut(e.Name(), "-")
		if strings.HasSuffix(e.Name(), partialSuffix) && (len(id) == 2*sha256.Size || id == "bo") {
			removed = append(removed, filepath.Join(c.Dir, e.Name()))
			err = errors.Join(err, os.RemoveAll(removed[len(removed)-1]))
		}
	}
	return removed, err
}

// extract applies all layers of an image to dir/rootfs. It creates dir so that other users cannot enter it.
func (c Cache) extract(img Image, dir string, idBase int) error {
	var disk unix.Statfs_t
	if err := unix.Statfs(c.Dir, &disk); err != nil {
		return err
	}
	limit := min(c.Limit, int64(disk.Bavail)*int64(disk.Bsize)/2)
	a, err := openArchive(img.Source, c.Dir, limit, false)
	if err != nil {
		return err
	}
	defer a.Close()
	rootfs := filepath.Join(dir, "rootfs")
	if err := errors.Join(os.Mkdir(dir, 0o700), os.Mkdir(rootfs, 0o755)); err != nil {
		return err
	}
	root, err := os.OpenRoot(rootfs)
	if err != nil {
		return err
	}
	defer root.Close()
	x := newExtractor(root, limit, idBase)
	if err := x.setAttributes(".", impliedDirHeader); err != nil {
		return err
	}
	for _, l := range img.Layers {
		r, err := a.open(l.File)
		if err != nil {
			return err
		}
		digest, err := x.applyLayer(r)
		r.Close()
		if err != nil {
			return fmt.Errorf("layer %s: %w", l.File, err)
		}
		if err := verifyDigest("layer "+l.File, digest, l.DiffID); err != nil {
			return err
		}
	}
	return nil
}

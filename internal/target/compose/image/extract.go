package image

import (
	"archive/tar"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"
)

const (
	maxEntries     = 2_000_000 // maximum number of files in all layers of an image
	maxPathDepth   = 128       // maximum number of directories in a path
	maxMappedID    = 65535     // largest user and group id that a node maps
	nobodyID       = 65534
	entryCostBytes = 4096 // bytes charged to the write budget for each file, directory and link

	whiteoutPrefix = ".wh."         // prefix of an entry that deletes a file of a lower layer
	opaqueWhiteout = ".wh..wh..opq" // name of an entry that deletes the lower layers' files in its directory
)

// impliedDirHeader is the header used for a directory that no layer lists.
var impliedDirHeader = &tar.Header{Typeflag: tar.TypeDir, Mode: 0o755}

// An extractor applies layers to a directory. Every operation goes through an [os.Root].
type extractor struct {
	root                    *os.Root
	idBase                  int  // offset added to every user and group ID
	setOwners               bool // whether to set the files' owners, which requires root
	readBudget, writeBudget *byteBudget
	entryCount              int
	inCurrentLayer          map[string]bool // paths that the current layer wrote, and their parent directories
	skippedSpecialFiles     map[string]bool // devices and FIFOs that were not created; hard links may still refer to them
}

func newExtractor(root *os.Root, limit int64, idBase int) *extractor {
	return &extractor{
		root: root, idBase: idBase, setOwners: os.Geteuid() == 0, readBudget: newByteBudget(limit),
		writeBudget:         newByteBudget(limit),
		skippedSpecialFiles: map[string]bool{},
	}
}

// applyLayer applies one layer and returns the digest of its uncompressed bytes.
func (e *extractor) applyLayer(r io.Reader) (digest string, err error) {
	plain, _, err := decompress(r)
	if err != nil {
		return "", err
	}
	defer plain.Close()
	sum := sha256.New()
	in := io.TeeReader(&budgetReader{r: plain, budget: e.readBudget}, sum)
	e.inCurrentLayer = map[string]bool{}
	for files := tar.NewReader(in); ; {
		h, err := files.Next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return "", err
		}
		e.entryCount += 1 + len(h.Name)/256
		if e.entryCount > maxEntries { // A long name counts as several entries, because it uses more memory.
			return "", fmt.Errorf("more than %d files", maxEntries)
		}
		if err := e.applyEntry(h, files); err != nil {
			return "", fmt.Errorf("%.200q: %w", h.Name, err)
		}
	}
	if _, err := io.Copy(io.Discard, in); err != nil { // Read the trailing padding, which is part of the digest.
		return "", err
	}
	return fmt.Sprintf("sha256:%x", sum.Sum(nil)), nil
}

func (e *extractor) applyEntry(h *tar.Header, content io.Reader) error {
	if h.Typeflag == tar.TypeXGlobalHeader {
		return nil
	}
	name, err := e.resolveEntryPath(h.Name)
	if err != nil {
		return err
	}
	dir := path.Dir(name)
	base := path.Base(name)
	if name == "." && h.Typeflag != tar.TypeDir {
		return errors.New("the root is not a directory")
	}
	if deleted, ok := strings.CutPrefix(base, whiteoutPrefix); ok {
		if base == opaqueWhiteout {
			return e.removeLowerChildren(dir)
		}
		if deleted == "" || deleted == "." || deleted == ".." {
			return errors.New("invalid whiteout")
		}
		return e.removeLowerLayerFiles(path.Join(dir, deleted))
	}
	if err := e.createParents(dir); err != nil {
		return err
	}
	e.inCurrentLayer[name] = true
	old, err := e.root.Lstat(name)
	if err == nil && old.IsDir() && h.Typeflag == tar.TypeDir {
		return e.setAttributes(name, h)
	}
	if err == nil {
		err = e.root.RemoveAll(name)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return e.create(name, h, content)
}

// create creates the entry h at a path that does not exist yet.
func (e *extractor) create(name string, h *tar.Header, content io.Reader) (err error) {
	if err := e.writeBudget.spend(entryCostBytes); err != nil {
		return err
	}
	delete(e.skippedSpecialFiles, name)
	switch h.Typeflag {
	case tar.TypeDir:
		err = e.root.Mkdir(name, 0o700)
	case tar.TypeReg, tar.TypeGNUSparse:
		err = e.writeFile(name, h.Size, content)
	case tar.TypeSymlink:
		// The link's target needs no check. It is only resolved within the root, here by resolveLinks and on a node by
		// the kernel.
		err = e.root.Symlink(h.Linkname, name)
	case tar.TypeLink:
		to, err := e.resolveEntryPath(h.Linkname)
		if err != nil || e.skippedSpecialFiles[to] {
			return err
		}
		return e.root.Link(to, name)
	default:
		e.skippedSpecialFiles[name] = true
		return nil
	}
	if err != nil {
		return err
	}
	return e.setAttributes(name, h)
}

func (e *extractor) writeFile(name string, size int64, content io.Reader) error {
	if err := e.writeBudget.spend(size); err != nil {
		return err
	}
	f, err := e.root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	return errors.Join(err, f.Close())
}

// setAttributes sets an entry's owner, mode and modification time. It clears the setuid and setgid bits of files.
func (e *extractor) setAttributes(name string, h *tar.Header) error {
	if e.setOwners {
		if err := e.root.Lchown(name, e.idBase+mappedID(h.Uid), e.idBase+mappedID(h.Gid)); err != nil {
			return err
		}
	}
	mode := h.FileInfo().Mode()
	switch h.Typeflag {
	case tar.TypeSymlink:
		return nil
	case tar.TypeDir:
		if !e.setOwners {
			mode |= 0o700 // Only root can write into a read-only directory.
		}
		return e.root.Chmod(name, mode&(fs.ModePerm|fs.ModeSticky|fs.ModeSetgid))
	}
	return errors.Join(e.root.Chtimes(name, h.ModTime, h.ModTime), e.root.Chmod(name, mode.Perm()))
}

// mappedID returns id if a node can map it, and otherwise the ID of the user nobody.
func mappedID(id int) int {
	if id < 0 || id > maxMappedID {
		return nobodyID
	}
	return id
}

// createParents creates the directories that a layer implies without listing them.
func (e *extractor) createParents(dir string) error {
	if st, err := e.root.Lstat(dir); err == nil && st.IsDir() {
		for ; !e.inCurrentLayer[dir]; dir = path.Dir(dir) {
			e.inCurrentLayer[dir] = true
		}
		return nil
	}
	if err := e.createParents(path.Dir(dir)); err != nil {
		return err
	}
	e.inCurrentLayer[dir] = true
	return e.create(dir, impliedDirHeader, nil)
}

// removeLowerLayerFiles removes the files that lower layers have at a path. It keeps the entries of the current layer,
// regardless of their order in the layer.
func (e *extractor) removeLowerLayerFiles(name string) error {
	if e.inCurrentLayer[name] {
		return e.removeLowerChildren(name)
	}
	if err := e.root.RemoveAll(name); !isNotExist(err) {
		return err
	}
	return nil
}

func (e *extractor) removeLowerChildren(dir string) error {
	if st, err := e.root.Lstat(dir); err != nil || !st.IsDir() {
		return nil
	}
	f, err := e.root.Open(dir)
	if err != nil {
		return err
	}
	children, err := f.Readdirnames(-1)
	f.Close()
	for _, c := range children {
		err = errors.Join(err, e.removeLowerLayerFiles(path.Join(dir, c)))
	}
	return err
}

// resolveEntryPath returns the path of an entry, with the symbolic links among its parent directories resolved.
func (e *extractor) resolveEntryPath(name string) (string, error) {
	if len(name) > maxPathBytes {
		return "", fmt.Errorf("the path has more than %d bytes", maxPathBytes)
	}
	name = path.Clean(strings.TrimLeft(name, "/"))
	if name == ".." || strings.HasPrefix(name, "../") {
		return "", errors.New("the path leaves the image's root")
	}
	dir, err := resolveLinks(e.root, path.Dir(name))
	return path.Join(dir, path.Base(name)), err
}

// resolveLinks follows the symbolic links in a path as if root were the root directory. The path need not exist.
func resolveLinks(root *os.Root, name string) (string, error) {
	done := "/"
	rest := strings.Split(name, "/")
	for links := 0; len(rest) > 0; {
		next := path.Join(done, rest[0]) // Joining ".." cannot go above the root.
		rest = rest[1:]
		if len(next) > maxPathBytes || strings.Count(next, "/") > maxPathDepth {
			return "", syscall.ENAMETOOLONG
		}
		to, err := root.Readlink("." + next)
		if errors.Is(err, syscall.EINVAL) || isNotExist(err) {
			done = next
			continue
		}
		if err != nil {
			return "", err
		}
		links++
		if links > maxSymlinkHops {
			return "", syscall.ELOOP
		}
		if path.IsAbs(to) {
			done = "/"
		}
		rest = slices.Concat(strings.Split(to, "/"), rest)
	}
	return path.Clean("." + done), nil
}

// isNotExist reports whether err means that a path does not exist, including when one of its parents is not a
// directory.
func isNotExist(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

// ReadFile returns a small file of the unpacked image in dir. Links are resolved within the image.
func ReadFile(dir, name string) ([]byte, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	at, err := resolveLinks(root, name)
	if err != nil {
		return nil, err
	}
	f, err := openRegular(root, at)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return readDocument(f, name)
}

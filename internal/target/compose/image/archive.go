package image

import (
	"archive/tar"
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"syscall"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"brownout/internal/quantity"
)

// Limits on the structure of an archive.
const (
	maxDocumentBytes  = 4 << 20 // maximum size of a manifest or configuration
	maxArchiveMembers = 100_000 // maximum number of files in an archive
	maxSymlinkHops    = 40      // maximum number of symbolic links to follow in one path
	maxPathBytes      = 4096    // maximum length of a path
)

// An archive gives access to the files of a directory or of a tar file.
type archive struct {
	dir     *os.Root // nil for a tar file
	file    *os.File
	members map[string]member
}

// A member is a file within a tar file, or a link to another member.
type member struct {
	offset, size int64
	link         string
}

// openArchive opens a directory or a tar file. It expands a compressed file into an unlinked file in the directory tmp,
// up to limit bytes. If documentsOnly is set, it omits the members that are too large to be manifests.
func openArchive(name, tmp string, limit int64, documentsOnly bool) (*archive, error) {
	st, err := os.Stat(name)
	if err != nil {
		return nil, err
	}
	if st.IsDir() {
		dir, err := os.OpenRoot(name)
		return &archive{dir: dir}, err
	}
	if !st.Mode().IsRegular() {
		return nil, errors.New("not a file or directory")
	}
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	a := &archive{file: f, members: map[string]member{}}
	plain, compressed, err := decompress(io.NewSectionReader(f, 0, st.Size()))
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	defer plain.Close()
	if compressed {
		defer f.Close()
		if a.file, err = os.CreateTemp(tmp, "bo-archive-*"+partialSuffix); err != nil {
			return nil, err
		}
		if err = os.Remove(a.file.Name()); err == nil || errors.Is(err, fs.ErrNotExist) {
			err = a.indexMembers(tar.NewReader(&budgetReader{r: plain, budget: newByteBudget(limit)}), true, documentsOnly)
		}
	} else {
		err = a.indexMembers(tar.NewReader(f), false, false)
	}
	if err != nil {
		return nil, errors.Join(err, a.Close())
	}
	return a, nil
}

// indexMembers records the position in a.file of each member that r yields. If copyToFile is set, it first appends the
// member's content to a.file.
func (a *archive) indexMembers(r *tar.Reader, copyToFile, documentsOnly bool) error {
	for range maxArchiveMembers {
		h, err := r.Next()
		if err == io.EOF {
			return nil
		}
		if errors.Is(err, tar.ErrHeader) || errors.Is(err, io.ErrUnexpectedEOF) {
			return fmt.Errorf("not a complete tar file: %w", err)
		}
		if err != nil {
			return err
		}
		if len(h.Name) > maxPathBytes || len(h.Linkname) > maxPathBytes {
			return fmt.Errorf("a path has more than %d bytes", maxPathBytes)
		}
		name := path.Clean("/" + h.Name)
		switch {
		case h.Typeflag == tar.TypeSymlink: // docker save uses symbolic links for layers that several images share.
			a.members[name] = member{link: path.Join(path.Dir(name), h.Linkname)}
		case h.Typeflag == tar.TypeLink:
			a.members[name] = member{link: path.Clean("/" + h.Linkname)}
		case h.Typeflag == tar.TypeReg && !(documentsOnly && h.Size > maxDocumentBytes):
			offset, err := a.file.Seek(0, io.SeekCurrent)
			if err == nil && copyToFile {
				_, err = io.Copy(a.file, r)
			}
			if err != nil {
				return err
			}
			a.members[name] = member{offset: offset, size: h.Size}
		}
	}
	return fmt.Errorf("more than %d files", maxArchiveMembers)
}

func (a *archive) Close() error {
	if a.dir != nil {
		return a.dir.Close()
	}
	return a.file.Close()
}

// open returns a regular file of the archive.
func (a *archive) open(name string) (io.ReadCloser, error) {
	at := path.Clean("/" + name)
	if a.dir != nil {
		return openRegular(a.dir, "."+at)
	}
	for range maxSymlinkHops {
		m, ok := a.members[at]
		if !ok {
			break
		}
		at = m.link
		if at == "" {
			return io.NopCloser(io.NewSectionReader(a.file, m.offset, m.size)), nil
		}
	}
	return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
}

// readDocumentFile returns the content of a file of at most maxDocumentBytes, such as a manifest.
func (a *archive) readDocumentFile(name string) ([]byte, error) {
	r, err := a.open(name)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return readDocument(r, name)
}

func readDocument(r io.Reader, name string) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(r, maxDocumentBytes+1))
	if len(b) > maxDocumentBytes {
		return nil, fmt.Errorf("%s has more than %d bytes", name, maxDocumentBytes)
	}
	return b, err
}

// openRegular opens a regular file below dir. It rejects devices, and FIFOs, which would block.
func openRegular(dir *os.Root, name string) (io.ReadCloser, error) {
	if st, err := dir.Stat(name); err != nil {
		return nil, err
	} else if !st.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file", name)
	}
	return dir.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
}

// decompress returns the content of r, which may be compressed with gzip or zstd.
func decompress(r io.Reader) (plain io.ReadCloser, compressed bool, err error) {
	buffered := bufio.NewReaderSize(r, 64<<10)
	magic, _ := buffered.Peek(4) // A read error is returned again by the next read.
	switch {
	case bytes.HasPrefix(magic, []byte{0x1f, 0x8b}):
		plain, err = gzip.NewReader(buffered)
		return plain, true, err
	case bytes.Equal(magic, []byte{0x28, 0xb5, 0x2f, 0xfd}):
		z, err := zstd.NewReader(buffered, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(128<<20))
		if err != nil {
			return nil, true, err
		}
		return z.IOReadCloser(), true, nil
	case bytes.Equal(magic, []byte("\xfd7zX")), bytes.HasPrefix(magic, []byte("BZh")):
		return nil, true, errors.New("compressed with xz or bzip2; decompress it, or use gzip or zstd")
	}
	return io.NopCloser(buffered), false, nil
}

// A byteBudget tracks how many more bytes may be read or written.
type byteBudget struct{ remaining, limit int64 }

func newByteBudget(limit int64) *byteBudget { return &byteBudget{limit, limit} }

func (b *byteBudget) spend(n int64) error {
	if n > b.remaining {
		return fmt.Errorf("the content exceeds the limit of %s, which is at most half of the free disk space; "+
			"free some space or raise %s", quantity.Size(b.limit>>10<<10), LimitEnv)
	}
	b.remaining -= n
	return nil
}

// A budgetReader is a reader that fails once it has exceeded its budget.
type budgetReader struct {
	r      io.Reader
	budget *byteBudget
}

func (b *budgetReader) Read(p []byte) (int, error) {
	n, err := b.r.Read(p)
	if over := b.budget.spend(int64(n)); over != nil {
		return 0, over
	}
	return n, err
}

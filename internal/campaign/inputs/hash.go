package inputs

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"brownout/internal/escape/secret"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// maxHashedBytes is the size above which a file is identified by its size and its time of modification.
const maxHashedBytes = 1 << 30

// hashLoaded hashes what loading the plans has read. The secrets are masked first, since a hash of a text that is
// otherwise known would allow them to be guessed.
func hashLoaded(plans []*plan.Plan) Hashes {
	scenarios, referenced := sha256.New(), sha256.New()
	for _, p := range plans {
		if st, err := os.Stat(p.File); err == nil && st.Mode().IsRegular() { // A pipe cannot be read again.
			text, _ := os.ReadFile(p.File) // Loading has just read it.
			fmt.Fprint(scenarios, secret.Mask(string(text)))
		}

		parts := []any{p.Target.Groups, p.Load.HTTP}
		for _, f := range p.Faults {
			parts = append(parts, f.Params)
		}
		encoded, _ := json.Marshal(parts) // Plain data always encodes.
		referenced.Write(secret.MaskJSON(encoded))
	}
	return Hashes{Scenario: shortSum(scenarios), Referenced: shortSum(referenced)}
}

// A hasher remembers the hash of each file, by its path, until the file changes.
type hasher map[string]hashedFile

type hashedFile struct {
	info fs.FileInfo
	sum  string
}

// hashPath returns the hash of a file, or of the files in a directory. It returns "" if path does not exist.
func (h hasher) hashPath(path string) string {
	st, err := os.Stat(path)
	if err != nil {
		return ""
	}
	if !st.IsDir() {
		return h.hashFile(path)
	}

	sum := sha256.New()
	// An unreadable part is left out, since no node can read it either.
	_ = fs.WalkDir(os.DirFS(path), ".", func(name string, e fs.DirEntry, err error) error {
		switch {
		case err != nil || name == ".":
		case e.IsDir() && isIgnoredDir(filepath.Join(path, name)):
			return fs.SkipDir
		case e.Type().IsRegular():
			fmt.Fprintf(sum, "%q %s\n", name, h.hashFile(filepath.Join(path, name)))
		}
		return nil
	})
	return shortSum(sum)
}

// isIgnoredDir reports whether a directory changes without a change of the program: it is hidden like .git, holds
// Python's compiled files, or holds the results of a run or a campaign.
func isIgnoredDir(dir string) bool {
	has := func(name string) bool {
		_, err := os.Lstat(filepath.Join(dir, name))
		return err == nil
	}
	name := filepath.Base(dir)
	return strings.HasPrefix(name, ".") || name == "__pycache__" || has(run.EventsFile) || has(run.CampaignLockFile)
}

// hashFile returns the hash of a regular file, or "" if it cannot be read.
func (h hasher) hashFile(path string) string {
	st, err := os.Stat(path)
	if err != nil || !st.Mode().IsRegular() {
		return ""
	}
	if known, ok := h[path]; ok && isSameVersion(known.info, st) {
		return known.sum
	}

	sum := sha256.New()
	if st.Size() > maxHashedBytes {
		fmt.Fprint(sum, st.Size(), st.ModTime().UnixNano())
	} else if copyFile(sum, path) != nil {
		return ""
	}
	h[path] = hashedFile{st, shortSum(sum)}
	return h[path].sum
}

func isSameVersion(a, b fs.FileInfo) bool {
	return os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
}

func copyFile(w io.Writer, path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = io.Copy(w, f)
	return err
}

func shortSum(h hash.Hash) string { return fmt.Sprintf("%.8x", h.Sum(nil)) }

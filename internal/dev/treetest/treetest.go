// Package treetest lets tests walk the source tree without the directories that git ignores. Those hold the output of
// builds and runs, which must not change a test's result.
package treetest

import (
	"io/fs"
	"os"
	"slices"
	"strings"
)

// IgnoredDirs are the names of the directories in .gitignore. go.mod ignores them too, which keeps them out of "./...".
var IgnoredDirs = []string{"bin", "crashtests", "dist", "hunts", "node_modules", "out", "profiles", "runs", "sweeps"}

// DirFS is like [os.DirFS], but lists neither [IgnoredDirs] nor hidden directories.
func DirFS(dir string) fs.FS { return sourceFS{os.DirFS(dir)} }

type sourceFS struct{ fs.FS }

func (s sourceFS) ReadDir(name string) ([]fs.DirEntry, error) {
	entries, err := fs.ReadDir(s.FS, name)
	isIgnored := func(e fs.DirEntry) bool {
		return e.IsDir() && (slices.Contains(IgnoredDirs, e.Name()) || strings.HasPrefix(e.Name(), "."))
	}
	return slices.DeleteFunc(entries, isIgnored), err
}

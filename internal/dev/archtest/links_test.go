package archtest

import (
	"io/fs"
	"regexp"
	"strings"
	"testing"

	"brownout/internal/dev/treetest"
)

// Code that handles stored runs and campaigns must not use file functions that follow symbolic links.
func TestRunFilesAreAccessedWithoutFollowingSymlinks(t *testing.T) {
	follows := regexp.MustCompile(`\bos\.(DirFS|WriteFile|Create)\(`)
	// These files access paths that the user names, or installed programs, and no stored run.
	exempt := map[string]bool{
		"cmd/brownout/internal/host/pcap_linux.go":       true,
		"cmd/brownout/internal/scaffold/init_example.go": true,
		"internal/campaign/inputs/hash.go":               true,
		"internal/campaign/suite/patterns.go":            true,
	}
	tree := treetest.DirFS("../../..")
	visit := func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") || exempt[path] {
			return err
		}
		src, err := fs.ReadFile(tree, path)
		if call := follows.Find(src); call != nil {
			t.Errorf("%s: %s) follows links: use run.FS, run.WriteFile or run.Create", path, call)
		}
		return err
	}
	dirs := splitPaths("cmd/brownout internal/analysis internal/campaign internal/report internal/run internal/runner")
	for _, dir := range dirs {
		if err := fs.WalkDir(tree, dir, visit); err != nil {
			t.Fatal(err)
		}
	}
}

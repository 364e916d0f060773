package cluster

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"brownout/internal/dev/needs"
)

// A targetWithMounts is a testTarget that requests extra mounts or an image.
type targetWithMounts struct {
	testTarget
	options Furniture
}

func (m targetWithMounts) Furniture() Furniture { return m.options }

// The test checks that a host directory that the target requests appears at the same path in the node, and cannot be
// written.
func TestRequestedHostDirectoryIsMountedReadOnly(t *testing.T) {
	needs.Host(t, needs.Root)
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "settings"), []byte("a=1\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	cfg, _ := testConfig(t, 1, targetWithMounts{options: Furniture{Show: []string{dir}}})
	c := startCluster(t, cfg)
	n := c.Nodes()[0]
	out, err := n.Run(t.Context(), "cat", filepath.Join(dir, "settings"))
	if err != nil || string(out) != "a=1\n" {
		t.Errorf("the shown file holds %q, %v", out, err)
	}
	if out, err := n.Run(t.Context(), "sh", "-c", "echo b=2 >> "+filepath.Join(dir, "settings")); err == nil {
		t.Errorf("a node could write to a shown file: %s", out)
	}
	if _, err := n.Run(t.Context(), "sh", "-c", "echo 'no such table' >&2; exit 3"); err == nil ||
		!strings.Contains(err.Error(), "no such table") {
		t.Errorf("a command that fails: %v", err)
	}
}

// The node must see the image's files in place of the host's programs.
func TestNodeSeesTheFilesOfItsImage(t *testing.T) {
	needs.Host(t, needs.Root)
	image := t.TempDir()
	for name, text := range map[string]string{"app/version": "7\n", "etc/store.conf": "x\n"} {
		p := filepath.Join(image, name)
		if err := os.MkdirAll(filepath.Dir(p), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(p, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	// Copy the test binary's shared libraries into the image.
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	// Ignore the error: ldd fails for a static binary, which needs no libraries.
	list, _ := exec.CommandContext(t.Context(), "ldd", exe).Output()
	for word := range strings.FieldsSeq(string(list)) {
		if lib, err := os.ReadFile(word); err == nil && filepath.IsAbs(word) {
			if err := errors.Join(os.MkdirAll(filepath.Join(image, filepath.Dir(word)), 0o755),
				os.WriteFile(filepath.Join(image, word), lib, 0o755)); err != nil {
				t.Fatal(err)
			}
		}
	}
	cfg, _ := testConfig(t, 1, targetWithMounts{options: Furniture{Image: image}})
	root := startCluster(t, cfg).Nodes()[0].Root()
	for path, want := range map[string]bool{"/app/version": true, "/etc/store.conf": true, "/etc/hosts": true, "/usr/bin": false} {
		if _, err := os.Lstat(root + path); (err == nil) != want {
			t.Errorf("%s is there: %t, want %t", path, err == nil, want)
		}
	}
}

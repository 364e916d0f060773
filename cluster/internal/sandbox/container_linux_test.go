package sandbox

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
	"brownout/internal/sys/mount"
	"brownout/internal/sys/proc"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// The writable layer falls back to an overlay in memory, and then to a copy of the image. The test relies on overlayfs
// refusing an upper directory on overlayfs, and a lower directory that is already two overlays deep.
func TestContainerWritableLayerFallsBackToTmpfsThenToACopy(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	dir := t.TempDir()
	at := func(name string) string {
		_ = os.Mkdir(filepath.Join(dir, name), 0o755)
		return filepath.Join(dir, name)
	}
	var noOverlay error
	proc.RunOnDisposableThread(func() {
		if noOverlay = unix.Unshare(unix.CLONE_NEWNS); noOverlay == nil {
			noOverlay = mount.MakePrivate()
		}
		if noOverlay != nil {
			return
		}
		noOverlay = errors.Join(mount.Tmpfs(dir, 1<<20, 0o755),
			os.WriteFile(at("image")+"/f", []byte("x"), 0o644),
			mount.Overlay(at("image"), at("u1"), at("w1"), at("one")), mount.Overlay(at("one"), at("u2"), at("w2"),
				at("two")))
		if noOverlay != nil {
			return
		}
		for _, tt := range []struct{ image, layer, want string }{
			{"image", "one/layer", "overlay in memory"}, {"two", "layer", "copy of the image"},
		} {
			how, err := (&ContainerSpec{Container: Container{Root: at(tt.image)}}).mountRoot(at(tt.layer))
			file := filepath.Join(dir, tt.layer, "root/f")
			text, _ := os.ReadFile(file)
			err = errors.Join(err, os.WriteFile(file, []byte("changed"), 0))
			if original, _ := os.ReadFile(at(tt.image) + "/f"); err != nil || string(how.Kind) != tt.want ||
				string(text)+string(original) != "xx" {
				t.Errorf("%s: got %q, %v, with %q and %q in the image", tt.want, how, err, text, original)
			}
		}
	})
	if noOverlay != nil {
		needs.Supported(t, errors.Join(noOverlay, errors.ErrUnsupported))
	}
}

func TestSymlinkResolutionStaysInsideTheRootDirectory(t *testing.T) {
	root := t.TempDir()
	for name, to := range map[string]string{"abs": "/a/b", "up": "../../..", "rel": "abs/c", "loop": "loop"} {
		must(t, os.Symlink(to, filepath.Join(root, name)))
	}
	for path, want := range map[string]string{
		"/x/y": "/x/y", "/abs/x": "/a/b/x", "/up/etc": "/etc", "/rel/../d": "/a/b/d", "/../up/abs": "/a/b",
		"/loop/x": "/" + strings.Repeat("loop", 64),
	} {
		if got := ResolveInRoot(root, path); got != want {
			t.Errorf("resolveIn(%q) = %q, want %q", path, got, want)
		}
	}
}

// The copy of a bind mount must skip the contents of run directories, and must fail if the source is too large.
func TestCopyOfBindMountSkipsRunDirectoriesAndRejectsOversizedSources(t *testing.T) {
	needs.Host(t, needs.Root)
	from := t.TempDir()
	to := filepath.Join(from, "runs/1/nodes/copy")
	must(t, errors.Join(os.MkdirAll(filepath.Dir(to), 0o755), os.WriteFile(from+"/runs/1/"+run.PlanFile, nil, 0o644)))
	must(t, (&TreeCopier{limitSize: true}).Copy(from, to))
	if entries, err := os.ReadDir(to + "/runs/1"); err != nil || len(entries) > 0 {
		t.Errorf("the copy of a run has %v, %v", entries, err)
	}
	// A run creates this directory before it creates its nodes' directories.
	shared := filepath.Join(from, "runs/2", SharedBindsDir)
	must(t, os.MkdirAll(shared, 0o755))
	must(t, (&TreeCopier{limitSize: true}).Copy(from, shared+"/copy"))
	must(t, errors.Join(os.WriteFile(from+"/big", nil, 0o644), os.Truncate(from+"/big", maxBindBytes)))
	if err := (&TreeCopier{limitSize: true}).Copy(from, to+"2"); !strings.Contains(fmt.Sprint(err), "exceeds 2 GiB") {
		t.Errorf("copy a large tree: %v", err)
	}
}

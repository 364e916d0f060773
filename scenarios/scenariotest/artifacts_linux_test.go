package scenariotest

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"brownout/internal/dev/needs"
)

func TestLiveOnlyNewArtifactDirectoriesChangeTheirOwner(t *testing.T) {
	needs.Host(t, needs.Root)
	t.Setenv("SUDO_UID", "1234")
	t.Setenv("SUDO_GID", "1234")
	t.Chdir(t.TempDir())
	if err := os.MkdirAll("_artifacts/old", 0o700); err != nil {
		t.Fatal(err)
	}

	tree := newArtifactTree("")
	if err := os.MkdirAll("_artifacts/old/new/1", 0o700); err != nil {
		t.Fatal(err)
	}
	tree.chownNewDirs(filepath.Join(tree.root, "old/new/1"))

	for dir, want := range map[string]uint32{".": 0, "old": 0, "old/new": 1234, "old/new/1": 1234} {
		var st syscall.Stat_t
		if err := syscall.Stat(filepath.Join(tree.root, dir), &st); err != nil || st.Uid != want {
			t.Errorf("%s belongs to %d, want %d (%v)", dir, st.Uid, want, err)
		}
	}
}

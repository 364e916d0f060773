package owner

import (
	"io/fs"
	"os"
	"syscall"
	"testing"

	"brownout/internal/dev/needs"
)

const nobodyUID = 65534

func failOnError(t *testing.T, errs ...error) {
	t.Helper()
	for _, err := range errs {
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestOnlyNewFilesAreChownedToSudoUser(t *testing.T) {
	needs.Host(t, needs.Root)
	t.Chdir(t.TempDir())
	t.Setenv("SUDO_UID", "65534")
	t.Setenv("SUDO_GID", "65534")
	failOnError(t, os.Mkdir("old", 0o755), os.WriteFile("old/file", nil, 0o600), MkdirAll("old/new/deep", 0o755))
	for _, name := range []string{"old/file", "old/report"} {
		f, err := OpenFile(name, os.O_WRONLY|os.O_TRUNC, 0o600)
		failOnError(t, err, f.Close())
	}
	failOnError(t, os.Mkdir("run", 0o755), RegisterOutputDir("run"), os.Mkdir("run/data", 0),
		os.WriteFile("run/data/tool", nil, 0), os.Chmod("run/data/tool", 0o100|fs.ModeSetuid|fs.ModeSetgid),
		os.Link("run/data/tool", "run/twin"), os.Link("old/file", "run/hard"), os.Symlink("../old", "run/soft"),
		syscall.Mkfifo("run/fifo", 0o600))
	failOnError(t, os.Rename("run", "moved"), os.Symlink("old", "run"), ChownOutputDir("run"), ChownOutputDir("old"))
	for _, tt := range []struct {
		path string
		uid  uint32
		mode fs.FileMode // expected mode; 0 if any mode is accepted
	}{
		{"old", 0, 0},
		{"old/file", 0, 0o600},
		{"old/report", nobodyUID, 0o600},
		{"old/new", nobodyUID, 0},
		{"old/new/deep", nobodyUID, 0},
		{"moved", 0, 0},
		{"moved/data", nobodyUID, fs.ModeDir | 0o700},
		{"moved/data/tool", nobodyUID, 0o500},
		{"moved/soft", nobodyUID, 0},
		{"moved/fifo", nobodyUID, 0},
	} {
		st, err := os.Lstat(tt.path)
		failOnError(t, err)
		if uid := st.Sys().(*syscall.Stat_t).Uid; uid != tt.uid || (tt.mode != 0 && st.Mode() != tt.mode) {
			t.Errorf("%s: user %d, mode %v; want %+v", tt.path, uid, st.Mode(), tt)
		}
	}
	if dirs := PendingOutputDirs(); dirs != nil {
		t.Errorf("still adopted: %v", dirs)
	}
}

func TestSudoUserRejectsInvalidUIDs(t *testing.T) {
	t.Setenv("SUDO_GID", "1")
	for _, uid := range []string{"", "0", "-1", "me", "4294967295", "4294967297"} {
		t.Setenv("SUDO_UID", uid)
		if u, ok := lookupSudoUser(); ok {
			t.Errorf("SUDO_UID=%s: %+v", uid, u)
		}
	}
}

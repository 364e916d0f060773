package outputdir

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/run/owner"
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
	failOnError(t, os.Mkdir("old", 0o755), os.WriteFile("old/file", nil, 0o600), owner.MkdirAll("old/new/deep", 0o755))
	for _, name := range []string{"old/file", "old/report"} {
		f, err := owner.OpenFile(name, os.O_WRONLY|os.O_TRUNC, 0o600)
		failOnError(t, err, f.Close())
	}
	failOnError(t, os.Mkdir("run", 0o755), RegisterOutputDir("run", Private), os.Mkdir("run/data", 0),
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

func checkOwnerAndMode(t *testing.T, path string, uid int, mode fs.FileMode) {
	t.Helper()
	st, err := os.Lstat(path)
	failOnError(t, err)
	if got := uidOf(st); got != uid || st.Mode().Perm() != mode {
		t.Errorf("%s: user %d, mode %v; want %d, %v", path, got, st.Mode().Perm(), uid, mode)
	}
}

// makeRun creates and registers a run's directory, with a file of a node in it.
func makeRun(t *testing.T, dir string, privacy Privacy) {
	t.Helper()
	const nodeUID = 1234
	failOnError(t,
		owner.MkdirAll(dir, 0o755),
		RegisterOutputDir(dir, privacy),
		os.Mkdir(dir+"/nodes", 0o700),
		os.WriteFile(dir+"/nodes/file", nil, 0o600),
		os.Chown(dir+"/nodes", nodeUID, nodeUID),
		os.Chown(dir+"/nodes/file", nodeUID, nodeUID),
	)
}

func TestWithoutSudoTheOwnerOfTheParentGetsTheOutput(t *testing.T) {
	needs.Host(t, needs.Root)
	t.Setenv("SUDO_UID", "")
	for _, tt := range []struct {
		name              string
		parentUID         int
		parentMode        fs.FileMode
		privacy           Privacy
		wantUID           int
		wantDir, wantFile fs.FileMode
	}{
		{"a runner's workspace", 1001, 0o755, Private, 1001, 0o700, 0o600},
		{"nothing is opened if there is a recipient", 1001, 0o755, Public, 1001, 0o700, 0o600},
		{"secrets in root's directory", 0, 0o755, Private, 0, 0o700, 0o600},
		{"no secrets in root's directory", 0, 0o755, Public, 0, 0o755, 0o644},
		{"a shared directory", 1001, 0o777 | fs.ModeSticky, Private, 0, 0o700, 0o600},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			failOnError(t, os.Chown(".", tt.parentUID, tt.parentUID), os.Chmod(".", tt.parentMode))
			outside := t.TempDir() + "/file"
			makeRun(t, "out/run", tt.privacy)
			failOnError(t,
				os.WriteFile(outside, nil, 0o600),
				os.Link(outside, "out/run/hard"),
				os.Symlink(outside, "out/run/soft"),
				ChownOutputDir("out/run"),
			)

			checkOwnerAndMode(t, "out/run/nodes", tt.wantUID, tt.wantDir)
			checkOwnerAndMode(t, "out/run/nodes/file", tt.wantUID, tt.wantFile)
			checkOwnerAndMode(t, outside, 0, 0o600)
		})
	}
}

func TestHelperChownsTheInheritedDirEvenIfItsPathWasReplaced(t *testing.T) {
	if isHelper := os.Getenv(handoverEnvVar) != ""; isHelper {
		failOnError(t, ChownInheritedDir())
		return
	}

	needs.Host(t, needs.Root)
	t.Setenv("SUDO_UID", "1001")
	t.Setenv("SUDO_GID", "1001")
	t.Chdir(t.TempDir())
	makeRun(t, "run", Private)
	defer ForgetOutputDir("run")
	failOnError(t, os.Rename("run", "moved"), os.MkdirAll("run/nodes", 0o700))

	helper := exec.CommandContext(t.Context(), "/proc/self/exe", "-test.run", t.Name())
	failOnError(t, StartWithDir(helper, "run"), helper.Wait())

	checkOwnerAndMode(t, "moved/nodes/file", 1001, 0o600)
	checkOwnerAndMode(t, "run/nodes", 0, 0o700)
}

func TestOnlyKnownLogsLoseTheirUnusedEnd(t *testing.T) {
	const size, written = 8 << 20, 64 << 10 // the written part is "record", and then zeros
	for _, tt := range []struct {
		path string
		want int64
	}{
		{"00000000000000000001-0000000000000000.wal", 6 + keptZeroBytes},
		{"version-2/log.1f", 6 + keptZeroBytes},
		{"wal/0000000000000000-0000000000000000.wal", written + keptZeroBytes},
		{"pg_wal/000000010000000000000001", size},
		{"store.wal", size},
	} {
		path := filepath.Join(t.TempDir(), tt.path)
		content := append([]byte("record"), make([]byte, written-6)...)
		failOnError(t, os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, content, 0o600))
		failOnError(t, os.Truncate(path, size))
		dir, err := os.OpenRoot(filepath.Dir(path))
		st, statErr := os.Stat(path)
		failOnError(t, err, statErr)

		trimPreallocatedLog(dir, st.Name(), st)
		got, err := os.ReadFile(path)
		failOnError(t, err, dir.Close())
		if int64(len(got)) != tt.want || string(got[:6]) != "record" {
			t.Errorf("%s has %d bytes, want %d", tt.path, len(got), tt.want)
		}
	}
}

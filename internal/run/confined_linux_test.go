package run

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
	"testing"
)

func TestFSAndWriteFileDoNotFollowLinksOutOfTheDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	err := errors.Join(os.Mkdir("run", 0o755), os.WriteFile("outside", []byte("theirs"), 0o644),
		os.WriteFile("run/own", nil, 0o644), os.Symlink("own", "run/alias"), os.Symlink("run", "latest"),
		os.Symlink("../outside", "run/file"), os.Symlink("../outside", "run/file.tmp"), os.Symlink("..", "run/up"),
		os.Symlink("../nothing", "run/dangling"), syscall.Mkfifo("run/fifo", 0o644))
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]error{
		"own": nil, "alias": nil, "missing": fs.ErrNotExist, "../outside": fs.ErrInvalid,
		"file": errLinkLeavesDir, "up/outside": errLinkLeavesDir, "dangling": errLinkLeavesDir, "fifo": errSpecialFile,
		"fifo/below": syscall.ENOTDIR,
	} {
		if _, err := fs.ReadFile(FS("latest"), name); !errors.Is(err, want) {
			t.Errorf("read %s: %v, want %v", name, err, want)
		}
	}
	if IsRunDir(FS("run/fifo")) || CheckInsideDir("run", "up") == nil || CheckInsideDir("run", "missing") != nil {
		t.Error("want a FIFO to be no run, a linked directory outside, and a missing one inside")
	}
	if err := errors.Join(WriteFile("run/file", []byte("ours")), WriteFile("run/fifo", nil)); err != nil {
		t.Fatal(err)
	}
	if b, _ := os.ReadFile("outside"); string(b) != "theirs" {
		t.Errorf("the file outside has %q", b)
	}
}

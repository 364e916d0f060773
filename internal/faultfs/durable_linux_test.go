package faultfs

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"
)

// withFile opens a file in the directory, calls f with its descriptor and closes it.
func (d crashDir) withFile(name string, flags int, f func(fd int) error) {
	d.t.Helper()
	fd, err := unix.Open(d.path(name), flags|unix.O_CLOEXEC, 0o644)
	d.must(err)
	d.must(errors.Join(f(fd), unix.Close(fd)))
}

// newCrashDir creates a durable directory with the files a/old and b/log.
func newCrashDir(t *testing.T, m *testMount, name string) crashDir {
	t.Helper()
	d := crashDir{t, m.path(name)}
	for _, dir := range []string{"", "a", "b"} {
		d.mkdir(dir)
	}
	d.write("a/old")
	d.write("b/log")
	m.send(serverRequest{Syncfs: true})
	return d
}

// This test checks which calls make a write or a rename survive a power loss in the default durability model, which
// follows ext4 and xfs.
func TestChangesSurvivePowerLossOnlyAfterSyncOrWriteBack(t *testing.T) {
	runInBothServerModes(t, checkDurableCalls)
}

func checkDurableCalls(t *testing.T, m *testMount) {
	m.send(serverRequest{Arm: true})
	const rw = unix.O_RDWR
	write := func(fd int) error { return writeFull(fd, []byte("fresh"), 0) }
	then := func(f func(int) error) func(int) error {
		return func(fd int) error { return errors.Join(write(fd), f(fd)) }
	}
	mapped := func(flags int) func(int) error {
		return func(fd int) error {
			b, err := unix.Mmap(fd, 0, 5, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
			if err != nil {
				return err
			}
			copy(b, "fresh")
			return errors.Join(unix.Msync(b, flags), unix.Munmap(b))
		}
	}
	copied := func(d crashDir, f func(int) error) {
		d.withFile("b/log", unix.O_RDONLY, func(from int) error {
			d.withFile("a/old", rw, func(to int) error {
				return errors.Join(errOnly(unix.CopyFileRange(from, nil, to, nil, 5, 0)), f(to))
			})
			return nil
		})
	}
	none := func(int) error { return nil }
	probe := func(d crashDir) {
		f := createFile(d.t, m.path(ProbeFilePrefix+"-1"))
		d.must(errors.Join(errOnly(f.WriteString("probe")), f.Sync(), os.Remove(f.Name())))
	}
	wait := func(s time.Duration) { m.send(serverRequest{Wait: s * time.Second}) }
	const lost, kept, renamed = "a/old", "a/old=fresh", "a/new=a/old"
	for i, tt := range []struct {
		name, want string
		do         func(d crashDir)
	}{
		{"write", lost, func(d crashDir) { d.withFile("a/old", rw, write) }},
		{"fdatasync", kept, func(d crashDir) { d.withFile("a/old", rw, then(unix.Fdatasync)) }},
		{"O_SYNC", kept, func(d crashDir) { d.withFile("a/old", rw|unix.O_SYNC, write) }},
		{"O_DSYNC", kept, func(d crashDir) { d.withFile("a/old", rw|unix.O_DSYNC, write) }},
		{"O_DIRECT", lost, func(d crashDir) { d.withFile("a/old", rw|unix.O_DIRECT, write) }},
		{"O_DIRECT and O_DSYNC", kept, func(d crashDir) { d.withFile("a/old", rw|unix.O_DIRECT|unix.O_DSYNC, write) }},
		{"RWF_DSYNC", kept, func(d crashDir) {
			d.withFile("a/old", rw, func(fd int) error {
				return errOnly(unix.Pwritev2(fd, [][]byte{[]byte("fresh")}, 0, unix.RWF_DSYNC))
			})
		}},
		{"MS_SYNC", kept, func(d crashDir) { d.withFile("a/old", rw, mapped(unix.MS_SYNC)) }},
		{"MS_ASYNC", lost, func(d crashDir) { d.withFile("a/old", rw, mapped(unix.MS_ASYNC)) }},
		{"sync_file_range", lost, func(d crashDir) {
			d.withFile("a/old", rw, then(func(fd int) error {
				return unix.SyncFileRange(fd, 0, 0, unix.SYNC_FILE_RANGE_WRITE_AND_WAIT)
			}))
		}},
		{"fsync of another descriptor", kept, func(d crashDir) { d.withFile("a/old", rw, write); d.sync("a/old") }},
		{"fsync of a hard link", kept, func(d crashDir) {
			d.withFile("a/old", rw, write)
			d.must(os.Link(d.path("a/old"), d.path("b/link")))
			d.sync("b/link")
			d.remove("b/link")
			d.sync("b")
		}},
		{"fsync of the directory", lost, func(d crashDir) { d.withFile("a/old", rw, write); d.sync("a") }},
		{"copy_file_range", lost, func(d crashDir) { copied(d, none) }},
		{"copy_file_range, fsync", "a/old=b/log", func(d crashDir) { copied(d, unix.Fsync) }},
		{"O_TRUNC", lost, func(d crashDir) { d.withFile("a/old", rw|unix.O_TRUNC, none) }},
		{"syncfs", kept, func(d crashDir) { d.withFile("a/old", rw, write); m.send(serverRequest{Syncfs: true}) }},
		{"write, then wait 15 s", lost, func(d crashDir) { d.withFile("a/old", rw, write); wait(15) }},
		{"write, then wait 35 s", kept, func(d crashDir) { d.withFile("a/old", rw, write); wait(35) }},
		{"write, wait 20 s, write again, wait 15 s", kept, func(d crashDir) {
			d.withFile("a/old", rw, write)
			wait(20)
			d.withFile("a/old", rw, func(fd int) error { return writeFull(fd, []byte("later"), 2) })
			wait(15)
		}},
		{"rename, then wait 15 s", lost, func(d crashDir) { d.rename("a/old", "a/new"); wait(15) }},
		{"rename, then wait 30 s", renamed, func(d crashDir) { d.rename("a/old", "a/new"); wait(30) }},
		{"rename, fsync of an unchanged file", lost, func(d crashDir) { d.rename("a/old", "a/new"); d.sync("b/log") }},
		{"rename, fsync of another file", renamed, func(d crashDir) { d.rename("a/old", "a/new"); d.write("b/log") }},
		{"rename, chmod and fsync of another file", renamed, func(d crashDir) {
			d.rename("a/old", "a/new")
			d.must(os.Chmod(d.path("b/log"), 0o600))
			d.sync("b/log")
		}},
		{"rename, fdatasync of an overwrite", lost, func(d crashDir) {
			d.rename("a/old", "a/new")
			d.withFile("b/log", rw|unix.O_DSYNC, func(fd int) error { return writeFull(fd, []byte("b/log"), 0) })
		}},
		{"fdatasync of an overwrite, rename, fsync", renamed, func(d crashDir) {
			d.withFile("b/log", rw|unix.O_DSYNC, func(fd int) error { return writeFull(fd, []byte("b/log"), 0) })
			d.rename("a/old", "a/new")
			d.sync("b/log")
		}},
		{"rename, then fsync of a probe file", lost, func(d crashDir) { d.rename("a/old", "a/new"); probe(d) }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			d := newCrashDir(t, m, fmt.Sprint("t", i))
			tt.do(d)
			loss := m.losePower(-1)
			if tt.name == "write" && !slices.Equal(loss.Unsynced, []string{"t0/a/old"}) {
				t.Errorf("the loss names the files %q", loss.Unsynced)
			}
			if diff := cmp.Diff([]string{tt.want, "b/log"}, d.files()); diff != "" {
				t.Error(diff)
			}
		})
	}
}

// The strict durability model rolls back names in unsynced directories, and must list those that the default model
// would keep. The table includes cases in which a rollback could leave a file without any name.
func TestStrictDurabilityModelListsLostFilesThatTheDefaultModelKeeps(t *testing.T) {
	m := newTestMount(t, "")
	m.send(serverRequest{Arm: true, Names: true})
	for i, tt := range []struct {
		name       string
		do         func(d crashDir)
		left, only string
		common     int
	}{
		{"a synced file", func(d crashDir) { d.write("a/new") }, "a/old", "a/new", 0},
		{"an old rename", func(d crashDir) {
			d.rename("a/old", "a/new")
			m.send(serverRequest{Wait: time.Hour})
		}, "a/old", "a/new a/old", 0},
		{"a recent rename", func(d crashDir) { d.rename("a/old", "a/new") }, "a/old", "", 2},
		{"a file that was created and removed", func(d crashDir) {
			d.write("a/tmp")
			d.remove("a/tmp")
			d.write("b/log")
		}, "a/old", "", 0},
		{"syncfs", func(d crashDir) { d.write("a/new"); m.send(serverRequest{Syncfs: true}) }, "a/new a/old", "", 0},
		{"move to a new directory, then sync the source directory", func(d crashDir) {
			d.mkdir("c")
			d.rename("a/old", "c/old")
			d.sync("a")
		}, "c/old=a/old", "", 0},
		{"move to a new directory, then sync that directory", func(d crashDir) {
			d.mkdir("c")
			d.rename("a/old", "c/old")
			d.sync("c")
		}, "a/old", "a/old c", 0},
		{"linked elsewhere, then removed", func(d crashDir) {
			d.must(os.Link(d.path("a/old"), d.path("old")))
			d.remove("a/old")
			d.sync("a")
		}, "old=a/old", "", 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir := fmt.Sprint("t", i)
			d := newCrashDir(t, m, dir)
			tt.do(d)
			loss := m.roundTrip(serverRequest{Lose: true, Torn: -1, Names: true}).Loss
			left := strings.Join(slices.DeleteFunc(d.files(), func(f string) bool { return f == "b/log" }), " ")
			only := strings.ReplaceAll(strings.Join(loss.StrictOnly, " "), dir+"/", "")
			if left != tt.left || only != tt.only || loss.Default != tt.common {
				t.Errorf("left %q, strict only %q, default %d; want %q, %q, %d",
					left, only, loss.Default, tt.left, tt.only, tt.common)
			}
		})
	}
}

// Each case writes and syncs 4096 bytes, appends 4096 more, makes one other change, and then loses power with a torn
// write.
func TestTornWriteLeavesOtherBytesIntact(t *testing.T) {
	m := newTestMount(t, "")
	m.send(serverRequest{Arm: true})
	old, fresh := strings.Repeat("o", 4096), strings.Repeat("n", 4096)
	zeros := func(n int) string { return string(make([]byte, n)) }
	for i, tt := range []struct {
		name string
		do   func(f *os.File) error
		want string
	}{
		{"nothing", func(*os.File) error { return nil }, old + fresh[:2048]},
		{"truncate to 0", func(f *os.File) error { return f.Truncate(0) }, ""},
		{"truncate into the synced bytes", func(f *os.File) error { return f.Truncate(1000) }, old[:1000]},
		{"truncate into the unsynced write", func(f *os.File) error { return f.Truncate(5000) }, old + fresh[:904]},
		{"extend", func(f *os.File) error { return f.Truncate(9000) }, old + fresh[:2048] + zeros(9000-6144)},
		{"fallocate", func(f *os.File) error {
			return unix.Fallocate(int(f.Fd()), 0, 0, 9000)
		}, old + fresh[:2048] + zeros(9000-6144)},
		{"fsync, extend", func(f *os.File) error {
			return errors.Join(f.Sync(), f.Truncate(9000))
		}, old + fresh + zeros(9000-8192)},
		{"syncfs", func(*os.File) error { m.send(serverRequest{Syncfs: true}); return nil }, old + fresh},
		{"wait 35 s", func(*os.File) error { m.send(serverRequest{Wait: 35 * time.Second}); return nil }, old + fresh},
	} {
		f := createFile(t, m.path(fmt.Sprint("f", i)))
		err := errors.Join(errOnly(f.WriteString(old)), f.Sync(), errOnly(f.WriteString(fresh)), tt.do(f))
		if err != nil {
			t.Fatalf("%s: %v", tt.name, err)
		}
		m.losePower(0.5)
		if got, err := os.ReadFile(f.Name()); err != nil || !bytes.Equal(got, []byte(tt.want)) {
			t.Errorf("%s: %v: %d bytes, want %d; first difference at %d",
				tt.name, err, len(got), len(tt.want), firstDifference(got, []byte(tt.want)))
		}
	}
}

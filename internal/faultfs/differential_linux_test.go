package faultfs

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"brownout/internal/dev/needs"
	"brownout/internal/sys/dm"
)

var (
	powerLossSeedsFlag = flag.Uint64("power.seeds", 30, "number of random sequences to compare with the kernel")
	kernelFSFlag       = flag.String("power.fs", "ext4", "file system to compare slowfs with: ext4 or xfs")
)

// TestLiveEmulatedPowerLossKeepsWhatTheKernelKeeps makes the same random calls on slowfs, with its default and its
// strict durability model, and on a kernel file system, and then simulates a power loss on each. On all three,
// everything that POSIX calls durable must survive. The default model must leave exactly what the manual's fault
// reference describes. It must roll back no name that the kernel keeps, except after an fsync of an unchanged
// directory, which does not commit on xfs.
func TestLiveEmulatedPowerLossKeepsWhatTheKernelKeeps(t *testing.T) {
	kernel := mountKernelFS(t, *kernelFSFlag)
	// The strict model is tested with Options.Lean, because crash searches, which set that option, are its main users.
	ordered, strict := newTestMount(t, ""), newTestMount(t, "lean")
	ordered.send(serverRequest{Arm: true})
	strict.send(serverRequest{Arm: true, Names: true})
	var same, more, less, lostNames, strictOnly int
	for seed := range *powerLossSeedsFlag {
		dir := fmt.Sprint("s", seed)
		fail := func(m *referenceModel, format string, a ...any) {
			t.Helper()
			t.Fatalf("seed %d: %s\nafter %s", seed, fmt.Sprintf(format, a...), m)
		}
		check := func(on string, m *referenceModel) map[string]survivingFile {
			t.Helper()
			left := readSurvivingFiles(t, m.dir)
			if err := m.checkPOSIXGuarantees(left, "", m.history[0][""]); err != nil {
				fail(m, "%s broke POSIX: %v", on, err)
			}
			m.must(os.RemoveAll(m.dir))
			return left
		}

		m := newReferenceModel(t, seed, ordered.path(dir), func() { ordered.send(serverRequest{Syncfs: true}) })
		lostNames += ordered.losePower(-1).Names
		left := check("the default model", m)
		want := m.history[m.committedIndex]
		if !want.matches(left) {
			fail(m, "the default model left %v, want %v",
				slices.Sorted(maps.Keys(left)), slices.Sorted(maps.Keys(want)))
		}
		for p, in := range want {
			if !bytes.Equal(left[p].data, in.durable) {
				fail(m, "%s differs from its last fsync at byte %d", p, firstDifference(left[p].data, in.durable))
			}
		}

		m = newReferenceModel(t, seed, strict.path(dir), func() { strict.send(serverRequest{Syncfs: true}) })
		loss := strict.roundTrip(serverRequest{Lose: true, Torn: -1, Names: true}).Loss
		strictOnly += len(loss.StrictOnly)
		if left = check("the strict model", m); len(loss.StrictOnly) == 0 && !want.matches(left) {
			fail(m, "the strict model left other names than the default model, and did not report them")
		}

		m = newReferenceModel(t, seed, filepath.Join(kernel.mountPoint, dir), kernel.syncfs)
		kernel.losePower()
		left = check(*kernelFSFlag, m)
		isLeft := func(n treeSnapshot) bool { return n.matches(left) }
		switch {
		case isLeft(want):
			same++
		case slices.ContainsFunc(m.history[:m.committedIndex], isLeft):
			less++
		case *kernelFSFlag == "ext4" && m.dirSyncIndex > m.committedIndex && isLeft(m.history[m.dirSyncIndex]):
			more++
		default:
			fail(m, "%s kept names that the default model takes back: %v", *kernelFSFlag,
				slices.Sorted(maps.Keys(left)))
		}
	}
	t.Logf("%s left the same names as the default model %d times, later ones %d times, earlier ones %d times",
		*kernelFSFlag, same, more, less)
	if lostNames == 0 || strictOnly == 0 {
		t.Errorf("the default model lost %d names, the strict one %d more: too few to test", lostNames, strictOnly)
	}
}

// A survivingFile is the file, directory or symbolic link found at a path after a power loss.
type survivingFile struct {
	dir  bool
	link string
	data []byte
}

func readSurvivingFiles(t *testing.T, root string) map[string]survivingFile {
	t.Helper()
	all := map[string]survivingFile{}
	if err := filepath.WalkDir(root, func(p string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		o := survivingFile{dir: e.IsDir()}
		if e.Type() == fs.ModeSymlink {
			o.link, err = os.Readlink(p)
		} else if !o.dir {
			o.data, err = os.ReadFile(p)
		}
		all[p[min(len(root)+1, len(p)):]] = o
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return all
}

func (s treeSnapshot) matches(left map[string]survivingFile) bool {
	return maps.EqualFunc(s, left,
		func(in *modelInode, o survivingFile) bool { return in.dir == o.dir && in.link == o.link })
}

// checkPOSIXGuarantees returns an error unless the files left after a power loss include, at the path p and below it,
// what POSIX guarantees: the synced entries and bytes that were not changed afterwards.
func (m *referenceModel) checkPOSIXGuarantees(left map[string]survivingFile, p string, in *modelInode) error {
	o, ok := left[p]
	if !ok || o.dir != in.dir || o.link != in.link {
		return fmt.Errorf("%s is gone or replaced", p)
	}
	for at, b := range in.posixGuaranteed {
		if b != 0 && (at >= len(o.data) || o.data[at] != b) {
			return fmt.Errorf("%s lost its synced byte %d", p, at)
		}
	}
	for name, child := range in.syncedEntries {
		if err := m.checkPOSIXGuarantees(left, path.Join(p, name), child); err != nil {
			return err
		}
	}
	return nil
}

// A kernelFS is a kernel's file system on a loop device.
type kernelFS struct {
	t                  *testing.T
	dev                *dm.Loop
	fsType, mountPoint string
}

func mountKernelFS(t *testing.T, kind string) *kernelFS {
	t.Helper()
	mkfs := ""
	needs.Host(t, needs.Root, needs.Need{Name: "loop", Check: func() string {
		_, err := os.Stat("/dev/loop-control")
		for _, name := range []string{"mkfs." + kind, "/usr/sbin/mkfs." + kind} {
			if _, missing := exec.LookPath(name); missing == nil && err == nil {
				mkfs = name
				return ""
			}
		}
		return "no loop devices, or no mkfs." + kind
	}})
	image := filepath.Join(t.TempDir(), "image")
	if err := errors.Join(os.WriteFile(image, nil, 0o600), os.Truncate(image, 512<<20)); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command(mkfs, "-q", image).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", mkfs, err, out)
	}
	dev, err := dm.AttachLoop(image)
	needs.Supported(t, err)
	k := &kernelFS{t, dev, kind, t.TempDir()}
	t.Cleanup(func() {
		_ = unix.Unmount(k.mountPoint, unix.MNT_DETACH)
		dev.Close()
	})
	k.mount()
	return k
}

func (k *kernelFS) must(err error) {
	k.t.Helper()
	if err != nil {
		k.t.Fatal(err)
	}
}

func (k *kernelFS) mount() {
	options := map[string]string{"ext4": "commit=600"} // keeps the commit timer from affecting the result
	k.must(unix.Mount(k.dev.Source(), k.mountPoint, k.fsType, unix.MS_NOATIME, options[k.fsType]))
}

func (k *kernelFS) withRootFD(f func(fd int) error) {
	dir, err := os.Open(k.mountPoint)
	k.must(err)
	k.must(errors.Join(f(int(dir.Fd())), dir.Close()))
}

func (k *kernelFS) syncfs() { k.withRootFD(unix.Syncfs) }

// losePower shuts the file system down without flushing its journal, and mounts it again.
func (k *kernelFS) losePower() {
	const shutdown, noLogFlush = 0x8004587d, 2
	k.withRootFD(func(fd int) error { return unix.IoctlSetPointerInt(fd, shutdown, noLogFlush) })
	k.must(unix.Unmount(k.mountPoint, 0))
	k.mount()
}

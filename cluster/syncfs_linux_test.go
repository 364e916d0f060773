package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/dev/needs"
	"brownout/internal/faultfs"
)

// A writerTarget is a target whose nodes each write a file when they start. Element i names how node i syncs the file;
// see writeAtStart.
type writerTarget []string

func (w writerTarget) Command(n *Node) Command {
	return Command{Argv: []string{"/bin/brownout", "_writer", w[n.Index()]}}
}

func (writerTarget) Status(_ context.Context, n *Node) (Status, error) {
	_, err := os.Stat(n.Root() + "/run/written")
	return Status{Ready: err == nil}, nil
}

func writerMain(syncMethod string) int {
	if err := errors.Join(writeAtStart(syncMethod), os.WriteFile("/run/written", nil, 0o600)); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	<-time.After(time.Hour)
	return 0
}

func writeAtStart(syncMethod string) error {
	f, err := os.Create("/data/f")
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := f.WriteString("written"); err != nil {
		return err
	}
	switch syncMethod {
	case "syncfs":
		return unix.Syncfs(int(f.Fd()))
	case "sync":
		unix.Sync()
	case "sync in a child":
		return exec.Command("sync").Run()
	case "syncfs elsewhere":
		tmp, err := os.Open("/tmp")
		if err != nil {
			return err
		}
		return errors.Join(unix.Syncfs(int(tmp.Fd())), tmp.Close())
	case "mmap, syncfs":
		b, err := unix.Mmap(int(f.Fd()), 0, len("written"), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
		if err != nil {
			return err
		}
		copy(b, "mmapped")
		return unix.Syncfs(int(f.Fd()))
	}
	return nil
}

// The test checks that a power loss drops what a node wrote during startup, unless the node or brownout synced the file
// system.
func TestLiveUnsyncedStartupWritesAreLostAtPowerLoss(t *testing.T) {
	needs.Host(t, needs.Root)
	want := map[string]string{
		"syncfs": "written", "sync": "written", "sync in a child": "written", "mmap, syncfs": "mmapped",
		"SyncDisk": "written",
	}
	for disk, ways := range map[string]writerTarget{
		"slowfs": {"nothing", "syncfs elsewhere", "syncfs", "sync", "sync in a child", "mmap, syncfs", "SyncDisk"},
		// On ext4, test only data that is synced. Unsynced data might survive by chance, since any sync on the host
		// makes it durable.
		"ext4": {"sync", "SyncDisk"},
	} {
		t.Run(disk, func(t *testing.T) {
			ctx := testContext(t)
			cfg, _ := testConfig(t, len(ways), ways)
			cfg.Keep = &faultfs.Keep{Names: true}
			lose := func(n *Node) error { _, err := n.LoseNames(ctx); return err }
			if disk == "ext4" {
				needs.Supported(t, ProbeLoop())
				cfg.Disk, cfg.Loop, lose = DiskPlain, true, func(n *Node) error { return n.ShutdownDisk(ctx) }
			}
			for i, n := range startCluster(t, cfg).Nodes() {
				var err error
				if ways[i] == "SyncDisk" {
					err = n.SyncDisk(ctx)
				}
				if err := errors.Join(err, n.Kill(ctx, syscall.SIGKILL), lose(n)); err != nil {
					t.Fatal(err)
				}
				if got, err := os.ReadFile(n.Data() + "/f"); string(got) != want[ways[i]] {
					t.Errorf("%s: the file has %q (%v), want %q", ways[i], got, err, want[ways[i]])
				}
			}
		})
	}
}

// TestInjectedFsyncErrorAlsoFailsSyncfs checks that slowfs applies its fault rules for fsync to syncfs.
func TestInjectedFsyncErrorAlsoFailsSyncfs(t *testing.T) {
	needs.Host(t, needs.Root)
	ctx := testContext(t)
	cfg, _ := testConfig(t, 1, writerTarget{"syncfs"})
	n := startCluster(t, cfg).Nodes()[0]
	fail := faultfs.Rules{Error: []faultfs.Error{{ID: 1, Op: faultfs.Fsync, Errno: syscall.ENOSPC, Share: 1}}}
	if err := errors.Join(n.Kill(ctx, syscall.SIGKILL), n.SetDisk(ctx, fail), n.Start(ctx)); err != nil {
		t.Fatal(err)
	}
	for n.Running() && ctx.Err() == nil {
		<-time.After(5 * time.Millisecond)
	}
	if got := n.LogTail(1); got != syscall.ENOSPC.Error() {
		t.Errorf("syncfs under disk.error logged %q, want %q", got, syscall.ENOSPC.Error())
	}
}

// A scriptTarget is a target that writes files from a shell script, both before and after it is ready.
type scriptTarget struct{ writerTarget }

func (scriptTarget) Command(*Node) Command {
	return Command{Argv: []string{"/bin/sh", "-c", `cd /data
		echo conf >>conf; echo conf | cat >>piped; echo data | tee program; exec 3>>held
		touch /run/written
		until [ -e /run/go ]; do sleep 0.01; done
		echo data >&3; echo data >>later
		touch /run/done; exec sleep 3600`}}
}

// The test checks that the files that a start script writes by shell redirection survive a power loss. Writes by other
// programs, and by the shell once the node is ready, must be lost.
func TestFilesWrittenByStartScriptSurvivePowerLoss(t *testing.T) {
	needs.Host(t, needs.Root)
	ctx := testContext(t)
	cfg, _ := testConfig(t, 1, scriptTarget{})
	cfg.Keep = &faultfs.Keep{}
	n := startCluster(t, cfg).Nodes()[0]
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	must(n.ArmDisk(ctx, false), os.WriteFile(n.Root()+"/run/go", nil, 0o644))
	for life := 1; life <= 2; life++ {
		for os.Remove(n.Root()+"/run/done") != nil {
			must(ctx.Err())
			<-time.After(5 * time.Millisecond)
		}
		dir, err := os.Open(n.Data())
		must(err)
		must(dir.Sync(), dir.Close(), n.Kill(ctx, syscall.SIGKILL))
		before, err := n.DiskCounts(ctx)
		must(err)
		_, err = n.LoseDisk(ctx, -1)
		must(err)
		after, err := n.DiskCounts(ctx)
		must(err)
		if was, is := before.Ops[faultfs.Write].Total, after.Ops[faultfs.Write].Total; was.N == 0 || is != was {
			t.Errorf("life %d: %+v writes before the power loss, and %+v after it", life, was, is)
		}
		for name, want := range map[string]string{
			"conf": "conf\n", "piped": "conf\n", "program": "", "held": "", "later": "",
		} {
			if got, err := os.ReadFile(n.Data() + "/" + name); err != nil || string(got) != want {
				t.Errorf("life %d: %s has %q (%v), want %q", life, name, got, err, want)
			}
		}
		must(n.Start(ctx))
	}
}

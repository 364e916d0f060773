package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"brownout/cluster/internal/sandbox"
	"brownout/internal/faultfs"
	"brownout/internal/sys/cgroup"
)

// downTimeout is the maximum duration of [Cluster.Down]. It leaves time for [cgroup.DeleteTimeout].
const downTimeout = cgroup.DeleteTimeout + 5*time.Second

// Down kills the nodes and removes all that [Up] created, except the run directory. It continues past errors and is
// idempotent. Go programs that were built with -cover or -race first get 5 s to exit.
func (c *Cluster) Down(ctx context.Context) error {
	c.downOnce.Do(func() { c.downErr = c.takeDown(ctx) })
	return c.downErr
}

func (c *Cluster) takeDown(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, downTimeout)
	defer cancel()
	c.downStartedOnce.Do(func() { close(c.downStarted) })
	if c.auditLog != nil {
		c.auditLog.Stop()
	}
	var errs []error
	for _, n := range c.allNodes {
		n.sandbox.thaw(ctx)
	}
	errs = append(errs, c.stopInstrumented(ctx))
	c.flushLogs(ctx)
	for _, n := range c.allNodes {
		if n.sandbox.init != nil {
			_ = n.sandbox.init.Process.Kill() // this kills every process in init's PID namespace
		}
	}
	for _, n := range c.allNodes {
		if n.sandbox.init == nil {
			continue
		}
		select {
		case <-n.sandbox.initExited:
		case <-ctx.Done():
			errs = append(errs, fmt.Errorf("stop %s: its init process does not exit: %w", n.name, context.Cause(ctx)))
		}
	}
	errs = append(errs, c.nameService.close(), c.proxies.close(), c.closeSwitch())
	for _, n := range c.allNodes {
		if n.sandbox.init != nil {
			n.sandbox.conn.Close()
		}
		sandbox.CloseAll(append(n.sandbox.logFiles, n.sandbox.netns)...)
		removeIfEmpty(n.dir + "/box.log")
		if n.sandbox.container != nil {
			errs = append(errs, os.RemoveAll(filepath.Join(n.dir, sandbox.LayerDir)))
		}
		punchHoles(filepath.Join(n.dir, "data"), !c.cfg.LeanDisk)
	}
	errs = append(errs, os.RemoveAll(filepath.Join(c.cfg.Dir, sandbox.SharedBindsDir)))
	if c.ownsJournal {
		errs = append(errs, c.cfg.Journal.Unwind())
	} else {
		errs = append(errs, c.cfg.Journal.UnwindTo(c.journalMark))
	}
	errs = append(errs, c.releaseCPUs(), c.leaveSupervisorGroup())
	if c.parentThread != nil {
		c.parentThread.stop()
	}
	if c.reaper != nil {
		errs = append(errs, c.reaper.stop(ctx))
	}
	idle := make(chan struct{})
	go func() { c.background.Wait(); close(idle) }()
	select {
	case <-idle:
	case <-ctx.Done():
		errs = append(errs, fmt.Errorf("stop the cluster's background tasks: %w", context.Cause(ctx)))
	}
	return errors.Join(errs...)
}

// thaw unfreezes a node's processes, because a process in a frozen v1 cgroup cannot die. It does nothing if the host
// has no freezer or the node is not frozen.
func (b *sandboxState) thaw(ctx context.Context) {
	if b.cgroup == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for _, version := range []int{1, 2} {
		if f, err := b.cgroup.Freezer(version); err == nil {
			_ = f.Thaw(ctx)
		}
	}
}

// removeIfEmpty removes the file at path if it is empty.
func removeIfEmpty(path string) {
	if st, err := os.Stat(path); err == nil && st.Size() == 0 {
		_ = os.Remove(path)
	}
}

// minHolePunchFileBytes is the size of the smallest file that punchHoles processes. Searching a file for holes starts a
// write-back, which is not worth it for smaller files.
const minHolePunchFileBytes = 1 << 20

// punchHoles frees the space that a stopped node has allocated but never written, as in log files that are preallocated
// with 64 MiB. The files' contents do not change. Errors are ignored, because they only leave the run directory larger
// than necessary.
//
// Unwritten ranges that are in the page cache look like data. If evict is set, punchHoles first evicts the cached
// pages, so that those ranges are freed too. Eviction starts a write-back, which would delay a later removal of the
// files.
func punchHoles(data string, evict bool) {
	// These deleted files were kept only so that a power loss could restore them.
	_ = os.RemoveAll(filepath.Join(data, faultfs.TrashDir))
	_ = filepath.WalkDir(data, func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return nil
		}
		if st, err := e.Info(); err == nil && st.Size() >= minHolePunchFileBytes {
			punchHolesInFile(path, evict)
		}
		return nil
	})
}

// punchHolesInFile deallocates the ranges of one file that hold no data; see punchHoles.
func punchHolesInFile(path string, evict bool) {
	f, err := os.OpenFile(path, os.O_RDWR|unix.O_NOFOLLOW, 0)
	if err != nil {
		return
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil {
		return
	}
	fd := int(f.Fd())
	if evict {
		_ = unix.Fadvise(fd, 0, 0, unix.FADV_DONTNEED) // cached pages count as data even if they were only read
	}
	for at := int64(0); at < st.Size(); {
		written, err := unix.Seek(fd, at, unix.SEEK_DATA)
		if err != nil { // ENXIO: the rest of the file has no data
			written = st.Size()
		}
		if written > at && unix.Fallocate(fd, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, at,
			written-at) != nil {
			return
		}
		if at, err = unix.Seek(fd, written, unix.SEEK_HOLE); err != nil {
			return
		}
	}
}

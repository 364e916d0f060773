package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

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
		closeAll(append(n.sandbox.logFiles, n.sandbox.netns)...)
		removeIfEmpty(n.dir + "/box.log")
		if n.sandbox.container != nil {
			errs = append(errs, os.RemoveAll(filepath.Join(n.dir, layerDir)))
		}
		punchHoles(filepath.Join(n.dir, "data"), !c.cfg.LeanDisk)
	}
	errs = append(errs, os.RemoveAll(filepath.Join(c.cfg.Dir, sharedBindsDir)))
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
func (b *sandbox) thaw(ctx context.Context) {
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

package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"brownout/cluster/internal/sandbox"
	"brownout/internal/faultfs"
	"brownout/internal/run"
)

// Slowable reports whether the node's data is on slowfs, the FUSE file system that injects disk faults. [Node.SetDisk]
// and [Node.DiskStats] need slowfs.
func (n *Node) Slowable() bool { return n.sandbox.cluster.cfg.Disk != DiskPlain }

// SetDisk replaces the fault rules for new operations on the node's disk; the zero Rules heal it. It returns
// [errors.ErrUnsupported] on a plain disk.
func (n *Node) SetDisk(ctx context.Context, r faultfs.Rules) error {
	if n.sandbox.cluster.cfg.Disk == DiskPlain {
		return fmt.Errorf("set disk of %s: %w", n.name, sandbox.ErrPlainDisk)
	}
	return n.sendRequest(ctx, "set disk", sandbox.Request{Verb: sandbox.VerbDiskRules, Rules: &r})
}

// DiskStats returns the disk's statistics since it was mounted, or [errors.ErrUnsupported] on a plain disk.
func (n *Node) DiskStats(ctx context.Context) (faultfs.Stats, error) {
	return n.diskStats(ctx, sandbox.Request{Verb: sandbox.VerbDiskStats})
}

// DiskCounts is like [Node.DiskStats], but omits the histograms, which makes it cheap enough to call ten times a
// second.
func (n *Node) DiskCounts(ctx context.Context) (faultfs.Stats, error) {
	return n.diskStats(ctx, sandbox.Request{Verb: sandbox.VerbDiskStats, OmitHistograms: true})
}

// DiskHolds returns how long slowfs delayed the node's latest file operations. On a plain disk, it returns those that
// the rules of [Node.SetTrap] delayed.
func (n *Node) DiskHolds(ctx context.Context, q faultfs.HoldQuery) ([]faultfs.Hold, error) {
	r, err := n.sandbox.call(ctx, sandbox.Request{Verb: sandbox.VerbDiskHolds, HoldQuery: &q})
	if err != nil {
		return nil, fmt.Errorf("read the delays of %s's disk: %w", n.name, err)
	}
	return r.Holds, nil
}

// EnforcedDisk reads back the rules of [Node.SetDisk] and of [Node.SetTrap], and what they did to the node's calls.
func (n *Node) EnforcedDisk(ctx context.Context) (slowfs, trap faultfs.Enforced, err error) {
	r, err := n.sandbox.call(ctx, sandbox.Request{Verb: sandbox.VerbDiskTallies})
	if err != nil {
		return slowfs, trap, fmt.Errorf("read the faults of %s's disk: %w", n.name, err)
	}
	return r.SlowfsFaults, r.TrapFaults, nil
}

// mountCounters are the counters of one mount of a node's disk.
type mountCounters struct {
	reader   *faultfs.CounterReader
	remounts int64 // the value of [Node.Remounts] during the mount
}

// SampleDisk returns the statistics that [faultfs.CounterReader.Read] lists. It is much cheaper than
// [Node.DiskCounts], because it usually reads them from shared memory.
func (n *Node) SampleDisk(ctx context.Context) (faultfs.Stats, error) {
	remounts := n.Remounts()
	if c := n.sandbox.diskCounters.Load(); c != nil && c.remounts == remounts {
		if st, ok := c.reader.Read(); ok {
			return st, nil
		}
		return n.DiskCounts(ctx)
	}
	r, err := n.requestDiskStats(ctx, sandbox.Request{Verb: sandbox.VerbDiskStats, OmitHistograms: true})
	if err != nil {
		return faultfs.Stats{}, err
	}
	// Without a reader, the next sample asks the node's init again. During a remount, either mount may have replied.
	if reader, err := faultfs.OpenCounters(n.InitPid(), r.CountersFD); err == nil && remounts%2 == 0 {
		n.sandbox.diskCounters.Store(&mountCounters{reader, remounts})
	}
	return *r.Stats, nil
}

func (n *Node) diskStats(ctx context.Context, req sandbox.Request) (faultfs.Stats, error) {
	r, err := n.requestDiskStats(ctx, req)
	if err != nil {
		return faultfs.Stats{}, err
	}
	return *r.Stats, nil
}

// requestDiskStats returns init's response to VerbDiskStats. Unless there is an error, the response has statistics.
func (n *Node) requestDiskStats(ctx context.Context, req sandbox.Request) (sandbox.Response, error) {
	if n.sandbox.cluster.cfg.Disk == DiskPlain {
		return sandbox.Response{}, fmt.Errorf("statistics of %s's disk: %w", n.name, sandbox.ErrPlainDisk)
	}
	r, err := n.sandbox.call(ctx, req)
	if err != nil || r.Stats == nil {
		return sandbox.Response{}, fmt.Errorf("statistics of %s's disk: %w", n.name, err)
	}
	return r, nil
}

// ArmDisk prepares the node's disk for a simulated power loss, by starting to track unsynced data. If torn is true, a
// power loss may keep a part of a write. ArmDisk must not be called while a file is open with FUSE passthrough.
//
// Call ArmDisk once the cluster is ready. If [Config.Keep] is set, files that a shell redirection writes are durable at
// once until ArmDisk is called; see [faultfs.Server.SetProvisioning].
func (n *Node) ArmDisk(ctx context.Context, torn bool) error {
	return n.KeepForLoss(ctx, faultfs.Keep{Torn: torn})
}

// KeepForLoss is like [Node.ArmDisk], but k selects the kinds of unsynced changes that are tracked for a simulated
// power loss. Those may include directory entries.
func (n *Node) KeepForLoss(ctx context.Context, k faultfs.Keep) error {
	if n.sandbox.cluster.cfg.Disk == DiskPlain {
		return fmt.Errorf("arm disk of %s: %w", n.name, sandbox.ErrPlainDisk)
	}
	req := sandbox.Request{Verb: sandbox.VerbTrackUnsynced, IncludeDirEntries: k.Names}
	if k.Torn {
		req.TornFraction = new(float64)
	}
	return n.sendRequest(ctx, "arm disk", req)
}

// Remounts returns a counter that is incremented when a remount of the node's disk begins and when it ends, so it is
// odd during a remount. [Node.LoseDisk] and [Node.ShutdownDisk] remount the disk.
func (n *Node) Remounts() int64 { return n.sandbox.remountCounter.Load() }

// LoseDisk drops all unsynced data, as a power loss does, and remounts the disk, which invalidates open files. If torn
// >= 0, that fraction of each file's last write survives. The disk must be tracking unsynced data (see [Node.ArmDisk]),
// and the node's program must be stopped.
func (n *Node) LoseDisk(ctx context.Context, torn float64) (faultfs.Loss, error) {
	return n.requestPowerLoss(ctx, sandbox.Request{Verb: sandbox.VerbLosePower, TornFraction: tornFraction(torn)})
}

// LoseNames simulates a power loss like [Node.LoseDisk], and also drops every directory entry whose directory was not
// synced.
func (n *Node) LoseNames(ctx context.Context) (faultfs.Loss, error) {
	return n.requestPowerLoss(ctx, sandbox.Request{Verb: sandbox.VerbLosePower, IncludeDirEntries: true})
}

// LoseToZeros simulates a power loss like [Node.LoseDisk], except that a file that has grown keeps its size, and the
// lost data reads as zeros. If names is true, unsynced directory entries are dropped too, as in [Node.LoseNames].
func (n *Node) LoseToZeros(ctx context.Context, torn float64, names bool) (faultfs.Loss, error) {
	return n.requestPowerLoss(ctx, sandbox.Request{
		Verb: sandbox.VerbLosePower, TornFraction: tornFraction(torn),
		IncludeDirEntries: names, ZeroFillLostData: true,
	})
}

// tornFraction returns a pointer to the fraction of a file's last write that survives a power loss. It returns nil if
// torn is negative, which means that no write survives in part.
func tornFraction(torn float64) *float64 {
	if torn < 0 {
		return nil
	}
	return &torn
}

func (n *Node) requestPowerLoss(ctx context.Context, req sandbox.Request) (faultfs.Loss, error) {
	n.sandbox.remountCounter.Add(1)
	defer n.sandbox.remountCounter.Add(1)
	r, err := n.sandbox.call(ctx, req)
	if err != nil || r.Loss == nil {
		return faultfs.Loss{}, fmt.Errorf("power loss of %s's disk: %w", n.name, err)
	}
	return *r.Loss, nil
}

// servesFsync reports whether slowfs takes the nodes' fsyncs from a seccomp filter.
func (c *Cluster) servesFsync() bool {
	isLean := c.cfg.LeanDisk && c.cfg.Block == ""
	return c.cfg.Disk == DiskSlowFS && !isLean && !c.cfg.NoFsyncFilter
}

// DiskPath reports what brownout has put between the nodes and their disks.
func (c *Cluster) DiskPath(ctx context.Context) run.DiskPath {
	path := run.DiskPath{SlowFS: c.cfg.Disk == DiskSlowFS, Filter: c.servesFsync() || len(c.cfg.Trap) > 0}
	path.Passthrough = !slices.ContainsFunc(c.allNodes, func(n *Node) bool {
		stats, err := n.DiskCounts(ctx)
		return err != nil || !stats.PassesThrough
	})
	return path
}

// SyncDisk makes everything on the node's disk durable, regardless of active faults. It is meant for data that brownout
// itself wrote there.
func (n *Node) SyncDisk(ctx context.Context) error {
	return n.sendRequest(ctx, "sync the disk", sandbox.Request{Verb: sandbox.VerbSyncDisk})
}

var errFilesNotWatched = fmt.Errorf("the node was started without slowfs or Config.WatchFiles: %w",
	errors.ErrUnsupported)

// WatchesFiles reports whether slowfs observes the node's file operations, which [Node.HoldFileOp] and [Node.FileOps]
// need.
func (n *Node) WatchesFiles() bool { return n.Slowable() && n.sandbox.cluster.cfg.WatchFiles }

// HoldFileOp arms a trigger that pauses a file operation. The trigger stays armed across restarts and power losses. The
// selected call is passed to held, which must not block, and stays paused until release is called or the calling
// process dies. release also disarms the trigger, and returns the number of calls that matched.
func (n *Node) HoldFileOp(
	ctx context.Context, t faultfs.Trigger, held func(faultfs.Call),
) (release func(context.Context) int, err error) {
	if !n.WatchesFiles() {
		return nil, fmt.Errorf("watch the files of %s: %w", n.name, errFilesNotWatched)
	}
	b := &n.sandbox
	id := b.lastJobID.Add(1)
	b.triggers.Store(int(id), held)
	release = func(ctx context.Context) int {
		b.triggers.Delete(int(id))
		// Ignore the error: if the sandbox has exited, there is no paused call to release.
		r, _ := b.call(ctx, sandbox.Request{Verb: sandbox.VerbReleaseTrigger, JobID: id})
		return r.MatchedCalls
	}
	if err := n.sendRequest(ctx, "watch the files",
		sandbox.Request{Verb: sandbox.VerbArmTrigger, JobID: id, Trigger: &t}); err != nil {
		release(ctx)
		return nil, err
	}
	return release, nil
}

// FileOps returns the kinds of file operation that the node has performed since its first start.
func (n *Node) FileOps(ctx context.Context) ([]faultfs.Tally, error) {
	if !n.WatchesFiles() {
		return nil, fmt.Errorf("file operations of %s: %w", n.name, errFilesNotWatched)
	}
	r, err := n.sandbox.call(ctx, sandbox.Request{Verb: sandbox.VerbFileOps})
	if err != nil {
		return nil, fmt.Errorf("file operations of %s: %w", n.name, err)
	}
	return r.FileOps, nil
}

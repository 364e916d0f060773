package cluster

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"brownout/internal/faultfs"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// errPlainDisk means that a node's disk does not support fault injection.
var errPlainDisk = fmt.Errorf("the disk is %s, not slowfs: %w", plan.DiskPlain, errors.ErrUnsupported)

// A diskServer manages the slowfs file system that a sandbox's init process serves at /data. If the node has a plain
// disk instead, the supervisor never asks init to set fault rules, track unsynced changes or return statistics.
type diskServer struct {
	// server is nil if the node's disk is not slowfs. It is atomic because the handler of intercepted system calls also
	// reads it.
	server                 atomic.Pointer[faultfs.Server]
	backingDir, mountPoint string
	paths                  diskPaths
	options                faultfs.Options
	rules                  faultfs.Rules // the active fault rules
	trackedChanges         faultfs.Keep  // the kinds of unsynced changes that the server tracks
	holds                  faultfs.HoldLog
	tallies                faultfs.TallyBook
	// exitErr receives the server's error if the server exits for a reason other than a power loss.
	exitErr chan error
}

// diskPaths maps each of the target's mount points to whether it is on the node's disk.
type diskPaths map[string]bool

// contains reports whether a path, as the target sees it, is on the node's disk.
func (d diskPaths) contains(path string) bool {
	for ; filepath.IsAbs(path); path = filepath.Dir(path) {
		if onDisk, mounted := d[path]; mounted || path == "/" {
			return onDisk
		}
	}
	return false
}

// isProbeFile reports whether path is a file that brownout uses to verify a disk fault. Such probes see the disk at
// /data even if the node is a container.
func isProbeFile(path string) bool { return strings.HasPrefix(path, "/data/"+faultfs.ProbeFilePrefix) }

// mount serves the directory backing with slowfs at mountPoint.
func (d *diskServer) mount(backing, mountPoint string, o faultfs.Options) (err error) {
	d.backingDir = backing
	d.mountPoint = mountPoint
	d.options = o
	d.exitErr = make(chan error, 1)
	return d.startServer()
}

// startServer mounts slowfs with the stored paths and options.
func (d *diskServer) startServer() error {
	s, err := faultfs.Mount(d.backingDir, d.mountPoint, d.options)
	if err != nil {
		return err
	}
	d.server.Store(s)
	go func() { // this goroutine ends with the server or the process
		if err := s.Wait(); !s.Lost() {
			d.exitErr <- err
		}
	}()
	return nil
}

// trackUnsynced starts tracking the unsynced changes that a power loss drops. k adds to the kinds of changes that are
// already tracked. While provisioning is set, data written through a shell redirection is durable at once.
func (d *diskServer) trackUnsynced(k faultfs.Keep, provisioning bool) error {
	d.server.Load().SetProvisioning(provisioning)
	d.trackedChanges.Torn = d.trackedChanges.Torn || k.Torn
	d.trackedChanges.Names = d.trackedChanges.Names || k.Names
	return d.server.Load().Arm(d.trackedChanges)
}

// losePower drops the unsynced data, as a power loss does. It then mounts the disk again, restores the active rules and
// resumes tracking unsynced changes.
func (d *diskServer) losePower(torn *float64, names, zeros bool) (faultfs.Loss, error) {
	if d.server.Load() == nil {
		return faultfs.Loss{}, errPlainDisk
	}
	fraction := -1.0
	if torn != nil {
		fraction = *torn
	}
	loss, err := d.server.Load().LosePower(fraction, names, zeros)
	if err != nil {
		return loss, err
	}
	d.options.PreviousStats = d.server.Load().Stats()
	if err := d.startServer(); err != nil {
		return loss, err
	}
	return loss, errors.Join(d.server.Load().SetRules(d.rules), d.server.Load().Arm(d.trackedChanges))
}

func (d *diskServer) setRules(r *faultfs.Rules) error {
	err := d.server.Load().SetRules(*r)
	if err == nil {
		d.tallies.SetRules(*r)
		d.rules = *r
		d.rules.Release = false
	}
	return err
}

// Slowable reports whether the node's data is on slowfs, the FUSE file system that injects disk faults. [Node.SetDisk]
// and [Node.DiskStats] need slowfs.
func (n *Node) Slowable() bool { return n.sandbox.cluster.cfg.Disk != DiskPlain }

// SetDisk replaces the fault rules for new operations on the node's disk; the zero Rules heal it. It returns
// [errors.ErrUnsupported] on a plain disk.
func (n *Node) SetDisk(ctx context.Context, r faultfs.Rules) error {
	if n.sandbox.cluster.cfg.Disk == DiskPlain {
		return fmt.Errorf("set disk of %s: %w", n.name, errPlainDisk)
	}
	return n.sendRequest(ctx, "set disk", request{Verb: verbDiskRules, Rules: &r})
}

// DiskStats returns the disk's statistics since it was mounted, or [errors.ErrUnsupported] on a plain disk.
func (n *Node) DiskStats(ctx context.Context) (faultfs.Stats, error) {
	return n.diskStats(ctx, request{Verb: verbDiskStats})
}

// DiskCounts is like [Node.DiskStats], but omits the histograms, which makes it cheap enough to call ten times a
// second.
func (n *Node) DiskCounts(ctx context.Context) (faultfs.Stats, error) {
	return n.diskStats(ctx, request{Verb: verbDiskStats, OmitHistograms: true})
}

// DiskHolds returns how long slowfs delayed the node's latest file operations. On a plain disk, it returns those that
// the rules of [Node.SetTrap] delayed.
func (n *Node) DiskHolds(ctx context.Context, q faultfs.HoldQuery) ([]faultfs.Hold, error) {
	r, err := n.sandbox.call(ctx, request{Verb: verbDiskHolds, HoldQuery: &q})
	if err != nil {
		return nil, fmt.Errorf("read the delays of %s's disk: %w", n.name, err)
	}
	return r.Holds, nil
}

// EnforcedDisk reads back the rules of [Node.SetDisk] and of [Node.SetTrap], and what they did to the node's calls.
func (n *Node) EnforcedDisk(ctx context.Context) (slowfs, trap faultfs.Enforced, err error) {
	r, err := n.sandbox.call(ctx, request{Verb: verbDiskTallies})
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
	r, err := n.requestDiskStats(ctx, request{Verb: verbDiskStats, OmitHistograms: true})
	if err != nil {
		return faultfs.Stats{}, err
	}
	// Without a reader, the next sample asks the node's init again. During a remount, either mount may have replied.
	if reader, err := faultfs.OpenCounters(n.InitPid(), r.CountersFD); err == nil && remounts%2 == 0 {
		n.sandbox.diskCounters.Store(&mountCounters{reader, remounts})
	}
	return *r.Stats, nil
}

func (n *Node) diskStats(ctx context.Context, req request) (faultfs.Stats, error) {
	r, err := n.requestDiskStats(ctx, req)
	if err != nil {
		return faultfs.Stats{}, err
	}
	return *r.Stats, nil
}

// requestDiskStats returns init's response to verbDiskStats. Unless there is an error, the response has statistics.
func (n *Node) requestDiskStats(ctx context.Context, req request) (response, error) {
	if n.sandbox.cluster.cfg.Disk == DiskPlain {
		return response{}, fmt.Errorf("statistics of %s's disk: %w", n.name, errPlainDisk)
	}
	r, err := n.sandbox.call(ctx, req)
	if err != nil || r.Stats == nil {
		return response{}, fmt.Errorf("statistics of %s's disk: %w", n.name, err)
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
		return fmt.Errorf("arm disk of %s: %w", n.name, errPlainDisk)
	}
	req := request{Verb: verbTrackUnsynced, IncludeDirEntries: k.Names}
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
	return n.requestPowerLoss(ctx, request{Verb: verbLosePower, TornFraction: tornFraction(torn)})
}

// LoseNames simulates a power loss like [Node.LoseDisk], and also drops every directory entry whose directory was not
// synced.
func (n *Node) LoseNames(ctx context.Context) (faultfs.Loss, error) {
	return n.requestPowerLoss(ctx, request{Verb: verbLosePower, IncludeDirEntries: true})
}

// LoseToZeros simulates a power loss like [Node.LoseDisk], except that a file that has grown keeps its size, and the
// lost data reads as zeros. If names is true, unsynced directory entries are dropped too, as in [Node.LoseNames].
func (n *Node) LoseToZeros(ctx context.Context, torn float64, names bool) (faultfs.Loss, error) {
	return n.requestPowerLoss(ctx, request{
		Verb: verbLosePower, TornFraction: tornFraction(torn),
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

func (n *Node) requestPowerLoss(ctx context.Context, req request) (faultfs.Loss, error) {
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

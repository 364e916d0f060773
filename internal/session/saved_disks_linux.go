package session

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"brownout/cluster"
	"brownout/faults"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/testbed"
	"brownout/internal/undo"
)

// SavedDisksKey returns a key that is equal for runs that can start from the same saved disks, or "" if the run cannot
// use saved disks. A built-in target cannot, since it has no init step whose result could be saved.
func SavedDisksKey(o Options) string {
	p := o.Plan
	needs := faults.Needs(p.Faults)
	builtIn := func(g plan.Group) bool { return p.Target.Of(g).Program == nil }
	if needs.Block != "" || needs.Loop || slices.ContainsFunc(p.Target.NodeGroups(), builtIn) {
		return ""
	}
	key, _ := json.Marshal([]any{p.Target, p.Load.Kind, p.NeedsDNS(), p.ChangesAddresses(), needsImageLayersOnDisk(o)})
	return string(key)
}

// needsImageLayersOnDisk reports whether the nodes' disks may have to hold the root file systems of containers.
func needsImageLayersOnDisk(o Options) bool {
	p := o.Plan
	contained := slices.ContainsFunc(p.Target.NodeGroups(), func(g plan.Group) bool {
		return p.Target.Of(g).Program.Container != nil
	})
	watched := o.FileOps || p.HasFileTriggers() || faults.Needs(p.Faults).WatchFiles
	return contained && (watched || slices.ContainsFunc(p.Faults, plan.Fault.ActsOnFiles))
}

// SaveDisks saves the nodes' initial disks in o.Dir, which must be absolute and empty. Runs with the same
// [SavedDisksKey] can pass that directory as [Options.DisksFrom]. SaveDisks returns how long the first start took, and
// how long a start from a copy of the disks took. See [cluster.SaveDisks].
func SaveDisks(ctx context.Context, o Options) (firstStart, startFromCopy time.Duration, err error) {
	s := &session{Options: o}
	if s.config, err = testbed.ClusterConfig(o.Plan); err != nil {
		return 0, 0, err
	}
	copyConfig, err := testbed.ClusterConfig(o.Plan)
	if err != nil {
		return 0, 0, err
	}
	cfg := s.config
	cfg.ID = o.Short
	cfg.Dir = o.Dir
	cfg.Exe = o.Exe
	cfg.Place = false
	// a plain directory is several times as fast as the FUSE file system slowfs for many small files
	cfg.Disk = cluster.DiskPlain
	cfg.LayersOnDisk = needsImageLayersOnDisk(o)
	if cfg.LayersOnDisk {
		cfg.Disk = s.diskConfig().Disk
	}
	// The plan file marks the directory as a run directory, which is skipped when a bind mount is copied.
	if err := run.WriteFileDurably(s.path(run.PlanFile), plan.Encode(o.Plan)); err != nil {
		return 0, 0, err
	}
	if cfg.Journal, err = undo.CreateJournal(s.path(run.CleanupFile), undo.Revert); err != nil {
		return 0, 0, fmt.Errorf("create the cleanup journal: %w", err)
	}
	firstStart, startFromCopy, err = cluster.SaveDisks(ctx, cfg, copyConfig.Groups)
	return firstStart, startFromCopy, errors.Join(err, cfg.Journal.Unwind())
}

package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"brownout/cluster/internal/sandbox"
	"brownout/internal/plan"
)

// nodeStopTimeout is how long a node may take to shut down before its disk is saved.
const nodeStopTimeout = 15 * time.Second

// SaveDisks starts the nodes for the first time and shuts them down, so that cfg.Dir can be the [Config.DisksFrom] of
// other clusters. It runs no setup step, since a step may change only a node's memory.
//
// To verify the saved disks, it then starts a second cluster from a copy of them. That cluster has the groups in
// copyGroups, which must equal cfg.Groups but have their own targets. SaveDisks returns how long each start took, or an
// error if a start from the copy cannot replace a first start.
func SaveDisks(ctx context.Context, cfg Config, copyGroups []Group) (first, copied time.Duration, err error) {
	for _, n := range NewNodes(cfg.Dir, cfg.Groups) {
		if err := n.checkSavable(); err != nil {
			return 0, 0, err
		}
	}
	cfg.stopBeforeSetup = true
	var needed []string
	first, err = withCluster(ctx, cfg, func(c *Cluster) error {
		running := c.filesOutsideDisks()
		err := c.stopNodesInReverseOrder(ctx)
		needed = slices.DeleteFunc(c.filesOutsideDisks(), func(file string) bool { return !hasFile(running, file) })
		return err
	})
	if err != nil {
		return 0, 0, err
	}
	cfg.Groups = copyGroups
	cfg.DisksFrom = cfg.Dir
	cfg.Dir = filepath.Join(cfg.Dir, "copy")
	cfg.Ready = 2*first + 5*time.Second
	copied, err = withCluster(ctx, cfg, func(c *Cluster) error {
		present := c.filesOutsideDisks()
		// Iterate in reverse order, so that a missing file is reported before its directory.
		for _, file := range slices.Backward(needed) {
			if !hasFile(present, file) {
				return fmt.Errorf("only a first start creates %s, which is not on the node's disk", file)
			}
		}
		return nil
	})
	return first, copied, errors.Join(err, os.RemoveAll(cfg.Dir))
}

// withCluster starts a cluster, calls use, and takes the cluster down. It returns how long the start took.
func withCluster(ctx context.Context, cfg Config, use func(*Cluster) error) (time.Duration, error) {
	began := time.Now()
	c, err := Up(ctx, cfg)
	if err != nil {
		return 0, err
	}
	took := time.Since(began)
	return took, errors.Join(use(c), c.Down(context.WithoutCancel(ctx)))
}

// checkSavable returns an error if the node's first start may change state outside its own files, since restoring a
// copy of its disk would not reproduce that change. That is the case for one-shot jobs, for nodes that join a
// leader, and for nodes that write to a shared mount.
func (n *Node) checkSavable() error {
	if n.group.Job {
		return fmt.Errorf("the job %s would run twice", n.name)
	}
	if slices.ContainsFunc(n.group.After, func(a After) bool { return a.Until == plan.UntilLeader }) {
		return fmt.Errorf("%s waits for a leader, which only a first start can elect without it", n.name)
	}
	if f, _ := n.sandboxOptions(); f.Container != nil {
		for _, m := range f.Container.Mounts {
			if (m.Kind == MountShared || m.Shared) && !m.ReadOnly {
				return fmt.Errorf("%s shares %s with other nodes", n.name, m.Target)
			}
		}
	}
	return nil
}

// stopNodesInReverseOrder shuts the nodes down one at a time. The first node stops last, so it has the latest state
// when it bootstraps the cluster again.
func (c *Cluster) stopNodesInReverseOrder(ctx context.Context) error {
	for _, n := range slices.Backward(c.allNodes) {
		if n.isSpare() {
			continue
		}
		ctx, cancel := context.WithTimeoutCause(ctx, nodeStopTimeout, fmt.Errorf("timeout after %v", nodeStopTimeout))
		err := n.Kill(ctx, syscall.SIGTERM)
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}

// filesOutsideDisks returns all files that the nodes may have created outside their disks, as sorted NODE:PATH strings.
func (c *Cluster) filesOutsideDisks() (files []string) {
	layer := c.containerLayer()
	// an overlay's upper directory holds all changes
	inOverlay := layer == sandbox.OverlayOnDisk || layer == sandbox.OverlayInMemory
	for _, n := range c.allNodes {
		f, _ := n.sandboxOptions()
		skipped := append([]string{sandbox.ContainerDir + "/work", sandbox.ContainerDir + "/memory/work"}, f.Show...)
		if inOverlay {
			skipped = append(skipped, sandbox.ContainerRoot)
		}
		for _, top := range []string{"/run", "/tmp", "/var", "/dev/shm", sandbox.ContainerDir} {
			_ = filepath.WalkDir(n.Root()+top, func(path string, e fs.DirEntry, err error) error {
				path = strings.TrimPrefix(path, n.Root())
				switch {
				case err != nil: // the node has just removed the file
				case e.IsDir() && slices.Contains(skipped, path):
					return fs.SkipDir
				case e.Type() != fs.ModeSocket:
					files = append(files, n.name+":"+path)
				}
				return nil
			})
		}
	}
	slices.Sort(files)
	return files
}

func hasFile(sorted []string, file string) bool {
	_, found := slices.BinarySearch(sorted, file)
	return found
}

// restoreDisks copies the disks that were saved in [Config.DisksFrom] to the nodes, before the disks are mounted. It
// uses cp, which keeps owners, modes, times, links, holes and attributes, and shares blocks where the file system can.
func (c *Cluster) restoreDisks(ctx context.Context) error {
	for i, saved := range NewNodes(c.cfg.DisksFrom, c.cfg.Groups) {
		to := filepath.Join(c.allNodes[i].dir, "data")
		if err := os.RemoveAll(to); err != nil {
			return err
		}
		var output bytes.Buffer
		cp := exec.CommandContext(ctx, "cp", "-a", "--", filepath.Join(saved.dir, "data"), to)
		cp.Stderr = &output
		cp.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setsid: true}
		err := c.parentThread.start(cp)
		if err == nil {
			err = cp.Wait()
		}
		if err != nil {
			return fmt.Errorf("copy the saved disk of %s: %w: %s", saved.name, err, bytes.TrimSpace(output.Bytes()))
		}
	}
	c.setMechanism("first start", "from a copy of saved disks")
	return nil
}

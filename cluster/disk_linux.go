package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"brownout/internal/faultfs"
)

// errPlain says that a node's disk cannot be hurt.
var errPlain = fmt.Errorf("the disk is %s, without a file system of ours: %w", DiskPlain, errors.ErrUnsupported)

// A disk is what serves /data of a sandbox, in init: slowfs, or nothing.
type disk struct {
	server      atomic.Pointer[faultfs.Server] // nil for nothing; the trap reads it, too
	backing, at string
	passthrough bool
	rules       faultfs.Rules // in force
	keep        faultfs.Keep  // what it is armed for
	ended       chan error
}

// mount shows the directory backing at another one.
func (d *disk) mount(backing, at string, passthrough bool) (err error) {
	d.backing, d.at, d.passthrough, d.ended = backing, at, passthrough, make(chan error, 1)
	return d.again()
}

func (d *disk) again() error {
	s, err := faultfs.Mount(d.backing, d.at, faultfs.Options{Passthrough: d.passthrough})
	if err != nil {
		return err
	}
	d.server.Store(s)
	go func() { // ends with the process
		if err := s.Wait(); !s.Lost() {
			d.ended <- err
		}
	}()
	return nil
}

func (d *disk) arm(k faultfs.Keep, provisioning bool) error {
	if d.server.Load() == nil {
		return errPlain
	}
	d.server.Load().Provision(provisioning)
	d.keep.Torn, d.keep.Names = d.keep.Torn || k.Torn, d.keep.Names || k.Names
	return d.server.Load().Arm(d.keep)
}

// lose is a power loss: what is left is mounted again, with the rules that were
// in force, and armed again.
func (d *disk) lose(torn *float64, names bool) (faultfs.Loss, error) {
	if d.server.Load() == nil {
		return faultfs.Loss{}, errPlain
	}
	share := -1.0
	if torn != nil {
		share = *torn
	}
	loss, err := d.server.Load().Lose(share, names)
	if err != nil {
		return loss, err
	}
	if err := d.again(); err != nil {
		return loss, err
	}
	return loss, errors.Join(d.server.Load().SetRules(d.rules), d.server.Load().Arm(d.keep))
}

// lost gets an error if the server ends.
func (d *disk) lost() <-chan error { return d.ended }

func (d *disk) setRules(r *faultfs.Rules) error {
	if d.server.Load() == nil {
		return errPlain
	}
	if r == nil {
		r = new(faultfs.Rules)
	}
	err := d.server.Load().SetRules(*r)
	if err == nil {
		d.rules = *r
		d.rules.Release = false
	}
	return err
}

func (d *disk) stats() (*faultfs.Stats, error) {
	if d.server.Load() == nil {
		return nil, errPlain
	}
	st := d.server.Load().Stats()
	return &st, nil
}

// Slowable reports whether a file system of ours lies below the node's data: it counts what the
// disk does, and [Node.SetDisk] can slow it down.
func (n *Node) Slowable() bool { return n.sandbox.c.cfg.Disk != DiskPlain }

// SetDisk puts rules in force for all operations on the node's disk that begin
// from now on, in place of those before; the zero Rules heal it. It matches
// [errors.ErrUnsupported] on a plain disk.
func (n *Node) SetDisk(ctx context.Context, r faultfs.Rules) error {
	if n.sandbox.c.cfg.Disk == DiskPlain {
		return fmt.Errorf("set disk of %s: %w", n.name, errPlain)
	}
	return n.do(ctx, "set disk", request{Verb: verbRules, Rules: &r})
}

// DiskStats returns what the node's disk did since it was mounted. It matches
// [errors.ErrUnsupported] on a plain disk.
func (n *Node) DiskStats(ctx context.Context) (faultfs.Stats, error) {
	return n.diskStats(ctx, request{Verb: verbStats})
}

// DiskCounts is [Node.DiskStats] without histograms: cheap enough to be read ten times a second.
func (n *Node) DiskCounts(ctx context.Context) (faultfs.Stats, error) {
	return n.diskStats(ctx, request{Verb: verbStats, Brief: true})
}

func (n *Node) diskStats(ctx context.Context, o request) (faultfs.Stats, error) {
	if n.sandbox.c.cfg.Disk == DiskPlain {
		return faultfs.Stats{}, fmt.Errorf("statistics of %s's disk: %w", n.name, errPlain)
	}
	r, err := n.sandbox.call(ctx, o)
	if err != nil || r.Stats == nil {
		return faultfs.Stats{}, fmt.Errorf("statistics of %s's disk: %w", n.name, err)
	}
	return *r.Stats, nil
}

// ArmDisk has the node's disk keep from now on what a power loss would take;
// torn says that it may take a part of a write. Files must not be open by
// passthrough. It also ends the provisioning that [Config.Keep] begins, so it is to be called
// when the cluster is ready; see [faultfs.Server.Provision].
func (n *Node) ArmDisk(ctx context.Context, torn bool) error {
	return n.KeepForLoss(ctx, faultfs.Keep{Torn: torn})
}

// KeepForLoss is [Node.ArmDisk] for power losses of any kind.
func (n *Node) KeepForLoss(ctx context.Context, k faultfs.Keep) error {
	if n.sandbox.c.cfg.Disk == DiskPlain {
		return fmt.Errorf("arm disk of %s: %w", n.name, errPlain)
	}
	o := request{Verb: verbArm, Names: k.Names}
	if k.Torn {
		o.Torn = new(float64)
	}
	return n.do(ctx, "arm disk", o)
}

// Remounts changes whenever the node's disk is mounted again by [Node.LoseDisk]
// or [Node.ShutdownDisk]; it is odd while that is under way.
func (n *Node) Remounts() int64 { return n.sandbox.remounts.Load() }

// LoseDisk takes everything from the node's disk that is not durable, as a
// power loss does, and mounts it again; a share torn that is not negative
// leaves all but the end of each file's last write. The disk is armed, and the
// target does not run. Files on it that others have open are lost to them.
func (n *Node) LoseDisk(ctx context.Context, torn float64) (faultfs.Loss, error) {
	return n.lose(ctx, request{Verb: verbLose, Torn: share(torn)})
}

// LoseNames is [Node.LoseDisk] that also takes every name whose directory was not synced.
func (n *Node) LoseNames(ctx context.Context) (faultfs.Loss, error) {
	return n.lose(ctx, request{Verb: verbLose, Names: true})
}

func share(torn float64) *float64 {
	if torn < 0 {
		return nil
	}
	return &torn
}

func (n *Node) lose(ctx context.Context, o request) (faultfs.Loss, error) {
	n.sandbox.remounts.Add(1)
	defer n.sandbox.remounts.Add(1)
	r, err := n.sandbox.call(ctx, o)
	if err != nil || r.Loss == nil {
		return faultfs.Loss{}, fmt.Errorf("power loss of %s's disk: %w", n.name, err)
	}
	return *r.Loss, nil
}

package sandbox

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"

	"brownout/internal/faultfs"
	"brownout/internal/plan"
)

// ErrPlainDisk means that a node's disk does not support fault injection.
var ErrPlainDisk = fmt.Errorf("the disk is %s, not slowfs: %w", plan.DiskPlain, errors.ErrUnsupported)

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
		return faultfs.Loss{}, ErrPlainDisk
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

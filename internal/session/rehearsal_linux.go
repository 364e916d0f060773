package session

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"brownout/cluster"
	"brownout/internal/run"
	"brownout/internal/target/kvapi"
	"brownout/internal/testbed"
)

// A Rehearsal takes the steps of a run up to its load, on a cluster that the caller starts. With it, "brownout try"
// predicts whether the run can start.
type Rehearsal struct {
	s           session
	lowCapacity float64
}

// NewRehearsal returns the rehearsal of a run. It uses the options Plan, Dir, Short and Exe.
func NewRehearsal(o Options) *Rehearsal {
	o.NoStacks = true
	return &Rehearsal{s: session{Options: o}}
}

// Config returns the configuration with which a run would start the cluster.
func (r *Rehearsal) Config() (cluster.Config, error) {
	if err := r.s.configure(); err != nil {
		return cluster.Config{}, err
	}
	return r.s.configWithDisk(), nil
}

// Shortfall returns the store's capacity in operations per second if that is too low for the load's rate, or else 0.
func (r *Rehearsal) Shortfall() float64 { return r.lowCapacity }

// Prepare prepares the faults, connects the load's clients and sends the first write, and then reverts all that.
// profile is the result of [testbed.PrepareClients].
func (r *Rehearsal) Prepare(ctx context.Context, c *cluster.Cluster, profile *kvapi.Profile) (err error) {
	s := &r.s
	s.cluster = c
	s.apiProfile = profile
	s.formation = testbed.WatchFormation(s.Plan, c)

	s.Dir = filepath.Join(s.Dir, "rehearsal")
	if err := os.Mkdir(s.Dir, 0o700); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.close(ctx), os.RemoveAll(s.Dir)) }()

	if s.events, err = testbed.NewEventLog(s.path(run.EventsFile), nil); err != nil {
		return err
	}
	s.manifest = newManifest(s.Plan, s.ID, s.Dir, s.Exe, nil)
	if s.manifest.Target, err = describeTarget(s.Plan.Target, s.Plan.Load, s.target); err != nil {
		return err
	}

	if err := s.prepareFaults(ctx); err != nil {
		return err
	}
	if err := r.connectClients(ctx); err != nil {
		return err
	}
	return s.checkFunctionNames()
}

// connectClients leaves out a load tool and the test of read-backs, which the caller runs itself to show their output.
func (r *Rehearsal) connectClients(ctx context.Context) (err error) {
	s := &r.s
	hasClient := testbed.ResolveClientTarget(s.Plan, s.cluster).Protocol != ""
	if !hasClient || !s.Plan.Load.Source().Adjustable || s.Plan.Load.HTTP.ReadsBack() {
		return nil
	}

	load, err := newGeneratedLoad(ctx, s)
	if err != nil {
		return err
	}
	s.load = load
	if err := load.connect(ctx); err != nil {
		return err
	}
	return r.testCapacity(ctx, load)
}

// testCapacity measures whether a user's key-value store keeps up with the load. A slow store would be overloaded before
// any fault, by a rate that its scenario may only have inherited.
func (r *Rehearsal) testCapacity(ctx context.Context, load *generatedLoad) error {
	const headroom = 1.5 // to work off the backlog of a fault
	p := r.s.Plan
	if !p.HasOwnKeyValueCluster() || p.Load.Rate == 0 {
		return nil
	}

	spec := r.s.loadSpec()
	spec.EnoughCapacity = headroom * p.Load.Rate
	capacity, err := load.Calibrate(ctx, spec)
	if err == nil && capacity.PerS < spec.EnoughCapacity {
		r.lowCapacity = capacity.PerS
	}
	return context.Cause(ctx) // A run needs no capacity, so another error would not stop it.
}

func (r *Rehearsal) close(ctx context.Context) error {
	s := &r.s
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), testbed.StopTimeout)
	defer cancel()

	var errs []error
	if s.faultInjector != nil {
		errs = append(errs, s.faultInjector.Close(ctx))
	}
	if s.load != nil {
		errs = append(errs, s.load.Finish(ctx))
	}
	if s.events != nil {
		errs = append(errs, s.events.Close())
	}
	return errors.Join(errs...)
}

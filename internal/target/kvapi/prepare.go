package kvapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"brownout/internal/plan"
	"brownout/internal/sys/access"
	"brownout/internal/workload"
)

const (
	prepareTimeout        = 30 * time.Second // for all attempts to prepare a store
	prepareAttemptTimeout = 10 * time.Second
	prepareInterval       = 100 * time.Millisecond
	// A node may refuse a login that has not been replicated to it yet. It gets more time once another node has accepted
	// the login.
	loginGracePeriod         = 2 * time.Second
	acceptedLoginGracePeriod = 20 * time.Second
)

// A SetupError reports that a store cannot serve the load that a scenario describes. It is no failure of the store.
type SetupError struct {
	What   string // the failure, including the store's reply
	Remedy string // the scenario field to change
}

func (e *SetupError) Error() string { return e.What + "; " + e.Remedy }

// An UnavailableError reports that no node served the first request of the preflight in time.
type UnavailableError struct {
	Timeout time.Duration
	Err     error
}

func (e *UnavailableError) Error() string {
	return fmt.Sprintf("the store served no request within %v (target.start_timeout): %v", e.Timeout, e.Err)
}

// PrepareOptions are the options of [Prepare].
type PrepareOptions struct {
	SkipPreflight bool                     // for clients whose operations no check reads
	IsLeaderFirst bool                     // whether the first endpoint is that of the leader
	OnProof       func(node, claim string) // if set, it is called for each test that the preflight passes
}

// Prepare makes a store ready for a plan's load, before any client starts. It creates the bucket or sends the setup
// request, and runs the preflight. It prefers the first endpoint.
//
// Unless ctx ends, an error is a [SetupError], an [UnavailableError] or an [access.RefusedError].
func Prepare(ctx context.Context, to workload.Cluster, p *plan.Plan, opt PrepareOptions) (*Profile, error) {
	profile := newProfile(p.Load)
	to.Options = profile.AddTo(to.Options)
	c, err := newCaller(to, newObservations())
	if err != nil {
		return nil, err
	}
	defer c.Close()

	timeout := max(prepareTimeout, p.Target.StartTimeout)
	if err := c.setUp(ctx, to.Endpoints, timeout); err != nil {
		return nil, err
	}
	if opt.SkipPreflight || !p.Load.Source().Keyed {
		return profile, nil
	}

	tests := &preflight{
		caller:        c,
		load:          p.Load,
		endpoints:     to.Endpoints,
		isLeaderFirst: opt.IsLeaderFirst,
		learned:       profile,
		onProof:       opt.OnProof,
		startTimeout:  cmp.Or(p.Target.StartTimeout, defaultStartTimeout),
	}
	err = tests.run(ctx)
	return profile, cmp.Or(context.Cause(ctx), err)
}

// setUp creates the bucket or sends the setup request. It leaves it to later requests to report a store that does not
// reply in time.
func (c *caller) setUp(ctx context.Context, endpoints []workload.Endpoint, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	// Use only one node, because concurrent requests to several nodes may create several buckets of the same name.
	err := retryPreparation(ctx, endpoints[0].Addr, loginGracePeriod, func(at destination) error {
		return c.dialect.prepare(ctx, at)
	})
	if bucket, ok := c.dialect.(*s3); ok && err == nil {
		err = bucket.awaitBucket(ctx, endpoints[1:])
	}
	return err
}

// awaitBucket waits until no endpoint denies that the bucket exists.
func (d *s3) awaitBucket(ctx context.Context, endpoints []workload.Endpoint) error {
	for _, e := range endpoints {
		err := retryPreparation(ctx, e.Addr, acceptedLoginGracePeriod, func(at destination) error {
			r := d.send(ctx, at, step{name: stepGet, key: unwrittenKey})
			if errorCode(r) == "NoSuchBucket" {
				return r.err
			}
			return d.refusal(at.addr, r)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// retryPreparation calls attempt until it succeeds, until it returns a final error, or until ctx ends. It returns only
// a final error, which is a [SetupError] or an [access.RefusedError] after the time grace.
func retryPreparation(ctx context.Context, addr string, grace time.Duration, attempt func(destination) error) error {
	for began := time.Now(); ctx.Err() == nil; {
		err := attempt(destination{addr, time.Now().Add(prepareAttemptTimeout)})
		_, isSetupError := errors.AsType[*SetupError](err)
		if err == nil || isSetupError || (access.IsRefused(err) && time.Since(began) >= grace) {
			return err
		}
		pause(ctx, prepareInterval)
	}
	return nil
}

// Admit implements [client.AccessChecker]. It tests the login and the TLS settings with a read.
//
// It may run during a fault, in which a store may fail to look up a correct login. It therefore reports a refused
// login only for the status 401, and leaves the login of S3 to [Prepare].
func (c *caller) Admit(ctx context.Context, addr, _ string) error {
	deadline, _ := ctx.Deadline()
	get := step{name: stepGet, key: unwrittenKey}
	switch r := c.dialect.send(ctx, destination{addr, deadline}, get); {
	case access.IsRefused(r.err):
		return r.err
	case r.isRead():
	case r.Status == http.StatusUnauthorized:
		return c.access.LoginRefused(addr, r.err.Error())
	case r.Status == http.StatusBadRequest, r.class == classNoResponse:
		return c.access.MissingTLS(ctx, c.dialPlain, addr)
	}
	return nil
}

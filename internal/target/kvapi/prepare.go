package kvapi

import (
	"context"
	"errors"
	"net/http"
	"time"

	"brownout/internal/sys/access"
	"brownout/internal/workload"
	"brownout/internal/workload/catalog"
)

// probeKey is the key of the requests that prepare a store. No load uses it.
const probeKey = "brownout-probe"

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

// Prepare makes a store ready for a load, before any client starts. It creates the bucket or sends the setup request,
// and waits until every endpoint serves reads. usesCAS is true if the load has compare-and-swaps.
//
// It returns only a [SetupError] or an [access.RefusedError]. If the store does not serve requests in time, the load's
// first write reports that.
func Prepare(ctx context.Context, to workload.Cluster, usesCAS bool) error {
	c, err := newCaller(to)
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, prepareTimeout)
	defer cancel()
	// Use only one node, because concurrent requests to several nodes may create several buckets of the same name.
	err = retryPreparation(ctx, to.Endpoints[0].Addr, loginGracePeriod, func(at destination) error {
		return c.dialect.prepare(ctx, at, usesCAS)
	})
	if bucket, ok := c.dialect.(*s3); ok && err == nil {
		err = bucket.awaitBucket(ctx, to.Endpoints[1:])
	}
	return err
}

// awaitBucket waits until no endpoint denies that the bucket exists.
func (d *s3) awaitBucket(ctx context.Context, endpoints []workload.Endpoint) error {
	for _, e := range endpoints {
		err := retryPreparation(ctx, e.Addr, acceptedLoginGracePeriod, func(at destination) error {
			r := d.sendOnce(ctx, at, step{name: stepGet, key: probeKey})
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
		select {
		case <-ctx.Done():
		case <-time.After(prepareInterval):
		}
	}
	return nil
}

// Admit implements [client.AccessChecker]. It tests the login and the TLS settings with a read.
//
// It may run during a fault, in which a store may fail to look up a correct login. It therefore reports a refused
// login only for the status 401, and leaves the login of S3 to [Prepare].
func (c *caller) Admit(ctx context.Context, addr, _ string) error {
	deadline, _ := ctx.Deadline()
	get := step{name: stepGet, key: catalog.FirstKey}
	switch r := c.dialect.send(ctx, destination{addr, deadline}, get); {
	case access.IsRefused(r.err):
		return r.err
	case r.isRead():
	case r.status == http.StatusUnauthorized:
		return c.access.LoginRefused(addr, r.err.Error())
	case r.status == http.StatusBadRequest, r.class == classNoResponse:
		return c.access.MissingTLS(ctx, c.dialPlain, addr)
	}
	return nil
}

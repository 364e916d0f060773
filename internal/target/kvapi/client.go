// Package kvapi is the client for key-value APIs over HTTP: S3, and any API that a scenario maps with a
// [plan.KeyValueAPI]. See docs/reference/clients.md.
//
// A dialect turns one step, such as a read or a conditional write, into a request and classifies the response. The
// caller builds each operation from such steps. It sends each write at most once, and follows no redirect.
//
// Before a load, the preflight tests the dialect against the store, and records the form of its replies in a [Profile].
//
// testbed.PrepareClients creates the bucket and runs that preflight. A delete removes its key; see
// [plan.Load.RemovesKeys].
package kvapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/sys/access"
	"brownout/internal/target/client"
	"brownout/internal/target/httpclient"
	"brownout/internal/workload"
)

// Protocol is the name under which the dialer is registered.
const Protocol = "kvapi"

const (
	optionAPI        = "api"
	optionStaleReads = "stale_reads"
	optionProfile    = "profile"
)

// lostSetupDelay is how long a store must lack its bucket or database before a client creates it again. A node that has
// just started may not know the bucket yet, and a second bucket of the same name could hide the first.
const lostSetupDelay = 2 * time.Second

// Options returns the client options for an API. staleReads is true if the store may return old values.
func Options(api plan.ClientAPI, staleReads bool) map[string]string {
	text, _ := json.Marshal(api) // Marshaling plain data cannot fail.
	return map[string]string{optionAPI: string(text), optionStaleReads: strconv.FormatBool(staleReads)}
}

// NewDialer returns the dialer of the clients.
func NewDialer() *client.Dialer {
	seen := newObservations()
	return &client.Dialer{New: func(to workload.Cluster) (client.Caller, error) { return newCaller(to, seen) }}
}

// A caller sends operations over one HTTP/1.1 connection to each node.
type caller struct {
	sender
	dialPlain access.DialFunc // connects without TLS
	api       plan.ClientAPI
	dialect   dialect
	profile   Profile
	seen      *observations
	shared    *workload.SharedState // may be nil

	staleReads  bool
	outsideLoad bool // see [workload.Cluster.OutsideLoad]

	readsOneReplica, knownToServe bool // see [workload.Cluster.ReadsOneReplica]
	// setupMissingSince is the time of the first response since the last success that asked for the step setup.
	setupMissingSince time.Time
}

func newCaller(to workload.Cluster, seen *observations) (*caller, error) {
	c := &caller{dialPlain: to.Connect, seen: seen, shared: to.Shared, outsideLoad: to.OutsideLoad}
	c.readsOneReplica, c.knownToServe = to.ReadsOneReplica, to.KnownToServe
	c.staleReads = to.Options[optionStaleReads] == "true"
	err := errors.Join(
		json.Unmarshal([]byte(to.Options[optionAPI]), &c.api),
		json.Unmarshal([]byte(cmp.Or(to.Options[optionProfile], "{}")), &c.profile),
	)
	if err != nil {
		return nil, fmt.Errorf("read the client's settings: %w", err)
	}

	c.sender = sender{httpclient.New(to.Access.Dial(to.Connect)), to.Access, c.profile.maxBody()}
	switch {
	case c.api.S3 != nil:
		c.dialect = newS3(*c.api.S3, c.sender)
	case c.api.HTTP != nil:
		c.dialect = newMapping(*c.api.HTTP, c.sender, to.Endpoints)
	default:
		return nil, errors.New("read the client's settings: they name no API")
	}
	return c, nil
}

// Open implements [client.Opener].
func (c *caller) Open(ctx context.Context, addr string, deadline time.Time) error {
	err := c.sender.Open(ctx, addr, deadline)
	if err != nil {
		c.seen.noteOutage(addr)
	}
	return err
}

// CanRemove implements [workload.Remover].
func (c *caller) CanRemove() bool { return c.api.Supports(string(history.Delete)) }

// Call implements [client.Caller].
func (c *caller) Call(ctx context.Context, addr string, deadline time.Time, req history.Request) client.Attempt {
	if !c.api.Supports(string(req.Kind)) {
		return client.Attempt{Result: client.Refused, Err: fmt.Errorf("the client has no request for %s", req.Kind)}
	}

	to := destination{addr, deadline}
	switch {
	case req.Kind == history.Get:
		a := attemptForRead(c.sendAndConfirm(ctx, to, step{name: stepGet, key: req.Key}))
		isUnconfirmed := errors.Is(a.Err, history.ErrUnconfirmedAbsence) ||
			errors.Is(a.Err, history.ErrUnconfirmedValue)
		if c.outsideLoad && !c.readsOneReplica && isUnconfirmed {
			a.Result = client.NotApplied // The next read goes to another node, which may accept writes.
			a.IsEvidence = true
		}
		return a
	case req.Kind == history.CAS:
		a, condition := c.compareAndSwap(ctx, to, req)
		a.Reply.Data = condition.Data()
		return a
	case req.Kind == history.Delete && req.Value == "":
		return c.write(ctx, to, step{name: stepDelete, key: req.Key})
	}
	return c.write(ctx, to, step{name: stepPut, key: req.Key, value: req.Value}) // a put, or a delete's tombstone
}

// write sends a put or a delete. If the API needs the key's version for that, it reads the key first. A write that
// another client overtakes in between is aborted.
func (c *caller) write(ctx context.Context, to destination, s step) client.Attempt {
	if c.dialect.needsVersion(s.name) {
		current := c.sendAndConfirm(ctx, to, versionRead(s.key))
		if !current.isRead() {
			return attemptBeforeWrite(current)
		}
		if current.class == classAbsent && s.name == stepDelete {
			// The read may be stale, so it does not stand for an acknowledged delete.
			return abortedAttempt("the key is absent, so it has no version to delete")
		}
		s = c.withVersion(s, current.version)
	}

	switch r := c.sendAndConfirm(ctx, to, s); {
	case r.isAcknowledgement(s):
		return client.Attempt{Reply: history.Reply{Outcome: history.OK}}
	case r.class == classConflict:
		return abortedAttempt("the key changed after it was read")
	default:
		return attemptForFailedWrite(r)
	}
}

// versionRead returns the step that reads a key for a write that needs its version.
func versionRead(key string) step { return step{name: stepGet, key: key, wantsVersion: true} }

// withVersion returns the step for a write that needs the key's version, which is "" for an absent key.
func (c *caller) withVersion(s step, version string) step {
	s.version = version
	if version == "" && s.name == stepPut && c.api.CanCreate() {
		s.name = stepCreate
	}
	return s
}

// send sends a step, and compares the response with those of the preflight.
func (c *caller) send(ctx context.Context, to destination, s step) result {
	r := c.dialect.send(ctx, to, s)
	c.repeatLostSetup(ctx, to, s, r)
	if !c.isFamiliar(ctx, to, s, r) {
		r = r.asUnfamiliar()
	}
	c.seen.noteNode(to.addr, s, r)
	return r
}

// repeatLostSetup creates the bucket or the database again if the store has lost it. Later reads then reveal the lost
// writes.
func (c *caller) repeatLostSetup(ctx context.Context, to destination, s step, r result) {
	if r.class == classOK || r.class == classConflict {
		c.setupMissingSince = time.Time{}
	}
	if c.readsOneReplica || !c.dialect.needsSetup(s, r) {
		return
	}

	if c.setupMissingSince.IsZero() {
		c.setupMissingSince = time.Now()
	} else if time.Since(c.setupMissingSince) >= lostSetupDelay {
		c.setupMissingSince = time.Time{}
		c.dialect.send(ctx, to, step{name: stepSetup}) // If this fails, the next requests start the delay again.
	}
}

// attemptForRead returns the attempt that reports what a get found.
func attemptForRead(r result) client.Attempt {
	switch r.class {
	case classOK:
		return client.Attempt{Reply: history.Reply{Outcome: history.OK, Found: &r.value}}
	case classAbsent:
		return client.Attempt{Reply: history.Reply{Outcome: history.OK}}
	case classUnsent, classNoResponse:
		return client.NoReplyAttempt(r.class == classNoResponse, r.err)
	}
	if errors.Is(r.err, history.ErrUnfamiliarReply) {
		return client.Attempt{Result: client.OutcomeUnknown, Err: r.err}
	}
	return client.Attempt{Result: client.Refused, Err: r.err}
}

// attemptBeforeWrite returns the attempt of a write that was never sent, because the read before it failed.
func attemptBeforeWrite(read result) client.Attempt {
	a := attemptForRead(read)
	if a.Result == client.OutcomeUnknown {
		a.Result = client.Refused
	}
	return a
}

// attemptForFailedWrite allows a retry only if no byte of the write was sent.
func attemptForFailedWrite(r result) client.Attempt {
	switch r.class {
	case classUnsent, classNoResponse:
		return client.NoReplyAttempt(r.class == classNoResponse, r.err)
	case classRejected, classAbsent:
		return client.Attempt{Result: client.Refused, Err: r.err}
	}
	return client.Attempt{Result: client.OutcomeUnknown, Err: r.err}
}

func abortedAttempt(why string) client.Attempt {
	return client.Attempt{Result: client.Refused, Err: fmt.Errorf("%w: %s", history.ErrAborted, why)}
}

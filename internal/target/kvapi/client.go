// Package kvapi is the client for key-value APIs over HTTP: S3, and any API that a scenario maps with a
// [plan.KeyValueAPI]. See docs/reference/targets.md.
//
// A dialect turns one step, such as a read or a conditional write, into a request and classifies the response. The
// caller builds each operation from such steps. It sends each write at most once, and follows no redirect.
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
	"brownout/internal/target/client"
	"brownout/internal/workload"
)

// Protocol is the name under which the dialer is registered.
const Protocol = "kvapi"

const (
	optionAPI        = "api"
	optionStaleReads = "stale_reads"
)

// maxReplacedVersions limits the number of keys for which a client remembers a version that it has replaced.
const maxReplacedVersions = 1024

// Options returns the client options for an API. staleReads is true if the store may return old values.
func Options(api plan.ClientAPI, staleReads bool) map[string]string {
	text, _ := json.Marshal(api) // Marshaling plain data cannot fail.
	return map[string]string{optionAPI: string(text), optionStaleReads: strconv.FormatBool(staleReads)}
}

// NewDialer returns the dialer of the clients.
func NewDialer() *client.Dialer {
	return &client.Dialer{New: func(to workload.Cluster) (client.Caller, error) { return newCaller(to) }}
}

// A caller sends operations over one HTTP/1.1 connection to each node.
type caller struct {
	*transport
	api        plan.ClientAPI
	dialect    dialect
	staleReads bool
	// replacedVersions holds, for some keys, the version that this client's last compare-and-swap has replaced.
	replacedVersions map[string]string
}

func newCaller(to workload.Cluster) (*caller, error) {
	c := &caller{transport: newTransport(to), replacedVersions: map[string]string{}}
	c.staleReads = to.Options[optionStaleReads] == "true"
	if err := json.Unmarshal([]byte(to.Options[optionAPI]), &c.api); err != nil {
		return nil, fmt.Errorf("read the client's settings: %w", err)
	}
	switch {
	case c.api.S3 != nil:
		c.dialect = newS3(*c.api.S3, c.transport)
	case c.api.HTTP != nil:
		c.dialect = newMapping(*c.api.HTTP, c.transport, to.Endpoints)
	default:
		return nil, errors.New("read the client's settings: they name no API")
	}
	return c, nil
}

// Call implements [client.Caller].
func (c *caller) Call(ctx context.Context, addr string, deadline time.Time, req history.Request) client.Attempt {
	if !c.api.Supports(string(req.Kind)) {
		return client.Attempt{Result: client.Refused, Err: fmt.Errorf("the client has no request for %s", req.Kind)}
	}
	to := destination{addr, deadline}
	switch req.Kind {
	case history.Get:
		return attemptForRead(c.dialect.send(ctx, to, step{name: stepGet, key: req.Key}))
	case history.CAS:
		return c.compareAndSwap(ctx, to, req)
	case history.Delete:
		if req.Value == "" {
			return c.write(ctx, to, step{name: stepDelete, key: req.Key})
		}
	}
	return c.write(ctx, to, step{name: stepPut, key: req.Key, value: req.Value}) // a put, or a delete's tombstone
}

// write sends a put or a delete. If the API needs the key's version for that, it reads the key first. A write that
// another client overtakes in between is aborted.
func (c *caller) write(ctx context.Context, to destination, s step) client.Attempt {
	if c.dialect.needsVersion(s.name) {
		current := c.readVersion(ctx, to, s.key)
		switch {
		case current.class == classAbsent && s.name == stepDelete:
			// The read may be stale, so it does not stand for an acknowledged delete.
			return abortedAttempt("the key is absent, so it has no version to delete")
		case current.class == classAbsent && c.api.CanCreate():
			s.name = stepCreate
		case !current.isRead():
			return attemptBeforeWrite(current)
		}
		s.version = current.version
	}
	switch r := c.dialect.send(ctx, to, s); {
	case r.class == classOK, r.class == classAbsent && s.name == stepDelete:
		return client.Attempt{Reply: history.Reply{Outcome: history.OK}}
	case r.class == classConflict:
		return abortedAttempt("the key changed after it was read")
	default:
		return attemptForFailedWrite(r)
	}
}

// compareAndSwap writes req.Value if the key holds req.Expect, or if it is absent and req.Expect is "".
//
// A refused condition proves only that the write had no effect: the key may have a new version with the same value, or
// the store may refuse concurrent writes. The operation therefore reports a mismatch only with a value that it has
// read.
func (c *caller) compareAndSwap(ctx context.Context, to destination, req history.Request) client.Attempt {
	s := step{name: stepCAS, key: req.Key, value: req.Value, expect: req.Expect}
	if req.Expect == "" && c.api.CanCreate() {
		s.name = stepCreate
	} else if c.dialect.needsVersion(stepCAS) {
		current := c.readVersion(ctx, to, s.key)
		if !current.isRead() {
			return attemptBeforeWrite(current)
		}
		if !current.holds(req.Expect) {
			return c.writeOutdated(ctx, to, s, current)
		}
		s.version = current.version
	}
	written := c.dialect.send(ctx, to, s)
	if written.class == classOK {
		c.rememberReplaced(s.key, s.version)
		return swappedAttempt(s.expect)
	}
	if !written.isConditionRefused() {
		return attemptForFailedWrite(written)
	}
	switch current := c.dialect.send(ctx, to, step{name: stepGet, key: s.key}); {
	case written.class == classUnconfirmed && current.holds(s.value):
		// The scenario may have misspelled the field, so do not report that the store applied a refused write.
		return client.Attempt{Result: client.OutcomeUnknown, Err: fmt.Errorf("%w: %w, but the write took effect",
			history.ErrUnreadable, written.err)}
	case !current.isRead() && written.class == classUnconfirmed:
		return attemptForFailedWrite(written)
	case !current.isRead() || current.holds(s.expect):
		return abortedAttempt("the store refused the conditional write")
	default:
		return c.mismatchAttempt(current)
	}
}

// writeOutdated finishes a compare-and-swap whose read did not find the expected value. If the client has replaced an
// earlier version of the key, it sends the write with that version, which the store must refuse. Without this, only a
// race between two clients could expose a store that ignores the condition.
func (c *caller) writeOutdated(ctx context.Context, to destination, s step, current result) client.Attempt {
	s.version = c.replacedVersions[s.key]
	delete(c.replacedVersions, s.key)
	// A version that is a counter may start again after a delete, so use one only if the key has passed it.
	order := cmp.Or(cmp.Compare(len(s.version), len(current.version)), cmp.Compare(s.version, current.version))
	if s.version == "" || order >= 0 {
		return c.mismatchAttempt(current)
	}
	switch written := c.dialect.send(ctx, to, s); {
	case written.class == classOK:
		return swappedAttempt(s.expect)
	case written.isConditionRefused():
		return c.mismatchAttempt(current)
	default:
		return attemptForFailedWrite(written)
	}
}

// mismatchAttempt returns the attempt of a compare-and-swap whose read found another value than the expected one. The
// checks hold a compare-and-swap to be linearizable even if reads may be stale, so such a read proves no mismatch.
func (c *caller) mismatchAttempt(current result) client.Attempt {
	if c.staleReads {
		return abortedAttempt("a read, which may be stale, found another value")
	}
	return attemptForRead(current)
}

func (c *caller) rememberReplaced(key, version string) {
	if len(c.replacedVersions) == maxReplacedVersions {
		clear(c.replacedVersions)
	}
	c.replacedVersions[key] = version
}

// readVersion reads a key for a write that needs its version.
func (c *caller) readVersion(ctx context.Context, to destination, key string) result {
	return c.dialect.send(ctx, to, step{name: stepGet, key: key, wantsVersion: true})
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

func swappedAttempt(expected string) client.Attempt {
	reply := history.Reply{Outcome: history.OK, Swapped: true}
	if expected != "" {
		reply.Found = &expected
	}
	return client.Attempt{Reply: reply}
}

func abortedAttempt(why string) client.Attempt {
	return client.Attempt{Result: client.Refused, Err: fmt.Errorf("%w: %s", history.ErrAborted, why)}
}

package kvapi

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"brownout/internal/sys/access"
	"brownout/internal/target/httpclient"
)

// A dialect is one key-value API.
type dialect interface {
	// send sends the request of a step once, and classifies the response.
	send(ctx context.Context, to destination, s step) result
	// needsVersion reports whether the request of a step contains the key's version.
	needsVersion(name stepName) bool
	// prepare makes the store ready for a load. The caller repeats it after any error except a [SetupError] or a refused
	// login.
	prepare(ctx context.Context, to destination) error
	// needsSetup reports whether a result suggests that the store lacks what the step setup creates.
	needsSetup(s step, r result) bool
}

// A sender sends the requests of a dialect.
type sender struct {
	*httpclient.Client
	access  *access.Access
	maxBody int64
}

// exchange sends a request once. It calls classify only for a complete response from the store.
func (s sender) exchange(
	ctx context.Context, to destination, req *http.Request, classify func(httpclient.Response) result,
) result {
	resp, sent, err := s.Exchange(ctx, to.addr, to.deadline, req, s.maxBody)
	switch {
	case err != nil && sent:
		return result{class: classNoResponse, err: err}
	case err != nil:
		return result{class: classUnsent, err: err}
	case resp.IsInjected():
		return result{err: fmt.Errorf("HTTP %d, injected by a fault", resp.Status)}
	case resp.Truncated && int64(len(resp.Body)) < s.maxBody:
		return result{err: fmt.Errorf("HTTP %d, with a body that cannot be decompressed", resp.Status)}
	}

	r := classify(resp)
	r.Response = resp
	return r
}

// A destination is the node that gets the requests of an operation, and the time at which the operation times out.
type destination struct {
	addr     string
	deadline time.Time
}

// A stepName is the name of a request in a scenario's client settings.
type stepName string

const (
	stepSetup  stepName = "setup"
	stepGet    stepName = "get"
	stepPut    stepName = "put"
	stepDelete stepName = "delete"
	stepCAS    stepName = "cas"
	stepCreate stepName = "create"
)

// A step is one request of an operation.
type step struct {
	name               stepName
	key, value, expect string
	version            string // the version on which a write depends; "" if the key is absent
	wantsVersion       bool   // a get fails if its response has no version
}

// expand replaces the placeholders in the path or the expected value of a reply's field.
func (s step) expand(text string) string { return expand(text, s, unescaped) }

// A class is what the response to a step proves.
type class int

const (
	classUnknown     class = iota // the response proves nothing
	classOK                       // the store performed the step
	classAbsent                   // the key does not exist, and the step changed nothing
	classConflict                 // the write's condition did not hold, and the step changed nothing
	classUnconfirmed              // the response lacks the field that confirms a write, which may mean a conflict
	classRejected                 // the step changed nothing, for another reason
	classUnsent                   // no byte of the request was sent
	classNoResponse               // the request may have arrived, but no complete response did
)

// A result is the classified response to a step.
type result struct {
	httpclient.Response // zero without a response from the store

	class          class
	value, version string // what a get found
	err            error  // describes the response; set unless class is classOK
}

// isRead reports whether a get found a value or found the key absent.
func (r result) isRead() bool { return r.class == classOK || r.class == classAbsent }

// holds reports whether a get found the given value. "" stands for the absent key.
func (r result) holds(value string) bool {
	if value == "" {
		return r.class == classAbsent
	}
	return r.class == classOK && r.value == value
}

// isConditionRefused reports whether the response to a conditional write says that the condition did not hold.
func (r result) isConditionRefused() bool {
	return r.class == classConflict || r.class == classAbsent || r.class == classUnconfirmed
}

// isAcknowledgement reports whether the result says that the write s has taken effect.
func (r result) isAcknowledgement(s step) bool {
	return r.class == classOK || (r.class == classAbsent && s.name == stepDelete)
}

// asUnfamiliar returns the result for the same response if its form proves nothing.
func (r result) asUnfamiliar() result { return result{Response: r.Response, err: r.UnfamiliarError()} }

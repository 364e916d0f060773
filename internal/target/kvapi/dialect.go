package kvapi

import (
	"context"
	"time"
)

// A dialect is one key-value API.
type dialect interface {
	// send sends the request of a step once, and classifies the response.
	send(ctx context.Context, to destination, s step) result
	// needsVersion reports whether the request of a step contains the key's version.
	needsVersion(name stepName) bool
	// prepare makes the store ready for a load. usesCAS is true if the load has compare-and-swaps. The caller repeats
	// it after any error except a [SetupError] or a refused login.
	prepare(ctx context.Context, to destination, usesCAS bool) error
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
	class          class
	status         int    // the response's HTTP status; 0 without a response from the store
	value, version string // what a get found; S3 also returns the version that a write created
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

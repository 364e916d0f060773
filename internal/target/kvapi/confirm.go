package kvapi

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"brownout/internal/history"
	"brownout/internal/workload"
)

// sendAndConfirm sends a step for a key of the load. If the reply would accuse the store, it tests whether the node
// serves requests: a web server whose application has not started may answer every request like that for an absent key.
// A reply that stays unconfirmed is marked, and the judge decides what it shows.
func (c *caller) sendAndConfirm(ctx context.Context, to destination, s step) result {
	before := c.seen.key(s.key)
	sentAt := time.Now()

	r := c.send(ctx, to, s)
	if c.profile.WrittenKey != "" && !c.knownToServe && isSuspect(s, before, r) {
		r = c.confirm(ctx, to, s, r, sentAt)
	}

	c.seen.noteKey(s, before, r)
	return r
}

// isSuspect reports whether a reply denies a key that has had a value, or returns something that no client has written.
func isSuspect(s step, before keyState, r result) bool {
	if s.name.writesValue() {
		return false
	}
	if r.class == classOK {
		return s.name == stepGet && !startsLikeValue(r.value)
	}
	return before.mayExist && (r.class == classAbsent || r.Status == http.StatusNotFound)
}

// startsLikeValue reports whether a text begins like the values of a load or its calibration, such as v17 and cv17.
func startsLikeValue(text string) bool {
	digitAt := strings.IndexAny(text[:min(len(text), 3)], "0123456789")
	return digitAt > 0 && strings.Trim(text[:digitAt], "cvx") == ""
}

// confirm returns the result that stands for a suspect reply.
func (c *caller) confirm(ctx context.Context, to destination, s step, suspect result, sentAt time.Time) result {
	if !c.isServing(ctx, to, suspect) {
		return asUnconfirmed(suspect)
	}
	mayBeCutShort := suspect.EndsAtClose && suspect.Status == http.StatusOK
	if c.seen.wasServingAt(to.addr, sentAt) && !mayBeCutShort {
		return suspect
	}

	// The node may have started just after its reply, or one of its workers may have crashed during it.
	again := c.send(ctx, to, step{name: stepGet, key: s.key, wantsVersion: s.wantsVersion})
	isRepeated := again.isRead() && again.class == suspect.class && again.value == suspect.value
	switch {
	case again.class == classAbsent, s.name == stepGet && isRepeated:
		return again
	case s.name == stepGet:
		return asUnconfirmed(suspect)
	}
	return result{err: suspect.err}
}

// asUnconfirmed returns the error for an answer of a node that may not have started. It leaves other replies alone.
func asUnconfirmed(r result) result {
	switch r.class {
	case classAbsent:
		return result{err: fmt.Errorf("%w (%s)", history.ErrUnconfirmedAbsence, r.Describe())}
	case classOK:
		return result{err: fmt.Errorf("%w (%s)", history.ErrUnconfirmedValue, r.Describe())}
	}
	return r
}

// isServing reports whether the node that sent a suspect reply accepts a write. A follower that returns another key
// also serves, except for the reads that prove a loss. A replica that is read directly gets no write.
func (c *caller) isServing(ctx context.Context, to destination, suspect result) bool {
	isStoresOwnCode := errorCode(suspect) == "NoSuchKey"
	if c.readsOneReplica {
		return isStoresOwnCode || c.returnsWrittenKey(ctx, to)
	}

	// The write may hang on a node without a quorum, so leave time for the reads.
	hurried := destination{to.addr, time.Now().Add(time.Until(to.deadline) / 2)}
	write := step{name: stepPut, key: c.profile.WrittenKey, value: fmt.Sprint("v", time.Now().UnixNano())}
	if c.dialect.needsVersion(stepPut) {
		write = c.withVersion(write, c.send(ctx, hurried, versionRead(write.key)).version)
	}

	switch written := c.send(ctx, hurried, write); {
	case written.class == classOK, written.class == classConflict:
		return true
	case written.Status == suspect.Status, c.outsideLoad, workload.IsAuditRead(ctx):
		return false
	}

	return isStoresOwnCode || c.returnsWrittenKey(ctx, to)
}

func (c *caller) returnsWrittenKey(ctx context.Context, to destination) bool {
	r := c.send(ctx, to, step{name: stepGet, key: c.profile.WrittenKey})
	return r.class == classOK && startsLikeValue(r.value)
}

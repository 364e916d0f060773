package kvapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"brownout/internal/workload"
)

var errNotServing = errors.New("the node also fails a test write, so its reply proves nothing")

// sendAndConfirm sends a step for a key of the load. A reply that would accuse the store counts only if the node serves
// requests: a web server whose application has not started may answer every request like that for an absent key.
func (c *caller) sendAndConfirm(ctx context.Context, to destination, s step) result {
	if c.readsOneReplica {
		return c.readReplica(ctx, to, s)
	}

	before := c.seen.key(s.key)
	sentAt := time.Now()

	r := c.send(ctx, to, s)
	if c.profile.WrittenKey != "" && isSuspect(s, before, r) {
		r = c.confirm(ctx, to, s, r, sentAt)
	}

	c.seen.noteKey(s, before, r)
	return r
}

// readReplica is like [caller.sendAndConfirm], but writes nothing.
func (c *caller) readReplica(ctx context.Context, to destination, s step) result {
	r := c.send(ctx, to, s)
	isTrusted := c.knownToServe || c.profile.WrittenKey == "" || errorCode(r) == "NoSuchKey"
	if isTrusted || !isSuspect(s, keyState{mayExist: true}, r) {
		c.hasReadOnConnection = r.isRead()
		return r
	}

	if !c.returnsWrittenKey(ctx, to) {
		return result{err: fmt.Errorf("%s: %w (%s)", s.name, workload.ErrNoTestWrite, r.Describe())}
	}
	if c.hasReadOnConnection && !r.EndsAtClose { // The node served reads both before and after this reply.
		return r
	}
	return c.send(ctx, to, s) // The node may have started just after its first reply.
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
	mayBeCutShort := suspect.EndsAtClose && suspect.Status == http.StatusOK
	switch isServing := c.isServing(ctx, to, suspect); {
	case !isServing && !suspect.isRead():
		return suspect
	case !isServing:
		return result{err: fmt.Errorf("%s: %w (%s)", s.name, errNotServing, suspect.Describe())}
	case c.seen.wasServingAt(to.addr, sentAt) && !mayBeCutShort:
		return suspect
	}

	// The node may have started just after its reply, or one of its workers may have crashed during it.
	again := c.send(ctx, to, step{name: stepGet, key: s.key, wantsVersion: s.wantsVersion})
	if s.name == stepGet || again.class == classAbsent {
		return again
	}
	return result{err: suspect.err}
}

// isServing reports whether the node that sent a suspect reply accepts a write. A follower that returns another key
// also serves, except for the reads that prove a loss.
func (c *caller) isServing(ctx context.Context, to destination, suspect result) bool {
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
	case errorCode(suspect) == "NoSuchKey": // Only the store itself sends this code.
		return true
	}

	return c.returnsWrittenKey(ctx, to)
}

func (c *caller) returnsWrittenKey(ctx context.Context, to destination) bool {
	r := c.send(ctx, to, step{name: stepGet, key: c.profile.WrittenKey})
	return r.class == classOK && startsLikeValue(r.value)
}

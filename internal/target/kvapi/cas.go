package kvapi

import (
	"context"
	"fmt"

	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/target/client"
)

// compareAndSwap writes req.Value if the key holds req.Expect, or if it is absent and req.Expect is "".
func (c *caller) compareAndSwap(
	ctx context.Context, to destination, req history.Request,
) (client.Attempt, payload.Condition) {
	s := step{name: stepCAS, key: req.Key, value: req.Value, expect: req.Expect}
	if req.Expect == "" && c.api.CanCreate() {
		s.name = stepCreate
	} else if c.dialect.needsVersion(stepCAS) {
		current := c.sendAndConfirm(ctx, to, versionRead(s.key))
		if !current.isRead() {
			return attemptBeforeWrite(current), payload.ConditionUnsent
		}
		if !current.holds(req.Expect) {
			return c.writeOutdated(ctx, to, s, current)
		}
		s.version = current.version
	}

	written := c.sendAndConfirm(ctx, to, s)
	if written.isConditionRefused() {
		return c.explainRefusal(ctx, to, s, written)
	}
	return attemptForSwap(s.expect, written), conditionOf(written)
}

// explainRefusal reads a key whose conditional write was refused.
//
// A refusal proves only that the write had no effect: the key may have a new version with the same value, or the store
// may refuse concurrent writes. The operation therefore reports a mismatch only with a value that it has read.
func (c *caller) explainRefusal(
	ctx context.Context, to destination, s step, written result,
) (client.Attempt, payload.Condition) {
	const refused = "the store refused the conditional write"

	switch current := c.sendAndConfirm(ctx, to, step{name: stepGet, key: s.key}); {
	case written.class == classUnconfirmed && current.holds(s.value):
		// The scenario may have misspelled the field, so do not report that the store applied a refused write.
		err := fmt.Errorf("%w: %w, but the write took effect", history.ErrUnreadable, written.err)
		return client.Attempt{Result: client.OutcomeUnknown, Err: err}, payload.ConditionUnknown
	case !current.isRead() && written.class != classConflict:
		return attemptForFailedWrite(written), payload.ConditionUnknown
	case !current.isRead():
		return abortedAttempt(refused), payload.ConditionRefused
	case current.holds(s.expect):
		return abortedAttempt(refused), payload.ConditionRefusedMatch
	default:
		return c.mismatchAttempt(current), payload.ConditionRefused
	}
}

// writeOutdated finishes a compare-and-swap whose read did not find the expected value. It sends the write with a
// version that an acknowledged write has replaced, which the store must refuse. Without this, only a race between two
// clients could expose a store that ignores the condition.
func (c *caller) writeOutdated(
	ctx context.Context, to destination, s step, current result,
) (client.Attempt, payload.Condition) {
	s.version = c.seen.key(s.key).outdatedVersion
	if s.version == "" || s.version == current.version { // The checks report a lost write as such.
		return c.mismatchAttempt(current), c.writeOutdatedToPreflightKey(ctx, to, s)
	}

	written := c.sendAndConfirm(ctx, to, s)
	if written.isConditionRefused() {
		return c.mismatchAttempt(current), payload.ConditionRefused
	}
	return attemptForSwap(current.value, written), conditionOf(written)
}

// writeOutdatedToPreflightKey tests the condition in place of a key that has no outdated version yet. That is true of
// most keys in a short run, or in a large key space.
func (c *caller) writeOutdatedToPreflightKey(ctx context.Context, to destination, s step) payload.Condition {
	s.key = c.profile.SwappedKey
	s.version = c.profile.OutdatedVersion
	if s.key == "" {
		return payload.ConditionUnsent
	}

	// A fault may have undone the preflight's writes.
	if current := c.send(ctx, to, versionRead(s.key)); current.class != classOK || current.version == s.version {
		return payload.ConditionUnsent
	}

	written := c.send(ctx, to, s)
	if written.class == classOK {
		return payload.ConditionIgnored
	}
	return conditionOf(written)
}

// mismatchAttempt returns the attempt of a compare-and-swap whose read found another value than the expected one. The
// checks hold a compare-and-swap to be linearizable even if reads may be stale, so such a read proves no mismatch.
func (c *caller) mismatchAttempt(current result) client.Attempt {
	if c.staleReads {
		return abortedAttempt("a read, which may be stale, found another value")
	}
	return attemptForRead(current)
}

// attemptForSwap returns the attempt of a conditional write that the store did not refuse. found is the key's value
// before the write, or "" if it was absent.
func attemptForSwap(found string, written result) client.Attempt {
	if written.class != classOK {
		return attemptForFailedWrite(written)
	}

	reply := history.Reply{Outcome: history.OK, Swapped: true}
	if found != "" {
		reply.Found = &found
	}
	return client.Attempt{Reply: reply}
}

func conditionOf(written result) payload.Condition {
	switch {
	case written.class == classOK:
		return payload.ConditionAccepted
	case written.isConditionRefused():
		return payload.ConditionRefused
	case written.class == classUnsent:
		return payload.ConditionUnsent
	}
	return payload.ConditionUnknown
}

package workload

import (
	"math"
	"math/rand/v2"
	"sync"
	"time"

	"brownout/internal/plan"
	"brownout/internal/seed"
)

// The retry budget counts millionths of a token, so that ten deposits of 10 % add up to exactly one token.
const (
	retryToken      = 1_000_000
	retryBucketSize = 100 * retryToken
)

// A retryPolicy decides whether and when clients retry. Its budget is a token bucket that all clients share. The bucket
// starts empty, so retries never exceed their share of the operations so far.
type retryPolicy struct {
	backoff time.Duration
	jitter  float64
	seed    uint64
	deposit int64 // added to tokens for each operation; 0 if retries are not limited by a budget

	mu     sync.Mutex
	tokens int64
}

func newRetryPolicy(l plan.Load, runSeed uint64) *retryPolicy {
	r := &retryPolicy{backoff: l.Backoff, jitter: l.Jitter, seed: seed.Stream(runSeed, "jitter").Uint64()}
	if l.RetryBudget > 0 {
		r.deposit = max(1, int64(math.Round(l.RetryBudget*retryToken)))
	}
	return r
}

// depositForOp credits an operation's first attempt to the budget.
func (r *retryPolicy) depositForOp() {
	if r.deposit == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.tokens = min(r.tokens+r.deposit, retryBucketSize)
}

// takeToken takes a token for a retry, and reports whether there was one.
func (r *retryPolicy) takeToken() bool {
	if r.deposit == 0 {
		return true
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.tokens < retryToken {
		return false
	}
	r.tokens -= retryToken
	return true
}

// backoffAfter returns how long to wait after the failed attempt with the given id. retries is the number of retries so
// far. The jitter depends only on the seed and id.
func (r *retryPolicy) backoffAfter(id int64, retries int) time.Duration {
	const maxBackoff = float64(24 * time.Hour) // keeps the doubled backoff from overflowing
	var source rand.PCG
	source.Seed(r.seed, uint64(id))
	factor := 1 + r.jitter*(float64(source.Uint64()>>11)*0x1p-52-1)
	return time.Duration(min(math.Ldexp(float64(r.backoff), retries), maxBackoff) * factor)
}

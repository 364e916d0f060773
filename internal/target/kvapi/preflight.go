package kvapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/sys/access"
	"brownout/internal/workload"
)

// The preflight's keys have numbers above those of a load and its calibration, which still fit in 31 bits. Its values
// have numbers above those of a load's operations.
const (
	unwrittenKey     = "k2000000000"
	firstKeyNumber   = 2_000_000_001
	firstValueNumber = 900_000_000_000

	maxPreflightValueSize = 256
	shortValueSize        = 32 // of the first write, which shows whether a later one fails for its size
)

const (
	defaultStartTimeout = 15 * time.Second
	// samplesPerProof is the number of keys on which a proof must pass. One reply does not show which parts vary.
	samplesPerProof = 2
	// maxProofFailures lets a store that fails now and then reach the load, whose checks can accuse it.
	maxProofFailures = 3
	// A write has this long to become visible. The time doubles after each failure of a proof.
	visibleTimeout      = time.Second
	staleVisibleTimeout = 4 * time.Second // if the scenario declares stale reads
	maxBackoff          = 2
)

// A preflight proves what the checks of a load rely on, and learns the form of the store's replies.
//
// Each proof gets a new key, and depends only on the first value that it reads there. A cache therefore cannot fail it.
type preflight struct {
	*caller
	load         plan.Load
	endpoints    []workload.Endpoint
	startTimeout time.Duration
	onProof      func(node, claim string)
	learned      *Profile

	isLeaderFirst     bool // see [PrepareOptions.IsLeaderFirst]
	writesShortValues bool

	node         int // the index of the endpoint in use
	keys, values int // how many have been used
	failures     int // of the current proof, apart from outages
	samples      []sample
	last         result // the latest reply
}

// A sample is a reply that joins its pattern once the current proof has confirmed its meaning.
type sample struct {
	step   step
	result result
}

// A proof tests one claim about the store.
type proof struct {
	claim string
	test  func(ctx context.Context, key string) error
}

func (p *preflight) run(ctx context.Context) error {
	proofs := p.proofs()
	for i, pr := range proofs {
		for n := range samplesPerProof {
			isFirst := i+n == 0
			p.writesShortValues = isFirst
			if err := p.prove(ctx, pr, isFirst); err != nil && i == 0 && !isFirst {
				return p.blameValueSize(err)
			} else if err != nil {
				return err
			}
		}
		if p.onProof != nil {
			p.onProof(p.endpoints[p.node].Node, pr.claim)
		}
	}

	p.sampleOtherNodes(ctx, proofs)
	return nil
}

// blameValueSize returns the error for a write that failed with the load's values, after one with a short value passed.
func (p *preflight) blameValueSize(err error) error {
	failure, isRefuted := errors.AsType[*SetupError](err)
	size := min(p.load.ValueSize, maxPreflightValueSize)
	if !isRefuted || size <= shortValueSize || p.values == 0 {
		return err
	}
	return &SetupError{
		What:   fmt.Sprintf("%s; the value had %d bytes, and a short one had worked", failure.What, size),
		Remedy: fmt.Sprintf("if the store limits its values, write workload: {value: %dB}", shortValueSize),
	}
}

// prove repeats a proof on one node after another until it passes. The first proof also waits for the store to start,
// since a starting store may reply with anything.
func (p *preflight) prove(ctx context.Context, pr proof, isFirst bool) error {
	var refuted, unserved, ofLeader error
	p.failures = 0
	for began := time.Now(); ; p.node = (p.node + 1) % len(p.endpoints) {
		err := p.attempt(ctx, pr)
		if err == nil || ctx.Err() != nil {
			return err
		}
		if access.IsRefused(err) && time.Since(began) >= loginGracePeriod {
			return err
		}

		if p.isLeaderFirst && p.node == 0 {
			ofLeader = cmp.Or(ofLeader, err)
		}
		if isOutage(p.last) {
			unserved = err
		} else {
			p.failures++
			refuted = cmp.Or(refuted, err)
		}

		isLate := time.Since(began) >= p.startTimeout
		switch {
		case isLate && isFirst && refuted == nil:
			return &UnavailableError{p.startTimeout, p.last.err}
		case isLate, !isFirst && p.failures >= maxProofFailures*len(p.endpoints):
			return cmp.Or(ofLeader, refuted, unserved) // A follower may refuse any request.
		}
		pause(ctx, prepareInterval)
	}
}

// isOutage reports whether a reply says nothing about the request.
func isOutage(r result) bool {
	isServerError := r.Status >= http.StatusInternalServerError && r.Status != http.StatusNotImplemented
	return r.Status == 0 || r.Status == http.StatusTooManyRequests || (isServerError && !r.isRead())
}

// attempt runs a proof once, and learns from its replies if it passes.
func (p *preflight) attempt(ctx context.Context, pr proof) error {
	key := fmt.Sprint("k", firstKeyNumber+p.keys)
	p.keys++
	p.samples = nil

	if err := pr.test(ctx, key); err != nil {
		if bucket, ok := p.dialect.(*s3); ok {
			return cmp.Or(bucket.refusal(p.endpoints[p.node].Addr, p.last), err)
		}
		return err
	}

	for _, s := range p.samples {
		if kind := replyKind(s.step, s.result); p.needsPattern(s.step, s.result) {
			p.learned.Patterns[kind] = p.learned.Patterns[kind].With(formOf(s.step, s.result))
		}
	}
	return nil
}

// sampleOtherNodes learns the replies of the other nodes, since a follower may word them differently. A follower need
// not pass a proof.
func (p *preflight) sampleOtherNodes(ctx context.Context, proofs []proof) {
	p.failures = 0
	for range len(p.endpoints) - 1 {
		p.node = (p.node + 1) % len(p.endpoints)
		limited, cancel := context.WithTimeout(ctx, 2*visibleTimeout)
		for _, pr := range proofs {
			if limited.Err() == nil {
				_ = p.attempt(limited, pr)
			}
		}
		cancel()
	}
}

// ask sends a step to the current node. Its reply does not become a sample.
func (p *preflight) ask(ctx context.Context, s step) result {
	addr := p.endpoints[p.node].Addr
	p.last = p.dialect.send(ctx, destination{addr, time.Now().Add(prepareAttemptTimeout)}, s)
	return p.last
}

// sample sends a step whose reply the proof will verify.
func (p *preflight) sample(ctx context.Context, s step) result {
	r := p.ask(ctx, s)
	p.samples = append(p.samples, sample{s, r})
	return r
}

// awaitValue reads a key until it holds a value, or is absent for "". It returns the last result.
func (p *preflight) awaitValue(ctx context.Context, key, value string) result {
	timeout := visibleTimeout
	if p.staleReads {
		timeout = staleVisibleTimeout
	}
	timeout <<= min(p.failures, maxBackoff)
	deadline := time.Now().Add(timeout)
	if p.failures > 0 { // A cache may have kept the reply to a read that came too early.
		pause(ctx, timeout/2)
	}

	for get := (step{name: stepGet, key: key}); ; pause(ctx, prepareInterval) {
		r := p.ask(ctx, get)
		if r.holds(value) {
			p.samples = append(p.samples, sample{get, r})
			return r
		}
		if time.Now().After(deadline) || ctx.Err() != nil {
			return r
		}
	}
}

func (p *preflight) newValue() string {
	p.values++
	padding := history.Padding{Size: min(p.load.ValueSize, maxPreflightValueSize), Compression: p.load.Compression}
	if p.writesShortValues {
		padding.Size = min(padding.Size, shortValueSize)
	}
	return padding.Pad(fmt.Sprint("v", firstValueNumber+p.values))
}

// failure returns the error for a proof that the latest reply has failed. field is a path below client.http.
func (p *preflight) failure(what, field, advice string) error {
	evidence := p.last.Describe()
	if p.last.Status == 0 || errors.Is(p.last.err, history.ErrUnreadable) {
		// The judge takes the prefix for a failure of brownout's client.
		evidence = strings.TrimPrefix(p.last.err.Error(), history.ErrUnreadable.Error()+": ")
	}

	e := &SetupError{What: fmt.Sprintf("before the load, %s (%s)", what, evidence)}
	switch request, _, _ := strings.Cut(field, "."); {
	case p.api.S3 == nil:
		e.Remedy = "check target.client.http." + field + ": " + advice
	case request == string(stepCAS), request == string(stepCreate), field == versionField:
		e.What = "the store does not support conditional writes: " + e.What
		e.Remedy = "remove cas from workload.mix"
	default:
		e.Remedy = "check target.client.s3, and that target.port is the port of the S3 API"
	}
	return e
}

func pause(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

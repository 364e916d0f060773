package workload

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/plan"
)

// This file tests the read-backs of an HTTP load before the load starts. Without that test, a wrong path would look
// like the loss of every request, and a path that always exists like the loss of none.

const (
	// firstTestWriteID is the ID of the first test write, and controlID the ID of a request that is never sent. They
	// differ from the IDs of the load, the calibration and the probes, and fit a 32-bit column.
	firstTestWriteID = 2_100_000_000
	controlID        = 2_099_999_999

	// sampleWrites is the number of test writes whose replies show which parts of an acknowledgement vary.
	sampleWrites = 4
	// A further test write is sent every testWriteInterval until one is found, because the application may drop some.
	testWriteInterval = 500 * time.Millisecond
	maxTestWrites     = 10
	// minStragglerWait is the least time that the other test writes get to appear after the first.
	minStragglerWait = time.Second
	// maxWorkerInterval is the further time that they get if a periodic worker may apply them.
	maxWorkerInterval = 10 * time.Second
)

// A Preflight proves what the checks of an HTTP load rely on, with requests whose IDs the load never uses.
type Preflight struct {
	Load   plan.Load
	Dialer Dialer
	// ClusterOf returns the cluster of a server; see [plan.HTTPVerify.Server]. The server "" is that of the load.
	ClusterOf func(server string) Cluster
	Show      func(history.Request, history.Reply) // gets each request; may be nil

	isRunning bool
	writes    int    // the number of test writes so far
	lastReply string // describes the reply to the latest test write
	facts     map[verifyID]*verifyFacts
}

// verifyFacts holds what the preflight has learned about one read-back.
type verifyFacts struct {
	found  []*effect      // the test writes that it has found
	copies map[string]int // how many of those each replica has
	// cachesAbsence is set if a read before a write keeps later reads from finding that write.
	cachesAbsence bool
	// bypassesCache is set if there is a cache, and a query parameter gets past it. cachesAbsence is then false.
	bypassesCache bool
}

// A pendingEffect is an effect of a test write that has not been found yet.
type pendingEffect struct {
	*effect
	readFrom time.Time
}

// Run returns an error unless each read-back finds a test write within timeout, and shows that an unsent request is
// absent. The error names the field to correct.
func (t *Preflight) Run(ctx context.Context, timeout time.Duration) error {
	t.facts = map[verifyID]*verifyFacts{}
	t.isRunning = true
	defer func() { t.isRunning = false }()

	for _, name := range t.Load.Kinds() {
		r := t.Load.HTTP.Request(name)
		if r == nil || r.Verify == nil {
			continue
		}
		if err := t.testRequest(ctx, r, timeout); err != nil {
			return cmp.Or(context.Cause(ctx), fmt.Errorf("request %s: %w", name, err))
		}
	}
	return nil
}

func (t *Preflight) testRequest(ctx context.Context, r *plan.HTTPRequest, timeout time.Duration) error {
	var facts []*verifyFacts
	for i, v := range r.Verify {
		timeout = max(timeout, v.Within)
		facts = append(facts, &verifyFacts{copies: map[string]int{}})
		t.facts[verifyID{history.Kind(r.Name), i}] = facts[i]
	}

	began := time.Now()
	pending, err := t.findFirstWrite(ctx, r, facts, timeout)
	if err != nil {
		return err
	}
	stragglerWait := minStragglerWait + time.Since(began)

	for _, f := range facts {
		if err := t.testAbsence(ctx, f.found[0]); err != nil {
			return err
		}
	}

	t.testCaches(ctx, r, pending, stragglerWait)

	if t.Load.Retries > 0 && r.HasIdempotencyKey() { // The reply to a retry may have a form of its own.
		for _, e := range facts[0].found {
			retry := e.request(t.Load)
			retry.Data = payload.TestWrite
			t.send(ctx, "", "", retry)
		}
	}
	return nil
}

// findFirstWrite sends test writes until each read-back has found one. It returns the effects that are still missing.
func (t *Preflight) findFirstWrite(
	ctx context.Context, r *plan.HTTPRequest, facts []*verifyFacts, timeout time.Duration,
) (pending []pendingEffect, _ error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var problem error
	note := func(err error) {
		if err != nil && (problem == nil || ctx.Err() == nil) {
			problem = err
		}
	}

	var acknowledged int
	var lastWrite time.Time
	ok := retryUntilOK(ctx, func() bool {
		for acknowledged < sampleWrites || (acknowledged < maxTestWrites && time.Since(lastWrite) >= testWriteInterval) {
			effects, err := t.write(ctx, r, "", payload.TestWrite)
			if err != nil {
				note(err)
				break
			}
			acknowledged++
			lastWrite = time.Now()

			// Each further write gets more time before its first read, whose response a cache may keep.
			delay := time.Duration(acknowledged-sampleWrites) * testWriteInterval
			for _, e := range effects {
				pending = append(pending, pendingEffect{e, lastWrite.Add(delay)})
			}
		}

		var err error
		pending, err = t.findPending(ctx, pending)
		note(err)
		return !slices.ContainsFunc(facts, func(f *verifyFacts) bool { return f.found == nil })
	})

	switch {
	case acknowledged == 0:
		return nil, fmt.Errorf("no test write was acknowledged within %v: %w; correct the request, or its status or "+
			"success", timeout, problem)
	case !ok:
		return nil, fmt.Errorf("no test write was found within %v, before any fault: %w, after the reply %s; correct "+
			"the request or verify, or set verify.within if the effect takes longer", timeout, problem, t.lastReply)
	}
	return pending, nil
}

// findPending reads each effect back once. It returns those that are missing, and the reason for the first.
func (t *Preflight) findPending(ctx context.Context, all []pendingEffect) (missing []pendingEffect, problem error) {
	for _, e := range all {
		if time.Now().Before(e.readFrom) {
			missing = append(missing, e)
		} else if err := t.find(ctx, e.effect); err != nil {
			missing = append(missing, e)
			problem = cmp.Or(problem, err)
		} else {
			facts := t.facts[e.verifyID()]
			facts.found = append(facts.found, e.effect)
		}
	}
	return missing, problem
}

// testAbsence returns an error unless the read-back of e shows that requests that were never sent are absent.
func (t *Preflight) testAbsence(ctx context.Context, e *effect) error {
	const samples = 3
	var failures []error
	for i := range int64(samples) {
		control := e.control()
		control.query.Of -= i + 1 // No cache may hold the response for the control after the load.
		rep := t.readFrom(ctx, "", control)

		if seen, ok := decodeEffect(rep); !ok {
			failures = append(failures, rep.Err)
		} else if seen.Count > 0 {
			return fmt.Errorf("it finds a request that was never sent (%s %s: %s), so it cannot show a loss; correct "+
				"verify.path, add a field and a value that only this request's effect has, or set verify.absent",
				e.verify.Method(), seen.Path, seen.Seen)
		}
	}

	// An application may reject an id that imitates its own, and still report a lost one as absent.
	if len(failures) == samples && e.verify.AddressesOwnID() {
		return fmt.Errorf("it does not show that a request that was never sent is absent (%w); "+
			"describe that response in verify.absent", failures[0])
	}
	return nil
}

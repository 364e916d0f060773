// Package readback checks the history of an HTTP load whose requests are read back after the faults.
//
// A read-back is a GET that looks for one effect of an earlier request. It shows that the effect is present, that it is
// absent, or nothing at all. Some read-backs also count how often the request took effect. The package checks that the
// effects of every acknowledged request are present, and that no request took effect twice.
package readback

import (
	"context"
	"strings"

	"brownout/checker"
	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/plan"
)

// AtMostOnce is the name of the check that no request took effect twice. The other check is [checker.Durable].
const AtMostOnce = "at-most-once"

// Options describe the run whose history is checked.
type Options struct {
	Load *plan.HTTPLoad
	// Disruptions are the periods in which the application may have lost data: faults, actions, exits and failovers.
	Disruptions []checker.Span
	// Crashes are the exits and failovers. If there are any, a pass needs a request from before the last of them.
	Crashes []checker.Crash
}

// A Checker implements [checker.Checker].
type Checker struct {
	opt      Options
	requests map[int64]*request // by the ID of the first attempt
	inOrder  []*request         // by the time of the first attempt
	existing map[effectID]bool  // the effects that were present before the load
	// foundControls holds the read-backs that found a request that was never sent.
	foundControls map[*plan.HTTPVerify]payload.Effect
	interference  interference

	durability checker.DurabilityResult
}

// An effectID identifies one effect of one request.
type effectID struct {
	request int64
	verify  *plan.HTTPVerify
}

// A request is an operation of the load that has read-backs, with all its attempts.
type request struct {
	planned  *plan.HTTPRequest
	id       int64
	key      string
	call     int64 // when the first attempt was sent
	attempts int64
	last     attempt
	effects  []effect // one for each of planned.Verify
}

// An attempt is one sending of a request.
type attempt struct {
	id           int64
	ret          int64
	node         string
	outcome      history.Outcome
	status       int // 0 if the outcome is not OK
	acknowledged bool
}

// An effect holds the most telling read-back of one effect of a request.
type effect struct {
	payload.Effect
	isRead bool   // a read-back showed the presence or the absence of the effect
	readID int64  // the ID of that read-back
	readAt int64  // when it returned
	waited int64  // see [payload.ReadBack.Waited]
	err    string // the error of the latest read-back that failed
}

// New returns a checker for one history.
func New(opt Options) *Checker {
	return &Checker{
		opt: opt, requests: map[int64]*request{}, existing: map[effectID]bool{},
		foundControls: map[*plan.HTTPVerify]payload.Effect{},
		interference:  interference{changed: map[string]string{}, deleted: map[string]string{}},
	}
}

// Add implements [checker.Checker].
func (c *Checker) Add(op *checker.Operation) {
	planned := c.opt.Load.Request(string(op.Kind))
	if planned != nil && op.Phase == "" && op.Outcome != history.Fail {
		c.interference.add(planned, op.Key)
	}
	switch {
	case planned == nil || planned.Verify == nil:
	case op.Phase == "":
		c.addAttempt(planned, op)
	default:
		c.addReadBack(planned, op)
	}
}

func (c *Checker) addAttempt(planned *plan.HTTPRequest, op *checker.Operation) {
	id := op.ID % history.RetryIDStep
	r := c.requests[id]
	if r == nil {
		r = &request{
			planned: planned, id: id, key: strings.Clone(op.Key), call: op.Call,
			effects: make([]effect, len(planned.Verify)),
		}
		c.requests[id] = r
		c.inOrder = append(c.inOrder, r)
	}
	r.attempts++
	if !r.last.acknowledged {
		reply, acknowledged := payload.Acknowledgement(op)
		r.last = attempt{
			id: op.ID, ret: op.Return, node: strings.Clone(op.Node), outcome: op.Outcome, status: reply.Status,
			acknowledged: acknowledged,
		}
	}
}

func (c *Checker) addReadBack(planned *plan.HTTPRequest, op *checker.Operation) {
	var query payload.ReadBack
	var seen payload.Effect
	if op.Data.Decode(&query, &seen) != nil || query.Verify < 0 || query.Verify >= len(planned.Verify) {
		return // the effect stays unread
	}
	verify := &planned.Verify[query.Verify]
	isPresent := op.Outcome == history.OK && seen.Count > 0
	switch r := c.requests[query.Of]; {
	case query.Control && isPresent:
		c.foundControls[verify] = seen
	case op.Phase == history.Preload && (isPresent || seen.Differs):
		c.existing[effectID{query.Of, verify}] = true
	case op.Phase != history.Final || r == nil || r.planned != planned:
	case op.Outcome != history.OK:
		r.effects[query.Verify].err = strings.Clone(op.Error)
	case seen.Count >= r.effects[query.Verify].Count:
		e := &r.effects[query.Verify]
		*e = effect{Effect: seen, isRead: true, readID: op.ID, readAt: op.Return, waited: max(e.waited, query.Waited)}
	}
}

// Findings implements [checker.Checker].
func (c *Checker) Findings(ctx context.Context, _ checker.Options) ([]checker.Finding, error) {
	shared := c.findSharedPaths()
	return []checker.Finding{c.checkDurable(shared), c.checkAtMostOnce(shared)}, context.Cause(ctx)
}

// Durability returns the acknowledged requests that are lost. Call Findings first.
func (c *Checker) Durability() checker.DurabilityResult { return c.durability }

// Close implements [checker.Checker].
func (c *Checker) Close() {}

// Package readback checks the history of an HTTP load whose requests are read back after the faults.
//
// A read-back is a read that looks for one effect of an earlier request. It shows that the effect is present, that it is
// absent, or nothing at all. Some read-backs also count how often the request took effect. The package checks that the
// effects of every acknowledged request are present, and that no request took effect twice.
package readback

import (
	"context"
	"strings"

	"brownout/checker"
	"brownout/internal/analysis/opstats"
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

	readers map[string]bool // the nodes that have shown an effect

	// hasOldOutcomes is set for a history in which a request with a 4xx status failed, and was not read back.
	hasOldOutcomes bool

	// Findings sets these fields.
	shared         map[effectID]sharedPath
	hasCopies      map[*plan.HTTPVerify]bool // whether several nodes have shown the effect of one attempt
	provenWordings map[wordingID]bool
	durability     checker.DurabilityResult
}

// An effectID identifies one effect of one request.
type effectID struct {
	request int64
	verify  *plan.HTTPVerify
}

// A request is an operation of the load that has read-backs, with all its attempts.
type request struct {
	planned   *plan.HTTPRequest
	id        int64
	key       string
	call      int64 // when the first attempt was sent
	attempts  int64 // those that may have reached the application
	unreached int64 // the other attempts, such as those that could not connect
	last      attempt
	effects   []effect // one for each of planned.Verify

	doubtfulReply string // the error of an attempt that may have been acknowledged
}

// An attempt is one sending of a request.
type attempt struct {
	id           int64
	ret          int64
	node         string
	outcome      history.Outcome
	reply        payload.HTTPReply // zero if the outcome is not OK
	acknowledged bool
}

// New returns a checker for one history.
func New(opt Options) *Checker {
	return &Checker{
		opt: opt, requests: map[int64]*request{}, existing: map[effectID]bool{}, readers: map[string]bool{},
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
		return
	case op.Phase != "":
		c.addReadBack(planned, op)
	case !opstats.IsUnsent(op):
		c.addAttempt(planned, op)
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

	if op.Outcome == history.Fail {
		r.unreached++
	} else {
		r.attempts++
	}

	if op.MayBeAcknowledged() {
		r.doubtfulReply = strings.Clone(op.Error)
	}
	if !r.last.acknowledged {
		reply, acknowledged := payload.Acknowledgement(op)
		reply.Fields = nil // The read-backs have those that matter.
		r.last = attempt{
			id: op.ID, ret: op.Return, node: strings.Clone(op.Node), outcome: op.Outcome, reply: reply,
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
	case op.Phase == history.Final && r != nil && r.planned == planned:
		r.effects[query.Verify].add(verify, op, query, seen)
		c.hasOldOutcomes = query.Nodes == 0
		if isPresent && !c.readers[op.Node] {
			c.readers[strings.Clone(op.Node)] = true
		}
	}
}

// Findings implements [checker.Checker].
func (c *Checker) Findings(ctx context.Context, _ checker.Options) ([]checker.Finding, error) {
	c.shared = c.findSharedPaths()
	c.hasCopies = c.findCopies()
	c.provenWordings = c.findProvenWordings()
	c.inferExisting()
	return []checker.Finding{c.checkDurable(), c.checkAtMostOnce()}, context.Cause(ctx)
}

// WasReadFrom reports whether a node has shown any effect.
func (c *Checker) WasReadFrom(node string) bool { return c.readers[node] }

// Durability returns the acknowledged requests that are lost. Call Findings first.
func (c *Checker) Durability() checker.DurabilityResult { return c.durability }

// Close implements [checker.Checker].
func (c *Checker) Close() {}

package readback

import (
	"fmt"
	"slices"
	"strings"

	"brownout/checker"
	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/plan"
	"brownout/internal/quantity"
)

// An effect holds the read-backs of one effect of a request.
type effect struct {
	reading           // the highest count on a node that the load uses
	isRead  bool      // such a node showed the presence or the absence of the effect
	byNode  []reading // the highest count on each node that answered
	err     string    // the error of the latest read-back that failed

	waited       int64  // see [payload.ReadBack.Waited]
	lastFailed   bool   // a node did not answer after that wait
	nodes        int    // see [payload.ReadBack.Nodes]
	isReplicated bool   // see [payload.ReadBack.Replicated]
	isUntested   bool   // see [payload.ReadBack.Untested]
	replyFields  string // the read-back's path and body, with the fields of the request's reply unmasked
}

// A reading is the response of one node to a read-back.
type reading struct {
	payload.Effect
	node   string // see [payload.ReadBack.Node]
	method string
	readID int64
	readAt int64
}

// describeRead returns the request line of the read-back.
func (r reading) describeRead() string { return r.method + " " + r.Path }

func (e *effect) add(v *plan.HTTPVerify, op *checker.Operation, query payload.ReadBack, seen payload.Effect) {
	e.nodes = query.Nodes
	e.isReplicated = query.Replicated
	e.isUntested = query.Untested
	e.replyFields = plan.ExpandReply(v.Path+v.Body, query.Fields)
	if op.Outcome != history.OK {
		e.err = strings.Clone(op.Error)
		e.lastFailed = e.lastFailed || query.Waited > 0
		return
	}

	latest := reading{Effect: seen, node: query.Node, method: v.Method(), readID: op.ID, readAt: op.Return}
	if i := slices.IndexFunc(e.byNode, func(r reading) bool { return r.node == query.Node }); i < 0 {
		e.byNode = append(e.byNode, latest)
	} else if seen.Count >= e.byNode[i].Count {
		e.byNode[i] = latest
	}

	if !query.Copy && seen.Count >= e.Count {
		e.reading = latest
		e.isRead = true
		e.waited = max(e.waited, query.Waited)
	}
}

// nodesWhere returns the names of the nodes on which the effect is present, or of those on which it is absent.
func (e *effect) nodesWhere(present bool) (names []string) {
	for _, r := range e.byNode {
		if r.node != "" && (r.Count > 0) == present {
			names = append(names, r.node)
		}
	}
	return names
}

// findCopies returns the read-backs for which several nodes have shown a test write, or a request that nothing had
// a reason to retry.
func (c *Checker) findCopies() map[*plan.HTTPVerify]bool {
	hasCopies := map[*plan.HTTPVerify]bool{}
	for _, r := range c.inOrder {
		wasSentOnce := r.attempts == 1 && !c.isDisrupted(r.call, r.last.ret)
		for i, e := range r.effects {
			if e.isReplicated || (wasSentOnce && len(e.nodesWhere(true)) > 1) {
				hasCopies[&r.planned.Verify[i]] = true
			}
		}
	}
	return hasCopies
}

// totalOf returns how often the request's effect i is present. That is the highest count of any replica. If the nodes
// share no data, a retry that reached another node adds to the count.
func (c *Checker) totalOf(r *request, i int) reading {
	e := &r.effects[i]
	total := e.reading
	var sum int64
	for _, own := range e.byNode {
		if own.Count > total.Count {
			total = own
		}
		if own.node != "" {
			sum += own.Count
		}
	}

	if !c.hasCopies[&r.planned.Verify[i]] && sum > total.Count {
		total.Count = sum
		total.Seen = fmt.Sprintf("a count of %d on %s together", sum, strings.Join(e.nodesWhere(true), " and "))
	} else if len(e.byNode) > 1 && total.node != "" {
		total.Seen += " on " + total.node
	}
	return total
}

// MissingCopies counts and describes the acknowledged requests that only some replicas have, although the test writes
// reached all.
func (c *Checker) MissingCopies() (count int, description string) {
	var partial tally
	for _, r := range c.inOrder {
		i := slices.IndexFunc(r.effects, func(e effect) bool {
			return e.isReplicated && e.Count > 0 && e.nodesWhere(false) != nil
		})
		if i >= 0 && r.last.acknowledged {
			lacking := strings.Join(r.effects[i].nodesWhere(false), " and ")
			partial.add(fmt.Sprintf("%s %d is missing on %s", r.planned.Name, r.id, lacking))
		}
	}
	if partial.n == 0 {
		return 0, ""
	}

	return partial.n, fmt.Sprintf("%s reached only some replicas, although the test writes reached all: %s",
		quantity.Plural(partial.n, "acknowledged write"), partial.first)
}

package invariant

import (
	"cmp"
	"fmt"

	"brownout/checker"
	"brownout/checker/internal/anomaly"
)

// A SetOp adds elements to the set of a key, or reads all of them. Sets start empty.
type SetOp struct {
	Op
	Key      string
	Read     bool
	Elements []string
}

// Set checks that the last read of each set contains every element that was acknowledged or read before it began. It
// also checks that no read contains an element more often than it may have been added. Earlier reads may be stale.
func Set(ops []SetOp) checker.Finding {
	var c setCheck
	undecided := ""
	for _, ops := range byKey(ops, func(op SetOp) string { return op.Key }) {
		c.findLost(ops)
		c.findUnexpected(ops)
		var end unreadTail
		for _, op := range ops {
			end.add(op.Op, op.Read)
		}
		undecided = cmp.Or(undecided, end.undecided("adds", 0))
	}
	check := anomaly.Check{
		Name: "set", Main: true, N: c.covered, Unit: "adds read back",
		Passed:  fmt.Sprintf("%d acknowledged adds kept", c.covered),
		Missing: "no read began after an acknowledged add",
	}
	if c.uncovered > 0 {
		check.Passed += fmt.Sprintf(", and %d during the last read not checked", c.uncovered)
	}
	if c.covered > 0 {
		check.Undecided = undecided
	}
	return c.found.Finding(check)
}

// A setCheck accumulates the anomalies and the evidence of all sets in a history.
type setCheck struct {
	found anomaly.Set
	// checkedAdds is the number of adds that were acknowledged before the last read began. uncheckedAdds is the number
	// of the other acknowledged adds.
	covered, uncovered int
}

// findLostElements reports the elements that one set's last read lacks, although they were added or read before it.
func (c *setCheck) findLost(ops []SetOp) {
	var last SetOp
	for _, op := range ops {
		if op.Read && op.ok() && (!last.Read || op.Call > last.Call) {
			last = op
		}
	}
	settled := map[string]bool{} // the elements that are in the last read, or were already reported as lost
	for _, e := range last.Elements {
		settled[e] = true
	}
	for _, op := range ops {
		if !last.Read || !op.acknowledgedBefore(last.Op) {
			if !op.Read && op.ok() {
				c.uncovered++
			}
			continue
		}
		verb := "read"
		if !op.Read {
			verb = "added"
			c.covered++
		}
		for _, e := range op.Elements {
			if !settled[e] {
				settled[e] = true
				c.found.Add("lost element", last.explain(op.Key, "the last read lacks %s, which op %d %s", e,
					op.ID, verb))
			}
		}
	}
}

// findUnexpectedElements reports the elements that a read returned more often than they may have been added.
func (c *setCheck) findUnexpected(ops []SetOp) {
	adds := map[string]int{} // for each element, the number of adds that may have taken effect
	first := map[string]int64{}
	for _, op := range ops {
		if op.Read || op.Outcome == checker.OutcomeFail {
			continue
		}
		for _, e := range op.Elements {
			adds[e]++
			if adds[e] == 1 || op.Call < first[e] {
				first[e] = op.Call
			}
		}
	}
	seen := map[string]int{}
	for _, op := range ops {
		if !op.Read || !op.ok() {
			continue
		}
		clear(seen)
		for _, e := range op.Elements {
			seen[e]++
			if adds[e] == 0 || first[e] > op.Return {
				c.found.Add("unexpected element",
					op.explain(op.Key, "a read found %s, whose add failed or was not sent", e))
			} else if seen[e] > adds[e] {
				c.found.Add("duplicate element", op.explain(op.Key, "a read found %s more often than it was added", e))
			}
		}
	}
}

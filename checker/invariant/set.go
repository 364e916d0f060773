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
	Key string
	// Read is set if the operation reads Elements, and clear if it adds them.
	Read     bool
	Elements []string
}

// Set checks that the last read of each set contains every element that was acknowledged or read before it began. It
// also checks that no read contains an element more often than it may have been added. Earlier reads may be stale.
func Set(ops []SetOp) checker.Finding {
	var c setCheck
	undecided := ""
	for _, ops := range groupByKey(ops, func(op SetOp) string { return op.Key }) {
		c.findLostElements(ops)
		c.findUnexpectedElements(ops)
		var unread unreadWriteTracker
		for _, op := range ops {
			unread.add(op.Op, op.Read)
		}
		undecided = cmp.Or(undecided, unread.undecidedReason("adds", 0))
	}
	check := anomaly.Check{
		Name: "set", Main: true, N: c.checkedAdds, Unit: "adds read back",
		PassedReason: fmt.Sprintf("%d acknowledged adds kept", c.checkedAdds),
		Missing:      "no read began after an acknowledged add",
	}
	if c.uncheckedAdds > 0 {
		check.PassedReason += fmt.Sprintf(", and %d during the last read not checked", c.uncheckedAdds)
	}
	if c.checkedAdds > 0 {
		check.UndecidedReason = undecided
	}
	return c.anomalies.Finding(check)
}

// A setCheck accumulates the anomalies and the evidence of all sets in a history.
type setCheck struct {
	anomalies anomaly.Set
	// checkedAdds is the number of adds that were acknowledged before the last read began. uncheckedAdds is the number
	// of the other acknowledged adds.
	checkedAdds, uncheckedAdds int
}

// findLostElements reports the elements that one set's last read lacks, although they were added or read before it.
func (c *setCheck) findLostElements(ops []SetOp) {
	var last SetOp
	for _, op := range ops {
		if op.Read && op.succeeded() && (!last.Read || op.Call > last.Call) {
			last = op
		}
	}
	foundOrReported := map[string]bool{} // the elements that are in the last read, or were already reported as lost
	for _, e := range last.Elements {
		foundOrReported[e] = true
	}
	for _, op := range ops {
		if !last.Read || !op.acknowledgedBefore(last.Op) {
			if !op.Read && op.succeeded() {
				c.uncheckedAdds++
			}
			continue
		}
		verb := "read"
		if !op.Read {
			verb = "added"
			c.checkedAdds++
		}
		for _, e := range op.Elements {
			if !foundOrReported[e] {
				foundOrReported[e] = true
				c.anomalies.Add("lost element", last.explainFunc(op.Key, "the last read lacks %s, which op %d %s", e,
					op.ID, verb))
			}
		}
	}
}

// findUnexpectedElements reports the elements that a read returned more often than they may have been added.
func (c *setCheck) findUnexpectedElements(ops []SetOp) {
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
		if !op.Read || !op.succeeded() {
			continue
		}
		clear(seen)
		for _, e := range op.Elements {
			seen[e]++
			if adds[e] == 0 || first[e] > op.Return {
				c.anomalies.Add("unexpected element",
					op.explainFunc(op.Key, "a read found %s, whose add failed or was not sent", e))
			} else if seen[e] > adds[e] {
				c.anomalies.Add("duplicate element",
					op.explainFunc(op.Key, "a read found %s more often than it was added", e))
			}
		}
	}
}

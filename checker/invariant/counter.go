package invariant

import (
	"cmp"
	"fmt"
	"slices"
	"sort"

	"brownout/checker"
	"brownout/checker/internal/anomaly"
)

// A CounterOp adds a value, which may be negative, to the counter of a key, or reads it. Counters start at 0.
type CounterOp struct {
	Op
	Key string
	// Read is set if the operation reads Value, and clear if it adds Value.
	Read  bool
	Value int64
}

// Counter checks each read against a lower and an upper bound. A read must include the adds that were acknowledged
// before it began. It may include any other add that was sent before it ended and did not fail.
func Counter(ops []CounterOp) checker.Finding {
	var found anomaly.Set
	var reads, ackedAdds, unreadAdds int
	undecided := ""
	for _, ops := range groupByKey(ops, func(op CounterOp) string { return op.Key }) {
		var sent, acknowledged runningSums
		var unread unreadWriteTracker
		for _, op := range ops {
			unread.add(op.Op, op.Read)
			if !op.Read && op.Outcome != checker.OutcomeFail {
				sent.add(op.Call, op.Value)
			}
			if !op.Read && op.succeeded() {
				acknowledged.add(op.Return, op.Value)
			}
		}
		undecided = cmp.Or(undecided, unread.undecidedReason("adds", maxUnreadWriteFraction))
		ackedAdds += len(unread.ackedWrites)
		unreadAdds += unread.count()

		sent.accumulate()
		acknowledged.accumulate()
		for _, op := range ops {
			if !op.Read || !op.succeeded() {
				continue
			}
			certain := acknowledged.sumsUpTo(op.Call - 1)
			possible := sent.sumsUpTo(op.Return)
			if certain.positive != 0 || certain.negative != 0 {
				reads++
			}
			if lowerBound := certain.positive + possible.negative; op.Value < lowerBound {
				found.Add("counter too low", op.explainFunc(op.Key, "a read found %d instead of at least %d", op.Value,
					lowerBound))
			}
			if upperBound := possible.positive + certain.negative; op.Value > upperBound {
				found.Add("counter too high", op.explainFunc(op.Key, "a read found %d instead of at most %d", op.Value,
					upperBound))
			}
		}
	}
	check := anomaly.Check{
		Name: "counter", Main: true, N: reads, Unit: "reads",
		PassedReason: fmt.Sprintf("%d reads within their bounds",
			reads), Missing: "no read followed an acknowledged add",
	}
	if unreadAdds > 0 {
		check.PassedReason += "; " + describeUnread(unreadAdds, ackedAdds, "adds")
	}
	if reads > 0 {
		check.UndecidedReason = undecided
	}
	return found.Finding(check)
}

// runningSums holds the positive and the negative adds separately, by time. After accumulate, each entry is the sum of
// all adds up to its time.
type (
	runningSums []runningSum
	runningSum  struct{ at, positive, negative int64 }
)

func (s *runningSums) add(at, value int64) {
	*s = append(*s, runningSum{at, max(value, 0), min(value, 0)})
}

func (s runningSums) accumulate() {
	slices.SortFunc(s, func(a, b runningSum) int { return cmp.Compare(a.at, b.at) })
	for i := 1; i < len(s); i++ {
		s[i].positive += s[i-1].positive
		s[i].negative += s[i-1].negative
	}
}

// sumsUpTo returns the sums of the adds at or before the given time. Call accumulate first.
func (s runningSums) sumsUpTo(at int64) runningSum {
	if n := sort.Search(len(s), func(i int) bool { return s[i].at > at }); n > 0 {
		return s[n-1]
	}
	return runningSum{}
}

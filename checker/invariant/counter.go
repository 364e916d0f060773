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
	Key   string
	Read  bool
	Value int64
}

// Counter checks each read against a lower and an upper bound. A read must include the adds that were acknowledged
// before it began. It may include any other add that was sent before it ended and did not fail.
func Counter(ops []CounterOp) checker.Finding {
	var found anomaly.Set
	reads := 0
	undecided := ""
	for _, ops := range byKey(ops, func(op CounterOp) string { return op.Key }) {
		var sent, acknowledged sums
		var end tail
		for _, op := range ops {
			end.add(op.Op, op.Read)
			if !op.Read && op.Outcome != checker.OutcomeFail {
				sent.add(op.Call, op.Value)
			}
			if !op.Read && op.ok() {
				acknowledged.add(op.Return, op.Value)
			}
		}
		undecided = cmp.Or(undecided, end.undecided("adds", unreadTolerance))
		sent.accumulate()
		acknowledged.accumulate()
		for _, op := range ops {
			if !op.Read || !op.ok() {
				continue
			}
			certain := acknowledged.until(op.Call - 1)
			possible := sent.until(op.Return)
			if certain.up != 0 || certain.down != 0 {
				reads++
			}
			if least := certain.up + possible.down; op.Value < least {
				found.Add("counter too low", op.explain(op.Key, "a read found %d instead of at least %d", op.Value, least))
			}
			if most := possible.up + certain.down; op.Value > most {
				found.Add("counter too high", op.explain(op.Key, "a read found %d instead of at most %d", op.Value, most))
			}
		}
	}
	check := anomaly.Check{
		Name: "counter", Main: true, N: reads, Unit: "reads",
		Passed: fmt.Sprintf("%d reads within their bounds", reads), Missing: "no read followed an acknowledged add",
	}
	if reads > 0 {
		check.Undecided = undecided
	}
	return found.Finding(check)
}

// runningSums holds the positive and the negative adds separately, by time. After accumulate, each entry is the sum of
// all adds up to its time.
type (
	sums []sum
	sum  struct{ at, up, down int64 }
)

func (s *sums) add(at, value int64) { *s = append(*s, sum{at, max(value, 0), min(value, 0)}) }

func (s sums) accumulate() {
	slices.SortFunc(s, func(a, b sum) int { return cmp.Compare(a.at, b.at) })
	for i := 1; i < len(s); i++ {
		s[i].up += s[i-1].up
		s[i].down += s[i-1].down
	}
}

// upTo returns the sums of the adds at or before the given time. Call accumulate first.
func (s sums) until(at int64) sum {
	if n := sort.Search(len(s), func(i int) bool { return s[i].at > at }); n > 0 {
		return s[n-1]
	}
	return sum{}
}

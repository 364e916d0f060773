package expect

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"brownout/internal/quantity"
)

// A Question is a metric to compare between two targets. With a limit it is a regression gate, such as "p50(put) during
// f1 < +10%".
type Question struct {
	Metric Metric
	Period Period
	Cmp    string  // < or >; "" if there is no limit
	Limit  float64 // allowed change in percent; for errors, in percentage points of all operations
}

// TrimmedMean is the mean latency without the slowest 5 %.
const TrimmedMean = "trimmed_mean"

var measurable = slices.Concat(latencies[:len(latencies)-1], []string{TrimmedMean}, counters) // without max

// ParseGate reads a question with a limit. Its errors are all [*Error].
func ParseGate(text string) (Question, error) {
	p := &parser{text: text}
	if err := p.scan(); err != nil {
		return Question{}, err
	}
	w := p.peek()
	if !slices.Contains(measurable, w.text) && w.text != "service" && w.text != "response" &&
		!(Metric{Name: canonical(w.text)}).isLatency() {
		return Question{}, p.wrong(w, oneOf(measurable), measurable...)
	}
	var q Question
	var err error
	from := p.peek()
	if q.Metric, err = p.metric(); err != nil {
		return Question{}, err
	}
	if q.Metric.Shard != "" || q.Metric.Name == "max" {
		return Question{}, p.invalid(from, p.words[p.next-1], "a gate cannot use max or a single shard")
	}
	if q.Period, err = p.period("<", ">"); err != nil {
		return Question{}, err
	}
	if w := p.take(); w.text == "<" || w.text == ">" {
		q.Cmp = w.text
	} else {
		return Question{}, p.wrong(w, "< or >")
	}
	w = p.take()
	for p.peek().text == "%" || (w.text == "+" || w.text == "-") && p.peek().text != "" { // + 10 %
		next := p.take()
		w.text = w.text + next.text
		w.end = next.end
	}
	number, percent := strings.CutSuffix(w.text, "%")
	v, err := strconv.ParseFloat(number, 64)
	if !percent || err != nil || !strings.ContainsAny(number[:1], "+-") || v <= -100 || v > 1e6 {
		return Question{}, p.wrong(w, "a change from a to b, as in +10% or -5%")
	}
	q.Limit = v
	if w := p.peek(); w.text != "" {
		return Question{}, p.wrong(w, "the end of the gate")
	}
	return q, nil
}

// String prints the question as [ParseGate] reads it.
func (q Question) String() string {
	words := nonempty(q.Metric.String(), q.Period.String(), q.Cmp)
	if q.Cmp != "" {
		words = append(words, fmt.Sprintf("%+g%%", q.Limit))
	}
	return strings.Join(words, " ")
}

// Counts reports whether the question is about a share of operations, which may be 0,
// so that differences are compared and not ratios.
func (q Question) Counts() bool {
	return slices.Contains([]string{"errors", "unknown", "fails"}, q.Metric.Name)
}

// A Figure is the value of a question's metric in one run.
type Figure struct {
	Value   float64 `json:"value"`             // ns, operations per second, or percent
	N       int64   `json:"n"`                 // number of operations measured
	Problem string  `json:"why,omitempty"`     // reason why there is no value
	Idle    bool    `json:"idle,omitempty"`    // no value because no operation completed
	TooFew  bool    `json:"too_few,omitempty"` // no value because N is too small
	Queued  float64 `json:"queued,omitempty"`  // percentage points of errors that a lack of clients explains
}

// steady is how many operations must lie beyond a quantile for it to be compared:
// with fewer, single operations decide it.
const steady = 10

// Measure returns the question's metric for one run.
func (q Question) Measure(n Numbers) Figure {
	e := evaluation{s: Sentence{Check: Compare, Metric: q.Metric, Period: q.Period}, n: n}
	if q.Period.Name == "" && len(n.Faults) == 0 { // by default, while faults last: here it may do without
		e.s.Period = Period{InPhase, "run"}
	}
	if e.s.Fault() != "" || e.s.Period.Name != "run" {
		if _, why := e.unproven(); why != "" {
			return Figure{Problem: why}
		}
	}
	spans, words := e.spans()
	if len(spans) == 0 {
		return Figure{Problem: fmt.Sprintf("the run has no such period (%s)", words)}
	}
	ops := q.Metric.ops()
	if q.Metric.Name == "throughput" {
		done := n.Completed(ops, spans)
		length := e.length(spans)
		if length <= 0 || done == 0 {
			return Figure{Idle: true, Problem: "no operation completed " + words}
		}
		return Figure{Value: float64(done) / (float64(length) / 1e9), N: done}
	}
	if q.Counts() {
		c := n.Count(ops, spans)
		if c.All() < fewest {
			return Figure{N: c.All(), TooFew: true, Problem: tooFew(c.All(), q, words, fewest)}
		}
		bad := map[string]int64{"errors": c.Errors(), "unknown": c.Unknown, "fails": c.Fail}[q.Metric.Name]
		f := Figure{Value: 100 * float64(bad) / float64(c.All()), N: c.All()}
		if q.Metric.Name == "errors" {
			f.Queued = 100 * float64(c.Queued) / float64(c.All())
		}
		return f
	}
	if n.Summaries && q.Metric.Name != Mean {
		return Figure{Problem: q.Metric.Name + " is unknown: the load tool prints only the mean of each interval"}
	}
	var v, count int64
	need := int64(fewest)
	if q.Metric.isLatency() {
		v, count = n.latency(q.Metric, spans)
		need = q.Metric.needed(steady)
	} else {
		v, count = n.Trimmed(ops, spans)
	}
	if count < need {
		return Figure{N: count, TooFew: true, Problem: tooFew(count, q, words, need)}
	}
	return Figure{Value: float64(max(v, 1)), N: count}
}

func tooFew(n int64, q Question, words string, need int64) string {
	return fmt.Sprintf("only %s %s; comparing %s needs %d per run: use a longer phase or a higher rate",
		plural(float64(n), opWord(q.Metric.Op)+"operation"), words, q.Metric, need)
}

// Show prints a value of the question's metric.
func (q Question) Show(v float64) string {
	switch {
	case q.Metric.Name == "throughput":
		return quantity.Digits(v) + "/s"
	case q.Counts():
		return quantity.Digits(v) + " %"
	}
	return quantity.Time(int64(v))
}

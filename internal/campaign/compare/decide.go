package compare

import (
	"math"
	"slices"
	"sort"

	"brownout/internal/analysis/expect"
	"brownout/internal/stats"
)

// A Look is an interim analysis: a number of pairs at which an experiment may stop, and its share of the error rate.
type Look struct {
	Pairs int     `json:"pairs"`
	Risk  float64 `json:"risk"`
}

// fewestPairs is the least that an experiment can end with: Student's factors are
// enormous for fewer.
const fewestPairs = 4

// Looks plans the interim analyses of an experiment in advance, since stopping at will inflates false positives: at the
// maximum number of pairs, at half of it, at a quarter, and so on. The last look gets half of risk and the others share
// the rest, so that the total error rate is at most risk (Bonferroni).
func Looks(pairs int, risk float64) []Look {
	looks := []Look{{pairs, risk}}
	for n := (pairs + 1) / 2; n >= fewestPairs && n < looks[0].Pairs; n = (n + 1) / 2 {
		looks = append([]Look{{Pairs: n}}, looks...)
	}
	if early := len(looks) - 1; early > 0 {
		looks[early].Risk = risk / 2
		for i := range early {
			looks[i].Risk = risk / 2 / float64(early)
		}
	}
	return looks
}

// A Finding is the conclusion about one question.
type Finding string

// Findings. A gate is Kept or Broken, any other question is More, Less or Same; both can be Unclear.
const (
	More    Finding = "more"
	Less    Finding = "less"
	Same    Finding = "same"    // equivalent within the margin
	Kept    Finding = "kept"    // the gate passed
	Broken  Finding = "broken"  // the gate passed
	Unclear Finding = "unclear" // inconclusive
)

// An Answer is the current estimate for a question. Changes are from a to b, in percent of a, or in percentage points
// for error rates.
type Answer struct {
	Question string   `json:"question"`
	Finding  Finding  `json:"finding"`
	A        string   `json:"a,omitempty"` // medians of a and b, formatted
	B        string   `json:"b,omitempty"`
	Change   *float64 `json:"change_pct,omitempty"`
	Low      *float64 `json:"low_pct,omitempty"` // bounds of the change's confidence interval
	High     *float64 `json:"high_pct,omitempty"`
	Risk     float64  `json:"risk"`                 // 1 minus the confidence level
	Pairs    int      `json:"pairs"`                // number of usable pairs
	Needed   int      `json:"more_pairs,omitempty"` // estimated further pairs needed, if Unclear
	Why      string   `json:"why,omitempty"`        // why some pairs were unusable
	Withheld string   `json:"withheld,omitempty"`   // why failed operations make it Unclear despite the interval

	Unit     Unit     `json:"unit,omitempty"`
	SummaryA *Summary `json:"a_summary,omitempty"` // nil without a usable pair
	SummaryB *Summary `json:"b_summary,omitempty"`
}

// mostNeeded bounds what is told of further pairs.
const mostNeeded = 1000

// decide answers a question by the figures of a and b in each pair. within is the change, in
// percent, below which a difference does not matter; it is for questions without a limit.
func decide(q expect.Question, a, b []expect.Figure, risk, within float64) Answer {
	a, b = slices.Clone(a), slices.Clone(b)
	var s stalls
	for i := range a {
		a[i], b[i] = s.count(q, a[i], b[i])
	}
	out := estimate(q, a, b, risk, within)
	s.limit(q, &out)
	return out
}

// estimate answers a question by the pairs that have both figures.
func estimate(q expect.Question, a, b []expect.Figure, risk, within float64) Answer {
	out := Answer{Question: q.String(), Finding: Unclear, Risk: risk, Unit: unitOf(q.Metric.Name)}
	scale := ratios
	if q.Counts() {
		scale = shares
	}
	var changes, as, bs []float64
	for i := range a {
		if a[i].Problem == "" && b[i].Problem == "" {
			changes = append(changes, scale.change(a[i].Value, b[i].Value))
			as = append(as, a[i].Value)
			bs = append(bs, b[i].Value)
		} else {
			out.Why = "a: " + a[i].Problem
			if a[i].Problem == "" {
				out.Why = "b: " + b[i].Problem
			}
		}
	}
	m := stats.NewMean(changes)
	out.Pairs = m.N
	if m.N == 0 {
		return out
	}
	out.A, out.B = q.Show(stats.Median(as)), q.Show(stats.Median(bs))
	out.SummaryA = out.Unit.summarize(as)
	out.SummaryB = out.Unit.summarize(bs)
	percent := func(v float64) *float64 {
		v = scale.percent(v)
		if math.IsInf(v, 0) {
			return nil
		}
		return &v
	}
	out.Change = percent(m.Mean)
	if m.N < 2 {
		return out
	}
	half := m.HalfWidth(m.N, 1-risk)
	out.Low, out.High = percent(m.Mean-half), percent(m.Mean+half)
	find := func(half float64) Finding {
		low, high := m.Mean-half, m.Mean+half
		limit := scale.from(q.Limit)
		most := scale.from(within)
		switch {
		case q.Cmp == "<" && high < limit, q.Cmp == ">" && low > limit:
			return Kept
		case q.Cmp == "<" && low >= limit, q.Cmp == ">" && high <= limit:
			return Broken
		case q.Cmp != "":
			return Unclear
		case low > 0:
			return More
		case high < 0:
			return Less
		case low >= -most && high <= most:
			return Same
		}
		return Unclear
	}
	out.Finding = find(half)
	if out.Finding != Unclear {
		return out
	}
	// The mean may turn out a standard error to the wrong side.
	more := sort.Search(mostNeeded, func(i int) bool {
		n := m.N + 1 + i
		return find(m.HalfWidth(n, 1-risk)+m.SD/math.Sqrt(float64(n))) != Unclear
	})
	if more < mostNeeded {
		out.Needed = 1 + more
	}
	return out
}

// A scale is how a change is measured where intervals are made.
type scale struct {
	change  func(a, b float64) float64
	percent func(change float64) float64
	from    func(percent float64) float64
}

var (
	ratios = scale{
		func(a, b float64) float64 { return math.Log(b / a) },
		func(c float64) float64 { return 100 * math.Expm1(c) },
		func(p float64) float64 { return math.Log1p(p / 100) },
	}
	shares = scale{
		func(a, b float64) float64 { return b - a },
		func(c float64) float64 { return c },
		func(p float64) float64 { return p },
	}
)

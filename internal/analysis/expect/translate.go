package expect

import (
	"cmp"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"brownout/internal/analysis/metric"
	"brownout/internal/nearest"
	"brownout/internal/quantity"
)

// Translate rewrites an expectation that is phrased as an SLO or as a threshold of another tool, such as
// "availability > 99.9%", in the syntax of [Parse]. It returns one expectation for each part that "and" joins, or nil
// if it does not understand every word. fault is the ID of the fault from whose end a recovery time counts.
func Translate(text, fault string, ops ...string) (out []string) {
	if len(text) > metric.MaxTextBytes {
		return nil
	}
	t := translator{fault: fault, ops: ops}
	for part := range strings.SplitSeq(strings.ReplaceAll(text, " && ", " and "), " and ") {
		candidates := append([]string{strings.TrimSpace(part)}, t.candidates(part)...)
		i := slices.IndexFunc(candidates, func(c string) bool {
			_, err := Parse(c, ops...)
			return err == nil
		})
		if i < 0 {
			return nil
		}
		out = append(out, candidates[i])
	}
	return out
}

// A translator holds what the translation of an expectation needs to know about the scenario.
type translator struct {
	fault string
	ops   []string
}

// availability is the share of the operations that succeed. It is no metric, and is translated to [metric.Errors].
const availability = "availability"

// metricWords lists the words that other tools use for each metric. If a phrase has words of several rows, as in
// "failed requests", the first row wins.
var metricWords = []struct{ metric, words string }{
	{availability, "availability available uptime success successful succeed succeeds checks"},
	{metric.Downtime, "downtime outage outages failover unavailability"},
	{metric.TimeToRecover, "recover recovers recovery recovered mttr rto ttr heals"},
	{metric.Errors, "error errors err failed failure failures 5xx"},
	{metric.LeaderChanges, "election elections leader changes change failovers"},
	{metric.Throughput, "throughput rps qps tps goodput reqs"},
	{"p50", "median med"},
	{metric.Mean, "mean avg average"},
	{metric.Max, "max maximum worst"},
	{"p99", "latency latencies duration response rt tail"},
}

// fillerWords do not change which metric a phrase means.
var fillerWords = strings.Fields("the of is are be should must stay stays remain remains to time times rate ratio " +
	"percent percentile count http req request requests ops operations system service cluster complete ms")

// checkPhrases maps other names of checks, in lower case, to expectations.
var checkPhrases = map[string]Kind{
	"linearizability": Linearizable, "consistent": Linearizable, "consistency": Linearizable,
	"strong consistency": Linearizable, "strongly consistent": Linearizable, "no stale reads": Linearizable,
	"durable": Durable, "durability": Durable, "no data loss": Durable, "zero data loss": Durable,
	"no data is lost": Durable, "no lost writes": Durable, "no writes lost": Durable, "no writes are lost": Durable,
}

// comparisonWords maps the ways to write a comparison to its operator.
var comparisonWords = map[string]string{
	"under": "<", "below": "<", "less than": "<", "within": "<", "in": "<", "faster than": "<", "at most": "<=",
	"above": ">", "over": ">", "more than": ">", "greater than": ">", "at least": ">=", "==": "=", "≤": "<=", "≥": ">=",
}

var (
	// conditionPattern captures the subject, the comparison and the limit of a condition.
	conditionPattern = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^(.*?)\s*(<=|>=|==|[<>=≤≥:]|\b(?:under|below|within|in|above|over|` +
			`at (?:most|least)|(?:less|more|faster|greater) than)\b)\s*([0-9.][^<>=:]*)$`)
	})
	periodPattern = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(` (during [a-z][a-z0-9._-]*|in (?:warmup|baseline|fault|fixed|recovery|run)\b)`)
	})
	// percentileWordPattern matches p99, 99th, and the 99% of "99% of requests".
	percentileWordPattern = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^(?:p([0-9.]+)|([0-9.]+)(?:th|%))$`)
	})
)

// candidates returns the possible translations of one expectation, the most likely first. They may be invalid.
func (t translator) candidates(text string) (out []string) {
	text = strings.ToLower(strings.Join(strings.Fields(text), " "))
	if check, ok := checkPhrases[strings.TrimSuffix(text, ": true")]; ok {
		return []string{string(check)}
	}
	period := periodPattern().FindString(text)
	text = strings.Replace(text, period, "", 1)
	if subject, ok := strings.CutPrefix(text, "no "); ok {
		text = subject + " = 0"
	}
	m := conditionPattern().FindStringSubmatch(text)
	if m == nil {
		return nil
	}
	subject, comparison, limit := m[1], cmp.Or(comparisonWords[m[2]], m[2]), m[3]
	name, query := t.translateSubject(subject)
	if comparison == ":" { // as in "availability: 99.9%", which states an objective
		comparison = "<="
		if name == availability || name == metric.Throughput {
			comparison = ">="
		}
	}
	limits := []string{limit, limit + " baseline", limit + " of baseline"}
	percent, isPercent := parsePercentOrFraction(limit)
	switch {
	case query == "", name == availability && !isPercent:
		return nil
	case name == availability:
		comparison = strings.NewReplacer("<", ">", ">", "<").Replace(comparison)
		limits = []string{formatPercent(100 - percent)}
	case name == metric.Errors && isPercent && (rateWordPattern().MatchString(subject) || strings.Contains(limit, ".")):
		if percent == 100 && !strings.HasSuffix(limit, "%") { // An error rate below 100% would be no objective.
			percent = 1
		}
		limits = []string{formatPercent(percent)}
	case name == metric.Throughput:
		limits = append(limits, limit+"/s")
	case name == metric.TimeToRecover, name == metric.Downtime:
		limits = append(limits, limit+"s")
	case metric.Metric{Name: name}.IsLatency():
		limits = append(limits, limit+"ms")
	}
	for _, l := range limits {
		out = append(out, query+period+" "+comparison+" "+l)
	}
	return out
}

// rateWordPattern matches a word that makes a count a rate, as in "error_rate". It does not match in "operations".
var rateWordPattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(^|[^a-z])rat(e|io)`) })

// translateSubject returns the name of the metric that a phrase such as "p99 write latency" means, and the query for
// it. The query is "" if the phrase has an unknown word.
func (t translator) translateSubject(subject string) (name, query string) {
	if q, err := metric.Parse(subject, t.ops...); err == nil {
		return q.Name, subject
	}
	op := ""
	percentile := ""
	best := len(metricWords)
	words := strings.FieldsFunc(strings.NewReplacer("p(", "p", ".p", " p").Replace(subject),
		func(r rune) bool { return strings.ContainsRune(" _-:()", r) })
	for _, word := range words {
		row := slices.IndexFunc(metricWords,
			func(r struct{ metric, words string }) bool { return slices.Contains(strings.Fields(r.words), word) })
		digits := percentileWordPattern().FindStringSubmatch(word)
		switch ops := nearest.SynonymMatches(word, t.ops); {
		case row >= 0:
			best = min(best, row)
		case digits != nil:
			percentile = "p" + digits[1] + digits[2]
		case ops != nil && op != "" && op != "("+ops[0]+")":
			return "", "" // a query has only one kind of operation
		case ops != nil:
			op = "(" + ops[0] + ")"
		case !slices.Contains(fillerWords, word):
			return "", ""
		}
	}
	if best < len(metricWords) {
		name = metricWords[best].metric
	}
	switch {
	case percentile != "" && (name == "" || name == "p99"):
		return percentile, percentile + op
	case percentile != "", name == "":
		return "", ""
	case name == availability:
		return name, metric.Errors + op
	case name == metric.TimeToRecover:
		return name, name + "(" + t.fault + ")"
	}
	return name, name + op
}

// parsePercentOrFraction parses 99.9%, 99.9 and 0.999 as 99.9.
func parsePercentOrFraction(text string) (percent float64, ok bool) {
	number, hasUnit := strings.CutSuffix(text, "%")
	percent, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	if !hasUnit && percent <= 1 {
		percent *= 100
	}
	return percent, err == nil && percent <= 100
}

// formatPercent formats a percentage without the rounding error of a subtraction such as 100 - 99.9.
func formatPercent(percent float64) string { return quantity.Percent(math.Round(percent*1e8) / 1e8) }

package spec

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/scenarios/internal/yamldoc"
)

// A valueRewrite translates a value from the notation of another tool.
type valueRewrite struct {
	fields      []string // the names of the fields to which the rewrite applies
	pattern     *regexp.Regexp
	replacement string // may refer to the groups of pattern
	note        string // explains a difference in meaning; may be empty
}

var valueRewrites = sync.OnceValue(func() []valueRewrite {
	nodeFields := []string{"on", "from", "to", "isolate", "split"}
	timeFields := []string{"at", "for", "every", "length", "warmup", "baseline", "recovery", "timeout"}
	errno := []string{"errno"}
	re := regexp.MustCompile
	return []valueRewrite{
		{errno, re(`^5$`), "EIO", ""},
		{errno, re(`^28$`), "ENOSPC", ""},
		{errno, re(`^30$`), "EROFS", ""},
		{nodeFields, re(`(?i)\b(?:node|server|host)[-_ ]?(\d+)\b`), "n$1", ""},
		{[]string{"split"}, re(`(?i)^(?:partition[-_ ])?(?:random[-_ ])?halves$`), "minority | majority", ""},
		{timeFields, re(`^(\d+):(\d\d):(\d\d)$`), "${1}h${2}m${3}s", ""},
		{[]string{"at"}, re(`(?i)^(?:start|beginning|now|immediately)$`), "0s", ""},
		{timeFields, re(`^PT(\d+)S$`), "${1}s", ""},
		{timeFields, re(`^PT(\d+)M$`), "${1}m", ""},
		{
			[]string{"for"},
			re(`(?i)^(?:forever|infinite|inf|permanent)$`), "1m",
			"everything in the timeline has an end; choose your own duration",
		},
		// tc writes the jitter after the delay.
		{[]string{"add", "delay", "rtt"}, re(`^([\d.]+[mu]?s) +([\d.]+[mu]?s)$`), "$1 ± $2", ""},
	}
})

// addValueCorrections gives each error about a value in another tool's notation the correction that translates the
// value. It returns errs.
func addValueCorrections(root *yamldoc.Node, errs Errors) Errors {
	for _, e := range errs {
		n := root.Find(e.Path)
		if n == nil || n.Kind != yamldoc.Scalar || e.Code != "" {
			continue
		}
		added := correctionsOfValue(n.Text, e.Path)
		if added == nil {
			continue
		}
		if e.corrections == nil {
			e.fallbackHint = e.Hint
		}
		e.corrections = pointerToCorrections(slices.Concat(e.possibleCorrections(), added))
	}
	return errs
}

// correctionsOfValue returns the corrections that translate text, the invalid value at path.
func correctionsOfValue(text, path string) (out []Correction) {
	name := LastFieldName(path)
	for _, r := range valueRewrites() {
		if !slices.Contains(r.fields, name) || !r.pattern.MatchString(text) {
			continue
		}
		rewritten := r.pattern.ReplaceAllString(text, r.replacement)
		if d, err := time.ParseDuration(rewritten); err == nil {
			rewritten = quantity.Duration(d)
		}
		out = append(out, Correction{
			Hint: "write " + rewritten, note: r.note, Name: rewritten,
			AddAt: KeyLocation{Parent: path}, Value: ScalarNode(rewritten),
		})
	}
	if short := abbreviateEnglish(text); short != strings.ToLower(text) && !strings.HasPrefix(path, "expect") {
		out = append(out,
			Correction{Hint: "write " + short, AddAt: KeyLocation{Parent: path}, Value: ScalarNode(short)})
	}
	parent := strings.TrimSuffix(path, "."+name)
	kind, _ := plan.LookupKind(LastFieldName(parent))
	_, hasDirection := kind.Param("direction")
	if amount, ok := strings.CutPrefix(text, "-"); ok && hasDirection {
		setAmount := Correction{AddAt: KeyLocation{Parent: path}, Value: ScalarNode(amount)}
		setDirection := Correction{AddAt: KeyLocation{parent, "direction"}, Value: ScalarNode("back")}
		out = append(out, Correction{
			Edit: func(root *yamldoc.Node) bool { return setAmount.apply(root) && setDirection.apply(root) },
		})
	}
	return out
}

// numberWords lists the English names of small numbers. The index of a name is its number.
var numberWords = strings.Fields("zero one two three four five six seven eight nine ten")

// sizeWordRegexp matches a unit of size that is spelled out.
var sizeWordRegexp = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(` ?(?:kilo|mega|giga)bytes?\b`)
})

// abbreviateEnglish rewrites a value in plain English, such as "the leader" or "two kilobytes", without its article and
// with digits and unit symbols. The rest of the value is converted to lower case.
func abbreviateEnglish(text string) string {
	text = strings.TrimPrefix(strings.ToLower(text), "the ")
	first, _, _ := strings.Cut(text, " ")
	if number := slices.Index(numberWords, first); number >= 0 {
		text = strconv.Itoa(number) + text[len(first):]
	}
	return sizeWordRegexp().ReplaceAllStringFunc(text,
		func(unit string) string { return strings.ToUpper(strings.TrimSpace(unit)[:1]) + "B" })
}

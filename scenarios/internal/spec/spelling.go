package spec

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/workload/catalog"
	"brownout/scenarios/internal/yamldoc"
)

// BoolSpellings lists the spellings of true (index 0) and of false (index 1), as in YAML 1.1.
var BoolSpellings = [2][]string{{"true", "yes", "on"}, {"false", "no", "off"}}

// matchEnum returns the element of allowed that text matches. It ignores letter case and treats all spellings of a
// boolean, such as true and yes, as equal.
func matchEnum(text string, allowed []string) (string, bool) {
	spellings := []string{strings.ToLower(strings.TrimSpace(text))}
	for _, same := range BoolSpellings {
		if slices.Contains(same, spellings[0]) {
			spellings = append(spellings, same...)
		}
	}
	for _, s := range spellings {
		if i := slices.IndexFunc(allowed, func(w string) bool { return strings.EqualFold(w, s) }); i >= 0 {
			return allowed[i], true
		}
	}
	return "", false
}

// selectorTokenRegexp matches either "of key NAME" or any single character of a node selector. NAME is the only
// case-sensitive part of a selector.
var selectorTokenRegexp = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?is)(\sof\s+key\s)([^,|]*)|.`) })

// NormalizeSelector converts a node selector to lower case, except for the names of keys, and removes the brackets of a
// list.
func NormalizeSelector(text string) string {
	// On the command line, a list arrives as text with brackets, as in brownout fault add ... on=[n1,n2].
	if inner, ok := strings.CutPrefix(text, "["); ok && strings.HasSuffix(inner, "]") {
		text = strings.TrimSuffix(inner, "]")
	}
	var b strings.Builder
	for _, m := range selectorTokenRegexp().FindAllStringSubmatch(text, -1) {
		b.WriteString(strings.ToLower(cmp.Or(m[1], m[0])) + m[2])
	}
	return b.String()
}

// Selector returns a spec that decodes a node selector, which is written as a string or as a list. The items of a
// list are joined by commas. If lists may be nested, separators holds the separator of each outer level.
func Selector(doc, example string, v *string, separators ...string) *Spec {
	sp := Text(doc, example, v)
	sp.Scalar.Normalize = NormalizeSelector
	sp.Scalar.Separators = append(separators, ",")
	return sp
}

// joinList returns the text of a scalar, or the items of a list joined by separators. It returns false if the list is
// empty or if n cannot be joined.
func joinList(n *yamldoc.Node, separators []string) (string, bool) {
	if n.Kind != yamldoc.List || len(separators) == 0 {
		return n.Text, n.Kind == yamldoc.Scalar
	}
	var parts []string
	for _, item := range n.Items {
		part, ok := joinList(item, separators[1:])
		if !ok {
			return "", false
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, separators[0]), parts != nil
}

// Fault parameters that accept more spellings than other parameters of their type. Each is listed as KIND.NAME.
// NormalizeParam converts the value of a fault parameter to the unit and spelling that the parameter's type expects.
func NormalizeParam(p plan.Param, t string) string {
	switch {
	case p.AllowsCPUs:
		return quantity.AsCPUPercent(t)
	case p.IsPerSecond():
		if r, err := quantity.ParseRate(t); err == nil && r.OfMax == 0 {
			return strconv.FormatFloat(r.PerS, 'f', -1, 64)
		}
	case slices.Equal(p.Words, plan.GRPCCodes):
		return normalizeGRPCCode(t)
	case p.Type == plan.BitRate:
		return quantity.AsBitRate(t)
	case p.Type == plan.ByteRate:
		return quantity.AsByteRate(t)
	case p.Type == plan.ByteSize:
		return quantity.AsSize(t)
	case p.Type == plan.Selector || p.Type == plan.Links:
		return NormalizeSelector(t)
	case p.Type == plan.CPUs || p.Type == plan.Ports:
		return strings.Trim(strings.ReplaceAll(t, ", ", ","), "[]")
	}
	return t
}

// normalizeGRPCCode accepts a gRPC code as its number, and as the gRPC libraries spell it: DEADLINE_EXCEEDED,
// DeadlineExceeded, Canceled.
func normalizeGRPCCode(t string) string {
	squeeze := strings.NewReplacer("_", "", "ll", "l")
	for i, code := range plan.GRPCCodes {
		if t == strconv.Itoa(i+1) || squeeze.Replace(strings.ToLower(t)) == squeeze.Replace(code) {
			return code
		}
	}
	return t
}

// NormalizeDurations rewrites each duration in a comma-separated list that time.ParseDuration would reject.
func NormalizeDurations(list string) string {
	words := strings.Split(list, ",")
	for i, w := range words {
		if _, err := time.ParseDuration(strings.TrimSpace(w)); err != nil {
			if d, err := quantity.ParseDuration(w); err == nil {
				words[i] = quantity.Duration(d)
			}
		}
	}
	return strings.Join(words, ",")
}

// LowerCaseMixKeys converts the operation names in workload.mix to lower case, so that the paths of --set overrides
// match them.
func LowerCaseMixKeys(root *yamldoc.Node) {
	if mix := root.Find("workload.mix"); mix != nil {
		for i, e := range mix.Keys {
			if op, ok := matchEnum(e.Key, catalog.Ops()); ok {
				mix.Keys[i].Key = op
			}
		}
	}
}

// asciiLookalikes maps the Unicode characters that word processors and web pages put in place of ASCII characters to
// their name and their ASCII replacement.
var asciiLookalikes = map[rune]struct{ name, replacement string }{
	'\u00a0': {"a no-break space", "a plain space"}, '\u202f': {"a narrow no-break space", "a plain space"},
	'\u2018': {"a curly quote", "'"}, '\u2019': {"a curly quote", "'"},
	'\u201c': {"a curly quote", `"`}, '\u201d': {"a curly quote", `"`}, '\u201e': {"a curly quote", `"`},
	'\u2010': {"a Unicode hyphen", "-"}, '\u2011': {"a no-break hyphen", "-"}, '\u2212': {"a minus sign", "-"},
	'\u2013': {"an en dash", "-"}, '\u2014': {"an em dash", "-"},
	'\uff1a': {"a fullwidth colon", ":"}, '\uff0c': {"a fullwidth comma", ","},
}

// FindLookalike searches a YAML line, up to its comment, for the first character that is invisible or only looks like
// ASCII. It returns the character's column and a hint that names the character. col is 0 if there is no such character.
func FindLookalike(line string) (col int, hint string) {
	line, _, _ = strings.Cut(" "+line, " #")
	for col, r := range []rune(line) {
		like, ok := asciiLookalikes[r]
		switch {
		case ok:
			return col, fmt.Sprintf("column %d has %s (%U); replace it with %s", col, like.name, r, like.replacement)
		case r != ' ' && unicode.Is(unicode.Zs, r):
			return col, fmt.Sprintf("column %d has a Unicode space (%U); replace it with a plain space", col, r)
		case unicode.Is(unicode.Cf, r):
			return col, fmt.Sprintf("column %d has an invisible character (%U); delete it", col, r)
		}
	}
	return 0, ""
}

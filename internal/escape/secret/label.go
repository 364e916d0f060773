package secret

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// The judge compares the labels in an expectation with those of the recorded series, and reads both from masked files.
// So both are masked by one function, which keeps different secrets distinct.

// MaskLabel masks the value of a metric's label. Each secret gets a numbered placeholder, such as ***2***.
func MaskLabel(name, value string) string {
	if name == "le" || name == "quantile" { // the judge computes with these numbers
		return MaskOutput(value)
	}

	s := registeredSet()
	return Replace(value, s.findInFreeText(Field{Name: name, Text: value}), func(span Span) string {
		return s.numberedPlaceholder(value[span.Start:span.End])
	})
}

// numberedPlaceholder returns the placeholder of a secret, of one of its encoded forms, or of a part of it.
func (s *Set) numberedPlaceholder(text string) string {
	if i := s.index(text); i >= 0 {
		return fmt.Sprint(Placeholder, i+1, Placeholder)
	}
	for i, v := range s.values {
		if form := slices.Index(v.forms, text); form >= 0 {
			return fmt.Sprint(Placeholder, i+1, ".", form, Placeholder)
		}
	}
	return Placeholder
}

// labelPattern matches one label of a series such as name{a="x",b!="y"}. It captures the name and the quoted value.
var labelPattern = lazyRegexp(`[{, ] *(\w+) *!?= *("(?:[^"\\]|\\.)*")`)

// maskLabels applies [MaskLabel] to the series that an expectation names.
func maskLabels(text string) string {
	return labelPattern().ReplaceAllStringFunc(text, func(label string) string {
		match := labelPattern().FindStringSubmatch(label)
		name, quoted := match[1], match[2]
		value, _ := strconv.Unquote(quoted) // "" if it is invalid
		if masked := MaskLabel(name, value); masked != value {
			return strings.TrimSuffix(label, quoted) + strconv.Quote(masked)
		}
		return label
	})
}

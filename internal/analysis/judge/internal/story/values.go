package story

import (
	"slices"
	"strings"

	"brownout/internal/history"
)

// appendPrefix begins each element that the load appends to a value.
const appendPrefix = "+"

// elementsOf splits a value into what was put, if anything, and the elements that were appended to it.
func elementsOf(value string) []string {
	elements := strings.Split(value, appendPrefix)
	for i := 1; i < len(elements); i++ {
		elements[i] = appendPrefix + elements[i]
	}
	return slices.DeleteFunc(elements, func(element string) bool { return element == "" })
}

// abbreviate shortens a long value to its first and last elements, and to those that one of ops wrote.
func abbreviate(value *string, ops []history.Op) *string {
	const maxWholeElements = 5
	if value == nil || strings.Count(*value, appendPrefix) < maxWholeElements {
		return value
	}

	elements := elementsOf(*value)
	for i := 1; i < len(elements)-1; i++ {
		wroteIt := func(o history.Op) bool { return o.Value != nil && *o.Value == elements[i] }
		if !slices.ContainsFunc(ops, wroteIt) {
			elements[i] = "…"
		}
	}

	isOneGap := func(a, b string) bool { return a == "…" && b == "…" }
	return new(strings.Join(slices.CompactFunc(elements, isOneGap), ""))
}

// missingAppends returns the appends that were acknowledged before a read, and that its result must have but lacks.
// Those were sent after the result's first element had been acknowledged. If that time is unknown, only contradicting
// ones count. If there are any, it adds the other contradicting writes that the result lacks. The contradicting
// writes come first, since a view shows only a few.
func missingAppends(read *history.Op, contradicting, ofKey []history.Op) (missing []string) {
	elements := elementsOf(*read.Result)
	isInResult := map[string]bool{}
	for _, element := range elements {
		isInResult[element] = true
	}

	first := slices.IndexFunc(ofKey, func(o history.Op) bool {
		return len(elements) > 0 && o.Outcome == history.OK && o.Value != nil && *o.Value == elements[0]
	})

	var others []string
	hasAppend := false
	for _, o := range ofKey {
		isLeftOut := o.Outcome == history.OK && o.Value != nil && o.Return < read.Call && !isInResult[*o.Value]
		isContradicting := slices.ContainsFunc(contradicting, func(c history.Op) bool { return c.ID == o.ID })

		isRequired := o.Kind == history.Append && isContradicting
		if first >= 0 {
			isRequired = o.Call > ofKey[first].Return && (o.Kind == history.Append || isContradicting)
		}
		if !isLeftOut || !isRequired {
			continue
		}

		hasAppend = hasAppend || o.Kind == history.Append
		if isContradicting {
			missing = append(missing, *o.Value)
		} else {
			others = append(others, *o.Value)
		}
	}

	if !hasAppend {
		return nil
	}
	return append(missing, others...)
}

func repeatedAppends(value string) (repeated []string) {
	counts := map[string]int{}
	for _, element := range elementsOf(value) {
		counts[element]++
		if counts[element] == 2 {
			repeated = append(repeated, element)
		}
	}
	return repeated
}

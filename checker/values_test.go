package checker

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestValueIsSplitIntoThePutAndAppendsThatProducedIt(t *testing.T) {
	h := newTestHistory
	register := h().put("a", 0, 1).put("bb", 0, 1).cas("x", "rejected", "a", 0, 1)
	list := h().put("B", 0, 1).put("Ba", 0, 1).put("long", 0, 1).append("a", 0, 1).append("cd", 0, 1).append("c", 0, 1)
	for _, tt := range []struct {
		name  string
		hist  *testHistory
		value string
		want  parsedValue
	}{
		{"absent key", register, "-", parsedValue{parseCount: 1}},
		{"value of a put", register, "bb", parsedValue{1, []string{"bb"}, true}},
		{"two puts in a row", register, "abb", parsedValue{}},
		{"value of a rejected cas", register, "rejected", parsedValue{}},
		{"base without elements", list, "long", parsedValue{1, []string{"long"}, true}},
		{"base and elements", list, "longac", parsedValue{1, []string{"long", "a", "c"}, true}},
		{"elements without a base", list, "aca", parsedValue{1, []string{"a", "c", "a"}, false}},
		{"shorter element leads nowhere", list, "cda", parsedValue{1, []string{"cd", "a"}, false}},
		{"base after an element", list, "aB", parsedValue{}},
		{"unwritten start", list, "xa", parsedValue{}},
		{"unwritten end", list, "ax", parsedValue{}},
		{"empty value", list, "", parsedValue{}},
		{"two parses", list, "Ba", parsedValue{2, []string{"B", "Ba", "a"}, true}},
		{
			"three parses count as two",
			h().append("a", 0, 1).append("aa", 0, 1), "aaa",
			parsedValue{2, []string{"a", "aa", "a", "aa", "a"}, false},
		},
	} {
		k := tt.hist.unscaledKey()
		e := &blockEngine{ops: k.ops}
		e.registerVersions(k.numWrites, k.hasAppends, false)
		own := newValueIndex(k.ops)
		for _, w := range []*valueIndex{own, own, newEngineValueIndex(e)} { // the second parse is cached
			got := w.parse(parseOptionalValue(tt.value))
			if d := cmp.Diff(tt.want, got, cmp.AllowUnexported(parsedValue{})); d != "" {
				t.Errorf("%s (-want +got):\n%s", tt.name, d)
			}
		}
	}
}

func TestEachWrittenValueIsMappedToTheOperationsThatWroteIt(t *testing.T) {
	k := newTestHistory().put("a", 0, 1).get("a", 0, 1).put("b", 0, 1).append("xy", 0, 1).put("a", 0, 1).
		deleteLeavingAbsent(0, 1).unscaledKey()
	want := &valueIndex{
		writers:           map[string][]int{"a": {0, 4}, "b": {2}, "xy": {3}},
		baseValues:        map[string]bool{"a": true, "b": true},
		appendedElements:  map[string]bool{"xy": true},
		elementLengths:    []int{2},
		baseValueLengths:  []int{1},
		hasDeleteToAbsent: true,
		cache:             map[string]parsedValue{},
	}
	w := newValueIndex(k.ops)
	if d := cmp.Diff(want, w, cmp.AllowUnexported(valueIndex{})); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
	for value, want := range map[string][]any{"a": {0, false}, "b": {2, true}, "unwritten": {0, false}} {
		i, only := w.soleWriter(value)
		if !cmp.Equal([]any{i, only}, want) {
			t.Errorf("soleWriter(%q) = %d, %t, want %v", value, i, only, want)
		}
	}
}

// allowingEmptyValue removes the ambiguity only if the key has no appends.
func TestWriteOfAnEmptyValueMakesTheOriginOfOtherValuesAmbiguous(t *testing.T) {
	h := newTestHistory
	for _, tt := range []struct {
		name                    string
		hist                    *testHistory
		parses, parsesIfAllowed int
	}{
		{"no empty value", h().put("a", 0, 1), 1, 1},
		{"empty value", h().put("", 0, 1).put("a", 0, 1), 2, 1},
		{"empty value and an append", h().put("", 0, 1).append("a", 0, 1), 2, 2},
	} {
		w := newValueIndex(tt.hist.unscaledKey().ops)
		allowing := w.allowingEmptyValue()
		got := []any{w.parse(ptr("a")).parseCount, allowing.parse(ptr("a")).parseCount, allowing == w}
		if d := cmp.Diff([]any{tt.parses, tt.parsesIfAllowed, tt.parses == tt.parsesIfAllowed}, got); d != "" {
			t.Errorf("%s (-want +got):\n%s", tt.name, d)
		}
	}
}

func TestSplittingAValueIntoItsWritesIsCached(t *testing.T) {
	w := newValueIndex(newTestHistory().put("a", 0, 1).append("b", 2, 3).unscaledKey().ops)
	value := ptr("ab")
	if first, second := w.parse(value), w.parse(value); &first.parts[0] != &second.parts[0] {
		t.Error("the second parse did not reuse the first")
	}
}

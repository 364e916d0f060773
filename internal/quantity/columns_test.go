package quantity

import (
	"slices"
	"testing"
)

func TestListEndsWithItsConjunction(t *testing.T) {
	for n, want := range []string{"", "a", "a or b", "a, b or c"} {
		if got := List([]string{"a", "b", "c"}[:n], "or"); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestFiguresAreAlignedToTheRight(t *testing.T) {
	got := AlignFigures([][]string{{"phase", "p50", "p99"}, {"baseline", "510µs", ""}})
	if want := []string{"phase       p50  p99", "baseline  510µs"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

package diagnose

import (
	"fmt"
	"strings"
	"testing"

	"brownout/internal/run"
)

// slicesOf returns a time slice of 1 ns for each word. A word lists the slice's rows, the largest first: d for the disk
// and g for GC. "?" is a slow slice without rows, and "." a fast one.
func slicesOf(words string) (all []timeSlice) {
	states := map[rune]run.State{'d': run.InDisk, 'g': run.InGC}
	for i, word := range strings.Fields(words) {
		s := timeSlice{timeBreakdown: &timeBreakdown{}, added: 50e6 * float64(btoi(word != "."))}
		s.Span = run.Span{Start: int64(i), End: int64(i + 1)}
		s.classes[0].count = 1

		for rank, letter := range strings.Trim(word, ".?") {
			site := delaySite{state: states[letter]}
			s.rows[0] = append(s.rows[0], &row{delaySite: site, ns: 30e6 / float64(rank+1), standsOut: true})
		}
		all = append(all, s)
	}
	return all
}

func TestSlowPeriodIsSplitWhereItsMainCauseChanges(t *testing.T) {
	for words, want := range map[string]string{
		"d d d g g g":         "[{0 3} {3 6}]",
		"d d d ? . ? g g g":   "[{0 4} {5 9}]",
		"d d d . g . g . g":   "[{0 3} {4 9}]",
		"d d d gd gd gd":      "[{0 3} {3 6}]",
		"dg dg dg gd gd gd":   "[{0 6}]",
		"d d d g g d d d ? ?": "[{0 10}]",
	} {
		assertEqual(t, words, fmt.Sprint(splitByCause(slicesOf(words), 1e6)), want)
	}
}

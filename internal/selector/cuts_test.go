package selector

import (
	"slices"
	"testing"
)

var cutSpellings = map[string]string{
	"n1 <-> n2, n3->n1":        "n1 <-> n2, n3 -> n1",
	"n1-n2,n1 - n3, n2--n3":    "n1 <-> n2, n1 <-> n3, n2 <-> n3",
	"leader > follower 2":      "leader -> follower 2",
	"n1 <- n2, n1 → n3, n1|n4": "n2 -> n1, n1 -> n3, n1 <-> n4",
	"db-1 --> db-2":            "db-1 -> db-2",
	"db-1":                     "",
	"n1 -> n2 -> n3":           "",
	"n1 ->":                    "",
	"n1 -> n2,":                "",
}

func TestCutLinksAreParsedFromTheirSpellings(t *testing.T) {
	for text, want := range cutSpellings {
		if cuts, err := ParseCuts(text); cuts.String() != want || (err != nil) != (want == "") {
			t.Errorf("%q: %q, %v; want %q", text, cuts, err, want)
		}
	}
}

// A plan stores a valid list as text, which must parse to the same links.
func FuzzValidCutsSurviveFormatting(f *testing.F) {
	for text := range cutSpellings {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		cuts, err := ParseCuts(text)
		if err != nil || cuts.Check(newNumberedCluster(5, 1)) != nil {
			return
		}
		if again, err := ParseCuts(cuts.String()); err != nil || !slices.Equal(again, cuts) {
			t.Errorf("%q became %q, and then %q, %v", text, cuts, again, err)
		}
	})
}

package selector

import (
	"slices"
	"strings"
	"testing"
)

func TestASuggestionSelectsTheNodesThatWereMeant(t *testing.T) {
	valid := slices.Concat(commonTerms, []string{"n1", "n2", "standby-east"})
	for text, want := range map[string]string{
		"two followers":    "follower 1,follower 2",
		"2 Followers":      "follower 1,follower 2",
		"1 follower":       "one follower",
		"follower2":        "follower 2",
		"all followers":    "followers",
		"the leadr":        "leader",
		"primary":          "leader",
		"onefollower":      "one follower",
		"all_but_leader":   "all but leader",
		"standby_east":     "standby-east",
		"no followers":     "",
		"non-leader":       "",
		"old follower":     "",
		"all but follower": "",
		"two leaders":      "",
		"99 followers":     "",
	} {
		if got := strings.Join(equivalentsOf(text, valid), " or "); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

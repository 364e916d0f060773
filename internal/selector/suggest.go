package selector

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"brownout/internal/nearest"
)

// A suggestion must select the nodes that the user meant. A term that is only spelled similarly, such as followers for
// "two followers", would change the experiment.

var (
	numberedFollowerPattern = regexp.MustCompile(`^follower[-_#]?([1-9][0-9]?)$`)
	numberWords             = []string{"one", "two", "three", "four", "five", "six"}
	// articles can be left out before a term without a change of its meaning.
	articles = []string{"a", "an", "the", "any", "random", "current"}
)

// equivalentsOf returns the selectors that mean the same as an unknown term. valid lists the cluster's terms and nodes.
func equivalentsOf(text string, valid []string) []string {
	text = strings.ToLower(text)
	hasFollowers := slices.Contains(valid, Follower)
	if m := numberedFollowerPattern.FindStringSubmatch(text); m != nil && hasFollowers {
		return []string{Follower + " " + m[1]}
	}
	if same := respellings(text, valid); same != nil {
		return same
	}

	words := splitWords(text)
	if len(words) < 2 {
		return nil
	}
	rest := strings.Join(words[1:], " ")
	isAboutFollowers := hasFollowers && respellings(rest, []string{Follower, Followers}) != nil

	switch count := parseCount(words[0]); {
	case count > 0 && isAboutFollowers:
		return []string{firstFollowers(count)}
	case words[0] == All && isAboutFollowers:
		return []string{Followers}
	case slices.Contains(articles, words[0]):
		return equivalentsOf(rest, valid)
	}
	return nil
}

// respellings returns the valid terms that differ from text only by synonyms, separators and typos within its words.
func respellings(text string, valid []string) []string {
	written := splitWords(text)
	isSameWord := func(a, b string) bool { return nearest.BestMatch(a, []string{b}) != "" }

	var same []string
	for _, term := range nearest.Matches(text, valid) {
		isJoined := strings.Join(written, "") == strings.Join(splitWords(term), "")
		if isJoined || slices.EqualFunc(written, splitWords(term), isSameWord) {
			same = append(same, term)
		}
	}
	return same
}

func splitWords(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(" -_", r) })
}

// parseCount returns the value of a small number in digits or in words, or 0.
func parseCount(word string) int {
	const maxCount = 24
	if count, err := strconv.Atoi(word); err == nil && count <= maxCount {
		return count
	}
	return slices.Index(numberWords, word) + 1
}

// firstFollowers returns the selector of that many followers.
func firstFollowers(count int) string {
	if count == 1 {
		return OneFollower
	}

	var terms []string
	for i := range count {
		terms = append(terms, fmt.Sprint(Follower, " ", i+1))
	}
	return strings.Join(terms, ",")
}

package program

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"brownout/internal/escape/secret"
	"brownout/internal/target/jsonfield"
)

// isTermExpression reports whether leader.term is a regular expression, and not the path of a JSON field.
func isTermExpression(term string) bool { return strings.Contains(term, "(") }

// extractTerm returns the term in a leader probe's response or log line. where is the value of leader.term.
func extractTerm(text []byte, where string) (uint64, error) {
	var number string
	if isTermExpression(where) {
		re, err := regexp.Compile("(?m)" + where)
		if err != nil {
			return 0, err
		}
		number = firstGroup(re.FindSubmatch(text))
	} else if document, err := jsonfield.Parse(text); err == nil {
		number, _ = document.Text(where)
	}

	term, err := strconv.ParseUint(strings.TrimSpace(number), 10, 64)
	if err != nil {
		quote := secret.MaskAndTruncate(strings.TrimSpace(string(text)), 200)
		return 0, fmt.Errorf("target.leader.term `%s` finds no number in %q", where, quote)
	}
	return term, nil
}

// firstGroup returns the text of the first group that took part in a match, or "".
func firstGroup(match [][]byte) string {
	for i, group := range match {
		if i > 0 && group != nil {
			return string(group)
		}
	}
	return ""
}

package expect

import (
	"slices"
	"strings"

	"brownout/internal/history"
	"brownout/internal/plan"
)

// IsolationLevels returns the isolation levels that a plan's expectations name, without duplicates.
func IsolationLevels(p *plan.Plan) (levels []history.Isolation) {
	for _, e := range p.Expect {
		s, _ := Parse(e.Text) // The error is ignored, because an expectation that does not parse names no check.
		level := history.Isolation(s.CheckName(p.Load.Kind))
		if p.Load.Kind == "txn" && slices.Contains(history.IsolationLevels, level) && !slices.Contains(levels, level) {
			levels = append(levels, level)
		}
	}
	return levels
}

// startsIsolationLevel reports whether word begins a two-word name of an isolation level.
func startsIsolationLevel(word string) bool {
	first, _, _ := strings.Cut(word, "-")
	return slices.Contains([]string{"read", "repeatable", "snapshot", "strict"}, first)
}

// parseIsolationLevel parses the name of an isolation level, whose words are joined by a space or a hyphen.
func (p *parser) parseIsolationLevel() (Expression, error) {
	first := p.Take()
	last := first
	name := strings.Replace(first.Text, "-", " ", 1)
	if name == first.Text && p.Peek().Text != "" {
		last = p.Take()
		name += " " + last.Text
	}
	switch {
	case slices.Contains(history.IsolationLevels, history.Isolation(name)):
		return Expression{Kind: NamedCheck, Name: name}, nil
	case name == "repeatable read":
		return Expression{}, p.InvalidWordsError(first, last,
			"repeatable read differs between databases: expect snapshot "+
				"isolation for PostgreSQL's, read committed for MySQL's, or serializable for the formal definition")
	}
	return Expression{}, p.InvalidWordsError(first, last,
		"unknown isolation level: want read uncommitted, read committed, "+
			"snapshot isolation, serializable or strict serializable")
}

package program

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/escape/secret"
	"brownout/internal/plan"
)

// Names of the probes.
const readyProbe, leaderProbe = "ready", "leader"

// follows are the answers by which a node reports that it does not lead, or knows no leader.
var follows = []string{
	"", "follower", "slave", "replica", "standby", "secondary", "candidate", "learner", "observer", "following",
	"looking", "passive", "backup", "false", "f", "no", "none", "null", "0",
}

// unmatched describes a response that the expression of a probe does not match.
func unmatched(probe string, q plan.Question, response []byte) string {
	text, _ := fieldOf(response, q.Field) // a missing field has an error of its own
	head := fmt.Sprintf("target.%s.match `%s` does not match", probe, q.Match)
	text = strings.TrimSpace(secret.Mask(text)) // before it is cut short
	switch {
	case text == "":
		return head + " an empty answer"
	case !strings.Contains(text, "\n"):
		return fmt.Sprintf("%s the answer %q", head, secret.Cut(text, 200))
	}
	return fmt.Sprintf("%s the answer, whose nearest line is %q", head, secret.Cut(nearestLine(text, q.Match), 200))
}

// unreadRole describes a response to the leader probe that names no leader, unless it is a follower's usual answer.
func unreadRole(q plan.Question, response []byte) string {
	answer, matched, _ := extract(response, q)
	answer = strings.TrimSpace(answer)
	switch {
	case !matched:
		return unmatched(leaderProbe, q, response)
	case slices.Contains(follows, strings.Trim(strings.ToLower(answer), `"`)):
		return ""
	}
	return fmt.Sprintf("target.leader got the answer %.200q, which is neither a role nor a node", secret.Mask(answer))
}

// nearestLine returns the line that has most of an expression's pairs of characters, and of those the shortest.
func nearestLine(text, expr string) (nearest string) {
	expr = strings.ToLower(expr)
	most := -1
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		lower := strings.ToLower(line)
		shared := 0
		for i := range len(expr) - 1 {
			if strings.Contains(lower, expr[i:i+2]) {
				shared++
			}
		}
		if line != "" && (shared > most || shared == most && len(line) < len(nearest)) {
			most = shared
			nearest = line
		}
	}
	return nearest
}

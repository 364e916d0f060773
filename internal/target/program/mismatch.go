package program

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/escape/secret"
	"brownout/internal/plan"
)

// Names of the probes.
const readyProbe, leaderProbe, positionProbe = "ready", "leader", "position"

// followerWords are the responses with which a node reports that it is not the leader, or knows no leader.
var followerWords = []string{
	"", "follower", "slave", "replica", "standby", "secondary", "candidate", "learner", "observer", "following",
	"precandidate", "looking", "passive", "backup", "false", "f", "no", "none", "null", "0",
}

// describeMismatch returns the error message for a response that does not match the probe's regular expression.
func describeMismatch(probe string, q plan.Question, response []byte) string {
	text, _ := jsonField(response, q.Field) // A missing field is reported separately.
	head := fmt.Sprintf("target.%s.match `%s` does not match", probe, q.Match)
	text = strings.TrimSpace(secret.Mask(text)) // Mask secrets before truncation can split them.
	switch {
	case text == "":
		return head + " an empty answer"
	case !strings.Contains(text, "\n"):
		return fmt.Sprintf("%s the answer %q", head, secret.MaskAndTruncate(text, 200))
	}
	return fmt.Sprintf("%s the answer, whose nearest line is %q", head,
		secret.MaskAndTruncate(nearestLine(text, q.Match), 200))
}

// describeUnrecognizedRole returns a message about a response to the leader probe that names no leader. It returns ""
// if the response is one of followerWords.
func describeUnrecognizedRole(q plan.Question, response []byte) string {
	answer, matched, _ := extractProbeValue(response, q)
	answer = strings.TrimSpace(answer)
	switch {
	case !matched:
		return describeMismatch(leaderProbe, q, response)
	case slices.Contains(followerWords, roleWord(answer)):
		return ""
	}
	return fmt.Sprintf("target.leader got the answer %.200q, which is neither a role nor a node", secret.Mask(answer))
}

// nearestLine returns the line of text that is most similar to expr: the line that contains the most two-character
// substrings of expr. The shorter line wins a tie.
func nearestLine(text, expr string) (nearest string) {
	expr = strings.ToLower(expr)
	maxShared := -1
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		lower := strings.ToLower(line)
		shared := 0
		for i := range len(expr) - 1 {
			if strings.Contains(lower, expr[i:i+2]) {
				shared++
			}
		}
		if line != "" && (shared > maxShared || (shared == maxShared && len(line) < len(nearest))) {
			maxShared = shared
			nearest = line
		}
	}
	return nearest
}

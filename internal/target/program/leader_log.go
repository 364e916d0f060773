package program

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/internal/escape/secret"
	"brownout/internal/plan"
)

// This file decides from the lines that match leader.log which node leads. The latest line wins, because a leader that
// is cut off or paused logs nothing when it is replaced.

// usualTerm finds the term in a line if the scenario does not say where it is.
const usualTerm = `(?i)\bterm\b["':= ]*(\d+)`

// minElectionInterval is less than any usual election timeout. Lines that follow each other sooner are of one election.
const minElectionInterval = 250 * time.Millisecond

// A leaderLine is the meaning of a line that matches leader.log.
type leaderLine struct {
	author string // the node that logged the line
	leader string // the node that leads according to the line; "" if the line only says that its author does not
	term   uint64 // 0 if unknown
}

// parseLeaderLine interprets a line of nodes[self] that matches re. The line says that the node leads, unless the
// expression has a group with a role or with another node. A group with a number holds the term.
func parseLeaderLine(line []byte, re *regexp.Regexp, q plan.Question, self int, nodes []NodeInfo) (leaderLine, error) {
	parsed := leaderLine{author: nodes[self].Name, leader: nodes[self].Name}
	parsed.term, _ = extractTerm(line, usualTerm) // The term is optional.

	match := re.FindSubmatch(line)
	for i := len(match) - 1; i > 0; i-- { // The first group takes precedence.
		group := strings.TrimSpace(string(match[i]))
		if number, err := strconv.ParseUint(group, 10, 64); err == nil {
			parsed.term = number
		} else if match[i] != nil {
			_, parsed.leader = parseRole(group, self, nodes)
		}
	}

	if answer := firstGroup(match); parsed.leader == "" && !slices.Contains(followerWords, roleWord(answer)) {
		const format = "a group of target.leader.log has the text %.200q, which is neither a role nor a node; " +
			"write (?:…) for any other group"
		return parsed, fmt.Errorf(format, secret.Mask(answer))
	}
	if q.Term == "" || parsed.leader == "" {
		return parsed, nil
	}

	var err error
	parsed.term, err = extractTerm(line, q.Term)
	return parsed, err
}

// A loggedLeader is the leader of a replica set according to the lines so far. The zero value has seen no line.
type loggedLeader struct {
	node string // "" if no node is known to lead
	term uint64 // of the latest leader

	// claimedAt is when node last logged its own election, or zero if only other nodes have named it.
	claimedAt time.Time
	// reelections counts the lines in which a node was elected while it was the latest leader.
	reelections int

	// claimedTerms has the term of the latest line in which a node's process said that it leads.
	claimedTerms map[string]uint64
}

// observe applies the next line, which was read at the given time.
func (l *loggedLeader) observe(line leaderLine, at time.Time) {
	previousTerm, hasClaimed := l.claimedTerms[line.author]
	isOwnClaim := line.leader == line.author

	switch {
	case line.leader == "":
		if l.node == line.author {
			l.node = ""
		}
		return
	case isOwnClaim && hasClaimed && line.term != 0 && line.term == previousTerm:
		return // A leader may repeat its line, even after it was replaced.
	case !isOwnClaim && line.term < l.term:
		return // A node that lags reports an earlier leader.
	}

	if l.node != line.leader {
		l.claimedAt = time.Time{}
	}
	l.node = line.leader
	l.term = line.term

	if isOwnClaim {
		if !l.claimedAt.IsZero() && at.Sub(l.claimedAt) >= minElectionInterval {
			l.reelections++
		}
		l.claimedAt = at

		if l.claimedTerms == nil {
			l.claimedTerms = map[string]uint64{}
		}
		l.claimedTerms[line.author] = line.term
	}
}

// forget records that a node's process has ended. An earlier leader does not lead again because of that.
func (l *loggedLeader) forget(node string) {
	delete(l.claimedTerms, node)
	if l.node == node {
		l.node = ""
	}
}

// mergeByTerm merges two lists of lines, and keeps the order within each.
func mergeByTerm(a, b []leaderLine) (merged []leaderLine) {
	for len(a) > 0 && len(b) > 0 {
		if b[0].term < a[0].term {
			a, b = b, a
		}
		merged = append(merged, a[0])
		a = a[1:]
	}
	return slices.Concat(merged, a, b)
}

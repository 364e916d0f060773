package program

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"brownout/cluster"
	"brownout/internal/escape/secret"
	"brownout/internal/plan"
	"brownout/internal/selector"
)

// leaderWords are the responses with which a node reports that it is the leader.
var leaderWords = []string{"leader", "master", "primary", "leading", "active", "true", "t", "yes"}

// LeaderExamples shows the usual forms of target.leader, for a remedy.
const LeaderExamples = `leader: {log: "became leader"} or leader: {http: ":8080/status", field: state}`

// An UnknownLeaderError reports that the scenario gives brownout no way to tell the leader from its followers.
type UnknownLeaderError struct{ Why, Remedy string }

func (e *UnknownLeaderError) Error() string { return e.Why + "; " + e.Remedy }

// parseRole interprets the response of nodes[self] to the leader probe. The response is a role, or the leader's name
// or address. A number must have been translated; see [leaderNumbers].
func parseRole(answer string, self int, nodes []NodeInfo) (role, leader string) {
	text := strings.Trim(strings.ToLower(strings.TrimSpace(answer)), `"`)
	named := func(name string) bool { return containsWord(text, strings.ToLower(name)) }
	at := slices.IndexFunc(nodes, func(n NodeInfo) bool {
		return !n.Auxiliary && (named(n.IP.String()) || named(n.Name))
	})
	if at < 0 {
		at = slices.IndexFunc(nodes, func(n NodeInfo) bool {
			return !n.Auxiliary && slices.ContainsFunc(n.Aliases, named)
		})
	}
	switch {
	case at == self || slices.Contains(leaderWords, roleWord(answer)):
		return cluster.RoleLeader, nodes[self].Name
	case at >= 0:
		return cluster.RoleFollower, nodes[at].Name
	}
	return cluster.RoleFollower, ""
}

// roleWord returns the role in an answer, without the prefix of an enum's constant such as StateLeader or ROLE_LEADER.
func roleWord(answer string) string {
	word := strings.Trim(strings.ToLower(strings.TrimSpace(answer)), `"`)
	for _, prefix := range []string{"raft", "state", "role"} {
		word = strings.TrimLeft(strings.TrimPrefix(word, prefix), "_")
	}
	return word
}

// headOfChain returns the primary from which a node gets its data, through any number of replicas. upstreams maps each
// node to the one that it replicates, and a primary to itself. If the chain has no primary, the result is node.
func headOfChain(node string, upstreams map[string]string) string {
	head := node
	for range upstreams {
		if head != "" && upstreams[head] == head {
			return head
		}
		head = upstreams[head]
	}
	return node
}

// fixedRole returns the role of nodes[self] and the name of its leader, for a scenario that names the primaries itself.
func fixedRole(primaries string, self int, nodes []NodeInfo) (role, leader string) {
	for _, w := range selector.Parse(primaries).Words {
		for _, n := range nodesInScope(w.Text, nodes) {
			if n.Name == nodes[self].Name {
				return cluster.RoleLeader, n.Name
			}
			if leader == "" && n.Set == nodes[self].Set {
				role = cluster.RoleFollower
				leader = n.Name
			}
		}
	}
	return role, leader
}

// extractProbeValue returns the part of a response that the probe selects with its JSON field (q.Field) and regular
// expression (q.Match). If the expression has no capture group, a match yields "true". ok is false if the expression
// does not match.
func extractProbeValue(response []byte, q plan.Question) (text string, ok bool, err error) {
	if text, err = jsonField(response, q.Field); err != nil || q.Match == "" {
		return text, true, err
	}
	re, err := regexp.Compile("(?m)" + q.Match)
	if err != nil {
		return "", false, err
	}
	switch m := re.FindStringSubmatch(text); len(m) {
	case 0:
		return "", false, nil
	case 1:
		return "true", true, nil
	default:
		return m[1], true, nil
	}
}

// containsWord reports whether text contains word as a whole word. For example, 10.77.0.12 does not contain 10.77.0.1.
func containsWord(text, word string) bool {
	for from := 0; ; {
		i := strings.Index(text[from:], word)
		if i < 0 {
			return false
		}
		begin, end := from+i, from+i+len(word)
		if (begin == 0 || !isWordByte(text[begin-1])) && (end == len(text) || !isWordByte(text[end])) {
			return true
		}
		from = end
	}
}

func isWordByte(b byte) bool {
	return (b >= 'a' && b <= 'z') || (b >= '0' && b <= '9') || b == '.' || b == '_' || b == '-'
}

// jsonField returns the value at a dotted path, such as status.leader, in a JSON document. It returns the whole text if
// field is "".
func jsonField(text []byte, field string) (string, error) {
	if field == "" {
		return string(text), nil
	}
	var v any
	if err := json.Unmarshal(text, &v); err != nil {
		return "", fmt.Errorf("%q is not JSON: %w", secret.MaskAndTruncate(string(text), 100), err)
	}
	for name := range strings.SplitSeq(field, ".") {
		object, ok := v.(map[string]any)
		if !ok {
			return "", fmt.Errorf("%q has no field %s", secret.MaskAndTruncate(string(text), 200), field)
		}
		if v, ok = object[name]; !ok {
			return "", fmt.Errorf("%q has no field %s", secret.MaskAndTruncate(string(text), 200), field)
		}
	}
	if v == nil {
		return "", nil
	}
	return fmt.Sprint(v), nil
}

package program

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"brownout/cluster"
)

// leads are the words by which a node says that it leads itself.
var leads = []string{"leader", "master", "primary", "leading", "active", "true", "yes"}

// roleOf reads what a node says of who leads: a word like leader or follower of itself, or the
// name, number or address of the node that it follows.
func roleOf(answer string, me int, nodes []Place) (role, leader string) {
	text := strings.ToLower(strings.TrimSpace(answer))
	if slices.Contains(leads, text) {
		return cluster.RoleLeader, nodes[me].Name
	}
	for i, n := range nodes {
		if text == strings.ToLower(n.Name) || text == fmt.Sprint(n.Number) || mentions(text, n.IP.String()) || mentions(text, strings.ToLower(n.Name)) {
			if i == me {
				return cluster.RoleLeader, n.Name
			}
			return cluster.RoleFollower, n.Name
		}
	}
	return cluster.RoleFollower, ""
}

// mentions reports whether a text holds a word as a whole: 10.77.0.1 is no part of 10.77.0.12.
func mentions(text, word string) bool {
	for from := 0; ; {
		i := strings.Index(text[from:], word)
		if i < 0 {
			return false
		}
		begin, end := from+i, from+i+len(word)
		if (begin == 0 || !wordByte(text[begin-1])) && (end == len(text) || !wordByte(text[end])) {
			return true
		}
		from = end
	}
}

func wordByte(b byte) bool {
	return b >= 'a' && b <= 'z' || b >= '0' && b <= '9' || b == '.' || b == '_' || b == '-'
}

// fieldOf returns a field of a JSON text, as in status.leader; all of the text if field is "".
func fieldOf(text []byte, field string) (string, error) {
	if field == "" {
		return string(text), nil
	}
	var v any
	if err := json.Unmarshal(text, &v); err != nil {
		return "", fmt.Errorf("%.100q is not JSON: %w", text, err)
	}
	for name := range strings.SplitSeq(field, ".") {
		object, ok := v.(map[string]any)
		if !ok {
			return "", fmt.Errorf("%.200q has no field %s", text, field)
		}
		if v, ok = object[name]; !ok {
			return "", fmt.Errorf("%.200q has no field %s", text, field)
		}
	}
	if v == nil {
		return "", nil
	}
	return fmt.Sprint(v), nil
}

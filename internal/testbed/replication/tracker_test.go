package replication

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"brownout/cluster"
)

var zero = time.Unix(1000, 0)

// parseStatuses returns a status for each word, for the nodes n1, n2 and so on. A word is a position, "?" (unknown),
// "down" or "arbiter". A leading "*" marks a leader.
func parseStatuses(words string) (statuses []cluster.Status) {
	for i, word := range strings.Fields(words) {
		status := cluster.Status{Node: fmt.Sprint("n", i+1), Ready: true}
		word, isLeader := strings.CutPrefix(word, "*")
		if isLeader {
			status.Role = cluster.RoleLeader
		}

		switch word {
		case "down":
			status = cluster.Status{Node: status.Node, Err: errors.New("no response")}
		case "arbiter":
			status.Replication.Exempt = true
		case "?":
			status.Replication.Problem = "denied"
		default:
			status.Applied, _ = strconv.ParseUint(word, 0, 64)
			status.Replication.Known = true
		}
		statuses = append(statuses, status)
	}
	return statuses
}

package run

import (
	"fmt"
	"strings"
)

// ClaimsLeadership is the value of [FailedNode.State] for a node that claims to be the leader while another node of the
// same group does too.
const ClaimsLeadership = "claims to be the leader"

// DescribeCompetingLeaders returns a sentence which states that the given nodes all claim to be the leader. There must
// be at least two nodes.
func DescribeCompetingLeaders(nodes []string) string {
	last := len(nodes) - 1
	quantifier := "all"
	if len(nodes) == 2 {
		quantifier = "both"
	}
	return fmt.Sprintf("%s and %s %s claim to be the leader", strings.Join(nodes[:last], ", "), nodes[last], quantifier)
}

// CompetingLeaders returns the failed nodes that claim to be the leader at the same time, or nil if the store failed in
// another way.
func CompetingLeaders(failed []FailedNode) (nodes []string) {
	for _, n := range failed {
		if n.State == ClaimsLeadership {
			nodes = append(nodes, n.Node)
		}
	}
	if len(nodes) < 2 {
		return nil
	}
	return nodes
}

// ShardSuffix returns a suffix for messages that names the leader's shard or replica set, such as " of shard 1" or " of
// east". It returns "" for a cluster with one replica set and one shard.
func (d LeaderData) ShardSuffix() string {
	switch {
	case d.Set != "":
		return " of " + d.Set
	case d.Shard != nil:
		return fmt.Sprintf(" of shard %d", *d.Shard)
	}
	return ""
}

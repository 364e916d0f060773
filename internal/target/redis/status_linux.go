package redis

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"brownout/cluster"
	"brownout/internal/target/kind"
	"brownout/internal/target/resp"
)

// Status implements [cluster.Target].
func (s *Server) Status(ctx context.Context, n *cluster.Node) (cluster.Status, error) {
	if s.Shards() > 1 {
		st, _, err := s.probe.ClusterStatus(ctx, n, serverPort)
		return st, err
	}
	server, err := s.probe.query(ctx, n, serverPort, []string{"PING"}, []string{"ROLE"}, infoReplication)
	if err != nil {
		return cluster.Status{}, err
	}
	sentinel, err := s.probe.query(ctx, n, sentinelPort, []string{"SENTINEL", "GET-MASTER-ADDR-BY-NAME", groupName},
		[]string{"SENTINEL", "MASTER", groupName})
	if err != nil {
		return cluster.Status{}, fmt.Errorf("query Sentinel: %w", err)
	}
	st, err := statusFromReplies(n, server[0], server[1], sentinel[0], sentinel[1])
	if err != nil {
		return st, err
	}

	st.Applied, st.Replication = s.probe.positionFromInfo(n, server[2], true)
	st.Replication.Log = "" // The Sentinels make every server follow the same primary.
	if st.Ready {
		st.Ready, err = s.setDownAfterOnce(ctx, n, replyToMap(sentinel[1]))
	}
	return st, err
}

// setDownAfterOnce sets a Sentinel's down-after-milliseconds once the primary has answered the Sentinel's first ping,
// and reports whether the value is set. The value cannot be set from the start: a Sentinel sends its first ping only
// after a second, so a shorter timeout would make it replace a healthy primary.
func (s *Server) setDownAfterOnce(ctx context.Context, n *cluster.Node, details map[string]string) (bool, error) {
	limit := strconv.FormatInt(kind.DurationSetting(s.Nodes.Started(n.Name(), s.Config),
		settingDownAfter).Milliseconds(), 10)
	if details["down-after-milliseconds"] == limit {
		return true, nil
	}
	// A single server has no failover, so leave the default in place. That avoids waiting a second for the Sentinel at
	// startup.
	isDefault := details["down-after-milliseconds"] == "30000" // 30000 is Sentinel's default.
	if isDefault && len(n.Replicas()) == 1 &&
		limit == strconv.FormatInt(s.durationSetting(settingDownAfter).Milliseconds(), 10) {
		return true, nil
	}
	if details["last-ping-sent"] != "0" { // The primary has not answered the Sentinel's ping yet.
		return false, nil
	}
	r, err := s.probe.query(ctx, n, sentinelPort,
		[]string{"SENTINEL", "SET", groupName, "down-after-milliseconds", limit})
	if err == nil && r[0].Kind == '-' {
		err = errors.New(r[0].Text)
	}
	if err != nil {
		return false, fmt.Errorf("set down_after: %w", err)
	}
	return true, nil
}

// statusFromReplies combines the replies of a node's server and its Sentinel. The leader and the epoch come from the
// Sentinel, because a replaced primary may know neither. details is the reply to SENTINEL MASTER. Only its epoch is
// used, because it names the old primary until a failover has ended.
func statusFromReplies(n *cluster.Node, ping, role, leader, details resp.Reply) (cluster.Status, error) {
	if ping.Kind == '-' { // The server is still loading its data.
		return cluster.Status{}, errors.New(ping.Text)
	}
	epoch, err := strconv.ParseUint(replyToMap(details)["config-epoch"], 10, 64)
	if err != nil || len(leader.List) != 2 {
		return cluster.Status{}, fmt.Errorf("unexpected Sentinel replies %.100s, %.100s", leader, details)
	}
	st := cluster.Status{Node: n.Name(), Leader: nodeNameForHost(n.Replicas(), leader.List[0].Text), Term: epoch}
	switch l := role.List; {
	case len(l) >= 2 && l[0].Text == "master":
		st.Role = cluster.RoleCandidate // The server claims to be the primary, but the Sentinel must confirm that.
		if st.Leader == n.Name() {
			st.Role = cluster.RoleLeader
			st.Ready = true
		}
	case len(l) >= 5 && l[0].Text == "slave":
		st.Role = cluster.RoleFollower
		st.Ready = l[3].Text == "connected" && nodeNameForHost(n.Replicas(), l[1].Text) == st.Leader
	default:
		return cluster.Status{}, fmt.Errorf("unexpected ROLE reply %.100s", role)
	}
	return st, nil
}

// replyToMap converts a reply that lists alternating names and values to a map.
func replyToMap(r resp.Reply) map[string]string {
	m := map[string]string{}
	for i := 0; i+1 < len(r.List); i += 2 {
		m[r.List[i].Text] = r.List[i+1].Text
	}
	return m
}

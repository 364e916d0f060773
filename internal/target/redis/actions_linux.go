package redis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/cluster"
	"brownout/internal/target/inside"
	"brownout/internal/target/resp"
)

// handoverTimeout bounds how long FAILOVER pauses writes while the new primary catches up.
const handoverTimeout = 1500 * time.Millisecond

// sendAdminCommands sends administrative commands to a node. An error reply becomes a [*cluster.Rejection], unless the
// server is only busy.
func (s *Server) sendAdminCommands(
	ctx context.Context, n *cluster.Node, port int, commands ...[]string,
) ([]resp.Reply, error) {
	// A slow server still executes a command that has timed out, so wait as long as the action may take.
	timeout := inside.QueryTimeout
	if deadline, ok := ctx.Deadline(); ok && port == serverPort {
		timeout = time.Until(deadline)
	}

	replies, err := s.probe.queryWithin(ctx, timeout, n, port, commands...)
	for _, r := range replies {
		switch {
		case err != nil || r.Kind != '-':
		case strings.HasPrefix(r.Text, "LOADING"), strings.Contains(r.Text, "in progress"):
			err = errors.New(r.Text)
		default:
			err = &cluster.Rejection{Message: r.Text}
		}
	}
	return replies, err
}

// queryInfo returns the fields of a section of INFO.
func (s *Server) queryInfo(ctx context.Context, n *cluster.Node, section string) (map[string]string, error) {
	r, err := s.probe.query(ctx, n, serverPort, []string{"INFO", section})
	fields := map[string]string{}
	for line := range strings.Lines(r[0].Text) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		fields[name] = value
	}
	return fields, err
}

// TransferLeader implements [cluster.Transferring] with FAILOVER, which pauses writes until the replica has caught up.
// Sentinel is not aware of that command. Each Sentinel is therefore sent a hello message with the new primary and a
// higher epoch, which is how Sentinels announce their own failovers.
func (s *Server) TransferLeader(ctx context.Context, leader, to *cluster.Node, shard int) (err error) {
	if to == nil {
		if to, err = leader.Successor(ctx, shard); err != nil {
			return err
		}
	}
	if s.Shards() > 1 {
		return s.clusterFailover(ctx, to, shard)
	}
	ip := s.announcedHost(to)
	port := strconv.Itoa(serverPort)
	epoch := leader.Status(ctx).Term + 1
	_, err = s.sendAdminCommands(ctx, leader, serverPort,
		[]string{"FAILOVER", "TO", ip, port, "TIMEOUT", strconv.FormatInt(handoverTimeout.Milliseconds(), 10)})
	if err != nil {
		return err
	}
	// The servers have started to swap roles, so the Sentinels must be updated even if ctx is cancelled.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 3*handoverTimeout)
	defer cancel()
	if err := s.awaitDemotion(ctx, leader); err != nil {
		return err
	}
	for _, p := range leader.Peers() {
		from := to
		if p == to { // A Sentinel ignores its own messages, so name another node as the sender.
			from = leader
		}
		hello := fmt.Sprintf("%s,%d,%s,%d,%s,%s,%s,%[4]d",
			s.announcedHost(from), sentinelPort, sentinelID(from), epoch, groupName, ip, port)
		// Errors are ignored: a node that does not respond gets the update from the other Sentinels.
		_, _ = s.sendAdminCommands(ctx, p, sentinelPort, []string{"PUBLISH", "__sentinel__:hello", hello})
		if p != to {
			_, _ = s.sendAdminCommands(ctx, p, serverPort, []string{"REPLICAOF", ip, port})
		}
		_, _ = s.sendAdminCommands(ctx, p, serverPort, []string{"CONFIG", "REWRITE"})
	}
	return nil
}

// awaitDemotion waits until a FAILOVER on n has ended, and returns an error if n is still the primary.
func (s *Server) awaitDemotion(ctx context.Context, n *cluster.Node) error {
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for ; ctx.Err() == nil; <-tick.C {
		switch f, _ := s.queryInfo(ctx, n, "replication"); {
		case f["master_failover_state"] != "no-failover":
		case f["role"] == "master":
			return errors.New("FAILOVER was aborted: the replica did not catch up")
		default:
			return nil
		}
	}
	return context.Cause(ctx)
}

// AddMember implements [cluster.Reconfigurable]. The node starts as a replica of via, and its Sentinel introduces
// itself to the others.
func (s *Server) AddMember(ctx context.Context, via, n *cluster.Node, start func(context.Context) error) error {
	s.joinPrimary.Store(via)
	if err := start(ctx); err != nil {
		return err
	}
	return s.updateSentinels(ctx, n.Peers(), false)
}

// RemoveMember implements [cluster.Reconfigurable] by following Sentinel's documentation. It stops the node, because
// the node's Sentinel would make it a replica again, and then resets the other Sentinels.
func (s *Server) RemoveMember(ctx context.Context, via, n *cluster.Node) error {
	if via == n {
		return cmp.Or(s.TransferLeader(ctx, n, nil, 0), errors.New("the node was still the primary"))
	}
	if err := n.Stop(ctx); err != nil {
		return err
	}
	return s.updateSentinels(ctx, slices.DeleteFunc(n.Peers(), func(p *cluster.Node) bool { return p == n }), true)
}

// updateSentinels sets each Sentinel's quorum to a majority of members. If reset is true, the Sentinels also forget all
// other nodes and rediscover the running ones.
func (s *Server) updateSentinels(ctx context.Context, members []*cluster.Node, reset bool) error {
	commands := [][]string{{"SENTINEL", "SET", groupName, "quorum", strconv.Itoa(len(members)/2 + 1)}}
	if reset {
		commands = append(commands, []string{"SENTINEL", "RESET", groupName})
	}
	for _, p := range members {
		if _, failed := s.sendAdminCommands(ctx, p, sentinelPort, commands...); failed != nil &&
			p.Membership() != cluster.Down {
			return failed
		}
	}
	return nil
}

// MemberNames implements [cluster.Reconfigurable]. It returns n and the nodes whose Sentinels are known to n's
// Sentinel.
func (s *Server) MemberNames(ctx context.Context, n *cluster.Node) ([]string, error) {
	r, err := s.sendAdminCommands(ctx, n, sentinelPort, []string{"SENTINEL", "SENTINELS", groupName})
	names := []string{n.Name()}
	for _, one := range r[0].List {
		names = append(names, nodeNameForHost(n.Replicas(), replyToMap(one)["ip"]))
	}
	for _, p := range n.Peers() { // After a reset, a Sentinel lists no peers for up to 2 s.
		if err == nil && p.Membership() == cluster.Member && p.Running() && !slices.Contains(names, p.Name()) {
			err = fmt.Errorf("the Sentinel of %s has not discovered %s", n.Name(), p.Name())
		}
	}
	return names, err
}

// maintenanceOps maps each maintenance operation to its command, and to the fields of INFO persistence that hold its
// count, whether it is running, and its latest status.
var maintenanceOps = map[cluster.Maintenance]struct {
	command               []string
	count, active, status string
}{
	cluster.Snapshot: {[]string{"BGSAVE", "SCHEDULE"}, "rdb_saves", "rdb_bgsave_in_progress", "rdb_last_bgsave_status"},
	cluster.Compact: {
		[]string{"BGREWRITEAOF"},
		"aof_rewrites", "aof_rewrite_in_progress",
		"aof_last_bgrewrite_status",
	},
}

// Maintain implements [cluster.Maintained].
func (s *Server) Maintain(ctx context.Context, n *cluster.Node, op cluster.Maintenance) error {
	_, err := s.sendAdminCommands(ctx, n, serverPort, maintenanceOps[op].command)
	return err
}

// Marker implements [cluster.Maintained]. It returns how often the operation op has run. Redis counts an operation when
// it begins, so Marker returns an error if the operation is still running or has failed.
func (s *Server) Marker(ctx context.Context, n *cluster.Node, op cluster.Maintenance) (cluster.Marker, error) {
	f, err := s.queryInfo(ctx, n, "persistence")
	if err != nil {
		return cluster.Marker{}, err
	}
	b := maintenanceOps[op]
	if f[b.active] != "0" || f[b.status] != "ok" {
		return cluster.Marker{}, fmt.Errorf("%s is %s, %s is %s", b.active, f[b.active], b.status, f[b.status])
	}
	count, err := strconv.ParseUint(f[b.count], 10, 64)
	return cluster.Marker{Name: b.count, Value: count}, err
}

// InForce implements [cluster.Resettable]. It returns the node's active settings, and reads them back from the server
// unless the "conf" setting may override them.
func (s *Server) InForce(ctx context.Context, n *cluster.Node) (map[string]string, error) {
	config := s.Nodes.Started(n.Name(), s.Config)
	r, err := s.probe.query(ctx, n, serverPort, []string{"CONFIG", "GET", "appendfsync", "min-replicas-*"})
	if have := replyToMap(r[0]); config[settingConf] == "" {
		config[settingFsync] = have["appendfsync"]
		config[settingMinReplicas] = have["min-replicas-to-write"]
		config[settingReplicaLag] = have["min-replicas-max-lag"] + "s"
	}
	if err == nil && r[0].Kind == '-' {
		err = errors.New(r[0].Text)
	}
	return Kind.WithDefaults(config), err
}

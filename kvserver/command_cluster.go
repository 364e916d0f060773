package kvserver

import (
	"crypto/sha1"
	"encoding/hex"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"brownout/kvserver/internal/resp"
	"brownout/kvserver/slots"
)

// clusterCommand answers CLUSTER, which Redis Cluster clients use to find the node of each slot. The reply is this
// node's view. A node is a master of the shards that it leads; if it leads none, it is a replica of the first shard's
// leader. A cluster with one shard is presented the same way: its followers redirect to the leader.
func clusterCommand(f *frontEnd, w *resp.Writer, _ *client, args [][]byte) {
	switch sub := args[1]; {
	case equalsAnyFold(sub, "slots") && len(args) == 2:
		f.clusterSlots(w)
	case equalsAnyFold(sub, "shards") && len(args) == 2:
		f.clusterShards(w)
	case equalsAnyFold(sub, "nodes") && len(args) == 2:
		w.Text(f.clusterNodes())
	case equalsAnyFold(sub, "info") && len(args) == 2:
		w.Text(f.clusterInfo())
	case equalsAnyFold(sub, "myid") && len(args) == 2:
		w.Bulk(redisNodeID(f.cfg.ID))
	case equalsAnyFold(sub, "keyslot") && len(args) == 3:
		w.Number(int64(slots.Of(args[2])))
	default:
		w.Fail("ERR unknown subcommand or wrong number of arguments for 'cluster' command")
	}
}

// redisNodeID returns a node's name in the format of Redis node ids: 40 hexadecimal digits.
func redisNodeID(id string) string {
	sum := sha1.Sum([]byte(id))
	return hex.EncodeToString(sum[:])
}

// clientHostPort splits a peer's client address into host and port.
func (p Peer) clientHostPort() (host string, port int) {
	host, text, err := net.SplitHostPort(p.Client)
	if err != nil {
		return p.Client, 0
	}
	port, _ = strconv.Atoi(text) // a port given by name becomes 0; Redis clients cannot use it anyway
	return host, port
}

// clusterSlots answers CLUSTER SLOTS. Each range has its first and last slot, its leader, and then the other nodes.
func (f *frontEnd) clusterSlots(w *resp.Writer) {
	peers, owners := f.shardOwners()
	w.Array(len(owners))
	for i, lead := range owners {
		first, last := slots.Range(i, len(owners))
		w.Array(2 + len(peers))
		w.Number(int64(first))
		w.Number(int64(last))
		others := slices.Delete(slices.Clone(peers), lead, lead+1)
		for _, p := range append([]Peer{peers[lead]}, others...) {
			host, port := p.clientHostPort()
			w.Array(3)
			w.Bulk(host)
			w.Number(int64(port))
			w.Bulk(redisNodeID(p.ID))
		}
	}
}

// clusterShards answers CLUSTER SHARDS in the format of Redis 7.
func (f *frontEnd) clusterShards(w *resp.Writer) {
	peers, owners := f.shardOwners()
	w.Array(len(owners))
	for i, lead := range owners {
		first, last := slots.Range(i, len(owners))
		w.Map(2)
		w.Bulk("slots")
		w.Array(2)
		w.Number(int64(first))
		w.Number(int64(last))
		w.Bulk("nodes")
		w.Array(len(peers))
		for j, p := range peers {
			host, port := p.clientHostPort()
			role := "replica"
			if j == lead {
				role = "master"
			}
			w.Map(7)
			for _, s := range []string{"id", redisNodeID(p.ID), "port"} {
				w.Bulk(s)
			}
			w.Number(int64(port))
			for _, s := range []string{"ip", host, "endpoint", host, "role", role, "replication-offset"} {
				w.Bulk(s)
			}
			w.Number(int64(f.groups[i].raft.AppliedIndex()))
			w.Bulk("health")
			w.Bulk("online")
		}
	}
}

// shardOwners returns the nodes, and for each shard the index of the node that clients should treat as its leader. If
// no leader is known, this node names itself, because it is reachable and will redirect clients as soon as there is a
// leader. If the shard were left out, a client would miss it until its next topology refresh, which may take a minute.
func (f *frontEnd) shardOwners() (peers []Peer, owners []int) {
	peers = f.groups[0].voters()
	for _, g := range f.groups {
		p := g.redirectTarget()
		if peerIndex(peers, p.ID) < 0 {
			peers = append(peers, p)
		}
		owners = append(owners, peerIndex(peers, p.ID))
	}
	return peers, owners
}

// clusterNodes returns the reply to CLUSTER NODES, with one line for each node:
//
//	id host:port@port flags master-id ping pong epoch link-state slots...
func (f *frontEnd) clusterNodes() string {
	peers, owners := f.shardOwners()
	var b strings.Builder
	for i, p := range peers {
		flags := "slave"
		master := "-"
		ranges := ""
		for shard, lead := range owners {
			switch {
			case lead == i:
				first, last := slots.Range(shard, len(owners))
				ranges += fmt.Sprintf(" %d-%d", first, last)
			case master == "-":
				master = redisNodeID(peers[lead].ID)
			}
		}
		if ranges != "" {
			flags = "master"
			master = "-"
		}
		if p.ID == f.cfg.ID {
			flags = "myself," + flags
		}
		host, port := p.clientHostPort()
		_, peerPort, _ := net.SplitHostPort(p.Raft)
		fmt.Fprintf(&b, "%s %s:%d@%s %s %s 0 0 %d connected%s\n", redisNodeID(p.ID), host, port, peerPort,
			flags, master,
			i+1, ranges)
	}
	return b.String()
}

func (f *frontEnd) clusterInfo() string {
	state := "ok"
	led := 0
	sizes := map[string]bool{}
	term := uint64(0)
	for i, g := range f.groups {
		term = max(term, g.raft.CurrentTerm())
		lead, known := g.leader()
		if !known {
			state = "fail"
			continue
		}
		first, last := slots.Range(i, len(f.groups))
		led += last - first + 1
		sizes[lead.ID] = true
	}
	return fmt.Sprintf("cluster_enabled:1\r\ncluster_state:%s\r\ncluster_slots_assigned:%d\r\ncluster_slots_ok:%d\r\n"+
		"cluster_slots_pfail:0\r\ncluster_slots_fail:%d\r\ncluster_known_nodes:%d\r\ncluster_size:%d\r\n"+
		"cluster_current_epoch:%d\r\ncluster_my_epoch:%d\r\n",
		state, slots.Count, led, slots.Count-led, len(f.groups[0].voters()), len(sizes), term, term)
}

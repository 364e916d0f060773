package redis

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"brownout/internal/plan"
)

// A topology is one node's view of a Redis Cluster.
type topology struct {
	self   *clusterNode
	ranges []slotRange // sorted by first slot
}

// A clusterNode is one node as listed by CLUSTER NODES.
type clusterNode struct {
	id, host string
	primary  string // the ID of this node's primary, or "" if this node is not a replica
	failed   bool
	epoch    uint64
}

type slotRange struct {
	first, last int
	owner       *clusterNode
}

// parseTopology parses the reply to CLUSTER NODES, a command that all versions support. Each line has the form ID
// HOST:PORT@BUS FLAGS PRIMARY PING PONG EPOCH LINK SLOTS.
func parseTopology(text string) (t topology, err error) {
	for line := range strings.Lines(text) {
		if !t.addLine(strings.Fields(line)) {
			return t, fmt.Errorf("unexpected line of CLUSTER NODES: %.200q", line)
		}
	}
	if t.self == nil {
		return t, fmt.Errorf("CLUSTER NODES does not list the node itself: %.200q", text)
	}
	slices.SortFunc(t.ranges, func(a, b slotRange) int { return a.first - b.first })
	return t, nil
}

func (t *topology) addLine(f []string) (ok bool) {
	if len(f) < 8 {
		return len(f) == 0
	}
	addr, _, _ := strings.Cut(f[1], "@")
	flags := strings.Split(f[2], ",")
	epoch, err := strconv.ParseUint(f[6], 10, 64)
	m := &clusterNode{
		id: f[0], host: addr[:max(strings.LastIndexByte(addr, ':'), 0)], primary: strings.TrimPrefix(f[3], "-"),
		failed: slices.Contains(flags, "fail"), epoch: epoch,
	}
	if slices.Contains(flags, "myself") {
		t.self = m
	}
	for _, word := range f[8:] {
		if word[0] == '[' { // Brackets mark a slot that is being migrated.
			continue
		}
		from, to, _ := strings.Cut(word, "-")
		first, badFirst := strconv.Atoi(from)
		last, badLast := strconv.Atoi(cmp.Or(to, from))
		if badFirst != nil || badLast != nil || first > last || last >= plan.SlotCount {
			return false
		}
		t.ranges = append(t.ranges, slotRange{first, last, m})
	}
	return err == nil
}

// shardLayout returns a layout with one shard for each slot range. It returns nil while any slot has no owner.
func (t topology) shardLayout() (s plan.Slots) {
	next := 0
	for _, r := range t.ranges {
		if r.first != next {
			return nil
		}
		s = append(s, r.first)
		next = r.last + 1
	}
	if next != plan.SlotCount {
		return nil
	}
	return s
}

// shardPrimary returns the primary of a shard, or nil. After a resharding, this is the node that has the most slots of
// the shard.
func (t topology) shardPrimary(s plan.Slots, shard int) (best *clusterNode) {
	first, last := s.Range(shard)
	owned := map[*clusterNode]int{}
	for _, r := range t.ranges {
		owned[r.owner] += max(min(r.last, last)-max(r.first, first)+1, 0)
		if owned[r.owner] > owned[best] {
			best = r.owner
		}
	}
	return best
}

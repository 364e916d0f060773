package nemesis

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/plan"
	"brownout/internal/selector"
)

// This file selects the nodes and links of a requested fault, which may arrive during any other fault.

var (
	errPaused         = errors.New("paused")
	errNothingToPause = errors.New("only a running member can be paused")
)

// A promptStatusReader is an environment that can select nodes without waiting for all of them.
type promptStatusReader interface {
	Layout() []cluster.Status
	StatusesDespite(ctx context.Context, silent []string) []cluster.Status
	IsDown(node string) bool
}

// LiveStatuses returns the nodes' statuses, in which a node that is paused or down is never the leader.
func (n *Nemesis) LiveStatuses(ctx context.Context) []cluster.Status {
	reader, ok := n.env.(promptStatusReader)
	if !ok {
		return n.env.Statuses(ctx)
	}
	paused, _ := n.silencedNodes()
	return withoutStoppedLeaders(reader.StatusesDespite(ctx, paused), paused, reader.IsDown)
}

// statusesFor returns the statuses that the selectors of a fault need.
func (n *Nemesis) statusesFor(ctx context.Context, l *faultRun) []cluster.Status {
	reader, ok := n.env.(promptStatusReader)
	if !ok || !l.onRequest {
		return n.env.Statuses(ctx)
	}
	if roleShards(l.Fault) == nil {
		return reader.Layout()
	}

	paused, cutOff := n.silencedNodes()
	if n.clock.Now()-l.Start > selectTimeout/2 { // the role may belong to a node that is only slow
		cutOff = nil
	}
	statuses := reader.StatusesDespite(ctx, slices.Concat(paused, cutOff))
	if !selectsLeader(l.Fault) {
		return statuses
	}
	return withoutStoppedLeaders(statuses, paused, reader.IsDown)
}

func selectsLeader(f plan.Fault) bool {
	return slices.ContainsFunc(f.SelectorWords(), func(w selector.Word) bool {
		return w.Name == selector.Leader || w.Name == selector.Leaders
	})
}

// withoutStoppedLeaders removes each report that a node leads although it is paused or down. Its followers name it
// until their election timeout, and its own reply may be cached.
func withoutStoppedLeaders(statuses []cluster.Status, paused []string, isDown func(string) bool) []cluster.Status {
	unlessStopped := func(leader string) string {
		if slices.Contains(paused, leader) || isDown(leader) {
			return ""
		}
		return leader
	}

	var live []cluster.Status
	for _, s := range statuses {
		if slices.Contains(paused, s.Node) {
			s.Err = errPaused
			s.Role = ""
			s.Shards = nil
		}
		s.Leader = unlessStopped(s.Leader)
		s.Shards = slices.Clone(s.Shards)
		for i, shard := range s.Shards {
			s.Shards[i].Leader = unlessStopped(shard.Leader)
		}
		live = append(live, s)
	}
	return live
}

// silencedNodes returns the nodes that an active fault has frozen or cut off from the clients.
func (n *Nemesis) silencedNodes() (paused, cutOff []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, l := range n.faultRuns {
		isPartial := slices.ContainsFunc([]string{"every_ns", "process", "port", "protocol"}, l.Params.Has)
		if !l.active || isPartial || l.Profile != nil {
			continue
		}
		if freezesNodes(l.Fault) {
			paused = append(paused, l.site.Nodes...)
		}

		kind, _ := plan.LookupKind(l.Kind)
		for _, link := range l.site.Links {
			if kind.SelectorForm == plan.OnPartition && link.Touches(cluster.ClientName) {
				cutOff = append(cutOff, link.From, link.To)
			}
		}
	}
	return paused, cutOff
}

// admitRequest returns once a requested fault may take its first baseline at site, or an error if it must not.
func (n *Nemesis) admitRequest(ctx context.Context, l *faultRun, site fault.Site) error {
	if !l.onRequest || l.injected.Load() {
		return nil
	}

	reader, ok := n.env.(promptStatusReader)
	for _, node := range site.Nodes {
		if ok && freezesNodes(l.Fault) && reader.IsDown(node) {
			return fmt.Errorf("%s is down or removed, and %w; select another node", node, errNothingToPause)
		}
	}

	for {
		holder := n.reserveLinks(l, site.Links)
		if holder == nil {
			return nil
		}
		select {
		case <-holder.injectionDone:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// reserveLinks reserves links until l is injected, so that no other requested fault begins there during its baseline.
// If another fault holds one of them, it reserves none and returns that fault.
func (n *Nemesis) reserveLinks(l *faultRun, links []fault.Link) (holder *faultRun) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l.reservedLinks = nil
	isWanted := func(link fault.Link) bool { return slices.Contains(links, link) }
	for _, other := range n.faultRuns {
		if !other.injected.Load() && slices.ContainsFunc(other.reservedLinks, isWanted) {
			return other
		}
	}
	l.reservedLinks = links
	return nil
}

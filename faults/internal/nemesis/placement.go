package nemesis

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/selector"
)

// The values of a network fault's plane, which selects the traffic that the fault affects.
const (
	PlanePeer   = "peer"   // traffic between nodes (the default)
	PlaneClient = "client" // traffic between nodes and the clients
	PlaneBoth   = "both"
)

// resolveSite returns the nodes or links that a fault selects, given the current statuses of the nodes. rng must be the
// same fresh stream on each call, so that the same statuses yield the same site.
func resolveSite(f plan.Fault, st []cluster.Status, rng *rand.Rand) (fault.Site, error) {
	kind, ok := plan.LookupKind(f.Kind)
	if !ok {
		return fault.Site{}, fmt.Errorf("unknown kind of fault %q", f.Kind)
	}
	pick := func(s selector.Selector) ([]string, error) {
		if s.Is(selector.Others) {
			return allNodeNames(st, kind.SelectorForm == plan.OnPartition), nil
		}
		return cluster.SelectParsed(s, withRejoiningFollowers(f, s, st), rng)
	}
	var site fault.Site
	var err error
	switch {
	case kind.SelectorForm == plan.OnNodes:
		site.Nodes, err = pick(selector.Parse(f.On))
		if err == nil && slices.Contains(site.Nodes, cluster.ClientName) {
			err = errors.New("on: client: the client is not a node")
		}
	case kind.SelectorForm == plan.OnCalls:
		site.Links, err = linksOfCalls(f, pick)
	case f.Split != "" || f.Params.Has("isolate") || f.Params.IsPartialPartition():
		site.Links, err = linksOfGraph(f, st, pick, rng)
	default:
		site.Links, err = linksFromTo(f, pick)
	}
	if err != nil {
		return fault.Site{}, err
	}
	if len(site.Nodes)+len(site.Links) == 0 {
		return fault.Site{}, fmt.Errorf("%s matches no node", describeSelectors(f))
	}
	return site, nil
}

// allNodeNames returns the replicas and the auxiliary nodes, such as coordinators and proxies. If spares is set, it
// includes the nodes that are currently not members, because a node that joins during a partition must not connect the
// two sides.
func allNodeNames(st []cluster.Status, spares bool) (names []string) {
	for _, s := range st {
		if spares || !s.Auxiliary || s.Group != "" {
			names = append(names, s.Node)
		}
	}
	return names
}

// A nodePicker returns the nodes that a selector currently matches. For "others" it returns [allNodeNames], and the
// caller removes the nodes that it has already selected.
type nodePicker func(selector.Selector) ([]string, error)

// linksAcrossSplit returns all links between nodes in different groups of a split, such as "n1 | n2,n3". The links go
// in both directions or, if the fault is one_way, only from earlier groups to later groups.
//
// A node belongs to the first group that selects it. The last group may be "majority", "minority" or "others", which
// all stand for the remaining nodes. If the fault affects client traffic, the client belongs to the last group, unless
// a group names it. A bridge node belongs to no group. A group that is a number takes that many of the remaining
// replicas, at random.
func linksAcrossSplit(f plan.Fault, pick nodePicker, rng *rand.Rand) ([]fault.Link, error) {
	if words := f.Params.String("isolate"); words != "" {
		f.Split = words + " | others"
	}
	parts := selector.ParseSplit(f.Split).Groups
	if len(parts) < 2 {
		return nil, fault.ErrorWithRemedy("write A | B", "split %q has one group", f.Split)
	}
	var groups [][]string
	clientNamed := false
	withClient := f.Plane == PlaneClient || f.Plane == PlaneBoth
	assigned := map[string]bool{}
	if words := f.Params.String("bridge"); words != "" {
		nodes, err := pick(selector.Parse(words))
		if err != nil {
			return nil, fmt.Errorf("bridge: %w", err)
		}
		for _, n := range nodes {
			assigned[n] = true
		}
	}
	for i, words := range parts {
		var group []string
		rest, client := words.Without(selector.Client)
		if client {
			group = append(group, cluster.ClientName)
			clientNamed = true
		}
		size, isSize := rest.Size()
		isRemainder := isSize || rest.Is(selector.Majority) || rest.Is(selector.Minority) || rest.Is(selector.Others)
		if i == len(parts)-1 && isRemainder {
			rest = selector.Parse(selector.Others) // the nodes of earlier groups are removed below
		} else if isSize {
			replicas, err := pick(selector.Parse(selector.All))
			if err != nil {
				return nil, err
			}
			group = drawNodes(slices.DeleteFunc(replicas, func(n string) bool { return assigned[n] }), size, rng)
			rest = selector.Selector{}
		}
		if len(rest.Words) > 0 {
			nodes, err := pick(rest)
			if err != nil {
				return nil, err
			}
			group = append(group, nodes...)
		}
		group = slices.DeleteFunc(group, func(n string) bool { return assigned[n] })
		for _, n := range group {
			assigned[n] = true
		}
		if len(group) == 0 && !(i == len(parts)-1 && withClient && !clientNamed) {
			return nil, fmt.Errorf("split %q: no node is left for group %d", f.Split, i+1)
		}
		groups = append(groups, group)
	}
	if !clientNamed && withClient {
		groups[len(groups)-1] = append(groups[len(groups)-1], cluster.ClientName)
	}
	var links []fault.Link
	for i, a := range groups {
		for j, b := range groups {
			if i == j || (i > j && f.Params.Bool("one_way")) {
				continue
			}
			links = fault.AppendLinks(links, a, b)
		}
	}
	if f.Plane == PlaneClient {
		links = slices.DeleteFunc(links, func(l fault.Link) bool {
			return l.From != cluster.ClientName && l.To != cluster.ClientName
		})
	}
	return links, nil
}

// splitIntoRandomHalves returns a random split of all replicas except the bridge nodes into two groups of nearly equal
// size. Auxiliary nodes join the second group.
func splitIntoRandomHalves(bridge selector.Selector, pick nodePicker, rng *rand.Rand) (string, error) {
	between, err := pick(bridge)
	if err != nil {
		return "", fmt.Errorf("bridge: %w", err)
	}
	all, err := pick(selector.Parse(selector.All))
	if err != nil {
		return "", err
	}
	left := slices.DeleteFunc(slices.Clone(all), func(n string) bool { return slices.Contains(between, n) })
	if len(left) < 2 {
		return "", fmt.Errorf("bridge %q leaves %d nodes, too few for two groups", bridge.Text, len(left))
	}
	return strings.Join(drawNodes(left, len(left)/2, rng), ",") + "|" + selector.Others, nil
}

// drawNodes returns up to n random elements of nodes, which it overwrites.
func drawNodes(nodes []string, n int, rng *rand.Rand) (drawn []string) {
	for range min(n, len(nodes)) {
		i := int(rng.Uint64() % uint64(len(nodes)))
		drawn = append(drawn, nodes[i])
		nodes = slices.Delete(nodes, i, i+1)
	}
	return drawn
}

// maxReselections limits the attempts to select a random "to" node that differs from the "from" node. If such a node
// exists, at most one seed in 2^64 fails to find it.
const maxReselections = 64

// linksFromTo returns the links from every node of f.From to every node of f.To. A partition cuts them in both
// directions unless it is one_way. For client traffic, the links lead from f.From to the clients and from the clients
// to f.To.
func linksFromTo(f plan.Fault, pick nodePicker) ([]fault.Link, error) {
	given := func(words string) bool { return words != "" && !selector.Parse(words).Is(selector.EveryPair) }
	side := func(words string) ([]string, error) {
		if !given(words) {
			words = selector.Others
		}
		return pick(selector.Parse(words))
	}
	from, err := side(f.From)
	if err != nil {
		return nil, fmt.Errorf("from: %w", err)
	}
	to, err := side(f.To)
	// If the same random selector chose the same node twice, select again: no link leads from a node to itself.
	for range maxReselections {
		if err != nil || len(from) != 1 || !slices.Equal(from, to) || f.From != f.To {
			break
		}
		to, err = side(f.To)
	}
	if err != nil {
		return nil, fmt.Errorf("to: %w", err)
	}
	var links []fault.Link
	if f.Plane != PlaneClient {
		links = fault.AppendLinks(links, from, to)
	}
	if f.Plane == PlaneClient || f.Plane == PlaneBoth {
		client := []string{cluster.ClientName}
		if given(f.From) || !given(f.To) {
			links = fault.AppendLinks(links, from, client)
		}
		if given(f.To) || !given(f.From) {
			links = fault.AppendLinks(links, client, to)
		}
	}
	if kind, _ := plan.LookupKind(f.Kind); kind.SelectorForm == plan.OnPartition && !f.Params.Bool("one_way") {
		for _, l := range slices.Clone(links) {
			links = fault.AppendLinks(links, []string{l.To}, []string{l.From})
		}
	}
	return links, nil
}

// linksOfCalls returns the links from the callers of a request fault to its callees. The default callers are all nodes
// and the client.
func linksOfCalls(f plan.Fault, pick nodePicker) ([]fault.Link, error) {
	if f.From != "" {
		return linksFromTo(f, pick)
	}
	callers, err := pick(selector.Parse(selector.Others))
	if err != nil {
		return nil, err
	}
	callees, err := pick(selector.Parse(f.To))
	if err != nil {
		return nil, fmt.Errorf("to: %w", err)
	}
	return fault.AppendLinks(nil, append([]string{cluster.ClientName}, callers...), callees), nil
}

// describeSelectors returns the fault's selectors as the scenario spells them.
func describeSelectors(f plan.Fault) string {
	for _, name := range []string{plan.HubGraph, plan.RingGraph, plan.ChainGraph} {
		if f.Params.Has(name) {
			return name + " " + f.Params.String(name)
		}
	}
	switch {
	case f.Split != "":
		return "split " + f.Split
	case f.Params.Has("isolate"):
		return "isolate " + f.Params.String("isolate")
	case f.Params.Has("bridge"):
		return "bridge " + f.Params.String("bridge")
	case f.Params.Has("cut"):
		return "cut " + f.Params.String("cut")
	case f.On != "":
		return "on " + f.On
	}
	var words []string
	if f.From != "" {
		words = append(words, "from "+f.From)
	}
	if f.To != "" {
		words = append(words, "to "+f.To)
	}
	if f.Plane != "" && f.Plane != PlanePeer {
		words = append(words, "plane "+f.Plane)
	}
	if words == nil {
		return selector.EveryPair
	}
	return strings.Join(words, " ")
}

// dependsOnRoles reports whether the fault's selectors may select other nodes when roles move.
func dependsOnRoles(f plan.Fault) bool {
	return slices.ContainsFunc(f.SelectorWords(), func(w selector.Word) bool {
		return w.Text != "" && w.Kind != selector.Node && w.Kind != selector.Fixed
	})
}

// A roleHolder is a node with the role that it had in a shard when a fault selected it. term is the highest term of the
// shard that any node knew at that time.
type roleHolder struct {
	node, role string
	shard      int
	term       uint64
}

// roleShards returns the shards whose roles a fault's selectors name.
func roleShards(f plan.Fault) (shards []int) {
	for _, w := range f.SelectorWords() {
		// w.Shard is -1 for a role in a group of nodes, and such a role uses shard 0.
		if shard := max(w.Shard, 0); w.Kind == selector.Role && !slices.Contains(shards, shard) {
			shards = append(shards, shard)
		}
	}
	return shards
}

// roleHoldersOf returns the nodes of a site with their current roles, if the fault selects by role.
func roleHoldersOf(f plan.Fault, site fault.Site, st []cluster.Status) (out []roleHolder) {
	for _, shard := range roleShards(f) {
		all := cluster.Shard(st, shard)
		for _, s := range all {
			if s.Role != "" && site.Touches(s.Node) {
				out = append(out, roleHolder{s.Node, s.Role, shard, highestTerm(leadershipRivals(s.Node, all))})
			}
		}
	}
	return out
}

// describeRoleChanges describes which of the role holders have another role in st, or returns "" if none has. An
// unreachable leader has lost its role only if another node claims it in the same or a later term.
func describeRoleChanges(holders []roleHolder, st []cluster.Status) string {
	several := cluster.Shards(st) > 1
	var changes []string
	for _, w := range holders {
		leader, term := claimantSince(w.term, leadershipRivals(w.node, cluster.Shard(st, w.shard)))
		shardSuffix := ""
		if several {
			shardSuffix = fmt.Sprintf(" of shard %d", w.shard)
		}
		switch {
		case w.role == "leader" && leader != "" && leader != w.node:
			changes = append(changes,
				fmt.Sprintf("%s is no longer the leader%s: %s is%s", w.node, shardSuffix, leader, run.TermNote(term)))
		case w.role != "leader" && leader == w.node:
			changes = append(changes,
				fmt.Sprintf("%s was %s and is now the leader%s%s", w.node, w.role, shardSuffix, run.TermNote(term)))
		}
	}
	return strings.Join(changes, "; ")
}

// claimantSince returns the leader among st if it claims to lead, in minTerm or a later one. Otherwise it returns "".
func claimantSince(minTerm uint64, st []cluster.Status) (leader string, term uint64) {
	leaders := cluster.ReplicaGroup{Statuses: st}.Leaders()
	for _, s := range st {
		if slices.Contains(leaders, s.Node) && s.Err == nil && s.Role == cluster.RoleLeader && s.Term >= minTerm {
			return s.Node, s.Term
		}
	}
	return "", 0
}

// leadershipRivals returns the statuses of a node and of the nodes that compete with it for the same leadership.
func leadershipRivals(node string, st []cluster.Status) []cluster.Status {
	i := slices.IndexFunc(st, func(s cluster.Status) bool { return s.Node == node })
	switch {
	case i < 0:
		return st
	case st[i].Leaders == cluster.ManyLeaders:
		return st[i : i+1]
	}
	return cluster.InSet(st, st[i].Set)
}

// highestTerm returns the highest term that any reachable node reports.
func highestTerm(st []cluster.Status) (term uint64) {
	for _, s := range st {
		if s.Err == nil {
			term = max(term, s.Term)
		}
	}
	return term
}

// meterIsAffectedBy reports whether a fault or action of kind b at siteB affects the measurement of a fault of kind a
// at siteA. If so, the measurement is valid only while b is in the same state as during the baseline.
func meterIsAffectedBy(a string, siteA fault.Site, b string, siteB fault.Site) bool {
	measured, other := plan.SubsystemOf(a), plan.SubsystemOf(b)
	shareNode := slices.ContainsFunc(siteB.Nodes, func(n string) bool { return slices.Contains(siteA.Nodes, n) })

	switch other {
	case plan.SubsystemDNS: // the DNS probe and server run outside the nodes' processes
		return measured == plan.SubsystemDNS && shareNode
	case plan.SubsystemRequests: // no other probe sends HTTP requests from outside a node
		return false
	case plan.SubsystemNetwork:
		return slices.ContainsFunc(siteB.Links, func(l fault.Link) bool { return probeUsesLink(measured, siteA, l) })
	}

	effects := plan.EffectsOf(b, nil)
	kills := effects.Any(plan.EndsProcess)
	disturbsProcess := shareNode && (other != plan.SubsystemDisk || kills)
	if kills && plan.EffectsOf(a, nil).Any(plan.DelaysCode) {
		return false // the tracer's counters outlive the process
	}

	switch measured {
	case plan.SubsystemNetwork, plan.SubsystemDNS: // these probes have their own sockets
		return false
	case plan.SubsystemRequests: // the probe needs a callee that listens
		pauses := other == plan.SubsystemProcess && effects.Any(plan.StallsProcess|plan.DelaysCode)
		return (kills || pauses) && slices.ContainsFunc(siteB.Nodes, siteA.Touches)
	case plan.SubsystemDisk:
		return other == plan.SubsystemHost || (other == plan.SubsystemDisk && shareNode)
	case plan.SubsystemCPU:
		return other == plan.SubsystemHost || disturbsProcess
	case plan.SubsystemLock:
		// The probe's writes pass through the leader, a quorum and their disks, so a fault on any node affects them.
		return other != plan.SubsystemWallClock
	default: // the node itself answers the probe's pings
		return disturbsProcess
	}
}

// probeUsesLink reports whether the probe of a subsystem at site may send packets over the link l.
func probeUsesLink(measured plan.Subsystem, site fault.Site, l fault.Link) bool {
	switch measured {
	case plan.SubsystemDNS, plan.SubsystemDisk, plan.SubsystemCPU:
		return false
	case plan.SubsystemNetwork:
		return slices.Contains(site.Links, l)
	case plan.SubsystemRequests: // a request needs both directions of its link
		return site.Touches(l.From) && site.Touches(l.To)
	case plan.SubsystemLock: // the probe's writes are replicated
		return true
	default: // pauses and crashes are probed from the client's namespace
		return l.Touches(cluster.ClientName) && slices.ContainsFunc(site.Nodes, l.Touches)
	}
}

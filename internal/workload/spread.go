package workload

import (
	"slices"

	"brownout/internal/plan"
)

// With "endpoints: any", an open loop chooses each operation's node before it chooses a client. A slow node's clients
// are seldom free, so it would otherwise get fewer requests than the others.

// A Homed client sends its requests to one of [Cluster.Endpoints], for as long as it can reach that node.
type Homed interface {
	// Home returns the index of the client's endpoint.
	Home() int
	SetHome(endpoint int)
}

// A nodeRotation gives the members of a store equal shares of each kind of operation.
type nodeRotation struct {
	endpoints []Endpoint
	members   func() []Node  // nil if every endpoint is a member
	turns     map[string]int // by kind of operation
}

// spreadOverNodes sets up the rotation, unless the clients choose the nodes.
func (l *load) spreadOverNodes() {
	_, isHomed := l.clients[0].(Homed)
	isSpread := l.spec.Load.Endpoints == plan.RouteAny && len(l.spec.Endpoints) > 1
	if !isHomed || !isSpread || !l.spec.keepsSlowNodes() {
		return
	}

	var homes []int
	for _, c := range l.clients[:l.size] {
		homes = append(homes, c.(Homed).Home())
	}
	l.rotation = &nodeRotation{endpoints: l.spec.Endpoints, members: l.spec.nodes, turns: map[string]int{}}
	l.dispatcher.growsSlowly = l.clientsArePrograms()
	l.dispatcher.spreadOver(len(l.spec.Endpoints), homes)
}

// sendToPlannedNode points a busy client at the node of its operation.
func (l *load) sendToPlannedNode(slot int) {
	if l.rotation != nil {
		l.clients[slot].(Homed).SetHome(l.dispatcher.slots[slot].node) // constant while the client is busy
	}
}

// keepsSlowNodes reports whether the load must offer a node the same requests at any speed.
func (s Spec) keepsSlowNodes() bool { return !s.Load.Closed && !s.SkipSomeOps }

// next returns the index of the endpoint for the next operation of a kind.
func (r *nodeRotation) next(kind string) int {
	var members []Node
	if r.members != nil {
		members = r.members()
	}

	turn := r.turns[kind]
	for range len(r.endpoints) + 1 { // the rotation advances even if no endpoint is listed as a member
		turn = (turn + 1) % len(r.endpoints)
		isMember := slices.ContainsFunc(members, func(n Node) bool { return n.Name == r.endpoints[turn].Node })
		if isMember {
			break
		}
	}
	r.turns[kind] = turn
	return turn
}

// laneOf returns the index of the dispatcher's lane for the next operation.
func (l *load) laneOf(row plan.Row) int {
	shard := 0
	if l.sharder != nil {
		shard = l.sharder.ShardOf(row.Key)
	}
	if l.rotation == nil {
		return shard
	}
	return shard*len(l.rotation.endpoints) + l.rotation.next(row.Kind)
}

// spreadOver gives each shard a lane for each node. homes holds the nodes of the clients that the pool has already.
func (d *dispatcher) spreadOver(nodes int, homes []int) {
	d.lanes = make([]lane, len(d.lanes)*nodes)
	for i := range d.lanes {
		d.lanes[i].node = i % nodes
	}
	for slot, node := range homes {
		d.slots[slot].node = node
	}
	d.setLimit(d.limit.clients, d.limit.reason, 0)
}

// mayMoveClients reports whether a free client may change its node. Otherwise the pool adds a client, because one that
// moves leaves an idle connection behind.
func (d *dispatcher) mayMoveClients() bool { return d.growsSlowly || d.size >= d.limit.clients }

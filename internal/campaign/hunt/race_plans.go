package hunt

import (
	"fmt"
	"slices"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/plan"
	"brownout/internal/quantity"
)

// A failover plan meets a leader that is nearly idle. In a race, the leader is in the middle of something when it is
// replaced: a backlog of writes, one of its own functions, a transfer of the leadership, or the wait for its followers'
// replies. What that leaves behind shows in its own answers, or once the node rejoins or leads again.

// A raceKind is what the leader is doing when it is replaced.
type raceKind int

const (
	burstRace raceKind = iota
	holdRace
	transferRace
	lateReplyRace
)

// raceRotation is the order of the races. A hold tests only one of many functions, so most races are holds. The
// length shares no divisor with the cycles of a store's elections and snapshots, so each kind meets all of those.
var raceRotation = []raceKind{burstRace, holdRace, transferRace, holdRace, lateReplyRace, holdRace, holdRace}

var (
	// slowCommits makes requests queue up in the leader, which then handles them in large batches.
	slowCommits = faultTemplate{kind: "disk.delay", params: "on: {who}, op: fsync, add: {80ms..130ms}"}
	// A largeBurst leaves more entries in the old leader's log than a snapshot replaces. A smallBurst fills a batch.
	largeBurst = faultTemplate{kind: search.LoadKind, params: "rate: {1400..2400}/s"}
	smallBurst = faultTemplate{kind: search.LoadKind, params: "rate: {300..500}/s"}
	// A mutedNode still hears from its peers.
	mutedNode = faultTemplate{kind: "net.partition", params: "from: {who}, plane: peer, one_way: true"}
)

const (
	leaderSamplingTime = 6 * time.Second

	burstLength = 600 * time.Millisecond
	// holdLeadTime is how long a function is held before its leader is cut off, so that a call is likely to wait.
	holdLeadTime = 300 * time.Millisecond
	// rejoinTime is enough for a node that returns to hear from the new leader.
	rejoinTime = time.Second
	// failedTransfers in a row fill the queues that a store may keep for a node.
	failedTransfers  = 3
	transferInterval = 700 * time.Millisecond
)

// burst cuts off the leader just as a backlog enters its log. The load ends with the partition, because the new
// leader's log would otherwise outgrow the old one's, and hide how the store repairs it.
func (p *failoverPlanner) burst() Plan {
	length := p.randomDuration(p.outageLength, max(longLag, p.outageLength))
	faults := slices.Concat(
		[]search.Fault{p.newFault(isolation, roleLeader, burstLength, length)},
		p.backlog(largeBurst))

	return Plan{Cell: failoverCell, Faults: faults, Survivable: len(p.replicas) > 2, LoadAfter: 100 * time.Millisecond}
}

// hold keeps a function of the leader waiting while that node is replaced, and until it has heard from its successor.
// Two more outages let clients see the data of each replica.
func (p *failoverPlanner) hold(function string) Plan {
	outage := p.newFault(isolation, roleLeader, burstLength, p.outageLength)
	held := (&Hold{Function: function, Role: roleLeader}).fault(holdLeadTime + outage.For + rejoinTime)
	held.At = outage.At - holdLeadTime

	second := p.newFault(isolation, roleLeader, held.End()+rejoinTime, p.outageLength)
	third := p.newFault(isolation, roleLeader, second.End(), p.outageLength)
	faults := slices.Concat([]search.Fault{held, outage, second, third}, p.backlog(smallBurst))
	return Plan{Cell: failoverCell, Faults: faults, LoadAfter: rejoinTime}
}

// sampling returns the plan during which the stacks are sampled. Under a light load, they would miss the functions
// that return quickly.
func (p *failoverPlanner) sampling() Plan {
	load := search.Fault{For: leaderSamplingTime, Kind: search.LoadKind, Params: "rate: 600/s"}
	if !p.supports(load) {
		return Plan{LoadAfter: leaderSamplingTime}
	}
	return Plan{Faults: []search.Fault{load}, LoadAfter: shortLag}
}

// backlog returns a burst of load at the start of a plan, and the slow disk behind which it queues up.
func (p *failoverPlanner) backlog(burst faultTemplate) (entries []search.Fault) {
	for _, t := range p.supportedOn(roleLeader, slowCommits, burst) {
		entries = append(entries, p.newFault(t, roleLeader, 0, burstLength))
	}
	return entries
}

// transfers asks the leader to hand over to a node that is down, and then deposes it. At last each replica leads.
func (p *failoverPlanner) transfers() Plan {
	absent := p.pickNode(p.replicas)
	var moves []search.Fault
	at := p.outageLength + rejoinTime // The absent node may have been the leader.
	move := func(to string) {
		moves = append(moves, leaderMove(to, at))
		at += transferInterval
	}

	for range failedTransfers {
		move(absent)
	}
	outage := p.newFault(isolation, roleLeader, at, p.outageLength)
	at = outage.End() + p.outageLength + rejoinTime
	for _, node := range p.replicas {
		move(node)
	}

	faults := []search.Fault{outage, p.newFault(kill, absent, 0, outage.End())}
	return Plan{Cell: failoverCell, Faults: append(faults, moves...)}
}

func leaderMove(to string, at time.Duration) search.Fault {
	params := fmt.Sprintf("on: %s, to: %s", roleLeader, to)
	return search.Fault{At: at, For: transferInterval, Kind: plan.LeaderMove, Params: search.Params(params)}
}

// lateReplies replaces a leader while its followers' last replies are still on their way. They arrive after another
// node has taken over, and must confirm nothing that began later. The delay rises slowly, so that the leader keeps
// hearing from its followers until then.
func (p *failoverPlanner) lateReplies() Plan {
	delay := p.outageLength
	ramp := 3 * delay
	outage := p.newFault(mutedNode, roleLeader, ramp+2*delay, p.outageLength) // after requests have piled up

	slow := slowReplies(delay, outage.End())
	slow.Ramp = ramp
	return Plan{Cell: failoverCell, Faults: []search.Fault{slow, outage}}
}

// slowReplies returns a fault that delays what the leader receives from its peers.
func slowReplies(delay, length time.Duration) search.Fault {
	params := fmt.Sprintf("to: %s, plane: peer, add: %s", roleLeader, quantity.Duration(delay))
	return search.Fault{For: length, Kind: "net.delay", Params: search.Params(params)}
}

// supportsRace reports whether the hunt may inject what a kind of race needs.
func (p *failoverPlanner) supportsRace(kind raceKind) bool {
	if len(p.supportedOn(roleLeader, isolation)) == 0 {
		return false
	}

	switch kind {
	case burstRace:
		return len(p.supportedOn(roleLeader, largeBurst)) > 0
	case lateReplyRace:
		return p.supports(slowReplies(shortLag, maxFaultLength))
	case holdRace:
		return p.supports((&Hold{Function: "main", Role: roleLeader}).fault(shortHoldLength))
	}

	movesLeader := func(a actionSequence) bool { return a.steps[0].kind == plan.LeaderMove }
	return slices.ContainsFunc(p.actionSequences, movesLeader) && len(p.supportedOn(p.replicas[0], kill)) > 0
}

package kvserver

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"brownout/kvserver/internal/transport"
)

const (
	defenceInterval = 100 * time.Millisecond // time between two checks of the leader's health
	drainTimeout    = 600 * time.Millisecond // how long a handover waits for the write in flight

	// number of consecutive CPU probes in which a follower must get more CPU time than the leader
	cpuProbeRounds = 3
	// These constants bound the backoff after CPU probes that found no better node.
	minCPURetry, maxCPURetry = 5 * time.Second, 80 * time.Second
)

// A leaderHealthMonitor makes the node give up its leadership of all shards if the node is much slower than its
// followers (Config.HandOver), or of those shards whose log hangs (Config.StepDownAfter). It never waits for Raft's
// main loop, which may be blocked on the disk.
type defender struct {
	s      *server
	stalls stallMeter
	rule   slowLeaderRule

	lastRound    time.Time
	lastCPU      time.Duration
	pausedUntil  time.Time     // no handover happens before this time
	cpuRetry     time.Duration // how long to wait after CPU probes that found no better node
	nextCPUProbe time.Time     // no CPU probe happens before this time

	handOvers, stepDowns atomic.Uint64
}

func (d *defender) run(ctx context.Context) error {
	tick := time.NewTicker(defenceInterval)
	defer tick.Stop()
	d.lastRound = time.Now()
	d.lastCPU = cpuTime()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			d.runRound(ctx)
		}
	}
}

// runRound checks the leader's health once. It steps down in the Raft groups whose log hangs. If no log hangs, it
// checks whether this node is much slower than its followers.
func (d *defender) runRound(ctx context.Context) {
	d.trackSuccessors(ctx)
	limit := time.Duration(d.s.c.StepDownAfter)
	var led, hung []*group
	for _, g := range d.s.groups {
		if _, ok := g.reads.leaderTerm(); !ok {
			continue
		}
		led = append(led, g)
		if limit > 0 && g.store.meter.currentAppendAge() > limit {
			hung = append(hung, g)
		}
	}
	now := time.Now()
	switch paused := now.Before(d.pausedUntil) || now.Before(d.s.groups[0].trans.PausedUntil()); {
	case len(hung) > 0:
		d.stepDown(ctx, hung, limit)
	case len(led) > 0 && d.s.c.HandOver && !paused:
		d.handOverIfSlow(ctx, led)
	default:
		d.rule = slowLeaderRule{}
	}
}

// pollFollowers returns the health reports of g's followers, and the size of g's quorum.
func (d *defender) survey(ctx context.Context, g *group, probe transport.Probe) (reports []healthReport, quorum int) {
	voters := g.voters()
	quorum = len(voters)/2 + 1
	return d.s.peers.survey(ctx, withoutPeer(voters, g.c.ID), quorum, probe), quorum
}

// stepDown gives up the leadership of the groups whose log hangs, if a quorum of followers can still write. Otherwise
// no other leader could commit either, and this leader can at least serve reads.
func (d *defender) stepDown(ctx context.Context, hung []*group, limit time.Duration) {
	reports, quorum := d.survey(ctx, hung[0], transport.ProbeDisk)
	disk := func(p healthReport) time.Duration { return max(p.Probed, p.Appending) }
	successors := rankSuccessors(reports, disk, func(p healthReport) bool { return disk(p) < limit/2 })
	hung = slices.DeleteFunc(hung, func(g *group) bool { return g.store.meter.currentAppendAge() <= limit })
	if len(successors) >= quorum && len(hung) > 0 {
		d.handOverGroups(ctx, hung, successors, &d.stepDowns, "defence: the log hangs, stepping down",
			"for", hung[0].store.meter.currentAppendAge().Round(time.Millisecond))
	}
}

// handOverIfSlow passes one observation to the slowLeaderDetector. If the detector finds this node slow, the node hands
// over the groups that it leads.
func (d *defender) handOverIfSlow(ctx context.Context, led []*group) {
	o := observation{probe: d.rule.nextProbe(time.Now())}
	o.reports, o.quorum = d.survey(ctx, led[0], o.probe)
	o.now = time.Now()
	o.own = d.s.health.report(transport.NoProbe)
	o.stall = d.stalls.takeLongest()
	used := cpuTime()
	o.elapsed = o.now.Sub(d.lastRound)
	o.cpu = perSecond(used-d.lastCPU, o.elapsed)
	d.lastRound = o.now
	d.lastCPU = used

	found, ok := d.rule.observe(o)
	if !ok || (found.cause == "cpu" && !d.confirmCPUStarvation(ctx, &found)) {
		return
	}
	d.handOverGroups(ctx, led, found.successors, &d.handOvers, "defence: this leader is slow, handing over", "cause",
		found.cause,
		"own", found.own.Round(time.Microsecond), "followers", found.peers.Round(time.Microsecond))
}

// confirmCPUStarvation reports whether the best follower gets much more CPU time than this node when both spin at the
// same time. Normal load cannot show this: it does not reveal a follower's capacity, and a leader is always busier than
// its followers.
func (d *defender) confirmCPUStarvation(ctx context.Context, found *slowLeaderFinding) bool {
	switch since := time.Since(d.nextCPUProbe); {
	case since < 0:
		return false
	case since > maxCPURetry:
		d.cpuRetry = 0
	}
	found.successors = found.successors[:1]
	for range cpuProbeRounds {
		own := make(chan time.Duration)
		go func() { own <- probeCPU() }()
		reports := d.s.peers.survey(ctx, []Peer{found.successors[0].Peer}, 1, transport.ProbeCPU)
		found.own = <-own
		found.peers = 0
		if len(reports) > 0 {
			found.peers = reports[0].Probed
		}
		// the arguments are swapped because these are CPU times, where more is better
		if !muchSlower(found.peers, found.own) {
			d.cpuRetry = min(max(2*d.cpuRetry, minCPURetry), maxCPURetry)
			d.nextCPUProbe = time.Now().Add(d.cpuRetry)
			d.s.log.Info("defence: this leader stalls, but its follower gets no more CPU time per second",
				"own", found.own.Round(time.Millisecond), "follower", found.peers.Round(time.Millisecond))
			return false
		}
	}
	return true
}

// handOverGroups suspends writes and transfers the leadership of each group to the first of successors that can win an
// election. For each transfer it increments count and logs msg.
func (d *defender) handOverGroups(ctx context.Context, groups []*group, successors []healthReport, count *atomic.Uint64, msg string,
	args ...any,
) {
	terms := make([]uint64, len(groups))
	resumes := make([]func(), len(groups))
	var drains sync.WaitGroup
	for i, g := range groups {
		terms[i], _ = g.reads.leaderTerm()
		drains.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, drainTimeout-g.store.meter.currentAppendAge())
			defer cancel()
			resumes[i], _ = g.writes.suspend(ctx) // on a timeout, the entry in flight gets an unknown outcome
		})
	}
	drains.Wait()
	reports := d.awaitSuccessor(ctx, groups, successors[0].ID)
	for i, g := range groups {
		if successor, ok := firstElectable(successors, reports, g); ok && g.leadsTerm(terms[i]) {
			g.log.Warn(msg, append([]any{"to", successor.ID, "term", terms[i]}, args...)...)
			g.resign(terms[i], successor)
			count.Add(1)
			d.s.health.handedOver.Store(new(time.Now()))
			d.rule = slowLeaderRule{}
			d.pausedUntil = time.Now().Add(time.Duration(g.c.HandOverPause))
		}
		if resumes[i] != nil {
			resumes[i]()
		}
	}
}

// awaitSuccessor waits briefly until the preferred successor has the longest log in all groups, and returns the last
// reports.
func (d *defender) awaitSuccessor(ctx context.Context, groups []*group, successor string) []healthReport {
	for end := time.Now().Add(defenceInterval); ; <-time.After(minPollInterval) {
		reports, quorum := d.survey(ctx, groups[0], transport.NoProbe)
		if len(reports) < quorum {
			return nil
		}
		behind := func(g *group) bool { return !hasLongestLog(successor, reports, g) }
		if !slices.ContainsFunc(groups, behind) || time.Now().After(end) {
			return reports
		}
	}
}

// firstElectableSuccessor returns the first of successors that the other followers would vote for.
func firstElectable(successors, reports []healthReport, g *group) (Peer, bool) {
	for _, h := range successors {
		if hasLongestLog(h.ID, reports, g) && peerIndex(g.voters(), h.ID) >= 0 {
			return h.Peer, true
		}
	}
	return Peer{}, false
}

func hasLongestLog(id string, reports []healthReport, g *group) bool {
	i := slices.IndexFunc(reports, func(p healthReport) bool { return p.ID == id })
	return i >= 0 && !slices.ContainsFunc(reports, func(p healthReport) bool {
		return reports[i].Shards[g.index].LastIndex < p.Shards[g.index].LastIndex
	})
}

// trackSuccessors asks the peers for the current leader of each group that this node has given up, so that redirects
// stay correct. Raft cannot learn of the new leader while this node's disk hangs.
func (d *defender) trackSuccessors(ctx context.Context) {
	var reports []healthReport
	asked := false
	for _, g := range d.s.groups {
		if g.successor.Load() == nil {
			continue
		}
		if _, id := g.raft.LeaderWithID(); id != "" && !g.reads.hasResigned() {
			g.successor.Store(nil)
			continue
		}
		if !asked {
			reports = d.s.peers.survey(ctx, withoutPeer(g.voters(), g.c.ID), 1, transport.NoProbe)
			asked = true
		}
		for _, p := range reports {
			if p.Shards[g.index].Leads {
				g.successor.Store(&p.Peer)
			}
		}
	}
}

// resign makes this node stop serving as the leader of term, and asks successor to start an election. If that request
// fails, the followers elect a leader after their heartbeat timeout.
func (g *group) resign(term uint64, successor Peer) {
	g.successor.Store(&successor)
	g.reads.revokeLease(term)
	g.reads.resignedTerm.Store(term)
	g.trans.Mute(term)
	go func() { // this goroutine ends at the latest when the RPC times out
		req := &transport.HandOverRequest{
			RPCHeader: g.reads.header, Term: term,
			Pause: time.Duration(g.c.HandOverPause),
		}
		if err := g.trans.HandOver(raft.ServerAddress(successor.Raft), req); err != nil {
			g.log.Warn("defence: request an election", "to", successor.ID, "error", err)
		}
	}()
	g.reads.leadershipLost(term)
	g.writes.failAfterResign()
}

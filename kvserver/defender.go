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
	leaderCheckInterval  = 100 * time.Millisecond // time between two checks of the leader's health
	handOverDrainTimeout = 600 * time.Millisecond // how long a handover waits for the write in flight

	// cpuProbeRounds is the number of consecutive CPU probes in which a follower must get more CPU time than the
	// leader.
	cpuProbeRounds = 3
	// These constants bound the backoff after CPU probes that found no better node.
	minCPUProbeBackoff, maxCPUProbeBackoff = 5 * time.Second, 80 * time.Second
)

// A leaderHealthMonitor makes the node give up its leadership of all shards if the node is much slower than its
// followers (Config.HandOver), or of those shards whose log hangs (Config.StepDownAfter). It never waits for Raft's
// main loop, which may be blocked on the disk.
type leaderHealthMonitor struct {
	srv      *server
	stalls   stallSampler
	detector slowLeaderDetector

	lastRoundAt     time.Time
	lastCPUTime     time.Duration
	pausedUntil     time.Time     // no handover happens before this time
	cpuProbeBackoff time.Duration // how long to wait after CPU probes that found no better node
	nextCPUProbeAt  time.Time     // no CPU probe happens before this time

	handOvers, stepDowns atomic.Uint64
}

func (m *leaderHealthMonitor) run(ctx context.Context) error {
	tick := time.NewTicker(leaderCheckInterval)
	defer tick.Stop()
	m.lastRoundAt = time.Now()
	m.lastCPUTime = processCPUTime()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			m.runRound(ctx)
		}
	}
}

// runRound checks the leader's health once. It steps down in the Raft groups whose log hangs. If no log hangs, it
// checks whether this node is much slower than its followers.
func (m *leaderHealthMonitor) runRound(ctx context.Context) {
	m.trackSuccessors(ctx)
	limit := time.Duration(m.srv.cfg.StepDownAfter)
	var led, hung []*group
	for _, g := range m.srv.groups {
		if _, ok := g.reads.leaderTerm(); !ok {
			continue
		}
		led = append(led, g)
		if limit > 0 && g.store.meteredLog.currentAppendAge() > limit {
			hung = append(hung, g)
		}
	}
	now := time.Now()
	switch paused := now.Before(m.pausedUntil) || now.Before(m.srv.groups[0].trans.PausedUntil()); {
	case len(hung) > 0:
		m.stepDown(ctx, hung, limit)
	case len(led) > 0 && m.srv.cfg.HandOver && !paused:
		m.handOverIfSlow(ctx, led)
	default:
		m.detector = slowLeaderDetector{}
	}
}

// pollFollowers returns the health reports of g's followers, and the size of g's quorum.
func (m *leaderHealthMonitor) pollFollowers(
	ctx context.Context, g *group, probe transport.Probe,
) (reports []healthReport, quorum int) {
	voters := g.voters()
	quorum = len(voters)/2 + 1
	return m.srv.healthPoller.poll(ctx, withoutPeer(voters, g.cfg.ID), quorum, probe), quorum
}

// stepDown gives up the leadership of the groups whose log hangs, if a quorum of followers can still write. Otherwise
// no other leader could commit either, and this leader can at least serve reads.
func (m *leaderHealthMonitor) stepDown(ctx context.Context, hung []*group, limit time.Duration) {
	reports, quorum := m.pollFollowers(ctx, hung[0], transport.ProbeDisk)
	disk := func(p healthReport) time.Duration { return max(p.Probed, p.Appending) }
	successors := rankSuccessors(reports, disk, func(p healthReport) bool { return disk(p) < limit/2 })
	hung = slices.DeleteFunc(hung, func(g *group) bool { return g.store.meteredLog.currentAppendAge() <= limit })
	if len(successors) >= quorum && len(hung) > 0 {
		m.handOverGroups(ctx, hung, successors, &m.stepDowns, "defence: the log hangs, stepping down",
			"for", hung[0].store.meteredLog.currentAppendAge().Round(time.Millisecond))
	}
}

// handOverIfSlow passes one observation to the slowLeaderDetector. If the detector finds this node slow, the node hands
// over the groups that it leads.
func (m *leaderHealthMonitor) handOverIfSlow(ctx context.Context, led []*group) {
	o := healthObservation{probe: m.detector.nextProbe(time.Now())}
	o.followerReports, o.quorum = m.pollFollowers(ctx, led[0], o.probe)
	o.now = time.Now()
	o.leaderHealth = m.srv.healthReporter.report(transport.NoProbe)
	o.longestStall = m.stalls.takeLongest()
	used := processCPUTime()
	o.elapsed = o.now.Sub(m.lastRoundAt)
	o.cpuPerSecond = perSecond(used-m.lastCPUTime, o.elapsed)
	m.lastRoundAt = o.now
	m.lastCPUTime = used

	found, ok := m.detector.observe(o)
	if !ok || (found.cause == "cpu" && !m.confirmCPUStarvation(ctx, &found)) {
		return
	}
	m.handOverGroups(ctx, led, found.successors, &m.handOvers, "defence: this leader is slow, handing over", "cause",
		found.cause,
		"own", found.leaderValue.Round(time.Microsecond), "followers", found.followerValue.Round(time.Microsecond))
}

// confirmCPUStarvation reports whether the best follower gets much more CPU time than this node when both spin at the
// same time. Normal load cannot show this: it does not reveal a follower's capacity, and a leader is always busier than
// its followers.
func (m *leaderHealthMonitor) confirmCPUStarvation(ctx context.Context, found *slowLeaderFinding) bool {
	switch since := time.Since(m.nextCPUProbeAt); {
	case since < 0:
		return false
	case since > maxCPUProbeBackoff:
		m.cpuProbeBackoff = 0
	}
	found.successors = found.successors[:1]
	for range cpuProbeRounds {
		own := make(chan time.Duration)
		go func() { own <- probeCPU() }()
		reports := m.srv.healthPoller.poll(ctx, []Peer{found.successors[0].Peer}, 1, transport.ProbeCPU)
		found.leaderValue = <-own
		found.followerValue = 0
		if len(reports) > 0 {
			found.followerValue = reports[0].Probed
		}
		// The leader is slow if it gets less CPU time, so the arguments are in the opposite order from those for
		// latencies.
		if !isMuchSlower(found.followerValue, found.leaderValue) {
			m.cpuProbeBackoff = min(max(2*m.cpuProbeBackoff, minCPUProbeBackoff), maxCPUProbeBackoff)
			m.nextCPUProbeAt = time.Now().Add(m.cpuProbeBackoff)
			m.srv.log.Info("defence: this leader stalls, but its follower gets no more CPU time per second",
				"own", found.leaderValue.Round(time.Millisecond), "follower",
				found.followerValue.Round(time.Millisecond))
			return false
		}
	}
	return true
}

// handOverGroups suspends writes and transfers the leadership of each group to the first of successors that can win an
// election. For each transfer it increments count and logs msg.
func (m *leaderHealthMonitor) handOverGroups(ctx context.Context, groups []*group, successors []healthReport, count *atomic.Uint64, msg string,
	args ...any,
) {
	terms := make([]uint64, len(groups))
	resumes := make([]func(), len(groups))
	var drains sync.WaitGroup
	for i, g := range groups {
		terms[i], _ = g.reads.leaderTerm()
		drains.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, handOverDrainTimeout-g.store.meteredLog.currentAppendAge())
			defer cancel()
			resumes[i], _ = g.writes.suspend(ctx) // on a timeout, the entries in flight get an unknown outcome
		})
	}
	drains.Wait()
	reports := m.awaitSuccessor(ctx, groups, successors[0].ID)
	for i, g := range groups {
		if successor, ok := firstElectableSuccessor(successors, reports, g); ok && g.isLeaderOfTerm(terms[i]) {
			g.log.Warn(msg, append([]any{"to", successor.ID, "term", terms[i]}, args...)...)
			g.resign(terms[i], successor)
			count.Add(1)
			m.srv.healthReporter.lastHandOverAt.Store(new(time.Now()))
			m.detector = slowLeaderDetector{}
			m.pausedUntil = time.Now().Add(time.Duration(g.cfg.HandOverPause))
		}
		if resumes[i] != nil {
			resumes[i]()
		}
	}
}

// awaitSuccessor waits briefly until the preferred successor has the longest log in all groups, and returns the last
// reports.
func (m *leaderHealthMonitor) awaitSuccessor(ctx context.Context, groups []*group, successor string) []healthReport {
	for end := time.Now().Add(leaderCheckInterval); ; <-time.After(minLogPollInterval) {
		reports, quorum := m.pollFollowers(ctx, groups[0], transport.NoProbe)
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
func firstElectableSuccessor(successors, reports []healthReport, g *group) (Peer, bool) {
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
		return reports[i].Shards[g.shard].LastIndex < p.Shards[g.shard].LastIndex
	})
}

// trackSuccessors asks the peers for the current leader of each group that this node has given up, so that redirects
// stay correct. Raft cannot learn of the new leader while this node's disk hangs.
func (m *leaderHealthMonitor) trackSuccessors(ctx context.Context) {
	var reports []healthReport
	asked := false
	for _, g := range m.srv.groups {
		if g.successor.Load() == nil {
			continue
		}
		if _, id := g.raft.LeaderWithID(); id != "" && !g.reads.hasResigned() {
			g.successor.Store(nil)
			continue
		}
		if !asked {
			reports = m.srv.healthPoller.poll(ctx, withoutPeer(g.voters(), g.cfg.ID), 1, transport.NoProbe)
			asked = true
		}
		for _, p := range reports {
			if p.Shards[g.shard].Leads {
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
			Pause: time.Duration(g.cfg.HandOverPause),
		}
		if err := g.trans.HandOver(raft.ServerAddress(successor.Raft), req); err != nil {
			g.log.Warn("defence: request an election", "to", successor.ID, "error", err)
		}
	}()
	g.reads.onLeadershipLost(term)
	g.writes.failAfterResign()
}

package kvserver

import (
	"cmp"
	"slices"
	"time"

	"brownout/kvserver/internal/transport"
)

// These constants tune the detection of a slow leader (Config.HandOver). The detection does no I/O: the
// [leaderHealthMonitor] gives it one observation per round.
//
// A leader is compared with its followers at the same moment, never with a fixed limit, so a cluster whose nodes are
// all slow keeps its leader. Each slow round adds one point to a score, and each normal round removes two.
const (
	slowLeaderFactor = 2.5                  // a slow leader is at least this many times slower than its followers
	slowLeaderMargin = 5 * time.Millisecond // a slow leader is also slower by at least this much

	// handOverScore is the score at which the leader counts as slow and hands over its leadership.
	handOverScore = 8
	// probeScore is the score at which active probes begin. Once the disk score reaches it, the followers must also
	// pass a disk probe. When the CPU score reaches it, the CPU time of the leader is compared with a follower's.
	probeScore = 5

	// minCPUStarvationStall is the shortest scheduling delay at which a leader that uses little CPU time is suspected
	// of being starved of CPU.
	minCPUStarvationStall  = 10 * time.Millisecond
	linkProbeRetryInterval = time.Second // pause after a link probe that found no better node
)

// A healthObservation holds one round's measurements of the leader and its followers.
type healthObservation struct {
	now             time.Time
	elapsed         time.Duration // time since the last round
	longestStall    time.Duration // longest scheduling delay of the leader in this round
	cpuPerSecond    time.Duration // CPU time per second that the leader used
	leaderHealth    transport.Health
	probe           transport.Probe
	followerReports []healthReport
	quorum          int // number of nodes that form a quorum
}

// A slowLeaderFinding is the conclusion that another node would be a much better leader.
type slowLeaderFinding struct {
	cause                      string         // what is slow: "disk", "link" or "cpu"
	leaderValue, followerValue time.Duration  // the leader's and the followers' latency, or CPU time per second if the cause is "cpu"
	successors                 []healthReport // the followers that could take over, best first
}

// A slowLeaderDetector decides from successive observations whether the leader is much slower than its followers. It
// keeps one score each for the disk, the network link and the CPU.
type slowLeaderDetector struct {
	diskScore, linkScore, cpuScore int
	appendLatencies                map[string]appendLatencyTracker // by node id; the key "" is the leader
	nextLinkProbeAt                time.Time                       // when the next link probe is due; zero while the leader's link is fast
}

// An appendLatencyTracker derives a node's current log append latency from its cumulative counters.
type appendLatencyTracker struct {
	lastHealth transport.Health
	mean       time.Duration // mean append latency in the last round that completed an append
}

// updateAppendLatency returns a node's append latency, and whether the node has appended in this round.
func (s *slowLeaderDetector) updateAppendLatency(node string, h transport.Health) (d time.Duration, active bool) {
	if s.appendLatencies == nil {
		s.appendLatencies = map[string]appendLatencyTracker{}
	}
	m := s.appendLatencies[node]
	active = h.Appends > m.lastHealth.Appends
	if active {
		m.mean = (h.AppendTime - m.lastHealth.AppendTime) / time.Duration(h.Appends-m.lastHealth.Appends)
	}
	m.lastHealth = h
	s.appendLatencies[node] = m
	return max(m.mean, h.Appending), active || h.Appending > 0
}

// nextProbe returns the probe that the followers should run in the next round.
func (s *slowLeaderDetector) nextProbe(now time.Time) transport.Probe {
	switch {
	case s.diskScore >= probeScore:
		return transport.ProbeDisk
	case !s.nextLinkProbeAt.IsZero() && !now.Before(s.nextLinkProbeAt):
		return transport.ProbeLink
	}
	return transport.NoProbe
}

// observe adds one round's observation, and reports whether the leader is slow. A finding with the cause "cpu" is only
// a suspicion, which the caller must confirm with CPU probes.
func (s *slowLeaderDetector) observe(o healthObservation) (found slowLeaderFinding, ok bool) {
	ownDisk, active := s.updateAppendLatency("", o.leaderHealth)
	disks := map[string]time.Duration{}
	for _, p := range o.followerReports {
		disks[p.ID], _ = s.updateAppendLatency(p.ID, p.Health)
		if o.probe == transport.ProbeDisk {
			disks[p.ID] = max(disks[p.ID], p.Probed)
		}
	}
	if len(o.followerReports) < o.quorum { // the followers could not form a quorum without this node
		s.diskScore = 0
		s.linkScore = 0
		s.cpuScore = 0
		return found, false
	}
	diskOf := func(p healthReport) time.Duration { return disks[p.ID] }
	successors := func(fit func(healthReport) bool) []healthReport {
		return rankSuccessors(o.followerReports, diskOf,
			func(p healthReport) bool { return fit(p) && !isMuchSlower(diskOf(p), ownDisk) })
	}

	if peers := nthSmallest(o.followerReports, o.quorum, diskOf); active {
		if updateScore(&s.diskScore, 1, ownDisk, peers, o.longestStall) {
			return slowLeaderFinding{
				"disk", ownDisk, peers,
				successors(func(p healthReport) bool { return diskOf(p) <= peers }),
			}, true
		}
	}

	ownLink := quorumRTT(o.followerReports, o.quorum-1)
	switch {
	case ownLink < slowLeaderMargin:
		s.linkScore = 0
		s.nextLinkProbeAt = time.Time{}
	case o.probe == transport.ProbeLink:
		peers := nthSmallest(o.followerReports, 1, func(p healthReport) time.Duration { return p.Probed })
		// A slow link makes each round of health checks take longer, so a long round scores up to three points.
		points := min(max(int(o.elapsed/leaderCheckInterval), 1), 3)
		if updateScore(&s.linkScore, points, ownLink, peers, o.longestStall) {
			found = slowLeaderFinding{
				"link", ownLink, peers,
				successors(func(p healthReport) bool { return isMuchSlower(ownLink, p.Probed) }),
			}
			return found, len(found.successors) > 0
		}
		if s.linkScore == 0 && !isMuchSlower(ownLink, peers) {
			s.nextLinkProbeAt = o.now.Add(linkProbeRetryInterval)
		}
	case s.nextLinkProbeAt.IsZero():
		s.nextLinkProbeAt = o.now
	}

	if o.longestStall < minCPUStarvationStall || float64(o.cpuPerSecond)*slowLeaderFactor > float64(time.Second) {
		s.cpuScore = max(s.cpuScore-1, 0)
	} else {
		s.cpuScore++
		if s.cpuScore >= probeScore {
			s.cpuScore = 0
			found = slowLeaderFinding{cause: "cpu", successors: successors(func(healthReport) bool { return true })}
		}
	}
	return found, len(found.successors) > 0
}

// updateScore adds points to the score if the leader's latency (own) is much higher than the followers' (peers), and
// lowers the score if it is not. It reports whether the score has reached handOverScore. A latency that the leader's
// own scheduling stall explains leaves the score unchanged, because a busy process measures its disk and its link as
// slower than they are.
func updateScore(score *int, points int, own, peers, stall time.Duration) bool {
	switch {
	case !isMuchSlower(own, peers):
		*score = max(*score-2, 0)
	case isMuchSlower(own-stall, peers):
		*score = min(*score+points, handOverScore)
		return *score == handOverScore
	}
	return false
}

// isMuchSlower reports whether own exceeds other by both slowLeaderFactor and slowLeaderMargin.
func isMuchSlower(own, other time.Duration) bool {
	return own-other >= slowLeaderMargin && float64(own) >= slowLeaderFactor*float64(other)
}

// rankSuccessors returns the followers for which fit is true, best first. A node that has given up its leadership
// before may still be slow, so such nodes come after the others, and the node that did so most recently comes last.
func rankSuccessors(
	reports []healthReport, disk func(healthReport) time.Duration, fit func(healthReport) bool,
) []healthReport {
	successors := slices.DeleteFunc(slices.Clone(reports), func(p healthReport) bool { return !fit(p) })
	const never = 1<<63 - 1
	slices.SortFunc(successors, func(a, b healthReport) int {
		return cmp.Or(
			cmp.Compare(cmp.Or(b.HandedOver, never), cmp.Or(a.HandedOver, never)),
			cmp.Compare(disk(a)+a.rtt, disk(b)+b.rtt),
		)
	})
	return successors
}

// nthSmallest returns the nth smallest value among the reports, counted from 1. It returns failedProbeLatency if there
// are fewer than n reports.
func nthSmallest(reports []healthReport, n int, value func(healthReport) time.Duration) time.Duration {
	if n == 0 {
		return 0
	}
	if len(reports) < n {
		return failedProbeLatency
	}
	values := make([]time.Duration, len(reports))
	for i, p := range reports {
		values[i] = value(p)
	}
	slices.Sort(values)
	return values[n-1]
}

package diagnose

import (
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"

	"brownout/internal/run"
)

// addRequests fills f's table with the requests from callers that were not inspected, if they can be used. It
// describes those that it leaves out in o.missingData, and returns the number of possible long polls.
func (in *Inspection) addRequests(f *finding, o *Observations) (longPolls int64) {
	t := collectTraffic(in.Requests, run.Span{Start: math.MinInt64, End: math.MaxInt64})
	t.Span = f.Span
	t.links = in.links(t)
	leaveOut := func(format string, count int64) {
		if count > 0 {
			o.missingData = append(o.missingData, fmt.Sprintf(format, count))
		}
	}

	longPolls = t.dropLongPolls(t) + t.dropShortPolls()
	f.longPolls = t.longPollRows()
	leaveOut("the end of %d requests that were unanswered for a second or more: long polls, or waits for a lock that "+
		"was not released. Observe for longer with --for", in.countUnanswered())
	t.addHangingRequests(isResourceWait)
	o.addProfiles(t)
	t.resolveGuessedWaits()

	r := &requestAnalysis{selects: isFromUninspectedCaller, stolenCPUs: f.now.host.stolenCPUs}
	r.now = t.walkCallGraph(nodeLoads(t, nil), r.selects)
	f.fallbackReason = r.now.whyUnusable("", clientEnd)
	if f.fallbackReason != "" {
		return longPolls
	}
	if streams := t.streamMessagesFrom("", clientEnd); streams >= minTracedRequests {
		leaveOut("the time of %d messages on multiplexed or pipelined connections, whose requests cannot be told apart",
			int64(streams))
	}

	r.latency[0] = r.now.latency
	r.delays = slices.DeleteFunc(r.now.delaysComparedWith(nil), func(c siteDelay) bool {
		return c.state == run.OnLink && c.ns < significantWait // a fast link must not be named with a slow one
	})
	f.requests, f.fallbackReason = r, reasonMetricsExplainMore
	f.table.total = r.now.latency
	f.table.rows = r.matchResources(f.table.rows)
	f.table.addTraced(r)
	return longPolls
}

// matchResources returns the resources that can confirm or explain the traced requests, with one row for each cause.
func (r *requestAnalysis) matchResources(resources []*row) (out []*row) {
	resources = rowsWhere(resources, func(x *row) bool { return x.standsOut && !x.isIndirect })
	sortByTime(resources)
	for _, x := range resources {
		// A saturated CPU confirms the work in which the requests computed most, such as GC.
		isWork := func(c siteDelay) bool { return c.node == x.node && slices.Contains(cpuWork, c.state) }
		if i := slices.IndexFunc(r.delays, isWork); i >= 0 && x.state == run.OnCPU {
			x.state = r.delays[i].state
		}

		// Both ends measure a slow link. Keep the end at which requests wait, or else the slower one.
		isFarEnd := r.exceedsLimits(delaySite{state: x.state, node: x.peer, peer: x.node})
		if !isFarEnd && !slices.ContainsFunc(out, x.hasSameCause) {
			out = append(out, x)
		}
	}
	return out
}

// awaitsEvent reports whether a thread slept on a futex until it was woken by a thread that had been idle. Such a wait
// is either a long poll, or a wait for a lock whose holder paused.
func awaitsEvent(w run.RequestWait) bool {
	return w.State == run.StateBlocked && w.Syscall == "futex" && w.WakerState == run.StateBlocked &&
		(w.Why == run.WhyThread || w.WakerWhy == run.WhyClient || w.WakerWhy == run.WhyMessage)
}

// dropShortPolls removes a node's requests that wait for a timeout, if some take 200 ms, and returns their number.
// They look the same as requests that a rate limit delays, so they are kept if the program is known for such limits.
func (t *clusterTraffic) dropShortPolls() (dropped int64) {
	const minPollTime = 200e6
	timesOut := func(g run.RequestTotals) bool {
		if len(g.Parts) == 0 {
			return false
		}
		w := g.Parts[0].RequestWait
		return (isParked(g) || w.Why == run.WhyTimer) && rootWaitReason(w) == run.WhyTimer && w.Syscall != "sleep"
	}
	isPoll := func(g run.RequestTotals) bool { return timesOut(g) && mean(g.NS, g.Count) >= minPollTime }

	for _, n := range t.nodes {
		program, _ := maxEntry(n.cpuByThread)
		_, delaysRequests := run.ProgramRemedyFor(program, run.CulpritBlocked)
		if !delaysRequests && slices.ContainsFunc(n.served, isPoll) {
			dropped += n.markLongPolls(timesOut)
		}
	}
	return dropped
}

// countUnanswered counts the long-running requests whose threads were still asleep at the end of the inspection. The
// reason for such a sleep is known only once another thread wakes the sleeping thread.
func (in *Inspection) countUnanswered() (n int64) {
	last := map[string][]run.RequestTotals{}
	for _, s := range in.Requests {
		last[s.Node] = s.Unfinished
	}
	for _, open := range last {
		for _, g := range open {
			if !g.Stream && g.BucketLimitNS > 4*longPollTime && len(g.Parts) > 0 &&
				g.Parts[0].State == run.StateBlocked {
				n += g.Count
			}
		}
	}
	return n
}

func isFromUninspectedCaller(_ string, g run.RequestTotals) bool {
	return g.Caller.Node == "" || g.Caller.Node == clientEnd
}

// links returns the RTT to each peer that requests waited for. Peers are matched without their port, because a
// [TCPPath] has none.
func (in *Inspection) links(t *clusterTraffic) map[linkEnds]linkStats {
	out := map[linkEnds]linkStats{}
	for _, p := range in.Processes {
		for _, part := range sumRequests(t.node(p.Name).served, anyRequest).parts {
			host := endpointName(part.Peer)
			if addr, err := netip.ParseAddrPort(strings.TrimPrefix(host, "udp:")); err == nil {
				host = addr.Addr().String()
			}
			if i := slices.IndexFunc(p.Paths, func(x TCPPath) bool { return x.Peer == host }); i >= 0 {
				out[newLinkEnds(p.Name, endpointName(part.Peer))] = linkStats{baseRTT: median(p.Paths[i].Least)}
			}
		}
	}
	return out
}

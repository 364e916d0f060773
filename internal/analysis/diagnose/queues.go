package diagnose

import (
	"cmp"
	"maps"
	"slices"

	"brownout/internal/run"
)

// queueingOf returns the queue in which most of a row's time was spent, or the zero value if there is none.
func (f *finding) queueingOf(r *row) run.Queueing {
	if f.lacksBandwidth(r) {
		return run.Queueing{Queue: run.QueueBandwidth}
	}
	isKnown := r.traced != nil && !r.isExact && (r.traced.isMeasured() || r.state == run.Queued)
	if !isKnown {
		return run.Queueing{}
	}

	var longest run.Queueing
	times := map[run.Queueing]float64{}
	for _, w := range r.traced.waits {
		q := queueingOfWait(w.RequestWait)
		q.MayBeLongPoll = f.before == nil && awaitsEvent(w.RequestWait)
		times[q] += w.ns
		if times[q] > times[longest] {
			longest = q
		}
	}
	return longest
}

func queueingOfWait(w run.RequestWait) run.Queueing {
	isBehindRequest := w.State == run.StateBlocked && w.Why == run.WhyRequest && w.WakerState != run.StateRunnable

	switch {
	case w.Queue != "", w.State == run.StateUnread:
		return run.Queueing{Queue: cmp.Or(w.Queue, run.QueueWorker), Behind: workAhead(w)}
	case isBehindRequest, awaitsEvent(w):
		return run.Queueing{Queue: run.QueueLock, Behind: workAhead(w)}
	}
	return run.Queueing{}
}

// workAhead returns what the thread that w waited for was doing, or "".
func workAhead(w run.RequestWait) string {
	byReason := map[string]string{
		run.WhySync: run.BehindFsync, run.WhyTimer: run.BehindSleep, run.WhyClient: run.BehindClient,
	}
	byState := map[run.RequestState]string{
		run.StateDisk: run.BehindFileIO, run.StateCPU: run.BehindCPU, run.StatePeer: run.BehindCall,
	}
	return cmp.Or(byReason[w.WakerWhy], byState[w.WakerState])
}

// takesTurnsToSync reports whether requests began to sync one after another, although the disk does as much as before
// and is as fast. The lock has then changed, and not the fsync during which it is held.
func takesTurnsToSync(now, before *nodeTraffic) bool {
	// In a group commit, a request waits for the group before it and for its own, and each may sync two files.
	const maxFsyncsOfGroupCommit = 4

	queued := sumRequests(now.served, func(g run.RequestTotals) bool {
		return len(g.Parts) > 0 && g.Parts[0].State == run.StateBlocked && g.Parts[0].WakerWhy == run.WhySync
	})
	waitsForMany := queued.meanLatency() > maxFsyncsOfGroupCommit*now.profile.fsyncLatency

	isAsFast := now.profile.fsyncLatency < growthThreshold*before.profile.fsyncLatency
	syncsAsOften := now.profile.fsyncsPerNS < growthThreshold*before.profile.fsyncsPerNS
	syncsOncePerRequest := now.loadOfFsyncs().perRequest < growthThreshold
	return waitsForMany && isAsFast && syncsAsOften && syncsOncePerRequest
}

// longPollRows returns a row for each node's possible long polls, with their own mean time. They have no share, because
// a few of them would outweigh all other requests.
func (t *clusterTraffic) longPollRows() (rows []run.Row) {
	for _, name := range slices.Sorted(maps.Keys(t.nodes)) {
		polls := sumRequests(t.nodes[name].longPolls, anyRequest)
		if polls.count == 0 {
			continue
		}
		rows = append(rows, run.Row{
			Part:     run.Part{State: run.AsleepInProgram, Node: name, NS: polls.meanLatency()},
			Of:       "requests",
			Queueing: run.Queueing{MayBeLongPoll: true},
		})
	}
	return rows
}

// markLongPolls moves the requests that match from n.served to n.longPolls, and returns their number.
func (n *nodeTraffic) markLongPolls(isPoll func(run.RequestTotals) bool) (count int64) {
	for _, g := range n.served {
		if isPoll(g) {
			n.longPolls = append(n.longPolls, g)
			count += g.Count
		}
	}
	n.served = slices.DeleteFunc(n.served, isPoll)
	return count
}

// isLinkDelay reports whether the meters' main evidence for r is a round-trip time, and not lost packets.
func (r *row) isLinkDelay() bool {
	return r.state == run.OnLink && len(r.signals) > 0 && r.signals[0].Unit == "ns"
}

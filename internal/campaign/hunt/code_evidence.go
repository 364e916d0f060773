package hunt

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"brownout/internal/analysis/judge"
	"brownout/internal/analysis/opstats"
	"brownout/internal/campaign/search"
	"brownout/internal/history"
	"brownout/internal/run"
)

// healMargin is the end of a hold that is not judged, because the calls continue before the heal is recorded.
const healMargin = int64(250 * time.Millisecond)

// judgeRecordedHolds returns the result of each hold of a run, by the ID of its fault.
func (c *codeSearch) judgeRecordedHolds(r search.Round, events []run.Event) (map[string]holdResult, error) {
	res, err := run.ReadResult(run.FS(r.Dir))
	if err != nil {
		return nil, err
	}
	recording, err := judge.OpenRecording(context.Background(), run.FS(r.Dir), res)
	if err != nil {
		return nil, err
	}

	results := map[string]holdResult{}
	for _, f := range res.Faults {
		results[f.ID] = c.judgeFault(f, r.Faults[0].For, recording, events)
	}
	return results, recording.Close()
}

// judgeFault returns the result of a hold that was to last for length.
func (c *codeSearch) judgeFault(f run.Fault, length time.Duration, rec *judge.Recording, events []run.Event) holdResult {
	switch {
	case f.End-f.Start < int64(length)/2:
		return holdResult{outcome: HoldUnknown, why: "it was refused or cut short: " + run.FirstLine(f.Why)}
	case run.CauseOf(f.Measured) == run.CauseNoAffectedCall:
		return holdResult{outcome: HoldNotReached}
	case f.Bit != run.EffectVerified:
		return holdResult{outcome: HoldUnknown, why: cmp.Or(run.FirstLine(f.Why), "it was not verified")}
	}

	e := holdEvidence{
		Span: run.Span{Start: f.Start, End: min(f.End, f.Start+int64(length)) - healMargin},
		node: f.Site().Nodes[0], failoverTime: int64(c.failoverTime), otherCause: rec.OtherCauseOfGap,
	}
	leaders := run.LeadershipOf(events).Known() // A hold may block the status probe.
	e.wasLeader = leaders.LeadsAnyShard(e.node, e.Start)
	e.isLeader = leaders.LeadsAnyShard(e.node, e.End)

	var servers map[string]bool
	e.requests, servers = readRequests(rec.ScheduledOps(), e.Span)
	hasNoPeer := slices.ContainsFunc(c.pools, func(p nodePool) bool { return slices.Equal(p.nodes, []string{e.node}) })
	e.isAlone = hasNoPeer && len(servers) == 1

	result := e.decide()
	result.leaders = append(run.Reigns{}, leaders.Reigns(0, e.Span)...)
	return result
}

// readRequests returns the requests that were sent during a hold or just after it, and the nodes that served any before
// it. It leaves out the kinds of request that never succeeded before it.
func readRequests(ops *history.Table, hold run.Span) (requests []request, servers map[string]bool) {
	servers = map[string]bool{}
	served := map[string]bool{}
	for o := range ops.During(0, hold.End+healWindow) {
		if opstats.IsUnsent(o) || o.ClientFailure().Certain() {
			continue
		}
		r := request{
			Span: run.Span{Start: o.Call, End: o.Return}, isOK: o.Outcome == history.OK || o.Aborted(),
			kind: strings.Clone(string(o.Kind)), node: strings.Clone(o.Node),
		}
		if r.Start >= hold.Start {
			requests = append(requests, r)
		} else if r.isOK && r.End < hold.Start {
			served[r.kind] = true
			servers[r.node] = true
		}
	}

	return slices.DeleteFunc(requests, func(r request) bool {
		foundNoNode := r.node == "" && !servers[""] // the hold may have blocked only the query for the leader
		return foundNoNode || !served[r.kind]
	}), servers
}

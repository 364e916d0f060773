package transport

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func TestOnlyAProbeRaisesALinksDelay(t *testing.T) {
	peer := newTestPeer(t, 0)
	for i, step := range []struct {
		roundTrip time.Duration
		isProbe   bool
		want      time.Duration
	}{
		{90, false, 0},
		{50, true, 50},
		{80, false, 50},
		{40, false, 40},
		{70, true, 70},
	} {
		peer.linkTo("far:1").recordReply(step.roundTrip, step.isProbe)
		if got := peer.LinkDelay("far:1"); got != step.want {
			t.Errorf("step %d: the delay is %v, want %v", i, got, step.want)
		}
	}

	peer.linkTo("near:1").recordReply(10, true)
	for limit, want := range map[time.Duration]time.Duration{9: 0, 69: 10, 70: 70} {
		if got := peer.LongestLinkDelay(limit); got != want {
			t.Errorf("the longest delay up to %v is %v, want %v", limit, got, want)
		}
	}
}

func TestLinkIsProbedIfItIsUnloadedOrARequestIsOverdue(t *testing.T) {
	const hour = time.Hour
	now := time.Now()
	entry := func(group uint8) *pendingCall { return &pendingCall{group: group, entryBytes: 1, sentAt: now} }
	overdue := &pendingCall{entryBytes: 1, sentAt: now.Add(-4 * hour)}

	for name, tt := range map[string]struct {
		maxInFlight      int
		probedAt         time.Time
		entries, control []*pendingCall
		want             bool
	}{
		"idle":                     {2, time.Time{}, nil, nil, true},
		"no pipelining":            {1, time.Time{}, nil, nil, false},
		"just probed":              {2, now.Add(hour), nil, nil, false},
		"own entry":                {2, time.Time{}, []*pendingCall{entry(0)}, nil, false},
		"only a commit index":      {2, time.Time{}, []*pendingCall{{sentAt: now}}, nil, true},
		"another group's entry":    {2, time.Time{}, []*pendingCall{entry(1)}, nil, true},
		"another group's pipeline": {2, time.Time{}, []*pendingCall{entry(1), entry(1)}, nil, false},
		"two heartbeats":           {2, time.Time{}, nil, []*pendingCall{{}, {}}, true},
		"three heartbeats":         {2, time.Time{}, nil, []*pendingCall{{}, {}, {}}, false},
		"overdue":                  {2, now.Add(-5 * hour), []*pendingCall{overdue}, nil, true},
		"overdue, and probed":      {2, now.Add(-hour), []*pendingCall{overdue}, nil, false},
	} {
		link := newPeerLink(&Mux{maxInFlight: tt.maxInFlight}, "")
		link.recordReply(hour, false)
		link.probedAt = tt.probedAt
		for client, calls := range map[*peerClient][]*pendingCall{link.entries: tt.entries, link.control: tt.control} {
			client.conn = &outboundConn{pending: map[uint32]*pendingCall{}}
			for id, call := range calls {
				client.conn.pending[uint32(id)] = call
			}
		}

		if got := link.startProbe(link.entries, 0); got != tt.want || (got && link.probedAt.Before(now)) {
			t.Errorf("%s: probed is %v, at %v; want %v", name, got, link.probedAt, tt.want)
		}
	}
}

func TestEntriesOnAnIdleLinkMeasureItsDelay(t *testing.T) {
	leader, follower := newTestPeers(t, func(c *Config) { c.MaxInFlight = 2 })[0], newTestPeer(t, 0)
	if err := leader.linkTo(follower.addr).control.dial(); err != nil {
		t.Fatal(err)
	}

	go follower.answerNextRequest(t, successReply, nil)
	req := makeAppendRequest(2, 4, 1, makeEntries(2, 5)...)
	if err := leader.AppendEntries("f", follower.addr, req, new(raft.AppendEntriesResponse)); err != nil {
		t.Fatal(err)
	}
	eventually(t, "measured delay", func() bool { return leader.LinkDelay(follower.addr) > 0 })
}

func TestPipelineIsBoundedInRequestsAndBytes(t *testing.T) {
	for _, tt := range []struct {
		maxInFlight, requests, bytes int
		wantFull                     bool
	}{
		{1, 3, 0, false},
		{1, 4, 0, true},
		{16, 31, maxPipelineBytes - 1, false},
		{16, 32, 0, true},
		{16, 3, 10 * maxPipelineBytes, false},
		{16, 4, maxPipelineBytes, true},
	} {
		group := &Group{Mux: &Mux{maxInFlight: tt.maxInFlight}}
		p := &pipeline{group: group, inflight: tt.requests, inflightBytes: tt.bytes}
		if got := p.isFull(); got != tt.wantFull {
			t.Errorf("%+v: full is %v", tt, got)
		}
	}
}

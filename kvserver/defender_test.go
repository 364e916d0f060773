package kvserver

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"brownout/kvserver/internal/transport"
)

// startClusterWithTestDisks starts three nodes whose log appends the test can delay or block.
func startClusterWithTestDisks(t *testing.T, tune func(*Config)) *testCluster {
	conf := newTestConfigs(t, 3, func(c *Config) {
		configureStableLeader(c) // the long timeouts ensure that only a handover changes the leader
		c.Reads = "lease"
		tune(c)
	})
	return (&testCluster{tb: t, configs: conf, nodes: make([]*testNode, 3), disks: make([]testDisk, 3)}).startAll(nil)
}

func TestLeaderStepsDownWhenItsLogWritesHang(t *testing.T) {
	t.Parallel()
	k := startClusterWithTestDisks(t,
		func(c *Config) { c.StepDownAfter, c.MaxBatch = Duration(200*time.Millisecond), 1 })
	old := k.waitForLeader()
	c := k.dial(old)
	c.mustReply("OK", "SET", "k", "old")
	heal := k.disks[old].hang(t)
	got := c.pipeline([]string{"SET", "a", "1"}, []string{"SET", "b", "1"})
	if !isErrorReply(got[0], "UNKNOWN") || !isErrorReply(got[1], "MOVED") {
		t.Errorf("the write in flight and the queued one = %q, want UNKNOWN and MOVED", got)
	}
	successor := k.waitForLeader(old)
	k.dial(successor).mustReply("OK", "SET", "k", "new")
	c.mustRedirect("k", k.configs[successor].Client) // the old leader must not serve the read from its lease
	if st, d := k.nodes[old].srv.status(), k.nodes[old].srv.defenceCounts(); st.Role != "follower" || d.StepDowns != 1 {
		t.Errorf("the old leader is a %s with %+v", st.Role, d)
	}
	heal()
	eventually(t, "old leader that follows", func() bool { return k.nodes[old].srv.groups[0].successor.Load() == nil })
	k.dial(successor).mustReply("(nil)", "GET", "b")

	// A delayed copy of the handover request must not start an election while the new leader holds a lease.
	g, third := k.nodes[old].srv.groups[0], k.configs[3-old-successor]
	req := &transport.HandOverRequest{RPCHeader: g.reads.header, Term: g.reads.resignedTerm.Load()}
	eventually(t, "new term", func() bool { return k.nodes[3-old-successor].srv.status().Term > req.Term })
	if err := g.trans.HandOver(raft.ServerAddress(third.Raft), req); err == nil {
		t.Error("a handover of an earlier term was accepted")
	}
}

func TestSlowLeaderTransfersLeadershipOfAllItsShards(t *testing.T) {
	t.Parallel()
	k := startClusterWithTestDisks(t, func(c *Config) { c.HandOver, c.Shards, c.Kick = true, 2, true })
	old := k.waitForLeaderOf(0)
	k.mustPost(k.waitForLeaderOf(1), "/transfer", `{"shard":1,"to":"`+k.configs[old].ID+`"}`)
	k.waitForLeaderOf(1)
	k.disks[old].delay.Store(int64(150 * time.Millisecond))
	c := k.dial(old)
	eventually(t, "handover", func() bool {
		c.do("SET", "k", "v")
		return k.nodes[old].srv.defenceCounts().HandOvers > 0
	})
	eventually(t, "other leaders", func() bool { return k.waitForLeaderOf(0) != old && k.waitForLeaderOf(1) != old })
	if until := k.nodes[k.waitForLeaderOf(0)].srv.groups[0].trans.PausedUntil(); until.IsZero() {
		t.Error("the new leader does not pause its own handovers")
	}
}

func TestSlowLeaderDetectorFindsCauseAndPicksSuccessor(t *testing.T) {
	const ms = time.Millisecond
	// A node holds the latencies that a follower reports. probe is the result of a disk probe, and link is the
	// follower's own round-trip time to a quorum.
	type node struct{ disk, probe, rtt, link, handedOver time.Duration }
	fast, fine, stuck := node{disk: ms, probe: ms}, node{disk: 2 * ms}, node{disk: ms, probe: failedProbeLatency}
	far, near, former := node{rtt: 20 * ms, link: 20 * ms}, node{rtt: 20 * ms, link: ms}, node{handedOver: time.Hour}
	slow := node{disk: 50 * ms, probe: 50 * ms}
	for name, tt := range map[string]struct {
		disk, stall, cpu time.Duration // the leader's append latency, scheduling stall and CPU time per second
		every            int           // if set to n, the leader's disk is slow only in every nth round
		followers        []node
		cause, successor string
	}{
		"baseline": {disk: ms, followers: []node{fast, fast}},
		"the disk is slower by less than the margin": {disk: 4 * ms, followers: []node{fast, fast}},
		"slow disk":                      {disk: 11 * ms, followers: []node{fine, fast}, cause: "disk", successor: "b"},
		"occasional latency spikes":      {disk: 500 * ms, every: 2, followers: []node{fast, fast}},
		"all slow":                       {disk: 60 * ms, followers: []node{slow, slow}},
		"no quorum of followers is fast": {disk: 60 * ms, followers: []node{fast, slow}},
		"one of four slow":               {disk: 60 * ms, followers: []node{slow, fine, fast, fine}, cause: "disk", successor: "c"},
		"follower down":                  {disk: 60 * ms, followers: []node{fast}},
		"shared disk stalls":             {disk: 900 * ms, followers: []node{stuck, stuck}},
		"busy leader":                    {disk: 20 * ms, stall: 18 * ms, cpu: 900 * ms, followers: []node{fast, fast}},
		"a former leader is not chosen as successor": {disk: 60 * ms, followers: []node{former, fast}, cause: "disk", successor: "b"},
		"slow link":                    {followers: []node{far, near}, cause: "link", successor: "b"},
		"all links slow":               {followers: []node{far, far}},
		"one link slow":                {followers: []node{{rtt: 50 * ms}, {rtt: ms}}},
		"the leader is starved of CPU": {stall: 80 * ms, cpu: 100 * ms, followers: []node{slow, fast}, cause: "cpu", successor: "b"},
	} {
		t.Run(name, func(t *testing.T) {
			var rule slowLeaderDetector
			var cause, successor string
			o := healthObservation{now: time.Now(), elapsed: leaderCheckInterval, longestStall: tt.stall, cpuPerSecond: tt.cpu}
			o.quorum = max(len(tt.followers)+1, 3)/2 + 1
			for round := 1; round <= 50 && cause == ""; round++ {
				o.now, o.probe, o.followerReports = o.now.Add(o.elapsed), rule.nextProbe(o.now), nil
				if o.leaderHealth.Appends++; round%max(tt.every, 1) == 0 {
					o.leaderHealth.AppendTime += tt.disk
				}
				for i, f := range tt.followers {
					probed := map[transport.Probe]time.Duration{transport.ProbeDisk: f.probe, transport.ProbeLink: f.link}
					o.followerReports = append(o.followerReports, healthReport{Peer{ID: string(rune('a' + i))}, transport.Health{
						Appends: uint64(round), AppendTime: time.Duration(round) * f.disk, HandedOver: f.handedOver,
						Probed: probed[o.probe],
					}, f.rtt})
				}
				if found, ok := rule.observe(o); ok {
					cause, successor = found.cause, found.successors[0].ID
				}
			}
			if cause != tt.cause || successor != tt.successor {
				t.Errorf("cause %q, heir %q; want %q, %q", cause, successor, tt.cause, tt.successor)
			}
		})
	}
}

package zookeeper

import (
	"errors"
	"testing"
)

// srvrReply is a reply of ZooKeeper 3.8.0 to the srvr command.
const srvrReply = `Zookeeper version: 3.8.0-${mvngit.commit.id}, built on 2024-12-29 17:54 UTC
Latency min/avg/max: 0/1.25/31
Received: 905
Sent: 1205
Connections: 3
Outstanding: 2
Zxid: 0x200000010
Mode: follower
Node count: 5
`

func TestParseSrvrReplyReadsStatsAndRejectsMalformedInput(t *testing.T) {
	want := server{mode: "follower", zxid: 2<<32 + 16, avgLatencyMS: 1.25, maxLatencyMS: 31, packetsReceived: 905, packetsSent: 1205, connections: 3, outstandingRequests: 2, znodeCount: 5}
	if got, err := parseSrvr(srvrReply); err != nil || got != want {
		t.Errorf("%+v, %v", got, err)
	}
	if _, err := parseSrvr("This ZooKeeper instance is not currently serving requests\n"); !errors.Is(err,
		errNotServing) {
		t.Errorf("of a node without a leader: %v", err)
	}
	for _, bad := range []string{"", "srvr is not executed because it is not in the whitelist.\n", "Mode: leader\n", "Zxid: 0x1\n", "Mode: leader\nZxid: 0xg\n", "Mode: leader\nZxid: 0x1\nSent: many\n"} {
		if s, err := parseSrvr(bad); err == nil {
			t.Errorf("%q was read as %+v", bad, s)
		}
	}
}

func FuzzServer(f *testing.F) {
	f.Add(srvrReply)
	f.Fuzz(func(t *testing.T, text string) {
		if s, err := parseSrvr(text); err == nil && s.mode == "" {
			t.Errorf("%q has no mode: %+v", text, s)
		}
	})
}

func TestParseMntrReplyKeepsOnlyNumericValues(t *testing.T) {
	v := parseMntr("zk_version\t3.8.0\nzk_server_state\tleader\nzk_avg_latency\t0.5\nzk_cnt_readlatency\t12\n")
	if len(v) != 2 || v["zk_avg_latency"] != 0.5 || v["zk_cnt_readlatency"] != 12 {
		t.Errorf("%v", v)
	}
}

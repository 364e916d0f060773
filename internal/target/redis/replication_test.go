package redis

import (
	"testing"
	"time"
)

func TestPositionCountsOnlyThePrimarysHistory(t *testing.T) {
	primary, err := newReplicationInfo(parseInfo("role:master\r\nmaster_replid:new\r\nmaster_replid2:old\r\n" +
		"master_repl_offset:90\r\nsecond_repl_offset:51\r\n"))
	if err != nil {
		t.Fatal(err)
	}
	primary.node = "n1"

	for _, tt := range []struct {
		name    string
		replica replicationInfo
		want    uint64
	}{
		{"link down", replicationInfo{history: "new", offset: 70}, 70},
		{"just copied", replicationInfo{history: "new"}, 1},
		{"never copied", replicationInfo{history: "own"}, 0},
		{"stopped before the failover", replicationInfo{history: "old", offset: 40}, 40},
		{"diverged at the failover", replicationInfo{history: "old", offset: 500}, 50},
		{"the primary lost its history", replicationInfo{history: "lost", offset: 500, upstream: "n1"}, 0},
		{"polled before the primary", replicationInfo{history: "next", offset: 95, upstream: "n1", linkUp: true}, 95},
	} {
		if got, r := tt.replica.position([]replicationInfo{primary}, true); got != tt.want || !r.Known || r.Log != "" {
			t.Errorf("%s: %d, %+v; want %d", tt.name, got, r, tt.want)
		}
	}
}

func TestIndependentPrimariesHaveTheirOwnLogs(t *testing.T) {
	primaries := []replicationInfo{{node: "n1", history: "a"}, {node: "n2", history: "b"}}
	for want, server := range map[string]replicationInfo{
		"n1": {history: "a", upstream: "n5"},
		"n2": {history: "own", upstream: "n2"},
		"n3": {node: "n3", history: "c", isPrimary: true},
		"d":  {history: "d", upstream: "n4"},
	} {
		if _, r := server.position(primaries, false); r.Log != want {
			t.Errorf("%+v is in the log %q, want %q", server, r.Log, want)
		}
	}
}

func TestInfoWithoutAnOffsetIsNoPosition(t *testing.T) {
	if info, err := newReplicationInfo(parseInfo("role:master\r\nmaster_replid:a\r\n")); err == nil {
		t.Errorf("got %+v, want an error", info)
	}
}

func TestOnlyAFullSynchronizationEarnsExtraTime(t *testing.T) {
	for inProgress, want := range map[string]time.Duration{"0": 0, "1": time.Minute} {
		info, err := newReplicationInfo(map[string]string{
			"role": "slave", "master_replid": "a", "master_repl_offset": "7", "master_sync_in_progress": inProgress,
		})
		if _, r := info.position(nil, true); err != nil || r.MaxPause != want || (r.PauseReason != "") != (want > 0) {
			t.Errorf("master_sync_in_progress:%s: %+v, %v; want %v", inProgress, r, err, want)
		}
	}
}

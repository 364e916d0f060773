package sqldb

import (
	"testing"
	"time"

	"brownout/cluster"
)

func TestPostgresPositionIsOneThatAnIdleStandbyReaches(t *testing.T) {
	for _, tt := range []struct {
		name, reply string
		want        uint64 // 0 if the position is unknown
	}{
		{"primary", `{"applied": 81920}`, 81920},
		{"received but not applied", `{"applied": 81000, "received": 81928}`, 81000},
		{"a page ends within a record", `{"applied": 16384, "received": 81920}`, 81920},
		{"too much for one record", `{"applied": 16376, "received": 81920}`, 16376},
		{"paused", `{"applied": 81000, "received": 81920, "paused": true}`, 81000},
		{"restarted", `{"applied": 90000, "received": 81920}`, 90000},
		{"no source of WAL", `{"applied": 90000, "received": null}`, 90000},
		{"archive and stream", `{"applied": 90000, "received": 90000, "restores": true}`, 90000},
		{"only an archive", `{"applied": 90000, "received": null, "restores": true}`, 0},
		{"no WAL", `{"applied": null}`, 0},
	} {
		state, err := parseWALStatus("7", tt.reply)
		if state.position != tt.want || (err != nil) != (tt.want == 0) {
			t.Errorf("%s: %d, %v; want %d", tt.name, state.position, err, tt.want)
		}
	}
}

func TestPostgresPrimariesAreNotComparedWithEachOther(t *testing.T) {
	leader := LogState{Node: "n1", Role: cluster.RoleLeader, log: "7"}
	for _, tt := range []struct {
		name     string
		peer     LogState
		compared bool
	}{
		{"standby", LogState{Node: "n2", log: "7", isReplica: true}, true},
		{"logical subscriber", LogState{Node: "n2", log: "8"}, false},
		{"promoted copy", LogState{Node: "n2", log: "7"}, false},
		{"second leader", LogState{Node: "n2", log: "7", Role: cluster.RoleLeader}, false},
	} {
		if got := walName(leader, []LogState{tt.peer}) == walName(tt.peer, []LogState{leader}); got != tt.compared {
			t.Errorf("%s: compared = %v", tt.name, got)
		}
	}
}

func sourceState(binlog binlogState) LogState {
	binlog.serverID = "1"
	binlog.enabled = true
	return LogState{Node: "n1", Role: cluster.RoleLeader, binlog: binlog}
}

// replicaState returns the state of a replica that has one row in SHOW REPLICA STATUS.
func replicaState(id string, row map[string]string) LogState {
	state := parseChannels([]map[string]string{row})
	state.Node = "n" + id
	state.binlog.serverID = id
	return state
}

func TestGTIDPositionCountsOnlyTheSourcesTransactions(t *testing.T) {
	for _, tt := range []struct {
		name                         string
		parse                        func(string) (gtidSet, error)
		source, executed, replicated string
		want                         uint64
	}{
		{"after a failover", parseMySQLGTIDs, "a:1-9,\nb:1-5", "a:1-9,b:1", "a:1-9,b:1", 10},
		{"errant transactions", parseMySQLGTIDs, "a:1-9", "a:1-4,b:1-50", "a:1-4,b:1-50", 4},
		{"began in the middle", parseMySQLGTIDs, "a:1-9", "a:6-9", "a:6-9", 9},
		{"tags", parseMySQLGTIDs, "a:1-9:x:1-3", "a:1-9:x:1-2", "a:1-9:x:1-2", 11},
		{"nothing applied", parseMySQLGTIDs, "a:1-9", "", "", 0},
		{"domains", parseMariaDBGTIDs, "0-1-9,1-1-5", "0-1-9,1-1-2", "0-1-9,1-1-2", 11},
		{"local transactions", parseMariaDBGTIDs, "0-1-9", "0-2-9", "0-1-4", 4},
		{"demoted source", parseMariaDBGTIDs, "0-2-9", "0-2-9", "", 9},
	} {
		parse := func(text string) gtidSet {
			set, err := tt.parse(text)
			if err != nil {
				t.Fatal(err)
			}
			return set
		}
		source := sourceState(binlogState{executed: parse(tt.source)})
		replica := replicaState("2", nil)
		replica.binlog.executed = parse(tt.executed)
		replica.binlog.replicated = parse(tt.replicated)

		if got, r := (Config{}).Position(replica, []LogState{source}); got != tt.want || !r.Known {
			t.Errorf("%s: %d, %+v; want %d", tt.name, got, r, tt.want)
		}
	}
}

func TestGTIDsOfAGroupAreCountedAcrossBlocks(t *testing.T) {
	if set, err := parseMySQLGTIDs("g:1-5:1000001-1000002:2000001"); err != nil || set["g"].count != 8 {
		t.Errorf("%v, %v; want 8 transactions", set, err)
	}
}

func TestFilePositionGrowsAcrossBinaryLogs(t *testing.T) {
	source := sourceState(binlogState{written: coordinates{4, 300}})
	source.Continue(sourceState(binlogState{written: coordinates{2, 1000}}))
	if got, _ := (Config{}).Position(source, nil); got != 1300 {
		t.Errorf("the source is at %d, want 1300", got)
	}

	for _, tt := range []struct {
		sourceID, file, offset string
		want                   uint64
		known                  bool
	}{
		{"0", "", "0", 0, true},
		{"1", "bin.000002", "900", 900, true},
		{"1", "bin.000002", "5000", 1000, true},
		{"1", "bin.000003", "5000", 1000, true},
		{"1", "bin.000004", "300", 1300, true},
		{"1", "bin.000005", "4", 1304, true},
		{"3", "bin.000004", "300", 0, false},
	} {
		replica := replicaState("2", map[string]string{
			"Source_Server_Id": tt.sourceID, "Relay_Source_Log_File": tt.file, "Exec_Source_Log_Pos": tt.offset,
		})
		if got, r := (Config{}).Position(replica, []LogState{source}); got != tt.want || r.Known != tt.known {
			t.Errorf("%+v: %d, %+v", tt, got, r)
		}
	}
}

func TestMySQLServersAreComparedOnlyWithTheirSource(t *testing.T) {
	source := sourceState(binlogState{executed: gtidSet{"a": {last: 9}}})
	delayed := replicaState("2", map[string]string{"Master_Server_Id": "1", "SQL_Delay": "60"})
	cascaded := replicaState("3", map[string]string{"Master_Server_Id": "2"})
	cascaded.binlog.executed = gtidSet{}
	other := LogState{Node: "n4", Role: cluster.RoleLeader, binlog: binlogState{enabled: true, executed: gtidSet{}}}

	many := Config{ManyLeaders: true}
	if _, r := many.Position(cascaded, []LogState{other, source, delayed}); r.Log != "n1" || r.Delay != time.Minute {
		t.Errorf("a replica of a delayed replica: %+v", r)
	}
	if _, r := many.Position(other, []LogState{source}); r.Log != "n4" {
		t.Errorf("a second source: %+v", r)
	}

	other.Role = cluster.RoleFollower
	if _, r := (Config{}).Position(other, []LogState{source}); r.Known {
		t.Errorf("an independent server: %+v", r)
	}
}

func TestRunningMySQLReplicaGetsTimeToReconnect(t *testing.T) {
	for threads, want := range map[[2]string]time.Duration{
		{"Connecting", "Yes"}: 70 * time.Second, {"Yes", "Yes"}: 70 * time.Second, {"No", "Yes"}: 0, {"Yes", "No"}: 0,
	} {
		row := map[string]string{"Slave_IO_Running": threads[0], "Slave_SQL_Running": threads[1], "Connect_Retry": "10"}
		if got := parseChannels([]map[string]string{row}).reconnectTime; got != want {
			t.Errorf("threads %v: %v, want %v", threads, got, want)
		}
	}
}

func TestReplicaBehindAFilterIsNotCompared(t *testing.T) {
	source := sourceState(binlogState{executed: gtidSet{"0": {last: 9}}})
	relay := replicaState("2", map[string]string{"Master_Server_Id": "1"})
	relay.binlog.isFiltered = true

	for upstream, isCompared := range map[string]bool{"1": true, "2": false} {
		replica := replicaState("3", map[string]string{"Master_Server_Id": upstream})
		replica.binlog.executed = gtidSet{}
		if _, r := (Config{}).Position(replica, []LogState{source, relay}); r.Known != isCompared {
			t.Errorf("a replica of n%s: %+v", upstream, r)
		}
	}
}

func TestUnreadableDelayExplainsAPauseUntilTheReplicaAdvances(t *testing.T) {
	source := sourceState(binlogState{executed: gtidSet{"0": {last: 9}}})
	stateAt := func(last uint64) LogState {
		applied := gtidSet{"0": {last: last}}
		return LogState{hidesDelay: true, binlog: binlogState{readOnly: true, executed: applied, replicated: applied}}
	}

	previous := stateAt(1)
	for _, last := range []uint64{1, 2, 2} {
		state := stateAt(last)
		state.Continue(previous)
		if _, r := (Config{}).Position(state, []LogState{source}); (r.PauseReason != "") != (last == 1) {
			t.Errorf("at %d: %+v", last, r)
		}
		previous = state
	}
}

package program

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"brownout/internal/plan"
)

func TestALogLineGivesTheLeaderAndTheTerm(t *testing.T) {
	for _, tt := range []struct {
		log, term, line string
		wantLeader      string
		wantTerm        uint64
		wantErr         string
	}{
		{"became leader", "", "INFO: 2 became leader at term 14", "n2", 14, ""},
		{"became leader", "", `{"msg":"became leader","term":7}`, "n2", 7, ""},
		{"became leader", "", "became leader; determinant 3", "n2", 0, ""},
		{`t(\d+) became leader`, "", "t3 became leader", "n2", 3, ""},
		{"became leader", `epoch (\d+)`, "became leader after term 1, epoch 5", "n2", 5, ""},
		{"became leader", "raft.epoch", `{"msg":"became leader","raft":{"epoch":12000000}}`, "n2", 12000000, ""},
		{`entering (\w+) state`, "", "entering leader state", "n2", 0, ""},
		{`entering (\w+) state`, `t(\d+)`, "entering follower state", "", 0, ""},
		{`became (leader|follower) in (\d+)`, "", "became leader in 3", "n2", 3, ""},
		{`new leader (\S+)`, "", "new leader 10.77.0.3:7000", "n3", 0, ""},
		{"(became|is now) leader", "", "became leader", "", 0, "write (?:…)"},
		{"became leader", `epoch (\d+)`, "became leader", "n2", 0, "finds no number"},
	} {
		probe := plan.Question{Log: tt.log, Term: tt.term}
		got, err := parseLeaderLine([]byte(tt.line), regexp.MustCompile(tt.log), probe, 1, threeNodes)

		if (err == nil) != (tt.wantErr == "") || (err != nil && !strings.Contains(err.Error(), tt.wantErr)) {
			t.Errorf("%s: error %v, want %q", tt.line, err, tt.wantErr)
		}
		if want := (leaderLine{"n2", tt.wantLeader, tt.wantTerm}); got != want {
			t.Errorf("%s: got %+v, want %+v", tt.line, got, want)
		}
	}
}

func TestTheLatestNewClaimLeads(t *testing.T) {
	claim := func(node string, term uint64) leaderLine { return leaderLine{node, node, term} }
	stepDown := func(node string) leaderLine { return leaderLine{author: node} }
	exit := func(node string) leaderLine { return leaderLine{leader: node} }

	for _, tt := range []struct {
		name  string
		lines []leaderLine
		want  string
	}{
		{"a successor", []leaderLine{claim("n1", 0), claim("n2", 0)}, "n2"},
		{"a second election", []leaderLine{claim("n1", 0), claim("n2", 0), claim("n1", 0)}, "n1"},
		{"a repeated line", []leaderLine{claim("n1", 1), claim("n2", 2), claim("n1", 1)}, "n2"},
		{"a term that was lost", []leaderLine{claim("n1", 1), claim("n2", 2), exit("n1"), claim("n1", 1)}, "n1"},
		{"the successor exits", []leaderLine{claim("n1", 1), claim("n2", 2), exit("n2")}, ""},
		{"the leader steps down", []leaderLine{claim("n1", 1), stepDown("n1")}, ""},
		{"another node steps down", []leaderLine{claim("n1", 1), stepDown("n2")}, "n1"},
		{"a follower's report", []leaderLine{claim("n1", 2), {"n3", "n2", 2}}, "n2"},
		{"an outdated report", []leaderLine{claim("n1", 2), {"n3", "n2", 1}}, "n1"},
	} {
		var leader loggedLeader
		for _, line := range tt.lines {
			if line.author == "" {
				leader.forget(line.leader)
			} else {
				leader.observe(line, time.Time{})
			}
		}
		if leader.node != tt.want {
			t.Errorf("%s: the leader is %q, want %q", tt.name, leader.node, tt.want)
		}
	}
}

func TestEachLaterLineOfTheLeaderIsAnElection(t *testing.T) {
	claim, report := leaderLine{"n1", "n1", 0}, leaderLine{"n2", "n1", 0}
	start := time.Unix(1, 0)

	for _, tt := range []struct {
		name          string
		first, second leaderLine
		after         time.Duration
		want          int
	}{
		{"elected again", claim, claim, minElectionInterval, 1},
		{"two lines of one election", claim, claim, minElectionInterval - 1, 0},
		{"a follower names it later", claim, report, time.Second, 0},
		{"a follower names it first", report, claim, time.Second, 0},
	} {
		var leader loggedLeader
		leader.observe(tt.first, start)
		leader.observe(tt.second, start.Add(tt.after))
		if leader.reelections != tt.want {
			t.Errorf("%s: %d reelections, want %d", tt.name, leader.reelections, tt.want)
		}
	}
}

func TestLinesOfTwoLogsAreOrderedByTerm(t *testing.T) {
	ofN1 := []leaderLine{{"n1", "n1", 2}, {"n1", "", 0}, {"n1", "n1", 5}}
	ofN2 := []leaderLine{{"n2", "n2", 3}}

	var authors []string
	for _, line := range mergeByTerm(ofN2, ofN1) {
		authors = append(authors, line.author)
	}
	if got, want := strings.Join(authors, " "), "n1 n1 n2 n1"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

package hunt

import (
	"strings"
	"testing"
	"time"

	"brownout/internal/run"
)

func TestActivityCountsOnlyWhatWasSeenUnderLoad(t *testing.T) {
	events := []run.Event{
		leaderEvent(-2*time.Second, "n1"), exitEvent(-second, true), leaderEvent(time.Second, ""),
		leaderEvent(2*time.Second, "n1"), exitEvent(3*second, true), leaderEvent(4*time.Second, "n2"),
		{T: 5 * second, Type: run.LoadEnded},
		exitEvent(6*second, true), leaderEvent(7*time.Second, "n3"),
	}

	for _, tt := range []struct {
		replicas []string
		want     Activity
	}{
		{[]string{"n1", "n2", "n3"}, Activity{Clusters: 1, Elections: 1, Crashes: 1}},
		{[]string{"n1", "n2"}, Activity{Clusters: 1, Elections: 1, Crashes: 1, WithAllLeaders: 1}},
	} {
		if got := readActivity(events, run.RareWork{}, tt.replicas); got != tt.want {
			t.Errorf("%v: %+v; want %+v", tt.replicas, got, tt.want)
		}
	}
}

func TestPassSaysWhatWasNotSeenAndHowToReachIt(t *testing.T) {
	r := Report{Runs: 2, Plans: 4, Failovers: &FailoverCoverage{}}
	r.Activity = Activity{Clusters: 2, Elections: 9, Crashes: 3, WithAllLeaders: 1}
	screen := strings.Join(strings.Fields(screenOf(t, r)), " ")

	for _, want := range []string{"Seen 9 elections and 3 crashes", "Not seen a snapshot", "To reach let the store"} {
		if !strings.Contains(screen, want) {
			t.Errorf("want %q in: %s", want, screen)
		}
	}

	r.Activity.WithSnapshot = 1
	if screen := screenOf(t, r); strings.Contains(screen, "Not seen") {
		t.Errorf("nothing is missing, but:\n%s", screen)
	}
}

func TestRareWorkIsMissingOnlyIfNoClusterHadIt(t *testing.T) {
	r := Report{Runs: 3, Plans: 4, Failovers: &FailoverCoverage{}}
	r.Activity = Activity{Elections: 9, Crashes: 3, WithAllLeaders: 1}
	for _, work := range []run.RareWork{
		{Snapshot: run.Seen, Delete: run.NotSeen, MemberChange: run.NotSeen},
		{Snapshot: run.NotSeen, MemberChange: run.Seen},
		{Snapshot: run.NotSeen, MemberChange: run.NotSeen},
	} {
		r.Activity = r.Activity.plus(readActivity(nil, work, nil))
	}

	screen := strings.Join(strings.Fields(screenOf(t, r)), " ")
	if want := "Not seen a delete To reach add delete to workload.mix"; !strings.Contains(screen, want) {
		t.Errorf("want %q in: %s", want, screen)
	}
}

func TestPassBeginsWithItsFailoversAndNamesWhatItHasNotTried(t *testing.T) {
	failedOver := &FailoverCoverage{Runs: 2, Outages: 15, Completed: 14, Times: []time.Duration{time.Second}}
	raced := &RaceCoverage{Runs: 6, Bursts: 1, Transfers: 2, Holds: 3, Functions: []string{"a", "b"}, Held: []string{"a"}}

	for _, tt := range []struct {
		report       Report
		want, absent []string
	}{
		{
			Report{Runs: 2, Failovers: failedOver, Races: &RaceCoverage{}, Graphs: &GraphCoverage{}},
			[]string{
				"PASS no failure found (exit 0)", "Coverage 14 failovers in 15 outages of the leader; an election takes 1s",
				"Not tried races, random plans, link graphs",
			},
			[]string{"of 155", "Races"},
		},
		{
			Report{Runs: 9, Failovers: failedOver, Races: raced},
			[]string{
				"Races 1 with a burst of writes, 2 after failed transfers, 0 with late replies,",
				"3 with a held function (1 of the leader's 2)",
				"Others 155 of 155 combinations",
			},
			[]string{"Not tried"},
		},
		{
			Report{Runs: 2, Failovers: failedOver, Races: &RaceCoverage{Runs: 1}},
			[]string{"none with a held function"},
			nil,
		},
		{
			Report{Runs: 3, Failovers: &FailoverCoverage{Runs: 2, Outages: 4}, Races: &RaceCoverage{}},
			[]string{"PASS no failure found, but no outage led to a failover", "Coverage no failover in 4 outages"},
			[]string{"Not tried"},
		},
	} {
		tt.report.Plans = 4
		tt.report.Cells = 155
		screen := strings.Join(strings.Fields(screenOf(t, tt.report)), " ")

		for _, want := range tt.want {
			if !strings.Contains(screen, want) {
				t.Errorf("want %q in: %s", want, screen)
			}
		}
		for _, absent := range tt.absent {
			if strings.Contains(screen, absent) {
				t.Errorf("want no %q in: %s", absent, screen)
			}
		}
	}
}

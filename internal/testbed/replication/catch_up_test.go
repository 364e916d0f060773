package replication

import (
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/cluster"
)

// A waitCase has one line of statuses for each second of the load and of the wait. The last line repeats.
type waitCase struct {
	name       string
	load, wait string
	change     func(statuses []cluster.Status, now time.Time)

	seconds  int // the length of the wait, with a timeout of 3 s
	outcomes string
	why      string // of the last node
}

func (c waitCase) run() (seconds int, results []Result) {
	now := zero
	read := func(line string) []cluster.Status {
		statuses := parseStatuses(line)
		if c.change != nil {
			c.change(statuses, now)
		}
		return statuses
	}

	var tracker Tracker
	for line := range strings.SplitSeq(c.load, ",") {
		tracker.Sample(cluster.ReplicaGroups(read(line)), now)
		now = now.Add(time.Second)
	}

	catchUp := tracker.StartCatchUp(now, 3*time.Second)
	lines := strings.Split(c.wait, ",")
	for ; seconds < 100; seconds++ {
		results = catchUp.Update(read(lines[min(seconds, len(lines)-1)]), now)
		if !slices.ContainsFunc(results, func(r Result) bool { return r.Pending }) {
			break
		}
		now = now.Add(time.Second)
	}
	return seconds, results
}

func TestWaitEndsWithTheOutcomeOfEachReplica(t *testing.T) {
	delayed := func(delay time.Duration) func([]cluster.Status, time.Time) {
		return func(s []cluster.Status, _ time.Time) { s[1].Replication.Delay = delay }
	}
	pausing := func(s []cluster.Status, _ time.Time) { s[1].Replication.MaxPause = 5 * time.Second }
	copyingAt := func(seconds ...int) func([]cluster.Status, time.Time) {
		return func(s []cluster.Status, now time.Time) {
			if slices.Contains(seconds, int(now.Sub(zero).Seconds())) {
				s[1].Replication.PauseReason = "it is copying"
			}
		}
	}
	ownLog := func(s []cluster.Status, _ time.Time) { s[1].Replication.Log = "other" }
	ownSet := func(s []cluster.Status, _ time.Time) { s[2].Set = "other" }
	absent := func(s []cluster.Status, _ time.Time) { s[2].Absent = true }
	crawling := func(s []cluster.Status, now time.Time) { s[1].Applied = uint64(now.Sub(zero).Seconds()) }
	slowLeaderProbe := func(s []cluster.Status, now time.Time) { s[0].Replication.ReadAt = now.Truncate(2 * time.Second) }
	inShard1 := func(s []cluster.Status, _ time.Time) {
		for i := range s {
			s[i].Shards = []cluster.ShardStatus{{Applied: s[0].Applied}, {Role: s[i].Role, Applied: s[i].Applied}}
		}
		s[1].Shards[1].Absent = true
	}

	const bothOK, stuck = "caught_up caught_up", "caught_up stuck"
	for _, c := range []waitCase{
		{"level", "*1 1", "*9 9", nil, 0, bothOK, ""},
		{"all reset", "*1 1, *9 3", "*0 0", nil, 0, "not_checked not_checked", "went back to 0"},
		{"frozen", "*1 1", "*9 8", nil, 3, stuck, "has not caught up: position 8, n1 has 9"},
		{"never joined", "*1 0", "*9 0", nil, 3, stuck, "position 0"},
		{"frozen without a leader", "1 1", "9 8", nil, 3, stuck, ""},
		{"snapshot loop", "*1 1", "*9 5, *9 0, *9 5, *9 0, *9 5, *9 0, *9 5, *9 0", nil, 5, stuck, ""},
		{"one full resynchronization", "*1 1", "*9 8, *9 8, *9 0, *9 2, *9 4, *9 6, *9 9", nil, 6, bothOK, ""},
		{"slow", "*1 1", "*9 2, *9 2, *9 3, *9 3, *9 4, *9 4, *9 9", nil, 6, bothOK, ""},
		{"too slow, but not stuck", "*1 1", "*99 0", crawling, 12, "caught_up catching_up", ""},
		{"an idle leader keeps writing", "*1 1", "*9 8, *10 9", nil, 1, bothOK, ""},
		{"a new leader has less", "*1 1", "*9 7, 7 *7", nil, 1, bothOK, ""},
		{"slightly ahead", "*1 1, *2 10, *3 10", "*9 10", nil, 0, bothOK, ""},
		{"ahead, and ignoring writes", "*1 1, *2 10, *3 10, *4 10", "*9 10", nil, 3, stuck, "does not follow"},
		{"reached by a leader that replays", "*1 1, *2 10, *3 10, *4 10", "*10 10", nil, 0, bothOK, ""},
		{"down", "*1 1", "*9 down", nil, 3, stuck, "is not ready: no response"},
		{"busy after catching up", "*1 1 1", "*9 9 8, *9 down 9", nil, 1, bothOK + " caught_up", ""},

		{"delayed", "*1 1", "*9 1, *9 1, *9 1, *9 1, *9 9", delayed(4 * time.Second), 4, bothOK, ""},
		{"delayed and frozen", "*1 1", "*9 1", delayed(time.Minute), 63, stuck, ""},
		{"delayed for long", "*1 1", "*9 1", delayed(time.Hour), 0, "caught_up not_checked", "is delayed by 1h"},
		{"frozen beyond its pause", "*1 1", "*9 1", pausing, 8, stuck, ""},
		{"one long copy", "*1 1", "*9 1", copyingAt(2, 3, 4), 3, "caught_up unknown", "n1 has 9; it is copying"},
		{"copying again", "*1 1", "*9 1", copyingAt(2, 4), 3, stuck, ""},
		{"frozen after a copy", "*1 1", "*9 1", copyingAt(2, 3), 3, stuck, ""},
		{"down during a copy", "*1 1", "*9 1, *9 down", copyingAt(1), 3, stuck, ""},
		{"arbiter", "*1 1 arbiter", "*9 9 arbiter", nil, 0, bothOK + " exempt", ""},
		{"holds no copy", "*1 1 0", "*9 9 0", absent, 0, bothOK + " exempt", ""},
		{"alone in its set", "*1 1 1", "*9 9 2", ownSet, 0, bothOK + " exempt", ""},
		{"frozen in one shard", "*1 1 1", "*9 1 2", inShard1, 3, bothOK + " stuck", "in shard 1: position 2"},

		{"never a position", "*1 1 ?", "*9 9 ?", nil, 0, bothOK + " not_checked", "reports no position: denied"},
		{"position lost", "*1 1", "*9 ?", nil, 3, "caught_up unknown", "reports no current position: denied"},
		{"position lost during the wait", "*1 1", "*9 2, *9 ?", nil, 3, "caught_up unknown", "no current position"},
		{"leader's position lost", "*5 1 1", "*? 2 2", nil, 3, "unknown unknown unknown", "because n1"},
		{"peer's position lost", "5 1 1", "? 2 2", nil, 3, "unknown unknown unknown", "because n1"},
		{"leader's reading is old", "*1 1", "*1 1, *9 1", slowLeaderProbe, 3, stuck, ""},
		{"another log", "*1 1", "*9 2", ownLog, 0, "not_checked not_checked", "same log"},
		{"constant positions", "*7 7", "*7 7", nil, 0, "not_checked not_checked", "same position"},
	} {
		seconds, results := c.run()
		if results[1].Node != "n2" {
			t.Errorf("%s: the second result is for %q", c.name, results[1].Node)
		}

		var outcomes []string
		for _, r := range results {
			outcomes = append(outcomes, string(r.Outcome))
		}
		got, why := strings.Join(outcomes, " "), results[len(results)-1].Why
		if seconds != c.seconds || got != c.outcomes || !strings.Contains(why, c.why) {
			t.Errorf("%s: %s after %d s (%s), want %s after %d s (%s)", c.name, got, seconds, why, c.outcomes, c.seconds, c.why)
		}
	}
}

func TestExtraTimeIsThatOfTheSlowestAwaitedReplica(t *testing.T) {
	statuses := parseStatuses("*1 1 1")
	statuses[1].Replication.Delay = time.Minute
	statuses[1].Replication.MaxPause = time.Second
	statuses[2].Replication.Delay = time.Hour

	var tracker Tracker
	tracker.Sample(cluster.ReplicaGroups(statuses), zero)
	if got := tracker.MaxExtraTime(); got != 61*time.Second {
		t.Errorf("extra time %v, want 61s", got)
	}
}

package story

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

var storyCases = []struct {
	name  string
	build func(r *testRun)
	want  string
}{
	{
		"a node that lags wins an election",
		func(r *testRun) {
			r.put(500, "n1", "v1")
			r.fault(600, 900, "process.pause", "n3")
			r.isolate(4000, 5000, "n2")
			r.put(4500, "n1", "v2")
			r.get(4600, "n1", "v2")
			r.log(4495, "n2", "installed a snapshot")
			r.fault(5000, 9000, "power.loss", "n1").Measured = map[string]any{
				run.UnsyncedFilesKey: "n1:wal",
				run.LostDataAgeKey:   8e6,
			}
			r.down(5001, 9000, "n1")
			r.leader(5100, "", 0)
			r.position(5200, "n2", 40, 25)
			r.log(5300, "n3", "taking a snapshot")
			r.log(5990, "n3", "truncating the log from 41")
			r.leader(6000, "n2", 2)
			r.position(6050, "n2", 42, 0)
			r.get(6100, "n2", "v1")
			r.get(7000, "n3", "v1")
			r.fault(8000, 8500, "net.delay", "n2>n3")
		},
		`0.500s n1 put "v1" → ok after 10ms (leader in term 1)
		4.000s f2 net.partition n2 ↔ n1,n3 until 5.000s
		✗ 4.500s n1 put "v2" → ok after 10ms (leader in term 1; n2 unreachable)
		4.600s n1 get → "v2" (leader in term 1; n2 unreachable)
		5.000s f3 power.loss on n1 until 9.000s; discards unsynced data up to 8ms old in n1:wal
		5.200s n2 reports position 40, 25 behind
		5.990s n3 truncating the log from 41
		6.000s n2 is seen as the leader in term 2, after n1 in term 1
		✗ 6.100s n2 get → "v1", out of date (leader for 100ms in term 2; n1 unreachable)
		7.000s n3 get → "v1", still out of date (follower of n2 in term 2; n1 unreachable)`,
	},
	{
		"a leader acknowledges alone, and its successor replies before it is seen",
		func(r *testRun) {
			r.isolate(1000, 3000, "n1")
			r.put(1100, "n1", "v1")
			r.get(2000, "n2", "")
			r.leader(2100, "n2", 2)
			r.put(2500, "n2", "v2")
		},
		`1.000s f1 net.partition n1 ↔ n2,n3 until 3.000s
		✗ 1.100s n1 put "v1" → ok after 10ms (leader in term 1; cut off from n2,n3)
		✗ 2.000s n2 get → no value, out of date (seen as the leader 100ms later in term 2; n1 unreachable)
		The key was overwritten, so no later read shows whether the write came back.`,
	},
	{
		"a read that follows an overwrite does not miss the write",
		func(r *testRun) {
			r.put(1100, "n1", "v1")
			r.get(2000, "n1", "")
			r.request(2500, "n1", history.Delete)
			r.get(3000, "n1", "")
		},
		`✗ 1.100s n1 put "v1" → ok after 10ms (leader in term 1)
		✗ 2.000s n1 get → no value, out of date (leader in term 1)
		n1 led from the write to the read that missed it, without an outage or a restart.
		The key was overwritten, so no later read shows whether the write came back.`,
	},
	{
		"a write with an unknown outcome that nobody has read is no overwrite",
		func(r *testRun) {
			r.put(1100, "n1", "v1")
			r.get(2000, "n1", "")
			r.put(2500, "n1", "v2").Outcome = history.Unknown
		},
		`✗ 1.100s n1 put "v1" → ok after 10ms (leader in term 1)
		✗ 2.000s n1 get → no value, out of date (leader in term 1)
		n1 led from the write to the read that missed it, without an outage or a restart.`,
	},
	{
		"a partition that begins during a request, or had no effect, cuts off no node",
		func(r *testRun) {
			r.isolate(1095, 1500, "n1")
			r.isolate(1000, 3000, "n3").Bit = run.EffectAbsent
			r.put(1100, "n1", "v1")
			r.get(2000, "n3", "")
		},
		`1.000s f2 net.partition n3 ↔ n1,n2 until 3.000s (not verified)
		1.095s f1 net.partition n1 ↔ n2,n3 until 1.500s
		✗ 1.100s n1 put "v1" → ok after 10ms (leader in term 1)
		✗ 2.000s n3 get → no value, out of date (follower of n1 in term 1)`,
	},
	{
		"a paused leader replies as it resumes",
		func(r *testRun) {
			r.fault(1000, 5010, "process.pause", "n1")
			r.leader(2000, "n2", 2)
			r.put(4500, "n2", "v1")
			r.get(5000, "n1", "").Call = 4600 * ms
			r.get(5500, "n2", "v1")
		},
		`1.000s f1 process.pause on n1 until 5.010s
		2.000s n2 is seen as the leader in term 2, after n1 in term 1
		✗ 4.500s n2 put "v1" → ok after 10ms (leader in term 2)
		✗ 5.000s n1 get → no value after 400ms, out of date (former leader; n2 leads in term 2; ` +
			`just resumed from process.pause)
		5.500s n2 get → "v1", so that write still exists (leader in term 2)`,
	},
	{
		"the term went back long before",
		func(r *testRun) {
			r.leader(1000, "n3", 2)
			r.leader(2000, "n2", 1)
			r.put(9000, "n2", "v1")
			r.fault(9050, 9150, "process.pause", "n3")
			r.down(9100, 9200, "n3")
			r.get(9500, "n3", "")
		},
		`2.000s n2 is seen as the leader in term 1, after n3 in term 2
		✗ 9.000s n2 put "v1" → ok after 10ms (leader in term 1)
		9.050s f1 process.pause on n3 until 9.150s
		9.100s n3 exits: killed by SIGKILL; starts again after 100ms
		✗ 9.500s n3 get → no value, out of date (follower of n2 in term 1; restarted 300ms before)`,
	},
	{
		"a write that the store refused was applied",
		func(r *testRun) {
			write := r.put(1000, "n1", "v1")
			write.Outcome = history.Fail
			write.Error = "READONLY"
			write.Resent = &history.Resent{Sends: 3, FirstAnswer: 995 * ms, FirstError: "TRYAGAIN deposed"}
			r.get(1200, "n1", "v1")
		},
		`✗ 1.000s n1 put "v1" → not applied after 10ms, sent 3 times, first: “TRYAGAIN deposed”: “READONLY” ` +
			`(leader in term 1)
		✗ 1.200s n1 get → "v1" (leader in term 1)`,
	},
	{
		"appends are missing",
		func(r *testRun) {
			r.appendTo(800, "n1", "+a9")
			r.put(900, "n1", "v0")
			r.appendTo(1000, "n1", "+a1")
			r.appendTo(1100, "n1", "+a12")
			r.appendTo(1200, "n1", "+a3")
			r.appendTo(850, "n1", "+a8")
			r.appendTo(1305, "n1", "+a4")
			r.get(1310, "n1", "v0+a12")
		},
		`✗ 1.000s n1 append "+a1" → ok after 10ms (leader in term 1)
		✗ 1.310s n1 get → "v0+a12", which lacks +a1 +a3 (leader in term 1)`,
	},
	{
		"appends of a long value are reordered while the leader takes a snapshot",
		func(r *testRun) {
			for i := range int64(8) {
				r.appendTo(1000+100*i, "n1", fmt.Sprint("+a", i))
			}
			r.log(1350, "n1", "taking a snapshot")
			r.log(1350, "n2", "taking a snapshot")
			r.get(2000, "n1", "+a0+a1+a2+a4+a3+a5+a6+a7")
		},
		`✗ 1.300s n1 append "+a3" → ok after 10ms (leader in term 1)
		1.350s n1 taking a snapshot
		✗ 1.400s n1 append "+a4" → ok after 10ms (leader in term 1)
		✗ 2.000s n1 get → "+a0…+a4+a3…+a7" (leader in term 1)`,
	},
	{
		"the probe misses an election, and a restarted node has not applied its log yet",
		func(r *testRun) {
			r.put(1000, "n1", "v1")
			r.leader(1100, "", 0)
			r.fault(1200, 1500, "process.kill", "n2")
			r.down(1200, 1500, "n2")
			r.position(1600, "n2", 0, 70)
			r.log(1900, "n2", "became the leader")
			r.get(2000, "n2", "")
		},
		`✗ 1.000s n1 put "v1" → ok after 10ms (last known leader in term 1)
		1.200s f1 process.kill on n2 until 1.500s
		1.900s n2 became the leader
		✗ 2.000s n2 get → no value, out of date (restarted 500ms before)`,
	},
	{
		"the probe still sees a leader that is cut off, so the others may not follow it",
		func(r *testRun) {
			r.plan.Target.Program = &plan.Program{Leader: plan.Question{Log: "elected"}}
			r.isolate(1000, 5000, "n1")
			r.log(1500, "n1", "stepping down")
			r.put(2000, "n1", "v1")
			r.log(2100, "n2", "became the leader")
			r.log(2200, "n2", "stepping down")
			r.get(2500, "n2", "")
		},
		`1.000s f1 net.partition n1 ↔ n2,n3 until 5.000s
		✗ 2.000s n1 put "v1" → ok after 10ms (last known leader in term 1; cut off from n2,n3)
		2.100s n2 became the leader
		2.200s n2 stepping down
		✗ 2.500s n2 get → no value, out of date (n1 unreachable)`,
	},
	{
		"no probe sees the roles after the load",
		func(r *testRun) {
			r.plan.Phases = []plan.Phase{{End: 1500 * time.Millisecond}}
			r.put(1000, "n1", "v1")
			r.get(2000, "n2", "")
			r.get(2500, "n1", "v1")
		},
		`✗ 1.000s n1 put "v1" → ok after 10ms (leader in term 1)
		✗ 2.000s n2 get → no value, out of date
		2.500s n1 get → "v1", so that write still exists (last known leader in term 1)`,
	},
	{
		"a replica has caught up after a crash, which ends when it is healed",
		func(r *testRun) {
			r.put(1000, "n1", "v1")
			r.log(1100, "n2", "taking a snapshot")
			r.fault(1200, 2500, "process.kill", "n2")
			r.down(1210, 1500, "n2")
			r.log(1550, "n2", "restored the snapshot")
			r.log(1900, "n2", "truncating the log")
			r.position(3000, "n2", 80, 0)
			r.down(3100, 3200, "n2")
			r.position(5100, "n2", 90, 0)
			r.get(6000, "n2", "")
		},
		`✗ 1.000s n1 put "v1" → ok after 10ms (leader in term 1)
		1.200s f1 process.kill on n2 until 2.500s
		1.550s n2 restored the snapshot
		1.900s n2 truncating the log
		3.100s n2 exits: killed by SIGKILL; starts again after 100ms
		5.100s n2 reports position 90, like its leader
		✗ 6.000s n2 get → no value, out of date (follower of n1 in term 1)`,
	},
	{
		"a node restarts with another clock, and a log line is no election",
		func(r *testRun) {
			r.events = slices.DeleteFunc(r.events, func(e run.Event) bool { return e.Type == run.LeaderChanged })
			r.leader(-1, "n1", 0)
			r.put(1000, "n1", "v1")
			r.log(1500, "n2", "became the leader")
			r.fault(2000, 9000, "clock.offset", "n3")
			r.down(2010, 2020, "n3")
			r.leader(3000, "n3", 0)
			r.get(6000, "n3", "")
		},
		`✗ 1.000s n1 put "v1" → ok after 10ms (leader)
		1.500s n2 became the leader
		2.000s f1 clock.offset on n3 until 9.000s
		2.010s n3 exits: killed by SIGKILL; starts again after 10ms
		3.000s n3 is seen as the new leader, after n1
		✗ 6.000s n3 get → no value, out of date (leader)`,
	},
	{
		"two nodes announce the same leader",
		func(r *testRun) {
			r.put(1000, "n1", "v1")
			r.leader(1400, "", 0)
			r.log(1500, "n2", "3 became the leader")
			r.log(1510, "n3", "3 became the leader")
			r.get(2000, "n2", "")
		},
		`✗ 1.000s n1 put "v1" → ok after 10ms (leader in term 1)
		1.500s n2 3 became the leader
		1.510s n3 3 became the leader
		✗ 2.000s n2 get → no value, out of date`,
	},
	{
		"an HTTP load has lost a request",
		func(r *testRun) {
			r.fault(500, 800, "disk.delay", "n1")
			r.put(1000, "n1", "v1")
			r.fault(2000, 2500, "disk.delay", "n1")
			r.result.WhyParts.Check = run.DurableCheck
			r.result.Durability.Lost = []run.LostWrite{{Op: 1, Text: "order 1 is missing"}}
		},
		`✗ 1.000s n1 put "v1" → ok after 10ms (leader in term 1)
		2.000s f2 disk.delay on n1 until 2.500s
		✗ 60.000s after the load: order 1 is missing`,
	},
	{
		"an append is applied twice",
		func(r *testRun) {
			r.appendTo(1000, "n1", "+a1")
			r.get(1100, "n1", "+a1+a1")
		},
		`✗ 1.000s n1 append "+a1" → ok after 10ms (leader in term 1)
		✗ 1.100s n1 get → "+a1+a1", which repeats +a1 (leader in term 1)`,
	},
	{
		"one node dissents, so the others' snapshots are no lead",
		func(r *testRun) {
			r.put(1000, "n1", "v1").Outcome = history.Unknown
			r.get(1500, "n3", "")
			r.log(1600, "n3", "installed a snapshot")
			r.log(1700, "n2", "installed a snapshot at 7")
			r.log(1800, "n2", "installed a snapshot at 9")
			r.get(2000, "n2", "v1")
			r.get(3000, "n3", "")
		},
		`✗ 1.000s n1 put "v1" → outcome unknown after 10ms (leader in term 1)
		1.500s n3 get → no value (follower of n1 in term 1)
		1.800s n2 installed a snapshot at 9
		✗ 2.000s n2 get → "v1", unlike the reads before and after it (follower of n1 in term 1)
		✗ 3.000s n3 get → no value (follower of n1 in term 1)`,
	},
	{
		"a crash comes before the loss of a store with stale reads",
		func(r *testRun) {
			r.result.FailedNodes = []run.FailedNode{{Node: "n2", State: "exited", FirstError: "panic: x", Exited: 700 * ms}}
			r.put(1000, "n1", "v1")
			r.get(9000, "n1", "").Phase = history.Final
			r.put(1200, "n1", "v2")
			r.result.WhyParts.Check = run.DurableCheck
			r.result.Durability = run.Durability{
				Lost:   []run.LostWrite{{Op: 1, Key: "k", Read: 2}, {Op: 7}},
				Losses: []run.Loss{{Node: "n1", Writes: 2, First: 1000 * ms, Last: 1200 * ms}},
			}
		},
		`✗ 0.700s n2 exited: panic: x
		✗ 1.000s n1 put "v1" → ok after 10ms (leader in term 1)
		✗ 9.000s n1 get → no value, out of date (leader in term 1)
		n1 led from the write to the read that missed it, without an outage or a restart.
		In all, 2 writes were lost; n1 acknowledged 2 from 1s to 1.2s.`,
	},
	{
		"a hang follows the last faults",
		func(r *testRun) {
			for i := range int64(4) {
				r.fault(5000*i, 5000*i+500, "disk.delay", "n1")
			}
			r.result.Verdict = run.Fail
			r.result.Reason = run.Hang
			r.result.Progress = run.Progress{Verdict: "hang", Start: 16_000 * ms, End: 30_000 * ms, Tried: 70}
		},
		`5.000s f2 disk.delay on n1 until 5.500s
		10.000s f3 disk.delay on n1 until 10.500s
		15.000s f4 disk.delay on n1 until 15.500s
		✗ 16.000s no write is acknowledged for 14s, of 70 attempted`,
	},
	{
		"one replica differs since all were last equal",
		func(r *testRun) {
			r.log(1000, "n3", "installed a snapshot at 5")
			r.events = append(r.events, run.Event{T: 2000 * ms, Type: run.ReplicasEqual})
			r.log(4000, "n3", "installed a snapshot at 8")
			r.events = append(r.events, run.Event{T: 9000 * ms, Type: run.ReplicaState})
			r.result.Reason = run.ReplicasDiffer
			r.result.Replicas.States = []run.Replica{
				{Node: "n1", Applied: 9, SHA256: "a"}, {Node: "n2", Applied: 9, SHA256: "a"}, {Node: "n3", Applied: 9, SHA256: "b"},
			}
		},
		`4.000s n3 installed a snapshot at 8
		✗ 9.000s n3 has another state than n1,n2 at position 9`,
	},
	{
		"replicas differ when they are read, and not when the load ends",
		func(r *testRun) {
			r.events = append(r.events, run.Event{T: 45000 * ms, Type: run.ReplicasRead})
			r.result.Reason = run.ReplicasDiffer
			r.result.Why = "replicas differ on 1 of 9 keys"
		},
		`✗ 45.000s replicas differ on 1 of 9 keys`,
	},
	{
		"a workload's check has its own words",
		func(r *testRun) {
			r.get(1000, "n2", "")
			steps := []run.ConflictStep{{At: 1000 * ms, Op: 1, Text: "n2: received revision 7 twice"}}
			r.result.WhyParts.Check = "watch"
			r.result.Checks = []run.Check{{Name: "watch", Violations: []run.Conflict{{At: 1000 * ms, Steps: steps}}}}
		},
		`✗ 1.000s n2 received revision 7 twice (follower of n1 in term 1)`,
	},
}

func TestStoryListsTheFactsAroundTheEvidence(t *testing.T) {
	for _, tt := range storyCases {
		t.Run(tt.name, func(t *testing.T) {
			r := newTestRun()
			tt.build(r)

			if diff := cmp.Diff(strings.ReplaceAll(tt.want, "\t", ""), inWords(r.tell(t))); diff != "" {
				t.Errorf("story (-want +got):\n%s", diff)
			}
		})
	}
}

func TestOnlyAViolationOrAnOutageHasAStory(t *testing.T) {
	for _, tt := range []struct {
		verdict run.Verdict
		reason  run.Reason
		want    bool
	}{
		{run.Pass, run.AllChecksPassed, false},
		{run.Inconclusive, run.NodeEnded, false},
		{run.Fail, run.ExpectationMissed, false},
		{run.Fail, run.NodeEnded, true},
		{run.Violation, run.CheckFailed, true},
	} {
		r := newTestRun()
		r.result.Verdict, r.result.Reason = tt.verdict, tt.reason
		if got := r.tell(t) != nil; got != tt.want {
			t.Errorf("%s, %s: has a story: %t, want %t", tt.verdict, tt.reason, got, tt.want)
		}
	}
}

func TestLongStoryKeepsTheStepsNearestToTheEvidence(t *testing.T) {
	const outages = 60
	r := newTestRun()
	r.isolate(900, 1100, "n2")
	r.put(1000, "n1", "v1")
	for i := range int64(outages) {
		r.fault(2000+1200*i, 2100+1200*i, "process.pause", "n3")
		r.log(2000+1200*i, "n2", fmt.Sprint("truncating the log from ", i))
	}
	r.get(80_000, "n2", "")

	story := r.tell(t)
	logs := slices.DeleteFunc(slices.Clone(story.Steps), func(step run.StoryStep) bool { return step.Log == nil })
	if len(story.Steps) != maxSteps || len(logs) != maxLogSteps || len(story.MoreLogs) != maxMoreLogs {
		t.Errorf("%d steps with %d log lines, and %d more lines", len(story.Steps), len(logs), len(story.MoreLogs))
	}
	if listed := len(story.Steps) - len(logs) - 2; listed+story.Omitted != outages+1 {
		t.Errorf("%d faults are listed and %d counted as omitted, of %d", listed, story.Omitted, outages+1)
	}
	if words := inWords(story); !strings.Contains(words, "f1 net.partition") || strings.Contains(words, "f30") {
		t.Errorf("want the outage of the node that replied, and none from the middle:\n%s", words)
	}
	if drawn := len(story.Lanes[2].Periods); drawn != maxPeriodsPerLane {
		t.Errorf("the lane of n3 has %d periods, want %d", drawn, maxPeriodsPerLane)
	}
	if want := (run.LogPlace{File: "nodes/n2/stderr.log", Line: 1}); story.FirstLog == nil || *story.FirstLog != want {
		t.Errorf("the reader is sent to %v, want %v", story.FirstLog, want)
	}
}

func TestLongStoryKeepsAFaultOfANodeThatGaveEvidence(t *testing.T) {
	r := newTestRun()
	r.fault(100, 1500, "code.delay", "n2")
	r.fault(100, 1500, "cpu.quota", "n1", "n2", "n3")
	r.fault(1010, 1050, "disk.delay", "n2") // between the two requests
	r.put(1000, "n1", "v1")
	for i := range int64(maxSteps) {
		r.fault(1100+50*i, 1120+50*i, "process.pause", "n3")
	}
	r.get(2000, "n2", "")

	words := inWords(r.tell(t))
	hasOthers := strings.Contains(words, "cpu.quota") || strings.Contains(words, "disk.delay")
	if !strings.Contains(words, "code.delay") || hasOthers {
		t.Errorf("want only the fault that was on the node that replied, during a request:\n%s", words)
	}
}

func TestLeadershipEndsWhenTheLeaderExits(t *testing.T) {
	r := newTestRun()
	r.put(1000, "n1", "v1")
	r.down(2000, 2500, "n1")
	r.leader(2200, "", 0)
	r.get(3000, "n1", "")

	story := r.tell(t)
	want := []run.StoryPeriod{
		{Span: run.Span{Start: -ms, End: 2000 * ms}, Type: run.LeaderPeriod, Term: 1},
		{Span: run.Span{Start: 2000 * ms, End: 2500 * ms}, Type: run.DownPeriod},
	}
	if diff := cmp.Diff(want, story.Lanes[0].Periods); diff != "" {
		t.Errorf("the lane of n1 (-want +got):\n%s", diff)
	}
	if words := inWords(story); !strings.HasSuffix(words, "(restarted 500ms before)") {
		t.Errorf("the restarted node has a role that no probe saw:\n%s", words)
	}
}

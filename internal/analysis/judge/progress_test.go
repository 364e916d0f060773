package judge

import (
	"strings"
	"testing"
	"time"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/progress"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/kvserver/slots"
)

func digestEvent(node string, applied float64, sum string) run.Event {
	return run.Event{T: 13 * s, Type: run.ReplicaState, Node: node, Data: map[string]any{"applied": applied, "sha256": sum}}
}

// timeOutWrites makes all writes that were called in [from, to) time out with an unknown outcome.
func (r *fakeRun) timeOutWrites(from, to int64) {
	for i := range r.ops {
		if o := &r.ops[i]; o.Call >= from && o.Call < to && o.Kind != history.Get {
			o.Outcome, o.Error, o.Return = history.Unknown, "timeout", o.Call+s
			o.Client = 5000 + i
		}
	}
}

func useThreeShards(st *fakeRun) { st.plan.Target.Config = map[string]string{"shards": "3"} }

// timeOutShardWrites is like timeOutWrites for the writes to one of three shards.
func (r *fakeRun) timeOutShardWrites(shard int, from, to int64) {
	rest := r.ops
	r.ops = nil
	for i := range rest {
		if slots.ShardOf(rest[i].Key, 3) == shard {
			r.ops = append(r.ops, rest[i])
		}
	}
	r.timeOutWrites(from, to)
	silent := map[int64]history.Op{}
	for _, o := range r.ops {
		silent[o.ID] = o
	}
	for i := range rest {
		if o, ok := silent[rest[i].ID]; ok {
			rest[i] = o
		}
	}
	r.ops = rest
}

func shardDigestEvent(node string, shard, applied float64, sum string) run.Event {
	e := digestEvent(node, applied, sum)
	e.Data["shard"] = shard
	return e
}

func TestJudgeDetectsHangsAndDivergedReplicas(t *testing.T) {
	for _, tt := range []struct {
		name     string
		modify   func(*fakeRun)
		progress string
		replicas string
		want     run.Verdict
		why      string
	}{
		{"nothing wrong", func(*fakeRun) {}, findings.OK, findings.Unknown, run.Pass, ""},
		{"equal states", func(st *fakeRun) {
			st.addEvent(digestEvent("n1", 9, "aa"))
			st.addEvent(digestEvent("n2", 9,
				"aa"))
		}, findings.OK, findings.OK, run.Pass, ""},
		{"states " +
			"that differ", func(st *fakeRun) {
			st.addEvent(digestEvent("n1", 9, "aa"))
			st.addEvent(digestEvent("n2", 9,
				"ab"))
		}, findings.OK, findings.Diverged, run.Violation, "replicas differ: n1 and n2"},
		{"states at different log indexes", func(st *fakeRun) {
			st.addEvent(digestEvent("n1", 9,
				"aa"))
			st.addEvent(digestEvent("n2", 8, "ab"))
		}, findings.OK, findings.Unknown, run.Pass, ""},
		{"a node without a state", func(st *fakeRun) {
			st.addEvent(digestEvent("n1", 9, "aa"))
			st.addEvent(run.Event{Type: run.ReplicaState, Node: "n2", Text: "no answer"})
		}, findings.OK, findings.Unknown, run.Pass, ""},
		{"a hang " +
			"after " +
			"the fault", func(st *fakeRun) {
			st.plan.Phases[3].End *= 2
			st.extendLoad()
			st.timeOutWrites(8500*ms,
				15*s)
		}, findings.Hang, findings.Unknown, run.Fail, "hang: no write was acknowledged for"},
		{"a stall while a node is killed twice before it is ready", func(st *fakeRun) {
			st.plan.Phases[3].End *= 2
			st.extendLoad()
			st.timeOutWrites(8500*ms, 15*s)
			for _, at := range []int64{8500 * ms, 14500 * ms} {
				st.addEvent(run.Event{T: at, Type: run.NodeExited, Node: "n1", Data: run.Pack(run.ExitData{Expected: true, Signal: "SIGKILL"})})
			}
			st.addEvent(run.Event{T: 15 * s, Type: run.NodeReady, Node: "n1"})
		}, findings.Stalled, findings.Unknown, "", ""},
		{"a hang after a restart whose heal was not verified", func(st *fakeRun) {
			st.plan.Phases[3].End *= 2
			st.extendLoad()
			st.timeOutWrites(8500*ms, 15*s)
			st.event(run.FaultFired).Requested = map[string]any{"restart_ns": 3e9}
			st.event(run.FaultHealVerified).Healed = run.HealedNo
		}, findings.Hang, findings.Unknown, run.Fail, "hang: no write was acknowledged for"},
		{
			"a stall as long as the fault", func(st *fakeRun) { st.extendFault(); st.timeOutWrites(5*s, 11*s) },
			findings.Stalled, findings.Unknown, "", "",
		},
		{"a write gap while the load generator was late", func(st *fakeRun) {
			st.plan.Phases[3].End *= 2
			st.extendLoad()
			st.timeOutWrites(8500*ms, 15*s)
			st.event(run.LoadEnded).Data["lateness_max_ns"] = float64(4 * s)
		}, findings.Unknown, findings.Unknown, "", ""},
		{"a hang of one shard while the others work", func(st *fakeRun) {
			useThreeShards(st)
			st.plan.Phases[3].End *= 2
			st.extendLoad()
			st.timeOutShardWrites(1, 8500*ms, 15*s)
		}, findings.Hang, findings.Unknown, run.Fail, "hang: no write to shard 1 was acknowledged for"},
		{"equal states of each shard", func(st *fakeRun) {
			useThreeShards(st)
			for _, shard := range []float64{0, 1, 2} {
				st.addEvent(shardDigestEvent("n1", shard, 9+shard, "aa"))
				st.addEvent(shardDigestEvent("n2", shard, 9+shard, "aa"))
			}
		}, findings.OK, findings.OK, run.Pass, ""},
		{
			"states of one shard differ", func(st *fakeRun) {
				useThreeShards(st)
				for shard, sum := range []string{"aa", "ab"} {
					st.addEvent(shardDigestEvent("n1", float64(shard), 9, "aa"))
					st.addEvent(shardDigestEvent("n2", float64(shard), 9, sum))
				}
			}, findings.OK, findings.Diverged, run.Violation,
			"replicas differ: n1 and n2 both applied the log of shard 1 up to 9",
		},
		{"states of different shards are not compared", func(st *fakeRun) {
			useThreeShards(st)
			st.addEvent(shardDigestEvent("n1", 0, 9, "aa"))
			st.addEvent(shardDigestEvent("n2", 0, 9, "aa"))
			st.addEvent(shardDigestEvent("n1", 1, 9, "bb"))
			st.addEvent(shardDigestEvent("n2", 1, 9, "bb"))
		}, findings.OK, findings.OK, run.Pass, ""},
		{"replicas of one shard at different log indexes", func(st *fakeRun) {
			useThreeShards(st)
			st.addEvent(shardDigestEvent("n1", 0, 9, "aa"))
			st.addEvent(shardDigestEvent("n2", 0, 9, "aa"))
			st.addEvent(shardDigestEvent("n1", 1, 9, "bb"))
			st.addEvent(shardDigestEvent("n2", 1, 8, "aa"))
		}, findings.OK, findings.Unknown, run.Pass, ""},
		{"a hang after an earlier stall of the load generator", func(st *fakeRun) {
			st.plan.Phases[3].End *= 2
			st.extendLoad()
			st.timeOutWrites(8500*ms, 15*s)
			st.setGeneratorStalls(1*s, 4*s)
		}, findings.Hang, findings.Unknown, run.Fail, "hang: no write was acknowledged for"},
		{"a write gap that load generator stalls can explain", func(st *fakeRun) {
			st.plan.Phases[3].End *= 2
			st.extendLoad()
			st.timeOutWrites(8500*ms, 15*s)
			st.setGeneratorStalls(9*s, 10*s, 12*s, 13*s)
		}, findings.Unknown, findings.Unknown, run.Inconclusive, "no write was acknowledged for"},
		{"a hang with a load generator stall too short to explain it", func(st *fakeRun) {
			st.plan.Phases[3].End *= 2
			st.extendLoad()
			st.timeOutWrites(8500*ms, 15*s)
			st.setGeneratorStalls(9*s, 10*s)
		}, findings.Hang, findings.Unknown, run.Fail, "hang: no write was acknowledged for"},
		{"no operation in flight during the fault", func(st *fakeRun) {
			st.ops = st.ops[:200]
			st.removeEvents(run.LoadEnded)
		}, findings.OK, findings.Unknown, "", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			st := newHealthyRun()
			tt.modify(st)
			res, err := Judge(t.Context(), st.files(t), Options{})
			if err != nil {
				t.Fatal(err)
			}
			if res.Progress.Verdict != tt.progress || res.Replicas.Verdict != tt.replicas {
				t.Errorf("progress %+v, replicas %+v; want %s, %s", res.Progress, res.Replicas, tt.progress,
					tt.replicas)
			}
			if tt.want != "" && (res.Verdict != tt.want || !strings.HasPrefix(res.Why, tt.why)) {
				t.Errorf("verdict %s: %s; want %s: %s", res.Verdict, res.Why, tt.want, tt.why)
			}
		})
	}
}

// setGeneratorStalls records stalls of the load generator. times holds pairs of start and end times.
func (r *fakeRun) setGeneratorStalls(times ...int64) {
	var all []any
	for i := 0; i < len(times); i += 2 {
		all = append(all, map[string]any{"start_ns": times[i], "end_ns": times[i+1]})
	}
	r.event(run.LoadEnded).Data["still"] = all
}

// extendLoad extends the load until 16 s.
func (r *fakeRun) extendLoad() {
	r.event(run.LoadEnded).T = 16 * s
	n := len(r.ops)
	for i := range int64(180) {
		o := r.ops[n-6]
		v := "w" + string(rune('0'+i/100)) + string(rune('0'+i/10%10)) + string(rune('0'+i%10))
		o.ID, o.Kind, o.Value, o.Result = 1000+i, history.Put, &v, nil
		o.Client, o.Key = int(2000+i), "other"
		o.Due = 12100*ms + i*20*ms
		o.Call, o.Return = o.Due, o.Due+2*ms
		r.ops = append(r.ops, o)
	}
}

// extendFault extends the fault until 11 s.
func (r *fakeRun) extendFault() {
	r.event(run.FaultHealed).T = 11 * s
	r.event(run.FaultHealVerified).T = 11*s + 200*ms
}

func TestAnElectionWithinTheStoresOwnTimeoutIsNoHang(t *testing.T) {
	for _, tt := range []struct {
		name                       string
		failoverTime, elected, end int64
		want                       string
	}{
		{"a timely election", 7 * s, 8*s - 100*ms, 8 * s, findings.Stalled},
		{"a store with short timeouts", 6 * s, 8*s - 100*ms, 8 * s, findings.Hang},
		{"the clients reconnect slowly", 20 * s, 3100 * ms, 8 * s, findings.Stalled},
		{"a hang after the election", 20 * s, 2900 * ms, 8 * s, findings.Hang},
		{"the observer is late", 20 * s, 8900 * ms, 8 * s, findings.Stalled},
		{"an unrelated election", 20 * s, 9100 * ms, 8 * s, findings.Hang},
		{"writes never resume", 20 * s, 10*s - 100*ms, 10 * s, findings.Hang},
	} {
		rec := newPassingJudgement(t).rec
		rec.Plan.Phases = []plan.Phase{{Name: "recovery", End: 10 * time.Second}}
		rec.Manifest.Target.FailoverTime = tt.failoverTime
		rec.Testbed.Leaders = []run.LeaderEvent{{Node: "n1"}, {At: tt.elected, Node: "n2"}}

		gap := progress.GapTracker{Longest: run.Progress{Start: s, End: tt.end, Tried: 100}, AnyAck: true}
		judgetest.AssertEqual(t, tt.name,
			progress.ShardProgress(rec, gap, []progress.GapTracker{gap}, "no write was acknowledged").Verdict, tt.want)
	}
}

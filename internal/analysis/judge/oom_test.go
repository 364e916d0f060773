package judge

import (
	"testing"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/run"
)

func oomKillOfN1(at, limit int64) run.Event {
	return run.Event{T: at, Type: run.NodeOOM, Node: "n1", Data: run.Pack(run.OOMData{Limit: limit})}
}

func TestOOMKillAtTheNodesConfiguredMemoryLimitFailsTheRun(t *testing.T) {
	const (
		byResources = "n1 exceeded its memory limit of 64 MiB (target.resources.memory) at 5s and "
		oneProcess  = "one of its processes was OOM-killed"
		plain       = byResources + oneProcess
	)
	withFault := func(kind, node string, start, end int64) func(*judgement) {
		return func(j *judgement) {
			j.res.Faults = []run.Fault{{ID: "f1", Kind: kind, Nodes: []string{node}, Start: start, End: end}}
		}
	}
	withExit := func(node string, at int64) func(*judgement) {
		return func(j *judgement) { j.rec.Testbed.FirstFailure = &run.Event{T: at, Node: node} }
	}
	withRestart := func(node string, at int64, exit run.ExitData) func(*judgement) {
		return func(j *judgement) {
			e := run.Event{T: at, Type: run.NodeExited, Node: node, Data: run.Pack(exit)}
			j.rec.Events = append(j.rec.Events, e)
		}
	}
	restarted := run.ExitData{Expected: true, Restarted: true}
	for _, tt := range []struct {
		name   string
		modify func(*judgement)
		why    string // "" if the kill does not count
	}{
		{"a second kill", func(j *judgement) { j.rec.Events = append(j.rec.Events, oomKillOfN1(6*s, 1<<20)) }, plain},
		{
			"a compose file", func(j *judgement) { j.rec.Plan.Target.Kind = "compose" },
			"n1 exceeded its memory limit of 64 MiB (the compose file or target.resources.memory) at 5s and " +
				oneProcess,
		},
		{
			"a fault set the limit", withFault("memory.limit", "n1", 4*s, 6*s),
			"n1 exceeded its memory limit of 64 MiB (f1 memory.limit) at 5s and " + oneProcess +
				"; if a supervisor would restart it under memory.limit, write target.restart: on-failure",
		},

		{"a fault consumed the memory", withFault("memory.pressure", "n1", 4*s, 6*s), ""},
		{"that fault was recorded 300 ms later", withFault("memory.oom", "n1", 5300*ms, 6*s), ""},
		{"that fault started even later", withFault("memory.oom", "n1", 5301*ms, 6*s), plain},
		{"that fault ended 1 s earlier", withFault("memory.stall", "n1", s, 4*s), ""},
		{"that fault ended even earlier", withFault("memory.stall", "n1", s, 4*s-1), plain},
		{"that fault was on another node", withFault("memory.pressure", "n2", 4*s, 6*s), plain},
		{"an unrelated fault", withFault("net.delay", "n1", 4*s, 6*s), plain},

		{"the node exited", withExit("n1", 5*s), byResources + "was OOM-killed"},
		{"the node exited 1 s later", withExit("n1", 6*s), plain},
		{"another node exited", withExit("n2", 5*s), plain},

		{"an expected restart", withRestart("n1", 5*s, restarted), ""},
		{"an earlier restart", withRestart("n1", 5*s-1, restarted), plain},
		{"a restart 1 s later", withRestart("n1", 6*s, restarted), plain},
		{"a restart of another node", withRestart("n2", 5*s, restarted), plain},
		{"an unexpected restart", withRestart("n1", 5*s, run.ExitData{Restarted: true}), plain},
		{"an expected exit without a restart", withRestart("n1", 5*s, run.ExitData{Expected: true}), plain},
	} {
		j := &judgement{rec: &record.Record{Events: []run.Event{oomKillOfN1(5*s, 64<<20)}}, res: &run.Result{}}
		tt.modify(j)
		var want findings.Finding
		if tt.why != "" {
			want = findings.Finding{Reason: run.MemoryExceeded, Why: tt.why}
		}
		declared, outside := j.findOOMKills()
		judgetest.AssertEqual(t, tt.name, []findings.Finding{declared.Finding, outside.Finding}, []findings.Finding{want, {}})
	}
}

func TestOOMKillBelowNodesLimitIsBlamedOnHost(t *testing.T) {
	restart := run.Event{
		T: 5 * s, Type: run.NodeExited, Node: "n1", Data: run.Pack(run.ExitData{Expected: true, Restarted: true}),
	}
	for _, tt := range []struct {
		name   string
		events []run.Event
		when   string
	}{
		{"the first of two kills", []run.Event{oomKillOfN1(5*s, 0), oomKillOfN1(6*s, 0)}, "at 5s"},
		{"a kill at the start", []run.Event{oomKillOfN1(0, 0)}, "before the load"},
		{"a kill and a restart", []run.Event{oomKillOfN1(5*s, 0), restart}, "at 5s"},
	} {
		declared, outside := (&judgement{rec: &record.Record{Events: tt.events}, res: &run.Result{}}).findOOMKills()
		why := "a process of n1 was OOM-killed " + tt.when + " because the host, or a cgroup around brownout, " +
			"ran out of memory"
		judgetest.AssertEqual(t, tt.name, []findings.Finding{declared.Finding, outside.Finding},
			[]findings.Finding{{}, {Reason: run.NodeEnded, Why: why}})
	}
}

func TestCrashIsNotBlamedOnTheStoreIfTheKernelWasRefusedMemory(t *testing.T) {
	for _, tt := range []struct {
		name, kind, provider, node string
		wantBlame                  bool
	}{
		{"a stall by cgroup v1", "memory.stall", "cgroup1", "n1", false},
		{"a stall by cgroup v2", "memory.stall", "cgroup2", "n1", true},
		{"a stall of another node", "memory.stall", "cgroup1", "n2", true},
		{"another memory fault", "memory.pressure", "cgroup1", "n1", true},
	} {
		fault := run.Fault{Kind: tt.kind, Provider: tt.provider, Nodes: []string{tt.node}, Start: 4 * s, End: 6 * s}
		j := &judgement{rec: &record.Record{}, res: &run.Result{Faults: []run.Fault{fault}}}
		j.rec.Testbed.FirstFailure = &run.Event{
			T: 5 * s, Type: run.NodeExited, Node: "n1", Data: run.Pack(run.ExitData{Signal: "SIGSEGV"}),
		}

		got := j.doubtHostMemory().weigh(j.findNodeCrash())
		judgetest.AssertEqual(t, tt.name, got.verdict == run.Fail, tt.wantBlame)
		judgetest.AssertEqual(t, tt.name+": never a pass", got.Reason, run.NodeEnded)
	}
}

func TestOOMKillAtTheJobsLimitNamesThatLimit(t *testing.T) {
	kill := run.Event{T: s, Type: run.NodeOOM, Node: "n1", Data: run.Pack(run.OOMData{OuterLimit: "a limit of 1 GiB"})}

	_, outside := (&judgement{rec: &record.Record{Events: []run.Event{kill}}, res: &run.Result{}}).findOOMKills()

	judgetest.AssertEqual(t, "reason", outside.Why, "a process of n1 was OOM-killed at 1s because the host, or a "+
		"cgroup around brownout, ran out of memory; the run has a limit of 1 GiB")
}

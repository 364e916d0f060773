package judge

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// simulateStore replays the load against a correct store, with the given number of clients and a timeout of 1 s. The
// function reply returns the time and the outcome of the store's reply to an operation.
func (r *fakeRun) simulateStore(clients int, reply func(o *history.Op) (int64, history.Outcome)) {
	r.plan.Load.Clients = clients
	r.plan.Load.Timeout = time.Second
	free := make([]int64, clients)
	state := map[string]*string{}
	unsent := 0
	for i := range r.ops {
		o := &r.ops[i]
		o.Client = 1000 + i
		if o.Phase != "" {
			o.Due += s
			o.Call += s
			o.Return += s
			o.Result = state[o.Key]
			continue
		}
		client := slices.Index(free, slices.Min(free))
		o.Call = max(o.Due, free[client]) + 1000
		o.Return, o.Outcome = reply(o)
		if o.Call > 12*s {
			o.Return = o.Call
			o.Outcome = history.Fail
			unsent++
		} else if o.Return > o.Call+s {
			o.Return = o.Call + s
			o.Outcome = history.Unknown
		}
		free[client] = o.Return
		o.Result = nil
		switch {
		case o.Outcome != history.OK:
			o.Error = "no"
		case o.Kind == history.Get:
			o.Result = state[o.Key]
		default:
			state[o.Key] = o.Value
		}
	}
	r.event(run.LoadEnded).Data["unsent"] = unsent
}

// withLatencyDuringFault returns a function that modifies a run: it replays the load with four clients, and with the
// given latency during the fault.
func withLatencyDuringFault(latency int64) func(*fakeRun) {
	return func(st *fakeRun) {
		st.simulateStore(4, func(o *history.Op) (int64, history.Outcome) {
			if o.Call >= 5*s && o.Call < 8*s {
				return o.Call + latency, history.OK
			}
			return o.Call + ms, history.OK
		})
	}
}

// refusePutsSlowly replays the load against a store that, from 7.5 s on, refuses each put after 900 ms.
func refusePutsSlowly(st *fakeRun) {
	st.simulateStore(4, func(o *history.Op) (int64, history.Outcome) {
		if o.Call >= 7500*ms && o.Kind == history.Put {
			return o.Call + 900*ms, history.Fail
		}
		return o.Call + ms, history.OK
	})
}

// withStalledSingleQueueStore returns a function that modifies a run: it moves the fault to the period from 2 s to 4 s,
// and replays the load against a store that serves one queue in order. The store stalls from 2 s until resumeAt.
func withStalledSingleQueueStore(serviceTime, resumeAt int64) func(*fakeRun) {
	return func(st *fakeRun) {
		for i := range st.events {
			if e := &st.events[i]; e.T >= 8*s && e.T < 9*s {
				e.T -= 4 * s
			} else if e.T >= 5*s && e.T < 8*s {
				e.T -= 3 * s
			}
		}
		free := int64(0)
		st.simulateStore(100, func(o *history.Op) (int64, history.Outcome) {
			if o.Call >= 2*s {
				free = max(free, resumeAt)
			}
			free = max(free, o.Call) + serviceTime
			return free, history.OK
		})
	}
}

// withOOMKill returns a function that sets the kind of a run's fault, and adds an OOM kill on n2 at the given time.
// limit is the memory limit that was reached, in bytes, or 0 if the host ran out of memory.
func withOOMKill(fault string, at, limit int64) func(*fakeRun) {
	return func(st *fakeRun) {
		st.plan.Faults[0].Kind = fault
		st.addEvent(run.Event{T: at, Type: run.NodeOOM, Node: "n2", Data: run.Pack(run.OOMData{Limit: limit})})
	}
}

// withClientCrashAtOp returns a function that makes the client program crash during the operation with index op.
func withClientCrashAtOp(op int) func(*fakeRun) {
	return func(st *fakeRun) {
		st.ops[op].Outcome = history.Unknown
		st.ops[op].Client = 999
		st.ops[op].Error = string(history.ClientExited) + ": KeyError"
	}
}

// withCPUThrottlingFrom returns a function that records 3 s from start in which an outer CPU quota throttled brownout
// for the given fraction of the time.
func withCPUThrottlingFrom(start int64, share float64) func(*fakeRun) {
	return func(st *fakeRun) {
		part := run.HostCPUInterval{Span: run.Span{Start: start, End: start + 3*s}, Throttled: share, Quota: "the quota"}
		st.addHostData("fault", run.HostData{CPUIntervals: []run.HostCPUInterval{part}})
	}
}

func TestVerdictReasonDistinguishesStoreClientAndHostProblems(t *testing.T) {
	const errors, latency, safe = "errors during f1 < 20%", "p99(put) during f1 < 10ms", "linearizable"
	for _, tt := range []struct {
		name, expect string
		modify       func(*fakeRun)
		want         run.Reason
		why          string
	}{
		{"outage", errors, withLatencyDuringFault(9 * s), run.ExpectationMissed, "answered after the timeout"},
		{"busy clients do not hide timeouts", "unknown during f1 < 20%", withLatencyDuringFault(9 * s), run.ExpectationMissed, "did not reply"},
		{"nor their ratio", "service p50 during f1 < 50x baseline", withLatencyDuringFault(9 * s), run.ExpectationMissed, "did not reply"},
		{"unless the run was cut short", "unknown during f1 < 20%", func(st *fakeRun) {
			withLatencyDuringFault(9 * s)(st)
			st.removeEvents(run.RunEnded)
		}, run.EndedEarly, ""},
		{"nor service times", "service p50 during f1 < 100ms", withLatencyDuringFault(9 * s), run.ExpectationMissed, "did not reply"},
		{"too few clients", errors, withLatencyDuringFault(500 * ms), run.LoadNotSent, "all clients were busy"},
		{"requests wait only briefly for a client", errors, withLatencyDuringFault(90 * ms), run.AllChecksPassed, ""},
		{"refused writes", "errors(put) in recovery < 10%", refusePutsSlowly, run.ExpectationMissed, ""},
		{"reads queue behind refused writes", "errors(get) in recovery < 10%", refusePutsSlowly, run.LoadNotSent, ""},

		{"a backlog has drained", safe, withStalledSingleQueueStore(17200_000, 4*s), run.AllChecksPassed, ""},
		{"a backlog still drains", safe, withStalledSingleQueueStore(19*ms, 4*s), run.TooLittleData, "lengthen timeline.recovery"},
		{"store is stuck without a backlog", safe, withStalledSingleQueueStore(ms/10, 10*s), run.Hang, ""},

		{"OOM at the limit", safe, withOOMKill("disk.delay", 2*s, 48<<20), run.MemoryExceeded, "48 MiB (target.resources"},
		{"OOM at a fault's limit", safe, withOOMKill("memory.limit", 6*s, 48<<20), run.MemoryExceeded, "f1 memory.limit"},
		{"OOM under pressure", safe, withOOMKill("memory.pressure", 6*s, 48<<20), run.AllChecksPassed, ""},
		{"OOM of the host", safe, withOOMKill("disk.delay", 2*s, 0), run.NodeEnded, "the host"},

		{"client crash", safe, withClientCrashAtOp(100), run.ClientBroken, "KeyError; the request was put k0"},
		{"client crash in a fault", safe, withClientCrashAtOp(301), run.AllChecksPassed, "KeyError"},
		{"client crash causes the only error", "errors = 0", withClientCrashAtOp(301), run.ClientBroken, "KeyError"},

		{"CPU quota throttles half of the time", "p99(put) during f1 < 15ms", withCPUThrottlingFrom(5*s, 0.5), run.HostBusy, "lost up to 1.5s"},
		{"short throttling explains a tail", "p99(put) during f1 < 22.5ms", withCPUThrottlingFrom(5*s, 0.02), run.HostBusy, "the quota"},
		{"but not that every request is slow", latency, withCPUThrottlingFrom(5*s, 0.02), run.ExpectationMissed, "the quota"},
		{"throttling at another time", latency, withCPUThrottlingFrom(9*s, 0.5), run.ExpectationMissed, "the quota"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			st := newHealthyRun()
			st.enableStallRecording()
			st.plan.Expect = []plan.Expectation{{Text: tt.expect}}
			tt.modify(st)
			res := mustJudge(t, st.files(t))
			if message := res.Why + strings.Join(res.Warnings, "; "); res.Reason != tt.want ||
				!strings.Contains(message, tt.why) {
				t.Errorf("%s: %s\nwant %s: %s", res.Reason, message, tt.want, tt.why)
			}
		})
	}
}

func TestDiagnosisTextMentionsCPUQuotaClientCrashOrOOMKill(t *testing.T) {
	throttled := ""
	for at := int64(0); at <= 12*s; at += 100 * ms {
		throttled += fmt.Sprintf(`{"t_ns":%d,"node":"host","source":"host","values":{%q:%d}}`+"\n", at,
			run.HostQuotaThrottledTime, at/2)
	}
	for _, tt := range []struct {
		want, telemetry string
		modify          func(*fakeRun)
	}{
		{"unknown: clients were slowed down", "", func(*fakeRun) {}},
		{"not checked: an outer CPU quota", throttled, func(*fakeRun) {}},
		{"not checked: the client failed", "", withClientCrashAtOp(301)},
		{"memory on n2", "", withOOMKill("disk.delay", 5*s, 48<<20)},
	} {
		st := newHealthyRun()
		tt.modify(st)
		files := st.files(t)
		files[run.TelemetryFile] = &fstest.MapFile{Data: []byte(tt.telemetry)}
		if got := mustJudge(t, files).Diagnosis.Text; !strings.HasPrefix(got, tt.want) {
			t.Errorf("%q, want %q", got, tt.want)
		}
	}
}

func TestRequestErrorsFailRunDespiteCPUStealOnIdleHost(t *testing.T) {
	for _, tt := range []struct {
		expect string
		want   run.Verdict
	}{
		{"errors during f1 < 20%", run.Fail},
		{"p99(put) during f1 < 80ms", run.Inconclusive},
	} {
		st := newHealthyRun()
		st.plan.Expect = st.plan.Expect[:1]
		st.plan.Expect[0].Text = tt.expect
		st.setOutcomes(5*s, 6*s, history.Fail, 100*ms, "refused")
		st.addHostData("fault", run.HostData{CPUIntervals: []run.HostCPUInterval{{
			Span: run.Span{Start: 5 * s, End: 8 * s}, StolenCPU: 0.4,
			Use: &run.CPUUse{Idle: 0.75, Stolen: 0.1},
		}}})
		if res := mustJudge(t, st.files(t)); res.Verdict != tt.want {
			t.Errorf("%+v: %s: %s", tt, res.Verdict, res.Why)
		}
	}
}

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

// simulateStore replays the load against a correct store, with the given number of clients and a timeout of 1 s. reply
// returns the time and the outcome of the reply to an operation.
func (st *story) serve(clients int, answer func(o *history.Op) (int64, history.Outcome)) {
	st.plan.Load.Clients = clients
	st.plan.Load.Timeout = time.Second
	free := make([]int64, clients)
	state := map[string]*string{}
	unsent := 0
	for i := range st.ops {
		o := &st.ops[i]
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
		o.Return, o.Outcome = answer(o)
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
	st.event(run.LoadEnded).Data["unsent"] = unsent
}

// slowDuringFault returns an edit that replays the load with four clients and the given latency during the fault.
func slowFault(took int64) func(*story) {
	return func(st *story) {
		st.serve(4, func(o *history.Op) (int64, history.Outcome) {
			if o.Call >= 5*s && o.Call < 8*s {
				return o.Call + took, history.OK
			}
			return o.Call + ms, history.OK
		})
	}
}

func refusesWrites(st *story) {
	st.serve(4, func(o *history.Op) (int64, history.Outcome) {
		if o.Call >= 7500*ms && o.Kind == history.Put {
			return o.Call + 900*ms, history.Fail
		}
		return o.Call + ms, history.OK
	})
}

// singleQueueStore returns an edit that moves the fault to the period from 2 s to 4 s. The simulated store serves one
// queue in order, and stops from 2 s until resumeAt.
func oneQueue(service, resumes int64) func(*story) {
	return func(st *story) {
		for i := range st.events {
			if e := &st.events[i]; e.T >= 8*s && e.T < 9*s {
				e.T -= 4 * s
			} else if e.T >= 5*s && e.T < 8*s {
				e.T -= 3 * s
			}
		}
		free := int64(0)
		st.serve(100, func(o *history.Op) (int64, history.Outcome) {
			if o.Call >= 2*s {
				free = max(free, resumes)
			}
			free = max(free, o.Call) + service
			return free, history.OK
		})
	}
}

func oomKill(fault string, at, limit int64) func(*story) {
	return func(st *story) {
		st.plan.Faults[0].Kind = fault
		st.add(run.Event{T: at, Type: run.NodeOOM, Node: "n2", Data: run.Pack(run.OOMData{Limit: limit})})
	}
}

func clientExits(op int) func(*story) {
	return func(st *story) {
		st.ops[op].Outcome = history.Unknown
		st.ops[op].Client = 999
		st.ops[op].Error = string(history.ClientExited) + ": KeyError"
	}
}

func quotaFrom(start int64, share float64) func(*story) {
	return func(st *story) {
		part := run.HostPart{Still: run.Still{Start: start, End: start + 3*s}, Throttled: share, Quota: "the quota"}
		st.hostIn("fault", run.HostData{Parts: []run.HostPart{part}})
	}
}

func TestWhoIsBlamed(t *testing.T) {
	const errors, latency, safe = "errors during f1 < 20%", "p99(put) during f1 < 10ms", "linearizable"
	for _, tt := range []struct {
		name, expect string
		spoil        func(*story)
		want         run.Reason
		why          string
	}{
		{"outage", errors, slowFault(9 * s), run.Missed, "answered after the timeout"},
		{"timeouts that the pool hides", "unknown during f1 < 20%", slowFault(9 * s), run.LoadNotSent, ""},
		{"too few clients", errors, slowFault(500 * ms), run.LoadNotSent, "all clients were busy"},
		{"a short queue", errors, slowFault(90 * ms), run.Held, ""},
		{"refused writes", "errors(put) in recovery < 10%", refusesWrites, run.Missed, ""},
		{"reads behind them", "errors(get) in recovery < 10%", refusesWrites, run.LoadNotSent, ""},

		{"a backlog has drained", safe, oneQueue(17200_000, 4*s), run.Held, ""},
		{"a backlog still drains", safe, oneQueue(19*ms, 4*s), run.TooLittle, "lengthen timeline.recovery"},
		{"wedged for as long", safe, oneQueue(ms/10, 10*s), run.Hang, ""},

		{"OOM at the limit", safe, oomKill("disk.delay", 2*s, 48<<20), run.MemoryExceeded, "48 MiB (target.resources"},
		{"OOM at a fault's limit", safe, oomKill("memory.limit", 6*s, 48<<20), run.MemoryExceeded, "f1 memory.limit"},
		{"OOM under pressure", safe, oomKill("memory.pressure", 6*s, 48<<20), run.Held, ""},
		{"OOM of the host", safe, oomKill("disk.delay", 2*s, 0), run.NodeEnded, "the host"},

		{"client crash", safe, clientExits(100), run.ClientBroken, "KeyError; the request was put k0"},
		{"client crash in a fault", safe, clientExits(301), run.Held, "KeyError"},
		{"errors of the client", "errors = 0", clientExits(301), run.ClientBroken, "KeyError"},

		{"tight quota", latency, quotaFrom(5*s, 0.5), run.HostBusy, "the quota throttled brownout for 1.5s"},
		{"short throttling", latency, quotaFrom(5*s, 0.02), run.HostBusy, "the quota"},
		{"throttling at another time", latency, quotaFrom(9*s, 0.5), run.Missed, "the quota"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			st := healthy()
			st.watched()
			st.plan.Expect = []plan.Expectation{{Text: tt.expect}}
			tt.spoil(st)
			res := judged(t, st.files(t))
			if said := res.Why + strings.Join(res.Warnings, "; "); res.Reason != tt.want || !strings.Contains(said, tt.why) {
				t.Errorf("%s: %s\nwant %s: %s", res.Reason, said, tt.want, tt.why)
			}
		})
	}
}

func TestWhatIsDiagnosed(t *testing.T) {
	throttled := ""
	for at := int64(0); at <= 12*s; at += 100 * ms {
		throttled += fmt.Sprintf(`{"t_ns":%d,"node":"host","source":"host","values":{%q:%d}}`+"\n", at, run.HostThrottled, at/2)
	}
	for _, tt := range []struct {
		want, telemetry string
		spoil           func(*story)
	}{
		{"clients were slowed down", "", func(*story) {}},
		{"not checked: an outer CPU quota", throttled, func(*story) {}},
		{"not checked: the client failed", "", clientExits(301)},
		{"memory on n2", "", oomKill("disk.delay", 5*s, 48<<20)},
	} {
		st := healthy()
		tt.spoil(st)
		files := st.files(t)
		files[run.TelemetryFile] = &fstest.MapFile{Data: []byte(tt.telemetry)}
		if got := judged(t, files).Diagnosis.Text; !strings.HasPrefix(got, tt.want) {
			t.Errorf("%q, want %q", got, tt.want)
		}
	}
}

func TestStealOnAnIdleHostExplainsNoErrors(t *testing.T) {
	for _, tt := range []struct {
		expect string
		cpus   int
		want   run.Verdict
	}{
		{"errors during f1 < 20%", 2, run.Fail},
		{"errors during f1 < 20%", 8, run.Inconclusive}, // one thread may have saturated a CPU
		{"p99(put) during f1 < 10ms", 2, run.Inconclusive},
	} {
		st := healthy()
		st.manifest.Host.CPUs = tt.cpus
		st.plan.Expect = st.plan.Expect[:1]
		st.plan.Expect[0].Text = tt.expect
		st.spoilt(5*s, 7*s, history.Fail, 100*ms, "refused")
		st.hostIn("fault", run.HostData{Parts: []run.HostPart{{
			Still: run.Still{Start: 5 * s, End: 8 * s}, StolenCPU: 0.4, Use: &run.CPUUse{Idle: 0.75, Stolen: 0.1},
		}}})
		if res := judged(t, st.files(t)); res.Verdict != tt.want {
			t.Errorf("%+v: %s: %s", tt, res.Verdict, res.Why)
		}
	}
}

package faults_test

import (
	"strings"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/faults"
	"brownout/internal/sys/proc"
)

// awaitProgram waits until the node has a process with the given name, and returns its pid.
func awaitProgram(t *testing.T, n *cluster.Node, name string) (pid int) {
	t.Helper()
	waitUntil(t, name, func() bool {
		pids, _ := n.Pids()
		for _, pid = range pids {
			if st, _ := proc.ReadStat(pid); st.Comm == name {
				return true
			}
		}
		return false
	})
	return pid
}

func TestLiveKillingOneProcessOfANodeLeavesTheOthersRunning(t *testing.T) {
	t.Parallel()
	const other = "tail -f /dev/null & "
	for _, tt := range []struct {
		name, kind, script string
		lives              int
		survives           bool // whether the process that is not killed must still run after the heal
	}{
		{"killed process is the node's first process", "process.kill", other + "exec sleep 600", 2, true},
		{"ignores SIGTERM", "process.term", other + "trap '' TERM; exec sleep 600", 2, true},
		{"supervisor restarts the process", "process.term", other + "while :; do sleep 600; done", 1, true},
		{"no supervisor restarts the process", "process.kill", other + "sleep 600 & wait", 2, false},
		{
			"restart fails while the other process runs", "process.kill",
			"kill -0 $(cat /tmp/pid) && exit 1; " + other + "echo $! > /tmp/pid; exec sleep 600", 3, false,
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			bench, n := startScriptNode(t, tt.script)
			spared := awaitProgram(t, n, "tail")
			awaitProgram(t, n, "sleep")
			params := faults.Dose{"process": "sleep", "grace_ns": 20 * ms}
			checkNotVerified(t, bench, tt.kind, siteN1, params, time.Millisecond, "still alive")
			m := newMeterWithBaseline(t.Context(), t, bench, tt.kind, siteN1, params)
			heal := injectOnN1(t, bench, tt.kind, "signal", params)
			awaitMeasureResult(t, m, params, 100*time.Millisecond, measureResult.isVerified)
			if _, err := proc.State(spared); err != nil {
				t.Errorf("the other process: %v", err)
			}
			heal()
			awaitProgram(t, n, "sleep")
			awaitHealed(t, m)
			if _, err := proc.State(spared); (err == nil) != tt.survives || n.Lives() != tt.lives {
				t.Errorf("%d starts, the other process: %v; want %+v", n.Lives(), err, tt)
			}
		})
	}
}

func TestLivePausingOneProcessOfANodeLeavesTheOthersRunning(t *testing.T) {
	t.Parallel()
	bench, n := startScriptNode(t, "sleep 600 & wait")
	paused := awaitProgram(t, n, "sleep")
	for kind, provider := range map[string]string{"process.pause": "sigstop", "process.kill": "signal"} {
		_, err := bench.Source(kind, provider).Inject(t.Context(), siteN1,
			faults.Dose{"process": "slep", "length_ns": ms})
		if err == nil || !strings.Contains(err.Error(), `one of "sleep", "sh"`) {
			t.Errorf("%s of an unknown process: %v", kind, err)
		}
	}
	params := faults.Dose{"process": "sleep", "length_ns": 600 * ms}
	m := newMeterWithBaseline(t.Context(), t, bench, "process.pause", siteN1, params)
	if r := awaitMeasureResult(t, m, params, time.Millisecond, measureResult.isConclusive); r.Yes {
		t.Errorf("verified without a pause: %s", r.Why)
	}
	heal := injectOnN1(t, bench, "process.pause", "sigstop", params)
	awaitMeasureResult(t, m, params, 700*time.Millisecond, showsEffect("process.pause"))
	heal()

	heal = injectOnN1(t, bench, "process.pause", "sigstop", faults.Dose{"process": "sleep", "length_ns": 600_000 * ms})
	stopped := func(pid int) bool {
		state, _ := proc.State(pid)
		return state == 'T'
	}
	waitUntil(t, "the stop", func() bool { return stopped(paused) })
	if stopped(awaitProgram(t, n, "sh")) {
		t.Error("the other process is stopped")
	}
	heal()
	awaitHealed(t, m)
}

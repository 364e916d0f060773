package faults_test

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/faults"
	"brownout/internal/dev/needs"
)

// A scriptTarget runs a shell script.
type scriptTarget struct {
	idleTarget
	script string
}

func (s scriptTarget) Command(*cluster.Node) cluster.Command {
	return cluster.Command{Argv: []string{"/bin/sh", "-c", s.script}}
}

func startScriptNode(t *testing.T, script string) (faults.Bench, *cluster.Node) {
	needs.Host(t, needs.Program("sh"))
	c := startClusterWith(t, 1, nil, func(cfg *cluster.Config) { cfg.Target = scriptTarget{script: script} })
	return faults.NewBench(faults.Bed{Cluster: c}), c.Nodes()[0]
}

// injectOnN1 injects a fault, and returns the function that heals it.
func injectOnN1(t *testing.T, bench faults.Bench, kind, providers string, d faults.Dose) (heal func()) {
	t.Helper()
	inj, err := supportedProvider(t, bench, kind, providers).Inject(t.Context(), siteN1, d)
	if err != nil {
		t.Fatal(err)
	}
	return func() {
		t.Helper()
		if err := inj.Heal(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}

func waitUntil(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(waitTimeout); !holds(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("timed out waiting for " + what)
		}
	}
}

func TestLiveVDSOClockSkewShiftsTheWallClockOfAnyProgram(t *testing.T) {
	t.Parallel()
	bench, n := startScriptNode(t, "date +%s >> /data/starts; sleep 600 & wait")
	supportedProvider(t, bench, "clock.skew", "vdso")
	wantOffset := func(who, seconds string, want time.Duration) {
		t.Helper()
		s, _ := strconv.ParseInt(strings.TrimSpace(seconds), 10, 64)
		if got := time.Until(time.Unix(s, 0)).Round(time.Hour); got != want {
			t.Errorf("%s has the offset %v, want %v", who, got, want)
		}
	}
	wantClocks := func(want time.Duration) {
		t.Helper()
		var starts []string
		waitUntil(t, "the script", func() bool {
			text, _ := os.ReadFile(filepath.Join(n.Data(), "starts"))
			starts = strings.Fields(string(text))
			return len(starts) == n.Lives()
		})
		wantOffset("the latest start", starts[len(starts)-1], want)
		out, _ := n.Run(t.Context(), "date", "+%s")
		wantOffset("a command", string(out), want)
	}
	wantClocks(0)
	const window = 50 * time.Millisecond
	hour := faults.Dose{"add_ns": int64(time.Hour)}
	twoHours := faults.Dose{"add_ns": int64(2 * time.Hour)}
	checkNotVerified(t, bench, "clock.skew", siteN1, hour, window, "tolerance")

	m := newMeterWithBaseline(t.Context(), t, bench, "clock.skew", siteN1, twoHours)
	healFirst := injectOnN1(t, bench, "clock.skew", "vdso", hour)
	if r := awaitMeasureResult(t, m, twoHours, window, measureResult.isConclusive); r.Yes {
		t.Errorf("half of the step was verified: %s", r.Why)
	}
	healSecond := injectOnN1(t, bench, "clock.skew", "vdso", hour)
	injectOnN1(t, bench, "process.pause", "sigstop", faults.Dose{"length_ns": 10 * ms})()
	injectOnN1(t, bench, "process.kill", "signal", nil)()
	wantClocks(2 * time.Hour)
	awaitMeasureResult(t, m, twoHours, window, measureResult.isVerified)
	healFirst()
	if _, answer, _ := m.Healed(t.Context()); answer.Yes {
		t.Error("taken for healed with one step left")
	}
	healSecond()
	awaitHealed(t, m)
	injectOnN1(t, bench, "process.kill", "signal", nil)()
	wantClocks(0)
}

package faults_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"brownout/faults"
	"brownout/internal/run"
)

func TestLiveCodeDelayFollowsARestartAndSparesCommands(t *testing.T) {
	t.Parallel()
	bench, n := startScriptNode(t, "mkdir -p /data/$$; echo started >> /data/starts; sleep 600 & wait")
	starts := func() int {
		text, _ := os.ReadFile(filepath.Join(n.Data(), "starts"))
		return strings.Count(string(text), "started")
	}
	waitUntil(t, "the script", func() bool { return starts() == 1 })

	// The function is in the C library, and only a new child process calls it.
	d := faults.Dose{"function": "mkdir", "add_ns": int64(time.Hour)}
	supportedProvider(t, bench, "code.delay", "ptrace")
	m := newMeterWithBaseline(t.Context(), t, bench, "code.delay", siteN1, d)
	heal := injectOnN1(t, bench, "code.delay", "ptrace", d)
	if _, err := n.Run(t.Context(), "mkdir", "/tmp/by-a-command"); err != nil {
		t.Fatal(err)
	}
	const window = 20 * time.Millisecond
	awaitMeasureResult(t, m, d, window, func(r measureResult) bool {
		return run.CauseOf(r.Values) == run.CauseNoAffectedCall
	})

	injectOnN1(t, bench, "process.kill", "signal", nil)()
	awaitMeasureResult(t, m, d, window, measureResult.isVerified)
	if _, answer, _ := m.Healed(t.Context()); answer.Yes || starts() != 1 {
		t.Errorf("before the heal: %d starts, and %+v; want 1 start and no heal", starts(), answer)
	}

	heal()
	waitUntil(t, "the released script", func() bool { return starts() == 2 })
	awaitHealed(t, m)
}

func TestLiveFifthDelayedFunctionIsRefused(t *testing.T) {
	t.Parallel()
	bench, n := startScriptNode(t, "touch /data/started; sleep 600 & wait")
	waitUntil(t, "the script", func() bool {
		_, err := os.Stat(filepath.Join(n.Data(), "started"))
		return err == nil
	})

	provider := supportedProvider(t, bench, "code.delay", "ptrace")
	for i, function := range []string{"mkdir", "rmdir", "chmod", "chown", "rename"} {
		_, err := provider.Inject(t.Context(), siteN1, faults.Dose{"function": function, "add_ns": ms})
		if isRefused := err != nil; isRefused != (i == 4) {
			t.Errorf("function %d: %v", i+1, err)
		}
	}
}

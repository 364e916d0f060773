package stacks

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/internal/clock"
	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

func TestExternalNodeJSStackHasTheApplicationFunctionAboveNativeCode(t *testing.T) {
	needs.Host(t, needs.Root, needs.Program("node"))
	// The script ends after two minutes, in case the test is killed.
	const script = `const log = require("crypto").randomBytes(1 << 20);
		function rotateLog() { require("zlib").gzipSync(log); }
		while (process.uptime() < 120) rotateLog();`
	cmd := exec.CommandContext(t.Context(), "node",
		"--perf-basic-prof", "--interpreted-frames-native-stack", "-e", script)
	cmd.Dir = t.TempDir() // V8 writes a log file
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Wait()
		_ = os.Remove(fmt.Sprintf("/tmp/perf-%d.map", cmd.Process.Pid))
	})
	nodes := []Node{{Name: "n1", Pids: func() ([]int, error) { return []int{cmd.Process.Pid}, nil }}}
	s, err := Open(clock.StartNow(), nodes, LoadSymbols(nodes), TestbedRate)
	needs.Supported(t, err)
	defer s.Close()
	ctx, stop := context.WithTimeout(t.Context(), 30*time.Second)
	defer stop()
	found := false
	err = s.Run(ctx, func(sample run.StackSample) error {
		for _, st := range sample.OnCPU {
			at := slices.Index(strings.Split(st.Frames, ";"), "rotateLog")
			if at >= 0 && strings.LastIndexByte(st.Origins, run.OriginApplication) == at &&
				strings.Contains(st.Frames, "deflate") {
				found = true
				stop()
			}
		}
		return nil
	})
	if err != nil || !found {
		t.Errorf("no stack in zlib has rotateLog as its innermost function of the application: %v", err)
	}
}

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"brownout/internal/dev/needs"
)

// TestCIScriptsSkipIfQEMUIsMissing runs .ci/vmtest and .ci/container on a PATH without QEMU, podman or
// apt. They must report a skip, and fail if BROWNOUT_REQUIRE is set to root.
func TestCIScriptsSkipIfQEMUIsMissing(t *testing.T) {
	needs.Host(t, needs.Program("bash"))
	bin := t.TempDir()
	for name, answer := range map[string]string{"uname": "Linux x86_64", "id": "0"} {
		if err := os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\necho "+answer+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for _, script := range []string{"vmtest", "container"} {
		for require, want := range map[string]int{"": 0, "root": 1} {
			cmd := exec.CommandContext(t.Context(), "bash", "../../../.ci/"+script)
			cmd.Env = []string{"PATH=" + bin, "BROWNOUT_REQUIRE=" + require}
			out, _ := cmd.CombinedOutput()
			if got := cmd.ProcessState.ExitCode(); got != want || !strings.Contains(string(out), "SKIPPED") {
				t.Errorf("%s with BROWNOUT_REQUIRE=%s: exit %d, want %d:\n%s", script, require, got, want, out)
			}
		}
	}
}

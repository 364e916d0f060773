package main

import (
	"io"
	"os"
	"path/filepath"
	"testing"
)

// The go command of this test fails only in its first call, as a flaky test would.
func TestRunFailsIfAnyGoTestInvocationFails(t *testing.T) {
	const script = `#!/bin/sh
echo '{"Action":"pass","Package":"p","Test":"TestA"}'
echo "$1" >>"$0.calls"
[ "$(wc -l <"$0.calls")" -gt 1 ]
`
	fake := filepath.Join(t.TempDir(), "go")
	if err := os.WriteFile(fake, []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("GO", fake)
	if got := exitCode(runGoTests(io.Discard, nil, []goTestCall{{"a"}, {"b"}})); got != exitFailed {
		t.Errorf("exit code %d, want %d", got, exitFailed)
	}
	if calls, err := os.ReadFile(fake + ".calls"); string(calls) != "a\nb\n" {
		t.Errorf("calls %q, %v; want each once", calls, err)
	}
}

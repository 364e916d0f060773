package main

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/internal/dev/needs"
)

func TestLiveVMOutputIsConvertedToGoTestJSONEvents(t *testing.T) {
	needs.Host(t, needs.Program("go"))
	pass := "\x16=== RUN   TestA\r\n\x16--- PASS: TestA (0.00s)\r\n\x16PASS\r\n"
	for _, tt := range []struct {
		name, guestOutput string
		ended             bool
		failed            []string
		verdict           string // the verdict of the last suite
	}{
		{"a suite that passes", markBegin + "p\r\n" + pass + markEnd + "ok\r\n" + markAllDone + "\r\n", true, nil, "pass"},
		{"a suite that fails without output", markBegin + "p\n" + markEnd + "fail\n" + markAllDone + "\n", true, []string{"p"}, "fail"},
		{"a machine that dies in a suite", markBegin + "p\n\x16=== RUN   TestA\n", false, []string{"p"}, "fail"},
		{"a machine that dies between suites", markBegin + "p\n" + pass + markEnd + "ok\n", false, nil, "pass"},
		{"no output", "", false, nil, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var out bytes.Buffer
			ended, failed, err := convertOutput(t.Context(), strings.NewReader(tt.guestOutput), &out)
			if err != nil || ended != tt.ended || !slices.Equal(failed, tt.failed) {
				t.Errorf("ended %v, failed %q, %v; want %v, %q", ended, failed, err, tt.ended, tt.failed)
			}
			verdict := ""
			for line := range strings.Lines(out.String()) {
				var e struct{ Action, Package, Test string }
				if err := json.Unmarshal([]byte(line), &e); err != nil {
					t.Fatalf("%q: %v", line, err)
				}
				if e.Test == "" {
					verdict = e.Action
				}
			}
			if verdict != tt.verdict {
				t.Errorf("the suite's verdict is %q, want %q:\n%s", verdict, tt.verdict, out.String())
			}
		})
	}
}

// A machine that hangs must be stopped at the timeout, with an error that includes its console output.
func TestHungVMFailsWithItsConsoleOutput(t *testing.T) {
	dir := t.TempDir()
	console := filepath.Join(dir, "console")
	if err := os.WriteFile(console, []byte("Kernel panic"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "qemu-system-x86_64"), []byte("#!/bin/sh\nexec sleep 60\n"),
		0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	err := bootWithTimeout(t, 100*time.Millisecond, console)
	if err == nil || !strings.Contains(err.Error(), "Kernel panic") {
		t.Errorf("boot = %v, want an error with the console", err)
	}
}

func TestLiveVMThatPrintsNothingIsKilledBeforeTheTimeout(t *testing.T) {
	dir := t.TempDir()
	script := "#!/bin/sh\necho booted\nexec sleep 60\n"
	if err := os.WriteFile(filepath.Join(dir, "qemu-system-x86_64"), []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	defer func(usual time.Duration) { silenceTimeout = usual }(silenceTimeout)
	silenceTimeout = time.Second
	err := bootWithTimeout(t, 30*time.Second, filepath.Join(dir, "console"))
	if err == nil || !strings.Contains(err.Error(), "printed nothing for 1s") {
		t.Errorf("boot = %v, want an error about the silence", err)
	}
}

func bootWithTimeout(t *testing.T, timeout time.Duration, console string) error {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	return machine{consoleLog: console}.run(ctx, new(bytes.Buffer))
}

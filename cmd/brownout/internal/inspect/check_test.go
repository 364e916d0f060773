package inspect

import (
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"brownout/cmd/brownout/internal/console"
	"brownout/internal/analysis/judge"
)

func TestInterruptDoesNotWaitForAFunctionThatIgnoresCancellation(t *testing.T) {
	ctx, cancel := context.WithCancelCause(t.Context())
	cause := errors.New("Ctrl-C")
	forever := make(chan struct{})
	defer close(forever)
	if code, err := callInterruptibly(ctx, time.Hour, func() (int, error) { return 3, nil }); code != 3 || err != nil {
		t.Errorf("one that ends: %d, %v", code, err)
	}
	cancel(cause)
	if _, err := callInterruptibly(ctx, 0, func() (int, error) { <-forever; return 0, nil }); err != cause {
		t.Errorf("one that does not heed it: %v", err)
	}
}

// The sample histories of the linearizability checker porcupine must get the verdicts that porcupine's own tests
// expect.
func TestCheckCommandMatchesPorcupineVerdicts(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	dir := moduleDir(t, "github.com/anishathalye/porcupine")
	code, err := os.ReadFile(filepath.Join(dir, "porcupine_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]int{}
	for _, m := range regexp.MustCompile(`checkJepsen\(t, (\d+), (true|false)\)`).FindAllSubmatch(code, -1) {
		name := "jepsen/etcd_" + strings.Repeat("0", 3-len(m[1])) + string(m[1]) + ".log"
		want[name] = 3
		if string(m[2]) == "true" {
			want[name] = 0
		}
	}
	for _, c := range []string{"c01", "c10", "c50"} {
		want["kv/"+c+"-ok.txt"], want["kv/"+c+"-bad.txt"] = 0, 3
	}
	if len(want) != 108 {
		t.Fatalf("%d histories with verdicts, want 108", len(want))
	}
	var seen bytes.Buffer
	o := &console.Output{Out: &seen, ErrOut: &seen}
	for name, code := range want {
		got, err := checkRunOrHistory(t.Context(), o, filepath.Join(dir, "test_data", filepath.FromSlash(name)),
			checkOptions{judgeOptions: judge.Options{}})
		if err != nil || got.exitCode != code {
			t.Errorf("check %s = %d, %v; want %d", name, got.exitCode, err, code)
		}
	}
	// This history is empty, so its verdict is inconclusive.
	if got, err := checkRunOrHistory(t.Context(), o, filepath.Join(dir, "test_data", "jepsen", "etcd_095.log"),
		checkOptions{}); err != nil || got.exitCode != 4 {
		t.Errorf("check of an empty history = %d, %v; want 4", got.exitCode, err)
	}
}

// moduleDir finds the source of a module in the local cache.
func moduleDir(t *testing.T, path string) string {
	out, err := exec.CommandContext(t.Context(), "go", "list", "-m", "-f", "{{.Dir}}", path).Output()
	dir := strings.TrimSpace(string(out))
	if err != nil || dir == "" {
		t.Fatalf("find the source of %s (go mod download): %v", path, err)
	}
	return dir
}

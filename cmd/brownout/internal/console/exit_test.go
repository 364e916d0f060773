package console

import (
	"context"
	"errors"
	"fmt"
	"os"
	"testing"

	"brownout/internal/run"
	"brownout/internal/runner"
)

func TestExitCodeMatchesKindOfError(t *testing.T) {
	for _, tt := range []struct {
		name string
		err  error
		want int
	}{
		{"no error", nil, 0},
		{"missed expectation", &VerdictError{run.Fail}, 1},
		{"a violation", fmt.Errorf("run: %w", &VerdictError{run.Violation}), 3},
		{"inconclusive verdict", &VerdictError{run.Inconclusive}, 4},
		{"a usage error", &UsageError{errors.New("unknown flag")}, 2},
		{"run without a history file", &runner.NothingToJudgeError{Dir: "out", Err: errors.New("history.jsonl is missing")}, 4},
		{"unsupported host", fmt.Errorf("start: %w", errors.ErrUnsupported), 5},
		{"an interrupt", fmt.Errorf("run: %w", &InterruptError{os.Interrupt}), 130},
		{"exit code whose reason was already printed", &SilentError{5}, 5},
		{"any other error", context.DeadlineExceeded, 2},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := ExitCode(tt.err); got != tt.want {
				t.Errorf("exitCode(%v) = %d, want %d", tt.err, got, tt.want)
			}
		})
	}
}

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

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
		{"missed expectation", &verdictError{run.Fail}, 1},
		{"a violation", fmt.Errorf("run: %w", &verdictError{run.Violation}), 3},
		{"inconclusive verdict", &verdictError{run.Inconclusive}, 4},
		{"a usage error", &usageError{errors.New("unknown flag")}, 2},
		{"run without a history file", &runner.NothingToJudgeError{Dir: "out", Err: errors.New("history.jsonl is missing")}, 4},
		{"unsupported host", fmt.Errorf("start: %w", errors.ErrUnsupported), 5},
		{"an interrupt", fmt.Errorf("run: %w", &interruptError{os.Interrupt}), 130},
		{"exit code whose reason was already printed", &silentError{5}, 5},
		{"any other error", context.DeadlineExceeded, 2},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := exitCode(tt.err); got != tt.want {
				t.Errorf("exitCode(%v) = %d, want %d", tt.err, got, tt.want)
			}
		})
	}
}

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

package cluster

import (
	"fmt"
	"strings"

	"brownout/internal/escape/secret"
	"brownout/internal/run"
)

// A StepError reports a one-off command that failed or did not finish.
type StepError struct {
	Step   string // name of the step, such as init or setup[0]
	Node   string
	Argv   []string
	Result ExecResult
	Err    error // the reason why the command has no exit code; nil if it has one
}

func (e *StepError) Error() string {
	cause := fmt.Sprintf("exit code %d", e.Result.Code)
	if e.Err != nil {
		cause = e.Err.Error()
	}
	return fmt.Sprintf("%s failed on %s: %s (%s)%v", e.Step, e.Node, cause, shortCommand(e.Argv), e.Excerpt())
}

// Excerpt returns the end of the command's output, which the error message quotes.
func (e *StepError) Excerpt() run.Excerpt {
	return run.Excerpt{Source: run.ExcerptFromOutput, Tail: e.Result.Tail}
}

// shortCommand returns the start of a command on one line, without secrets.
func shortCommand(argv []string) string {
	masked := secret.Mask(strings.Join(argv, " ")) // mask first, because a secret may contain spaces
	return fmt.Sprintf("%.100s", strings.Join(strings.Fields(masked), " "))
}

func (e *StepError) Unwrap() error { return e.Err }

package console

import (
	"errors"
	"fmt"
	"os"
	"regexp"

	"brownout/internal/escape/secret"
	"brownout/internal/run"
	"brownout/internal/runner"
	"brownout/internal/testbed"
	"brownout/scenarios"
)

// Version is brownout's version, which main sets.
var Version = "dev"

// These exit codes do not come from a verdict. [run.Verdict] defines the other codes, and the help lists them all.
const (
	ExitUsage       = runner.ExitUsage
	ExitUnsupported = runner.ExitUnsupported
	ExitInterrupted = runner.ExitInterrupted
)

// UsageError is a mistake in the command line or in a file the user wrote.
type UsageError struct{ Err error }

func (u *UsageError) Error() string { return u.Err.Error() }
func (u *UsageError) Unwrap() error { return u.Err }

// A VerdictError carries a verdict other than pass, which determines the exit code.
type VerdictError struct{ Verdict run.Verdict }

func (e *VerdictError) Error() string { return string(e.Verdict) }

// A SilentError carries an exit code whose reason has already been printed.
type SilentError struct{ Code int }

func (s *SilentError) Error() string { return fmt.Sprintf("exit %d", s.Code) }

// ExitWith returns the error that gives a command the exit code of its printed verdict. That is nil for a pass.
func ExitWith(v run.Verdict) error {
	if v == run.Pass {
		return nil
	}
	return &SilentError{Code: v.ExitCode()}
}

// ExitCode maps an error to the documented exit code. It also prints the error, so commands do not print their own.
func ExitCode(err error) int {
	if err == nil {
		return 0
	}
	if s, ok := errors.AsType[*SilentError](err); ok {
		return s.Code
	}
	if j, ok := errors.AsType[*VerdictError](err); ok {
		return j.Verdict.ExitCode()
	}
	if u, ok := errors.AsType[*runner.NothingToJudgeError](err); ok {
		PrintError(QuoteLog(u.Error()))
		return run.Inconclusive.ExitCode()
	}
	if i, ok := errors.AsType[*InterruptError](err); ok {
		PrintError(fmt.Sprintf("interrupted: %v (exit %d, regardless of the verdict)", i, ExitInterrupted))
		return ExitInterrupted
	}
	if _, ok := errors.AsType[*scenarios.Error](err); ok {
		fmt.Fprintln(Stderr, "brownout:", wrapScenarioErrors(err, secret.Mask(PlainErrorMessage(err))))
	} else {
		PrintError(PlainErrorMessage(err))
	}
	if _, ok := err.(*testbed.DirError); ok {
		fmt.Fprintln(Stderr, "Repeat the command with: --out NEW-DIRECTORY")
	}
	if errors.Is(err, errors.ErrUnsupported) {
		return ExitUnsupported
	}
	return ExitUsage
}

// PlainErrorMessage returns an error's message without the names of the system calls that failed.
func PlainErrorMessage(err error) string {
	return failedSyscallPattern.ReplaceAllStringFunc(err.Error(), func(call string) string {
		m := failedSyscallPattern.FindStringSubmatch(call)
		switch {
		case m[2] == "permission denied" && os.Geteuid() != 0:
			m[2] += " for this user; use sudo, or another path"
		case m[2] == "not a directory":
			m[2] = "want a directory, but this path has a file"
		}
		return m[1] + ": " + m[2]
	})
}

var failedSyscallPattern = regexp.MustCompile(`\b(?:open|openat|l?stat|mkdir|read|readdirent) ([^\s:]+): ` +
	`(no such file or directory|not a directory|is a directory|permission denied|read-only file system)`)

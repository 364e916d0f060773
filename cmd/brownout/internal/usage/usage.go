package usage

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"brownout/cmd/brownout/internal/console"
	"brownout/internal/campaign/suite"
	"brownout/internal/runner"
	"brownout/scenarios"
)

// ErrorWithHint returns a usage error that ends with the command to try next.
func ErrorWithHint(problem, command string) error {
	if !strings.HasSuffix(problem, "?") && !strings.HasSuffix(problem, ".") {
		problem += "."
	}
	return &console.UsageError{Err: fmt.Errorf("%s Try: %s", problem, command)}
}

// SuggestedCommand returns a brownout command with its arguments quoted for a shell.
func SuggestedCommand(args ...string) string {
	return runner.RedactedCommandLine(append([]string{"brownout"}, args...)...)
}

// CorrectedCommand is like [SuggestedCommand], for a corrected version of the current command line. It keeps the user's
// sudo.
func CorrectedCommand(args []string) string {
	if os.Geteuid() == 0 && os.Getenv("SUDO_USER") != "" {
		return "sudo " + SuggestedCommand(args...)
	}
	return SuggestedCommand(args...)
}

// A rewordedError replaces the message of another error, and keeps that error's exit code.
type rewordedError struct {
	msg   string
	cause error
}

func (r *rewordedError) Error() string { return r.msg }
func (r *rewordedError) Unwrap() error { return r.cause }

// WithNextStepHint appends a suggestion for the next command to a command's error, unless the error already has one.
func WithNextStepHint(cmd *cobra.Command, args []string, err error) error {
	if err == nil {
		return nil
	}
	if !cmd.HasParent() && len(args) > 0 && strings.HasPrefix(err.Error(), "unknown command") {
		return unknownCommandError(cmd, args)
	}
	msg := err.Error()
	scenarioErr, inScenario := errors.AsType[*scenarios.Error](err)
	switch {
	case errors.Is(err, errors.ErrUnsupported):
	case inScenario && scenarioErr.Path == "vary":
		msg += "\nA sweep needs the values to vary. See: brownout sweep --help"
	case inScenario && scenarioErr.Line > 0:
		msg += "\nCorrect the file, then repeat: " + CorrectedCommand(args)
	case !mentionsCommand(cmd.Root(), msg):
		msg += "\nSee: " + cmd.CommandPath() + " --help"
	}
	return &rewordedError{msg, err}
}

// mentionsCommand reports whether msg contains a brownout command line, such as "brownout ls".
func mentionsCommand(root *cobra.Command, msg string) bool {
	names := append(CommandNames(root), "--help")
	return regexp.MustCompile(`brownout (` + strings.Join(names, "|") + `)\b`).MatchString(msg)
}

func CommandNames(parent *cobra.Command) (names []string) {
	for _, cmd := range parent.Commands() {
		names = append(names, cmd.Name())
	}
	return names
}

// IsScenario reports whether an argument names a built-in scenario or a YAML file.
func IsScenario(arg string) bool {
	_, isBuiltin := scenarios.Get(arg)
	return isBuiltin || IsYAML(arg)
}

func IsYAML(name string) bool { return filepath.Ext(name) == ".yaml" || filepath.Ext(name) == ".yml" }

// ExampleScenario returns a scenario file from the working directory or, if there is none, the name of a built-in
// scenario.
func ExampleScenario() string {
	files, _ := suite.Match([]string{"."}) // an error means that there are no scenario files
	if slices.Contains(files, "scenario.yaml") {
		return "scenario.yaml"
	}
	return append(files, "quickstart")[0]
}

// WithHint wraps a validator of positional arguments, so that a wrong number of arguments yields a usage error
// with an example.
func WithHint(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if check(cmd, args) == nil {
			return nil
		}
		if cmd.HasSubCommands() {
			return unknownCommandError(cmd, args)
		}
		path := strings.Fields(cmd.CommandPath())[1:]
		for n := len(args) - 1; n >= 0; n-- {
			if check(cmd, args[:n]) == nil {
				return extraArgumentsError(cmd, args[:n], args[n:])
			}
		}

		switch cmd.Name() {
		case "run", "try", "whatif":
			example := ExampleScenario()
			return ErrorWithHint("which scenario? "+example+" is an example", withUserFlags(cmd, cmd.Name(), example))
		case "rm":
			return ErrorWithHint("which fault? It needs the ID from the list of active faults",
				withUserFlags(cmd, "fault", "ls"))
		}
		_, wanted, _ := strings.Cut(cmd.Use, " ")
		return ErrorWithHint(strings.Join(path, " ")+" needs "+wanted+", as in this example", firstExample(cmd))
	}
}

// extraArgumentsError returns the error for a command that takes the arguments in accepted, but not those in extra. It
// never suggests the command without them, which could do more than the user asked for.
func extraArgumentsError(cmd *cobra.Command, accepted, extra []string) error {
	problem := fmt.Sprintf("unexpected argument %q", extra[0])
	line := append(strings.Fields(cmd.CommandPath())[1:], accepted...)
	isNoOverride := func(arg string) bool { return !strings.Contains(arg, "=") }
	lacksCluster := cmd.Flag("cluster") != nil && !cmd.Flags().Changed("cluster")

	switch {
	case cmd.Flag("set") != nil && !slices.ContainsFunc(extra, isNoOverride):
		for _, override := range extra {
			line = append(line, "--set", override)
		}
		return ErrorWithHint("each override needs its own --set", withUserFlags(cmd, line...))
	case cmd.Name() == "demo" && IsScenario(extra[0]):
		return ErrorWithHint(problem, withUserFlags(cmd, append([]string{"run"}, extra...)...))
	case lacksCluster && len(accepted) == 0 && len(extra) == 1:
		return ErrorWithHint(problem+"; if it is the id of a cluster, it needs --cluster",
			withUserFlags(cmd, append(line, "--cluster", extra[0])...))
	}

	_, wanted, _ := strings.Cut(cmd.Use, " ")
	problem += fmt.Sprintf("; %s takes %s", cmd.Name(), cmp.Or(wanted, "no arguments"))
	return ErrorWithHint(problem, cmd.CommandPath()+" --help")
}

// withUserFlags returns a corrected command line that consists of words and the flags that the user gave to cmd.
func withUserFlags(cmd *cobra.Command, words ...string) string {
	cmd.Flags().Visit(func(flag *pflag.Flag) {
		values := []string{flag.Value.String()}
		if list, ok := flag.Value.(pflag.SliceValue); ok {
			values = list.GetSlice()
		}

		for _, value := range values {
			switch {
			case TakesValue(flag):
				words = append(words, "--"+flag.Name, value)
			case value == flag.NoOptDefVal:
				words = append(words, "--"+flag.Name)
			default:
				words = append(words, "--"+flag.Name+"="+value)
			}
		}
	})
	return CorrectedCommand(words)
}

// firstExample returns the first example of a command or, if it has none, the command line that prints its help.
func firstExample(cmd *cobra.Command) string {
	line := regexp.MustCompile(`(sudo )?` + cmd.CommandPath() + ` [^#\n]*`).FindString(cmd.Example)
	return cmp.Or(strings.TrimSpace(line), cmd.CommandPath()+" --help")
}

package main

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

	"brownout/internal/campaign/suite"
	"brownout/internal/nearest"
	"brownout/internal/plan"
	"brownout/internal/runner"
	"brownout/scenarios"
)

// usageErrorWithHint returns a usage error that ends with the command to try next.
func usageErrorWithHint(problem, command string) error {
	if !strings.HasSuffix(problem, "?") && !strings.HasSuffix(problem, ".") {
		problem += "."
	}
	return &usageError{fmt.Errorf("%s Try: %s", problem, command)}
}

// suggestedCommand returns a brownout command with its arguments quoted for a shell.
func suggestedCommand(args ...string) string {
	return runner.RedactedCommandLine(append([]string{"brownout"}, args...)...)
}

// correctedCommand is like [suggestedCommand], for a corrected version of the current command line. It keeps the user's
// sudo.
func correctedCommand(args []string) string {
	if os.Geteuid() == 0 && os.Getenv("SUDO_USER") != "" {
		return "sudo " + suggestedCommand(args...)
	}
	return suggestedCommand(args...)
}

// A rewordedError replaces the message of another error, and keeps that error's exit code.
type rewordedError struct {
	msg   string
	cause error
}

func (r *rewordedError) Error() string { return r.msg }
func (r *rewordedError) Unwrap() error { return r.cause }

// withNextStepHint appends a suggestion for the next command to a command's error, unless the error already has one.
func withNextStepHint(cmd *cobra.Command, args []string, err error) error {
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
		msg += "\nCorrect the file, then repeat: " + correctedCommand(args)
	case !mentionsCommand(cmd.Root(), msg):
		msg += "\nSee: " + cmd.CommandPath() + " --help"
	}
	return &rewordedError{msg, err}
}

// mentionsCommand reports whether msg contains a brownout command line, such as "brownout ls".
func mentionsCommand(root *cobra.Command, msg string) bool {
	names := append(commandNames(root), "--help")
	return regexp.MustCompile(`brownout (` + strings.Join(names, "|") + `)\b`).MatchString(msg)
}

func commandNames(parent *cobra.Command) (names []string) {
	for _, cmd := range parent.Commands() {
		names = append(names, cmd.Name())
	}
	return names
}

var failedSyscallPattern = regexp.MustCompile(`\b(?:open|openat|l?stat|mkdir|read|readdirent) ([^\s:]+): ` +
	`(no such file or directory|not a directory|is a directory|permission denied|read-only file system)`)

// plainErrorMessage returns an error's message without the names of the system calls that failed.
func plainErrorMessage(err error) string {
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

// commandSuggestions maps command names from other tools to the equivalent brownout commands. FILE stands for a
// scenario.
var commandSuggestions = map[string]string{
	"validate": "run FILE --dry-run", "lint": "run FILE --dry-run", "verify": "run FILE --dry-run",
	"plan": "run FILE --dry-run", "inspect": "run FILE --dry-run", "dry-run": "run FILE --dry-run",
	"apply": "run FILE", "execute": "run FILE", "bench": "run FILE",
	"new": "init", "create": "init", "generate": "init", "scaffold": "init",
	"start": "up", "stop": "down", "destroy": "down", "kill": "down", "teardown": "down",
	"status": "ls", "ps": "ls", "runs": "ls", "history": "ls", "result": "show", "results": "show", "logs": "show",
	"open": "report --open", "view": "report --open", "show-report": "report --open", "ui": "serve",
	"dashboard": "serve", "scenarios": "list", "examples": "list", "faults": "help faults", "docs": "help all",
	"exec": "enter n1", "shell": "enter n1", "ssh": "enter n1", "inject": "fault add --help", "heal": "fault ls",
	"diff": "compare latest~1 latest", "fuzz": "hunt", "cleanup": "clean", "prune": "clean",
	"install": "target build --list", "build": "target build --list", "targets": "target build --list",
	"fault delete": "fault rm --help", "fault heal": "fault rm --help",
	"fault inject": "fault add --help", "target list": "target build --list", "target ls": "target build --list",
	"target install": "target build --list",
}

// unknownCommandError returns the error for args, whose first word is not a subcommand of parent. It suggests what the
// user may have meant.
func unknownCommandError(parent *cobra.Command, args []string) error {
	word := args[0]
	at := slices.IndexFunc(args, func(arg string) bool { return slices.Contains(commandNames(parent), arg) })
	if strings.HasPrefix(word, "-") && at > 0 {
		return usageErrorWithHint("flags follow the command", correctedCommand(slices.Concat(args[at:], args[:at])))
	}
	path := strings.Fields(parent.CommandPath())[1:]
	_, builtin := scenarios.Get(word)
	_, fault := plan.LookupKind(word)
	other := strings.Fields(commandSuggestions[strings.Join(append(slices.Clip(path), word), " ")])
	similar := nearest.BestMatch(strings.ToLower(word), commandNames(parent))
	next := parent.CommandPath() + " --help"
	switch {
	case len(other) > 0:
		if i := slices.Index(other, "FILE"); i >= 0 {
			other[i] = exampleScenario()
			if len(args) > 1 && !strings.HasPrefix(args[1], "-") {
				other[i] = args[1]
			}
		}
		next = suggestedCommand(other...)
	case fault && len(args) > 1:
		next = suggestedCommand(append([]string{"fault", "add"}, args...)...)
	case fault:
		next = suggestedCommand("help", word)
	case builtin || isYAML(word):
		next = correctedCommand(append([]string{"run"}, args...))
	case similar != "":
		next = correctedCommand(slices.Concat(path, []string{similar}, args[1:]))
	}
	return usageErrorWithHint(fmt.Sprintf("unknown command %q", word), next)
}

func isYAML(name string) bool { return filepath.Ext(name) == ".yaml" || filepath.Ext(name) == ".yml" }

// exampleScenario returns a scenario file from the working directory or, if there is none, the name of a built-in
// scenario.
func exampleScenario() string {
	files, _ := suite.Match([]string{"."}) // an error means that there are no scenario files
	if slices.Contains(files, "scenario.yaml") {
		return "scenario.yaml"
	}
	return append(files, "quickstart")[0]
}

// withUsageHint wraps a validator of positional arguments, so that a wrong number of arguments yields a usage error
// with an example.
func withUsageHint(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if check(cmd, args) == nil {
			return nil
		}
		if cmd.HasSubCommands() {
			return unknownCommandError(cmd, args)
		}
		path := strings.Fields(cmd.CommandPath())[1:]
		for n := len(args) - 1; n >= 0; n-- {
			if check(cmd, args[:n]) != nil {
				continue
			}
			kept := slices.Concat(path, args[:n])
			if n == 0 && cmd.Flag("cluster") != nil {
				kept = append(kept, "--cluster", args[0])
			}
			return usageErrorWithHint(fmt.Sprintf("unexpected argument %q", args[n]), suggestedCommand(kept...))
		}
		switch cmd.Name() {
		case "run", "try", "whatif":
			return usageErrorWithHint("which scenario?", suggestedCommand(cmd.Name(), exampleScenario()))
		case "rm":
			return usageErrorWithHint("which fault? It needs the ID from the list of active faults",
				suggestedCommand("fault", "ls"))
		}
		_, wanted, _ := strings.Cut(cmd.Use, " ")
		return usageErrorWithHint(strings.Join(path, " ")+" needs "+wanted, firstExample(cmd))
	}
}

// firstExample returns the first example of a command or, if it has none, the command line that prints its help.
func firstExample(cmd *cobra.Command) string {
	line := regexp.MustCompile(`(sudo )?` + cmd.CommandPath() + ` [^#\n]*`).FindString(cmd.Example)
	return cmp.Or(strings.TrimSpace(line), cmd.CommandPath()+" --help")
}

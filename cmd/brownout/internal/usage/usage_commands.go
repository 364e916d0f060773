package usage

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"brownout/internal/nearest"
	"brownout/internal/plan"
)

// A relatedCommand is brownout's counterpart of other tools' commands.
type relatedCommand struct {
	Names       []string
	Line        string // ARGS stands for the user's arguments
	WithoutArgs string // the line for a user who gave no arguments, if it differs; FILE stands for some scenario
}

var RelatedCommands = []relatedCommand{
	{[]string{"validate", "lint", "plan", "dry-run"}, "run ARGS --dry-run", "run FILE --dry-run"},
	{[]string{"apply", "execute", "bench", "replay", "rerun"}, "run ARGS", "run FILE"},
	{[]string{"new", "create", "generate", "scaffold"}, "init ARGS", ""},
	{[]string{"examples"}, "init --example ARGS", ""},
	{[]string{"start"}, "up ARGS", ""},
	{[]string{"stop", "destroy", "teardown"}, "down ARGS", ""},
	{[]string{"kill"}, "help process.kill", "down"},
	{[]string{"status", "ps", "runs", "history"}, "ls ARGS", ""},
	{[]string{"result", "results", "logs", "inspect"}, "show ARGS", ""},
	{[]string{"verify"}, "check ARGS", "check --help"},
	{[]string{"open", "view", "show-report"}, "report ARGS --open", ""},
	{[]string{"ui", "dashboard"}, "serve ARGS", ""},
	{[]string{"scenarios"}, "list ARGS", ""},
	{[]string{"faults"}, "fault ARGS", "help faults"},
	{[]string{"docs", "explain"}, "help ARGS", "help all"},
	{[]string{"exec", "shell", "ssh"}, "enter ARGS", "enter --help"},
	{[]string{"inject", "fault inject"}, "fault add ARGS", "fault add --help"},
	{[]string{"heal", "fault heal", "fault delete"}, "fault rm ARGS", "fault rm --help"},
	{[]string{"diff"}, "compare ARGS", "compare --help"},
	{[]string{"fuzz"}, "hunt ARGS", ""},
	{[]string{"cleanup", "prune"}, "clean ARGS", ""},
	{[]string{"install", "build", "target install"}, "target build ARGS", "target build --list"},
	{[]string{"targets", "target list", "target ls"}, "target build --list ARGS", ""},
}

// unknownCommandError returns the error for args, whose first word is not a subcommand of parent. It suggests what the
// user may have meant.
func unknownCommandError(parent *cobra.Command, args []string) error {
	word, rest := args[0], args[1:]
	at := slices.IndexFunc(args, func(arg string) bool { return slices.Contains(CommandNames(parent), arg) })
	if strings.HasPrefix(word, "-") && at > 0 {
		return ErrorWithHint("flags follow the command", CorrectedCommand(slices.Concat(args[at:], args[:at])))
	}

	problem := fmt.Sprintf("unknown command %q", word)
	path := strings.Fields(parent.CommandPath())[1:]
	name := strings.Join(append(slices.Clip(path), word), " ")
	if HasWord("verify inspect", name) && slices.ContainsFunc(rest, IsScenario) {
		name = "validate"
	}
	for _, related := range RelatedCommands {
		if slices.Contains(related.Names, name) {
			return related.suggest(parent.Root(), problem, rest)
		}
	}

	_, isFault := plan.LookupKind(word)
	similar := nearest.BestMatch(strings.ToLower(word), CommandNames(parent))
	next := parent.CommandPath() + " --help"
	switch {
	case isFault && len(rest) > 0:
		next = CorrectedCommand(append([]string{"fault", "add"}, args...))
	case isFault:
		next = SuggestedCommand("help", word)
	case IsScenario(word) && !parent.HasParent():
		next = CorrectedCommand(append([]string{"run"}, args...))
	case similar != "":
		next = correctedCommandOrHelp(parent.Root(), slices.Concat(path, []string{similar}, rest))
	}
	return ErrorWithHint(problem, next)
}

// suggest returns a usage error that suggests the command with the user's arguments.
func (r relatedCommand) suggest(root *cobra.Command, problem string, args []string) error {
	line := strings.Fields(r.Line)
	if len(args) == 0 && r.WithoutArgs != "" {
		line = strings.Fields(r.WithoutArgs)
	}
	if i := slices.Index(line, "FILE"); i >= 0 {
		line[i] = ExampleScenario()
		problem += fmt.Sprintf(". Name a scenario; %s is an example", line[i])
	}
	if i := slices.Index(line, "ARGS"); i >= 0 {
		line = slices.Replace(line, i, i+1, args...)
	}

	if len(args) == 0 {
		return ErrorWithHint(problem, CorrectedCommand(line))
	}
	return ErrorWithHint(problem, correctedCommandOrHelp(root, line))
}

// correctedCommandOrHelp returns the command line if its command takes these arguments, and otherwise the line that
// prints the command's help. Leaving arguments out could change the meaning: "stop n1" must not stop all nodes.
func correctedCommandOrHelp(root *cobra.Command, line []string) string {
	if cmd, err := ParseCommandLine(root, line); err != nil {
		return cmd.CommandPath() + " --help"
	}
	return CorrectedCommand(line)
}

// ParseCommandLine returns the command that a line names, and an error if its flags or arguments are wrong.
func ParseCommandLine(root *cobra.Command, line []string) (*cobra.Command, error) {
	cmd, args, err := root.Find(NormalizeFlags(root, line))
	if err != nil {
		return root, err
	}

	cmd.InitDefaultHelpFlag()
	if err := cmd.ParseFlags(args); err != nil || cmd.Flags().Changed("help") {
		return cmd, err
	}
	return cmd, cmd.ValidateArgs(cmd.Flags().Args())
}

// HasWord reports whether word is in a list that is separated by spaces.
func HasWord(list, word string) bool { return slices.Contains(strings.Fields(list), word) }

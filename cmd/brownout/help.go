package main

import (
	"cmp"
	_ "embed"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"brownout/cmd/brownout/internal/campaigns"
	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/execute"
	"brownout/cmd/brownout/internal/host"
	"brownout/cmd/brownout/internal/inspect"
	"brownout/cmd/brownout/internal/scaffold"
	"brownout/cmd/brownout/internal/usage"
	"brownout/internal/campaign/profile"
	"brownout/internal/nearest"
	"brownout/internal/plan"
	"brownout/scenarios"
)

// exitCodesHelp is the last section of "help all" and of the top-level manual page.
const exitCodesHelp = `Exit codes:
  0    pass          every fault was verified and every expectation was met
  1    fail          an expectation was missed, or the store failed
  2    usage error   a mistake in the command line or in a file
  3    violation     of consistency or durability
  4    inconclusive  the run proves nothing, e.g. a fault had no effect
  5    unsupported   this host cannot run it; see brownout doctor
  130  interrupted`

const firstStepsHelp = `First steps:
  sudo brownout demo                  run five faults on a Raft cluster
  brownout init                       write scenario.yaml
  sudo brownout run scenario.yaml     run it
  brownout report --open              open its report in a browser`

const moreHelp = `More help:
  brownout help COMMAND or FIELD      details, as in help run or help expect
  brownout help all                   all commands, and the exit codes
  brownout help faults                all faults; for one: help disk.delay`

// mainCommands are the commands that the top-level help lists.
var mainCommands = []string{
	"init", "try", "run", "test", "list", "show", "report", "diagnose", "compare", "sweep", "profile", "hunt", "doctor",
}

// addCommands adds all commands to root, grouped by purpose, and sets the layout of the help.
func addCommands(root *cobra.Command) {
	add := func(title string, commands ...*cobra.Command) {
		root.AddGroup(&cobra.Group{ID: title, Title: title + ":"})
		for _, cmd := range commands {
			cmd.GroupID = title
			root.AddCommand(cmd)
		}
	}
	add("Run scenarios", execute.NewDemoCommand(), scaffold.NewInitCommand(goPackageFiles), host.NewTryCommand(),
		execute.NewRunCommand(),
		execute.NewTestCommand(),
		execute.NewListCommand(), execute.NewLearnCommand())
	add("Inspect results", host.NewLsCommand(), campaigns.NewShowCommand(), campaigns.NewReportCommand(),
		inspect.NewServeCommand(), inspect.NewCheckCommand(),
		inspect.NewDiagnoseCommand(), inspect.NewTraceCommand(), inspect.NewExportCommand())
	add("Experiment", campaigns.NewCompareCommand(), campaigns.NewWhatifCommand(), campaigns.NewSweepCommand(),
		campaigns.NewProfileCommand(),
		campaigns.NewMergeCommand(), campaigns.NewHuntCommand(), campaigns.NewCrashtestCommand())
	add("Long-running cluster", host.NewUpCommand(), host.NewFaultCommand(), host.NewEnterCommand(),
		host.NewProbeCommand(),
		host.NewPcapCommand(),
		host.NewDownCommand())
	add("Host", host.NewDoctorCommand(), host.NewCalibrateCommand(), host.NewTargetCommand(), host.NewCleanCommand())
	root.AddCommand(scaffold.NewSchemaCommand(), newManCommand(), newVersionCommand())

	root.SetUsageTemplate(root.UsageTemplate() + "{{if not .HasParent}}\n" + exitCodesHelp + "\n{{end}}")
	root.SetHelpFunc(func(cmd *cobra.Command, _ []string) {
		if cmd.HasParent() {
			fmt.Fprint(console.Stdout, commandHelp(cmd, console.OutputWidth(os.Stdout)))
			return
		}
		printShortHelp(root)
	})
	root.SetHelpCommand(newHelpCommand())
	root.InitDefaultHelpCmd()
}

// commandHelp returns a command's description, usage, examples and flags, wrapped to width.
func commandHelp(cmd *cobra.Command, width int) string {
	usage := cmd.UsageString()
	if flags := cmd.LocalFlags(); flags.HasAvailableFlags() {
		usage = strings.Replace(usage, flags.FlagUsages(), flags.FlagUsagesWrapped(width), 1)
	}
	return console.WrapRows(strings.TrimSpace(cmp.Or(cmd.Long, cmd.Short))+"\n\n"+usage, width)
}

// printShortHelp prints the top-level help, which fits on one screen.
func printShortHelp(root *cobra.Command) {
	fmt.Fprintf(console.Stdout, "%s\n\n%s\n\nCommands:\n", root.Short, firstStepsHelp)
	for _, cmd := range root.Commands() {
		if slices.Contains(mainCommands, cmd.Name()) {
			usage.PrintHelpRow(console.Stdout, 12, "  "+cmd.Name(), cmd.Short)
		}
	}
	fmt.Fprintf(console.Stdout, "\n%s\n", moreHelp)
}

func newHelpCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "help [COMMAND | FAULT | ACTION | FIELD | all | faults | scenario]",
		Short: "Describe a command, a fault, an action or a scenario field",
		Example: "  brownout help run\n  brownout help all\n  brownout help faults\n  brownout help disk.delay\n" +
			"  brownout help leader.move\n  brownout help expect\n  brownout help target.leader\n" +
			"  brownout help selectors",
		ValidArgsFunction: func(cmd *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
			return helpTopics(cmd.Root()), cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(cmd *cobra.Command, args []string) error { return showHelp(cmd.Root(), args) },
	}
}

func helpTopics(root *cobra.Command) []string {
	topics := append(usage.CommandNames(root), "all", "faults", usage.ScenarioTopic, usage.SelectorsTopic)
	for _, k := range plan.Kinds {
		topics = append(topics, k.Name)
	}
	for _, k := range plan.FixKinds {
		topics = append(topics, k.Name)
	}
	for _, f := range scenarios.DescribeFields("")[0].Fields {
		if !slices.Contains(topics, f.Name) {
			topics = append(topics, f.Name)
		}
	}
	return topics
}

func showHelp(root *cobra.Command, args []string) error {
	if len(args) == 0 {
		return root.Help()
	}
	topic := strings.ToLower(args[len(args)-1])
	if usage.PrintFaultHelp(console.Stdout, topic) {
		usage.PrintFieldPointer(console.Stdout, topic)
		return nil
	}
	if cmd, _, err := root.Find(args); err == nil {
		cmd.InitDefaultHelpFlag()
		err := cmd.Help()
		usage.PrintFieldPointer(console.Stdout, strings.Join(args, "."))
		return err
	}
	if topic == usage.SelectorsTopic {
		usage.PrintSelectorHelp(console.Stdout)
		return nil
	}
	if topic == "all" {
		root.InitDefaultHelpFlag()
		root.InitDefaultVersionFlag()
		fmt.Fprint(console.Stdout, console.WrapRows(root.UsageString(), console.OutputWidth(os.Stdout)))
		return nil
	}
	path := strings.ToLower(strings.Join(args, "."))
	if usage.PrintFieldHelp(console.Stdout, path) {
		return nil
	}

	next := "all"
	if strings.Contains(topic, ".") {
		next = "faults"
	}
	next = cmp.Or(nearest.BestMatch(topic, helpTopics(root)), scenarios.SimilarField(usage.FieldPath(path)), next)
	if f, isShortName := profile.LookupFault(topic); isShortName {
		next = f.Kind
	}
	return usage.ErrorWithHint(fmt.Sprintf("unknown help topic %q", strings.Join(args, " ")),
		usage.SuggestedCommand("help", next))
}

package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"brownout/internal/nearest"
	"brownout/internal/report/text"
	"brownout/scenarios"
)

// A starter is a built-in scenario to try first. It needs no external program.
type starter struct {
	name    string
	summary string // begins with the topic, and fits on one line with the name
}

// starters are the scenarios with which "brownout list" begins. There is one for each of the seven causes of slowness.
var starters = []starter{
	{"quickstart", "Start here: a slow disk on a follower, then the leader"},
	{"net-delay-leader", "Network: latency between the leader and its followers"},
	{"cpu-steal-leader", "CPU: another process takes half of the leader's CPU"},
	{"slow-leader-disk", "Disk: a slow fsync on the leader delays every write"},
	{"gc-pause-leader", "GC pauses: the tail latency rises, but not the median"},
	{"codec-xml-leader", "Serialization: a verbose codec keeps the CPU busy"},
	{"cpu-quota-leader", "Throttling: a CPU limit raises the tail latency"},
	{"lock-hold-leader", "Lock contention: clients wait while the CPU is idle"},
	{"kill-leader", "Crash: an election follows, and no write is lost"},
	{"partition-leader", "Partition: a leader that is cut off must step down"},
	{"power-loss-all", "Power loss: only synced data survives"},
	{"retry-storm", "Overload: retries keep a store down after a stall"},
}

func newListCommand() *cobra.Command {
	var bugs, everything bool
	var tags []string
	cmd := &cobra.Command{
		Use:   "list [NAME]",
		Short: "List the built-in scenarios, or print one",
		Example: `  brownout list
  brownout list --tag disk
  brownout list quickstart           # print its YAML
  brownout init --from quickstart    # copy it to scenario.yaml`,
		Args: withUsageHint(cobra.MaximumNArgs(1)),
	}
	cmd.Flags().BoolVar(&bugs, "bugs", false, "list the scenarios that find bugs planted in kvserver")
	cmd.Flags().BoolVarP(&everything, "all", "a", false, "list all scenarios, with their whole summaries and their tags")
	cmd.Flags().StringSliceVar(&tags, "tag", nil, "`tags` that a scenario must have, such as disk or etcd")
	return withOutputFlag(cmd, "", func(_ context.Context, o *output, args []string) error {
		if len(args) == 1 {
			if args[0] == "faults" && !o.json && printFaultHelp(o.out, args[0]) {
				return nil
			}
			return printBuiltinScenario(o, args[0])
		}
		all := append(scenarios.List(), scenarios.ListLessons()...)
		if bugs {
			all = scenarios.ListBugs()
		}
		all, err := filterByTags(all, tags)
		if err != nil {
			return err
		}
		if o.json {
			return o.printJSON(all)
		}
		if !everything && !bugs && tags == nil {
			printOverview(o.out, all, isTerminal(os.Stdout))
			return nil
		}
		const nameWidth = 29
		for _, s := range all {
			line := fmt.Sprintf("%-*s  %s", nameWidth, s.Name, s.Summary)
			if len(s.Tags) > 0 {
				line += "  [" + strings.Join(s.Tags, ", ") + "]"
			}
			fmt.Fprintln(o.out, text.Wrap(line, o.term.Width, nameWidth+2))
		}
		return nil
	})
}

// filterByTags returns the scenarios that have all of the given tags.
func filterByTags(all []scenarios.Entry, tags []string) ([]scenarios.Entry, error) {
	for _, tag := range tags {
		var known []string
		for _, s := range all {
			known = append(known, s.Tags...)
		}
		if !slices.Contains(known, tag) {
			slices.Sort(known)
			known = slices.Compact(known)
			problem := fmt.Sprintf("--tag %q matches nothing; want one of %s", tag, strings.Join(known, ", "))
			return nil, usageErrorWithHint(problem,
				suggestedCommand("list", "--tag", cmp.Or(nearest.BestMatch(tag, known), "disk")))
		}
		all = slices.DeleteFunc(all, func(s scenarios.Entry) bool { return !slices.Contains(s.Tags, tag) })
	}
	return all, nil
}

// printOverview prints the starters, and then the other scenarios: their number on a terminal, and otherwise one line
// for each, so that scripts can read the names. No line is longer than 80 columns.
func printOverview(w io.Writer, all []scenarios.Entry, onTerminal bool) {
	for _, s := range starters {
		printOverviewRow(w, s.name, s.summary)
	}
	others := slices.DeleteFunc(slices.Clone(all), func(e scenarios.Entry) bool {
		return slices.ContainsFunc(starters, func(s starter) bool { return s.name == e.Name })
	})
	if onTerminal {
		fmt.Fprintf(w, "\nRun one    sudo brownout run NAME\n%-11sbrownout list --all, or --tag disk\n",
			fmt.Sprint(len(others), " more"))
		fmt.Fprintln(w, "Examples   brownout init --example, for PostgreSQL, MongoDB and other systems")
		return
	}
	for _, e := range others {
		printOverviewRow(w, e.Name, e.Summary)
	}
}

// printOverviewRow prints a scenario on one line. It shortens a summary that does not fit, at the end of a word.
func printOverviewRow(w io.Writer, name, summary string) {
	const width = 80
	line := fmt.Sprintf("%-23s  %s", name, summary)
	if utf8.RuneCountInString(line) > width {
		line, _, _ = strings.Cut(text.Wrap(line, width-1, 0), "\n")
		line += "…"
	}
	fmt.Fprintln(w, line)
}

// printBuiltinScenario prints the YAML of a built-in scenario.
func printBuiltinScenario(o *output, name string) error {
	source, err := builtinScenarioSource(name)
	if err != nil {
		return &usageError{err}
	}
	if o.json {
		return o.printJSON(map[string]string{"name": name, "source": string(source)})
	}
	_, err = o.out.Write(source)
	return err
}

// builtinScenarioSource returns the YAML of a built-in scenario.
func builtinScenarioSource(name string) ([]byte, error) {
	if source, ok := scenarios.Get(name); ok {
		return source, nil
	}
	var names []string
	for _, s := range slices.Concat(scenarios.List(), scenarios.ListLessons(), scenarios.ListBugs()) {
		names = append(names, s.Name)
	}
	hint := cmp.Or(nearest.DidYouMean(nearest.MultiWordMatches(name, names)), "brownout list shows their names")
	return nil, fmt.Errorf("no built-in scenario %q: %s", name, hint)
}

package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"brownout/internal/nearest"
	"brownout/internal/report/text"
	"brownout/scenarios"
)

// featuredScenarios are the scenarios that "brownout list" shows by default on a terminal. They need no external
// program.
var featuredScenarios = []string{
	"quickstart", "slow-leader-disk", "slow-follower-disk", "kill-leader", "pause-leader", "partition-leader",
	"net-delay-leader", "net-loss-leader", "cpu-quota-leader", "memory-limit-leader", "power-loss-all", "retry-storm",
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
	cmd.Flags().BoolVarP(&everything, "all", "a", false, "list all scenarios on a terminal too, not only the starters")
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
		if isTerminal(os.Stdout) && !everything && !bugs && tags == nil {
			printFeaturedScenarios(o.out, all)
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

func printFeaturedScenarios(w io.Writer, all []scenarios.Entry) {
	for _, s := range all {
		if slices.Contains(featuredScenarios, s.Name) {
			printHelpRow(w, 21, s.Name, s.Summary)
		}
	}
	fmt.Fprintf(w, "\n%d more: brownout list --all, or --tag disk. To run one: sudo brownout run NAME\n",
		len(all)-len(featuredScenarios))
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

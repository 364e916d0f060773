package execute

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/usage"
	"brownout/internal/nearest"
	"brownout/internal/target"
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

func NewListCommand() *cobra.Command {
	var bugs, everything bool
	var tags []string
	cmd := &cobra.Command{
		Use:   "list [NAME|TAG]",
		Short: "List the built-in scenarios, or print one",
		Long: `List the built-in scenarios, those with a tag, or print the YAML of one.

A terminal shows the first scenarios to try, and the tags that group the others.
A pipe gets every scenario on one line, which begins with its name.`,
		Example: `  brownout list
  brownout list --tag disk
  brownout list quickstart           # print its YAML
  brownout init --from quickstart    # copy it to scenario.yaml`,
		Args: usage.WithHint(cobra.MaximumNArgs(1)),
	}
	cmd.Flags().BoolVar(&bugs, "bugs", false, "list the scenarios that find bugs planted in kvserver")
	cmd.Flags().BoolVarP(&everything, "all", "a", false,
		"list all scenarios except those of --bugs, with whole summaries and tags")
	cmd.Flags().StringSliceVar(&tags, "tag", nil, "`tags` that a scenario must have, such as disk or etcd")
	return console.WithOutputFlag(cmd, "", func(_ context.Context, o *console.Output, args []string) error {
		all := append(scenarios.List(), scenarios.ListLessons()...)
		if bugs {
			all = scenarios.ListBugs()
		}
		if len(args) == 1 {
			if args[0] == "faults" && !o.JSON && usage.PrintFaultHelp(o.Out, args[0]) {
				return nil
			}
			if usage.IsScenario(args[0]) || countTags(all)[args[0]] == 0 {
				return PrintBuiltinScenario(o, args[0])
			}
			tags = append(tags, args[0])
		}

		all, err := filterByTags(all, tags)
		if err != nil {
			return err
		}
		if o.JSON {
			return o.PrintJSON(all)
		}

		wantsOverview := !everything && !bugs && tags == nil
		if wantsOverview && o.OnTerminal {
			printOverview(o.WrappedOut(), all)
			return nil
		}
		if wantsOverview {
			slices.SortStableFunc(all, func(a, b scenarios.Entry) int { return starterRank(a) - starterRank(b) })
		}
		printScenarioRows(o.ListOut(), all)
		return nil
	})
}

// starterRank returns a scenario's position among the starters. All other scenarios come after those.
func starterRank(e scenarios.Entry) int {
	if i := slices.IndexFunc(starters, func(s starter) bool { return s.name == e.Name }); i >= 0 {
		return i
	}
	return len(starters)
}

// countTags returns the number of scenarios that have each tag.
func countTags(all []scenarios.Entry) map[string]int {
	counts := map[string]int{}
	for _, s := range all {
		for _, tag := range s.Tags {
			counts[tag]++
		}
	}
	return counts
}

// filterByTags returns the scenarios that have all of the given tags.
func filterByTags(all []scenarios.Entry, tags []string) ([]scenarios.Entry, error) {
	for _, tag := range tags {
		known := slices.Sorted(maps.Keys(countTags(all)))
		if !slices.Contains(known, tag) {
			hint := cmp.Or(nearest.Hint(tag, known), "want one of "+strings.Join(known, ", "))
			return nil, &console.UsageError{Err: fmt.Errorf("--tag %q matches nothing; %s", tag, hint)}
		}
		all = slices.DeleteFunc(all, func(s scenarios.Entry) bool { return !slices.Contains(s.Tags, tag) })
	}
	return all, nil
}

// printOverview prints the starters, and the tags that group all scenarios. It fits a terminal of 80 by 24.
func printOverview(w io.Writer, all []scenarios.Entry) {
	fmt.Fprintln(w, "First scenarios to try, with: sudo brownout run NAME")
	for _, s := range starters {
		fmt.Fprintf(w, "  %-18s%s\n", s.name, s.summary)
	}

	var faultTags, targetTags []string
	counts := countTags(all)
	for _, tag := range slices.Sorted(maps.Keys(counts)) {
		group := fmt.Sprintf("%s(%d)", tag, counts[tag])
		if _, isTarget := target.Lookup(tag); isTarget {
			targetTags = append(targetTags, group)
		} else {
			faultTags = append(faultTags, group)
		}
	}

	fmt.Fprintf(w, "\nGroups of all %d scenarios; list one with: brownout list --tag disk\n", len(all))
	fmt.Fprintln(w, "  by fault  ", strings.Join(faultTags, " "))
	fmt.Fprintln(w, "  by target ", strings.Join(targetTags, " "))
	fmt.Fprintln(w, "\nAll scenarios: brownout list --all")
	fmt.Fprintln(w, "PostgreSQL, MongoDB and other systems: brownout init --example")
}

func printScenarioRows(w io.Writer, all []scenarios.Entry) {
	for _, s := range all {
		row := fmt.Sprintf("%-29s  %s", s.Name, s.Summary)
		if len(s.Tags) > 0 {
			row += "  [" + strings.Join(s.Tags, ", ") + "]"
		}
		fmt.Fprintln(w, row)
	}
}

// PrintBuiltinScenario prints the YAML of a built-in scenario.
func PrintBuiltinScenario(o *console.Output, name string) error {
	source, err := BuiltinScenarioSource(name)
	if err != nil {
		return &console.UsageError{Err: err}
	}
	if o.JSON {
		return o.PrintJSON(map[string]string{"name": name, "source": string(source)})
	}
	_, err = o.Out.Write(source)
	return err
}

// BuiltinScenarioSource returns the YAML of a built-in scenario.
func BuiltinScenarioSource(name string) ([]byte, error) {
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

package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"brownout/internal/nearest"
	"brownout/internal/report/text"
	"brownout/scenarios"
)

func listCommand() *cobra.Command {
	var bugs bool
	cmd := &cobra.Command{
		Use:   "list [NAME]",
		Short: "List the built-in scenarios, or print one",
		Example: `  brownout list
  brownout list quickstart           # print its YAML
  brownout init --from quickstart    # copy it to scenario.yaml`,
		Args: usageArgs(cobra.MaximumNArgs(1)),
	}
	cmd.Flags().BoolVar(&bugs, "bugs", false, "list the scenarios that find bugs planted in kvserver")
	return withOutput(cmd, "", func(_ context.Context, o *output, args []string) error {
		if len(args) == 1 {
			return printBuiltin(o, args[0])
		}
		all := append(scenarios.List(), scenarios.ListLessons()...)
		if bugs {
			all = scenarios.ListBugs()
		}
		if o.json {
			return o.print(all)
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

// printBuiltin prints the YAML of a built-in scenario.
func printBuiltin(o *output, name string) error {
	source, err := builtinSource(name)
	if err != nil {
		return &usageError{err}
	}
	if o.json {
		return o.print(map[string]string{"name": name, "source": string(source)})
	}
	_, err = o.out.Write(source)
	return err
}

// builtinSource returns the YAML of a built-in scenario.
func builtinSource(name string) ([]byte, error) {
	if source, ok := scenarios.Get(name); ok {
		return source, nil
	}
	var names []string
	for _, s := range slices.Concat(scenarios.List(), scenarios.ListLessons(), scenarios.ListBugs()) {
		names = append(names, s.Name)
	}
	hint := cmp.Or(nearest.Hint(name, names), "brownout list shows their names")
	return nil, fmt.Errorf("no built-in scenario %q: %s", name, hint)
}

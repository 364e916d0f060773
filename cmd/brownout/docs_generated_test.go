package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"brownout/internal/dev/doctest"
)

// flagUsagePattern matches a flag and its description in the help.
var flagUsagePattern = regexp.MustCompile(`(?m)^ +(-.*?)  +(.*)$`)

func TestGeneratedCommandReferenceIsUpToDate(t *testing.T) {
	doctest.CheckGenerated(t, "../../docs/reference/commands.md", "commands", commandSections(newRootCommand()))
}

// commandSections returns a Markdown section for each subcommand of parent, in alphabetical order.
func commandSections(parent *cobra.Command) string {
	var sections []string
	for _, cmd := range parent.Commands() {
		if !cmd.IsAvailableCommand() {
			continue
		}
		name := strings.TrimPrefix(cmd.CommandPath(), "brownout ")
		usage := strings.TrimSuffix(cmd.UseLine(), " [flags]")
		section := fmt.Sprintf("\n## %s\n\n%s: `%s`\n\n", name, cmd.Short, usage)
		usages := strings.ReplaceAll(cmd.LocalFlags().FlagUsages(), "[=true|false]", "") // It holds for every switch.
		for _, m := range flagUsagePattern.FindAllStringSubmatch(usages, -1) {
			section += doctest.ListItem(m[1], m[2])
		}
		sections = append(sections, strings.TrimRight(section, "\n")+"\n"+commandSections(cmd))
	}
	slices.Sort(sections)
	return strings.Join(sections, "")
}

package main

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"brownout/internal/dev/doctest"
)

// flagUsage matches a flag and its description in the help.
var flagUsage = regexp.MustCompile(`(?m)^ +(-.*?)  +(.*)$`)

func TestGeneratedCommands(t *testing.T) {
	var b strings.Builder
	var describe func(cmd *cobra.Command)
	described := map[string]bool{}
	describe = func(cmd *cobra.Command) {
		name := strings.TrimPrefix(cmd.CommandPath(), "brownout ")
		usage := strings.TrimSuffix(cmd.UseLine(), " [flags]")
		fmt.Fprintf(&b, "\n## %s\n\n%s: `%s`\n", name, cmd.Short, usage)
		list := ""
		var repeated []string
		for _, m := range flagUsage.FindAllStringSubmatch(cmd.LocalFlags().FlagUsages(), -1) {
			item := doctest.Item(m[1], m[2])
			if described[item] {
				repeated = append(repeated, strings.Fields(m[1][strings.Index(m[1], "--"):])[0])
				continue
			}
			described[item] = true
			list += item
		}
		if repeated != nil {
			list += "- " + doctest.Code(repeated...) + ": as above\n"
		}
		if list != "" {
			b.WriteString("\n" + list)
		}
		for _, sub := range cmd.Commands() {
			describe(sub)
		}
	}
	for _, cmd := range rootCommand().Commands() {
		if cmd.IsAvailableCommand() {
			describe(cmd)
		}
	}
	doctest.Generated(t, "../../docs/reference/commands.md", "commands", b.String())
}

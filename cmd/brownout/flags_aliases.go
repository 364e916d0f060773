package main

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// flagAliases has the second names of flags. A row without a command holds for every command that has the flag.
var flagAliases = []struct{ command, flag, alias string }{
	{"", "repeat", "count"},
	{"", "for", "timeout"},
	{"test", "details", "v"},
	{"man", "dir", "out"},
	{"pcap", "output", "out"},
}

// addFlagAliases makes cmd and its subcommands accept their [flagAliases]. An alias gets no row of its own in the help.
func addFlagAliases(cmd *cobra.Command) {
	flagOf := map[string]string{}
	for _, row := range flagAliases {
		flag := cmd.Flags().Lookup(row.flag)
		if flag != nil && (row.command == "" || row.command == cmd.Name()) {
			flagOf[row.alias] = row.flag
			flag.Usage = "(or --" + row.alias + ") " + flag.Usage
		}
	}
	cmd.Flags().SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		return pflag.NormalizedName(cmp.Or(flagOf[name], name))
	})

	for _, sub := range cmd.Commands() {
		addFlagAliases(sub)
	}
}

// normalizeFlags rewrites the flags of a command line that the parser does not know, but that have only one meaning:
// long flags with one dash, as in go test, and --json and --verbose.
func normalizeFlags(root *cobra.Command, args []string) []string {
	cmd, _, err := root.Find(args)
	if err != nil || cmd.Name() == "enter" { // the arguments of enter include another program's flags
		return args
	}
	cmd.InitDefaultHelpFlag()

	args = slices.Clone(args)
	for i := 0; i < len(args) && args[i] != "--"; i++ {
		if !strings.HasPrefix(args[i], "-") {
			continue
		}
		word := strings.TrimPrefix(args[i][1:], "-")
		name, _, hasValue := strings.Cut(word, "=")
		flag := cmd.Flag(name)

		switch {
		case len(args[i]) == 2:
			flag = cmd.Flags().ShorthandLookup(name)
		case flag != nil:
			args[i] = "--" + word
		case word == "json" && hasFormatFlag(cmd):
			args[i] = "--output=json"
		case word == "verbose" && cmd.Flag("details") != nil:
			args[i] = "--details"
		}

		if flag != nil && takesValue(flag) && !hasValue {
			i++ // the value may look like a flag
		}
	}
	return args
}

// hasFormatFlag reports whether --output selects the command's output format. In pcap, it names a file.
func hasFormatFlag(cmd *cobra.Command) bool {
	flag := cmd.Flag("output")
	return flag != nil && flag.DefValue == "text"
}

func takesValue(flag *pflag.Flag) bool { return flag.NoOptDefVal == "" }

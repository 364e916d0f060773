package usage

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// FlagAliases has the second names of flags. A row without a command holds for every command that has the flag.
var FlagAliases = []struct{ Command, Flag, Alias string }{
	{"", "repeat", "count"},
	{"", "for", "timeout"},
	{"test", "details", "v"},
	{"man", "dir", "out"},
	{"pcap", "output", "out"},
}

// AddFlagAliases makes cmd and its subcommands accept their [FlagAliases]. An alias gets no row of its own in the help.
func AddFlagAliases(cmd *cobra.Command) {
	flagOf := map[string]string{}
	for _, row := range FlagAliases {
		flag := cmd.Flags().Lookup(row.Flag)
		if flag != nil && (row.Command == "" || row.Command == cmd.Name()) {
			flagOf[row.Alias] = row.Flag
			flag.Usage = "(or --" + row.Alias + ") " + flag.Usage
		}
	}
	cmd.Flags().SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		return pflag.NormalizedName(cmp.Or(flagOf[name], name))
	})

	for _, sub := range cmd.Commands() {
		AddFlagAliases(sub)
	}
}

// NormalizeFlags rewrites the flags of a command line that the parser does not know, but that have only one meaning:
// long flags with one dash, as in go test, and --json and --verbose.
func NormalizeFlags(root *cobra.Command, args []string) []string {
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
		case word == "json" && HasFormatFlag(cmd):
			args[i] = "--output=json"
		case word == "verbose" && cmd.Flag("details") != nil:
			args[i] = "--details"
		}

		if flag != nil && TakesValue(flag) && !hasValue {
			i++ // the value may look like a flag
		}
	}
	return args
}

// HasFormatFlag reports whether --output selects the command's output format. In pcap, it names a file.
func HasFormatFlag(cmd *cobra.Command) bool {
	flag := cmd.Flag("output")
	return flag != nil && flag.DefValue == "text"
}

func TakesValue(flag *pflag.Flag) bool { return flag.NoOptDefVal == "" }

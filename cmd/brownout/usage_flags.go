package main

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"brownout/internal/nearest"
)

// loadToolFlags maps the flag names of other load testing tools to the equivalent scenario field. example is a sample
// value, and unit is appended to a value that is a bare number.
var loadToolFlags = []struct{ flags, path, example, unit string }{
	{"rate rps qps tps", "workload.load.rate", "100/s", "/s"},
	{"clients vus users concurrency connections threads", "workload.load.clients", "16", ""},
	{"duration time baseline", "timeline.baseline", "30s", "s"},
	{"warmup", "timeline.warmup", "5s", "s"},
	{"recovery", "timeline.recovery", "10s", "s"},
	{"timeout", "workload.timeout", "2s", "s"},
	{"keys", "workload.keys.count", "1000", ""},
	{"workload", "workload.kind", "kv", ""},
	{"nodes replicas", "target.nodes", "5", ""},
	{"seed", "seed", "42", ""},
}

// flagSuggestions maps flag names from other tools, and from other brownout commands, to the flags that the user may
// have meant.
var flagSuggestions = map[string][]string{
	"verbose": {"details", "v"}, "v": {"details"}, "debug": {"details", "v"}, "quiet": {"plain"}, "q": {"plain"},
	"format": {"output"}, "reporter": {"output"}, "dir": {"out"}, "output-dir": {"out"}, "output": {"out"},
	"count": {"repeat"}, "iterations": {"repeat", "count"}, "repeat": {"count"}, "grep": {"run"}, "filter": {"run"},
	"duration": {"for", "budget"}, "time": {"for", "budget"}, "check": {"dry-run"}, "validate": {"dry-run"},
	"bail": {"failfast"}, "retries": {"retry-inconclusive"}, "replicas": {"nodes"},
}

// flagTypeDescriptions describes the values of each type of flag.
var flagTypeDescriptions = map[string]string{
	"int": "a whole number", "int64": "a whole number", "uint64": "a whole number from 0", "float64": "a number",
	"intSlice": "whole numbers", "duration": "a duration with a unit, such as 30s", "bool": "true or false",
}

// rewordFlagError rewords an error of the flag parser. args is the whole command line.
func rewordFlagError(cmd *cobra.Command, args []string, err error) error {
	help := cmd.CommandPath() + " --help"
	if e, ok := errors.AsType[*pflag.ValueRequiredError](err); ok {
		_, usage := pflag.UnquoteUsage(e.GetFlag())
		return usageErrorWithHint(fmt.Sprintf("--%s needs a value: %s", e.GetFlag().Name, usage), help)
	}
	if e, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
		why := fmt.Sprint(e.Unwrap())
		if want := flagTypeDescriptions[e.GetFlag().Value.Type()]; want != "" {
			why = "want " + want
		}
		return usageErrorWithHint(fmt.Sprintf("--%s %q: %s", e.GetFlag().Name, e.GetValue(), why), help)
	}
	e, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return usageErrorWithHint(err.Error(), help)
	}
	at := slices.IndexFunc(args, func(arg string) bool {
		if short := e.GetSpecifiedShortnames(); short != "" {
			return strings.HasPrefix(arg, "-") && !strings.HasPrefix(arg, "--") && strings.HasSuffix(arg, short)
		}
		return strings.HasPrefix(arg+"=", "--"+e.GetSpecifiedName()+"=")
	})
	if at < 0 {
		return usageErrorWithHint(err.Error(), help)
	}
	flag, _, _ := strings.Cut(args[at], "=")
	if rest := suggestFlagCorrection(cmd, args[at], args[at+1:]); rest != nil {
		help = correctedCommand(slices.Concat(args[:at], rest))
	}
	return usageErrorWithHint("unknown flag: "+flag, help)
}

// suggestFlagCorrection returns a suggested replacement for an unknown flag and the arguments after it, or nil if it
// has no suggestion.
func suggestFlagCorrection(cmd *cobra.Command, arg string, after []string) []string {
	name, value, attached := strings.Cut(strings.TrimLeft(arg, "-"), "=")
	renamed := func(flag string) []string {
		if attached {
			flag += "=" + value
		}
		return append([]string{"--" + flag}, after...)
	}
	for _, other := range append([]string{name}, flagSuggestions[name]...) {
		if cmd.Flag(other) != nil {
			return renamed(other)
		}
	}
	if f := cmd.Flag("output"); name == "json" && f != nil && strings.Contains(f.Usage, "json") {
		return append([]string{"-o", "json"}, after...)
	}
	rest := after
	if !attached && len(after) > 0 && !strings.HasPrefix(after[0], "-") {
		value = after[0]
		rest = after[1:]
	}
	if isYAML(value) && slices.Contains([]string{"f", "c", "file", "config", "scenario"}, name) {
		return append([]string{value}, rest...)
	}
	if set := overrideForFlag(name, value); set != "" && cmd.Flag("set") != nil {
		return append([]string{"--set", set}, rest...)
	}
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	if similar := nearest.MultiWordMatches(name, names); similar != nil {
		return renamed(similar[0])
	}
	return nil
}

// overrideForFlag returns the --set value that is equivalent to a flag of another load testing tool, or "" if there is
// none.
func overrideForFlag(flag, value string) string {
	for _, f := range loadToolFlags {
		if !slices.Contains(strings.Fields(f.flags), flag) {
			continue
		}
		if _, err := strconv.ParseFloat(value, 64); err == nil {
			value += f.unit
		} else if value == "" {
			value = f.example
		}
		return f.path + "=" + value
	}
	return ""
}

package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"brownout/cmd/brownout/internal/execute"
	"brownout/cmd/brownout/internal/usage"
	"brownout/internal/nearest"
	"brownout/internal/plan"
	"brownout/internal/workload/catalog"
)

// relatedFlags maps the flags of other tools and commands to the flags that the user may have meant.
var relatedFlags = map[string][]string{
	"debug": {"details"}, "quiet": {"plain"}, "q": {"plain"},
	"format": {"output"}, "reporter": {"output"},
	"dir": {"out"}, "output-dir": {"out"}, "out-dir": {"out"}, "output": {"out"}, "o": {"out"},
	"iterations": {"repeat"}, "runs": {"repeat"}, "repeat": {"pairs", "tries"}, "count": {"pairs", "tries"},
	"grep": {"run"}, "filter": {"run"}, "check": {"dry-run"}, "validate": {"dry-run"},
	"duration": {"for", "budget"}, "time": {"for", "budget"}, "time-limit": {"for", "budget"},
	"max-time": {"for", "budget"}, "deadline": {"for", "budget"},
	"budget": {"for"}, "for": {"budget"}, "timeout": {"budget"},
	"bail": {"failfast"}, "retries": {"retry-inconclusive"}, "replicas": {"nodes"},
	"recovery": {"recover"}, "parallel": {"jobs"}, "j": {"jobs"},
}

// A fieldFlag is a flag of other load testing tools that is a field of a scenario in brownout.
type fieldFlag struct {
	names    string // separated by spaces
	path     string
	meaning  string
	example  string
	unit     string // the unit that a bare number is assumed to have
	commands string // the commands in which the field has that meaning, separated by spaces
}

const (
	timelineCommands = "run demo test compare sweep"
	loadCommands     = timelineCommands + " whatif hunt crashtest"
	workloadCommands = loadCommands + " profile try"
)

var fieldFlags = []fieldFlag{
	{"rate rps qps tps", "workload.load.rate", "the request rate", "100/s", "/s", loadCommands},
	{
		"clients vus users concurrency connections threads", "workload.load.clients",
		"the number of clients", "16", "", loadCommands + " profile",
	},
	{"request-timeout", "workload.timeout", "the timeout of each request", "2s", "s", workloadCommands},
	{"keys", "workload.keys.count", "the number of keys", "1000", "", workloadCommands},
	{"workload", "workload.kind", "the kind of workload", "kv", "", workloadCommands},
	{"warmup", "timeline.warmup", "the length of the warm-up", "5s", "s", timelineCommands},
	{"baseline", "timeline.baseline", "the time before the faults", "30s", "s", timelineCommands},
	{"recovery", "timeline.recovery", "the time after the faults", "10s", "s", timelineCommands},
}

// fits reports whether value has the form of the field's values. If not, it may be a positional argument.
func (f fieldFlag) fits(value string) bool {
	if f.path == "workload.kind" {
		return slices.ContainsFunc(catalog.Workloads, func(w catalog.Workload) bool { return w.Name == value })
	}
	return strings.IndexAny(value, "0123456789") == 0 && !usage.IsYAML(value)
}

// An unknownFlag is a flag that its command does not have, with its place in the command line.
type unknownFlag struct {
	cmd           *cobra.Command
	name          string   // without dashes
	value         string   // the text after "=", or else the next argument unless that is a flag
	isAttached    bool     // whether the value follows "="
	before, after []string // the other arguments
}

func newUnknownFlag(cmd *cobra.Command, args []string, at int) unknownFlag {
	u := unknownFlag{cmd: cmd, before: args[:at], after: args[at+1:]}
	u.name, u.value, u.isAttached = strings.Cut(strings.TrimLeft(args[at], "-"), "=")
	if !u.isAttached && len(u.after) > 0 && !strings.HasPrefix(u.after[0], "-") {
		u.value = u.after[0]
	}
	return u
}

// advise returns what the user should know about the flag, and a corrected command line. Either may be empty. A
// correction keeps all other arguments, and has no value that the user did not give.
func (u unknownFlag) advise() (advice string, corrected []string) {
	command := u.cmd.Name()
	if why := whyOmitted(command, u.name); why != "" {
		return fmt.Sprintf("It does not apply to %s: %s", command, why), nil
	}
	if usage.HasWord("duration time", u.name) && usage.HasWord("run demo test sweep", command) {
		return "A run lasts as long as its timeline: change a phase, as with --set timeline.baseline=TIME. " +
			"--for TIME cancels the command after that time", nil
	}
	if u.isFaultParameter() {
		return "A fault's parameters have the form NAME=VALUE", u.replaceFlagAndValue(u.name + "=" + u.value)
	}
	if u.namesTheScenario() {
		return "The scenario needs no flag", u.replaceFlagAndValue(u.value)
	}

	for _, name := range relatedFlags[u.name] {
		if flag := u.cmd.Flag(name); flag != nil {
			return u.suggestFlag(flag)
		}
	}
	for _, field := range fieldFlags {
		if usage.HasWord(field.names, u.name) {
			return u.suggestField(field)
		}
	}

	// A flag's opposite and another command's flag may look like a flag of this command, but are no typing errors.
	if u.cmd.Flag("no-"+u.name) != nil {
		return fmt.Sprintf("That is the default, and --no-%s turns it off", u.name), nil
	}
	if flag := u.cmd.Flag(strings.TrimPrefix(u.name, "no-")); flag != nil && flag.Name != u.name {
		if usage.TakesValue(flag) || u.isAttached {
			return "", nil
		}
		return "", u.replace("--" + flag.Name + "=false")
	}
	if owners := commandsWithFlag(u.cmd.Root(), u.name); owners != nil && len(u.name) > 1 {
		return "It is a flag of " + strings.Join(owners, ", "), nil
	}

	if flag := u.similarFlag(); flag != nil {
		return u.suggestFlag(flag)
	}
	return "", nil
}

// whyOmitted returns the reason why a command lacks a shared flag or its alias, or "".
func whyOmitted(command, name string) string {
	for _, row := range usage.FlagAliases {
		if row.Command == "" && row.Alias == name {
			name = row.Flag
		}
	}
	return execute.OmittedFlags[command][name]
}

// isFaultParameter reports whether the flag and its value are a parameter of the fault that "fault add" injects.
func (u unknownFlag) isFaultParameter() bool {
	kind, isFault := plan.LookupKind(u.cmd.Flags().Arg(0))
	if u.cmd.Name() != "add" || !isFault || u.value == "" {
		return false
	}
	isNamed := func(p plan.Param) bool { return p.Name == u.name }
	return usage.HasWord("on from to for name", u.name) || slices.ContainsFunc(kind.Params, isNamed)
}

// namesTheScenario reports whether the flag's value is the only scenario of a command that takes one.
func (u unknownFlag) namesTheScenario() bool {
	takesScenario := u.cmd.Flag("set") != nil && u.cmd.ValidateArgs([]string{u.value}) == nil
	if !takesScenario || !usage.HasWord("f c file config scenario", u.name) {
		return false
	}
	// hunt is also a scenario
	isAnother := func(arg string) bool { return usage.IsScenario(arg) && arg != u.cmd.Name() }
	return usage.IsScenario(u.value) && !slices.ContainsFunc(u.replaceFlagAndValue(), isAnother)
}

// suggestFlag describes a flag, so that the user can see whether it does what they meant. It corrects the command line
// only if the user's value suits the flag.
func (u unknownFlag) suggestFlag(flag *pflag.Flag) (advice string, corrected []string) {
	_, usage := pflag.UnquoteUsage(flag)
	advice = fmt.Sprintf("The closest is --%s: %s", flag.Name, usage)
	switch {
	case !u.valueSuits(flag):
		return advice, nil
	case u.isAttached:
		return advice, u.replace("--" + flag.Name + "=" + u.value)
	}
	return advice, u.replace("--" + flag.Name)
}

func (u unknownFlag) valueSuits(flag *pflag.Flag) bool {
	if !usage.TakesValue(flag) {
		_, err := strconv.ParseBool(u.value)
		isBool := err == nil
		return isBool == u.isAttached // "--keep false" would turn the flag on
	}

	if flag.Name == "output" && usage.HasFormatFlag(u.cmd) {
		return usage.HasWord("text json", u.value)
	}
	namesPath := flag.Name == "out" || flag.Name == "output" || flag.Name == "dir"
	if namesPath && (u.name == "format" || usage.HasWord("text json yaml xml html md csv pdf junit", u.value)) {
		return false
	}
	return u.value != "" && flag.Value.Set(u.value) == nil // setting it is harmless, because the command will not run
}

func (u unknownFlag) suggestField(field fieldFlag) (advice string, corrected []string) {
	if field.path == "workload.load.rate" && u.cmd.Flag("load") != nil {
		return "--load sets the request rate, for example --load " + field.example, nil
	}
	if !usage.HasWord(field.commands, u.cmd.Name()) {
		return "", nil
	}

	advice = fmt.Sprintf("The field %s is %s", field.path, field.meaning)
	if !field.fits(u.value) {
		return fmt.Sprintf("%s, for example --set %s=%s", advice, field.path, field.example), nil
	}

	value := u.value
	if _, err := strconv.ParseFloat(value, 64); err == nil && field.unit != "" {
		value += field.unit
		advice += fmt.Sprintf("; this assumes that %s means %s", u.value, value)
	}
	return advice, u.replaceFlagAndValue("--set", field.path+"="+value)
}

// similarFlag returns the flag whose name the user has probably shortened or misspelled, or nil.
func (u unknownFlag) similarFlag() *pflag.Flag {
	if relatedFlags[u.name] != nil {
		return nil
	}

	typed := strings.ToLower(u.name)
	var names, completions []string
	u.cmd.Flags().VisitAll(func(flag *pflag.Flag) {
		if strings.HasPrefix(flag.Name, "no-") && !strings.HasPrefix(typed, "no") {
			return
		}
		names = append(names, flag.Name)
		if len(typed) > 2 && strings.HasPrefix(flag.Name, typed) {
			completions = append(completions, flag.Name)
		}
	})
	if len(completions) == 1 {
		return u.cmd.Flag(completions[0])
	}

	for _, row := range usage.FlagAliases {
		names = append(names, row.Alias)
	}
	match := nearest.BestMatch(typed, names)
	if strings.HasPrefix(typed, "no") && !strings.HasPrefix(match, "no") {
		return nil
	}
	return u.cmd.Flag(match)
}

// replace returns the command line with words in place of the flag.
func (u unknownFlag) replace(words ...string) []string {
	return slices.Concat(u.before, words, u.after)
}

// replaceFlagAndValue returns the command line with words in place of both the flag and its value.
func (u unknownFlag) replaceFlagAndValue(words ...string) []string {
	if !u.isAttached && u.value != "" {
		u.after = u.after[1:]
	}
	return u.replace(words...)
}

// commandsWithFlag returns the names of the commands that have a flag.
func commandsWithFlag(root *cobra.Command, flag string) (names []string) {
	for _, cmd := range root.Commands() {
		if cmd.Flag(flag) != nil {
			names = append(names, cmd.Name())
		}
	}
	return names
}

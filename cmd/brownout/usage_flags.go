package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"brownout/cmd/brownout/internal/usage"
)

// flagTypeDescriptions describes the values of each type of flag.
var flagTypeDescriptions = map[string]string{
	"int": "a whole number", "int64": "a whole number", "uint64": "a whole number from 0", "float64": "a number",
	"intSlice": "whole numbers", "duration": "a duration with a unit, such as 30s", "bool": "true or false",
}

// rewordFlagError rewords an error of the flag parser. args is the whole command line.
func rewordFlagError(cmd *cobra.Command, args []string, err error) error {
	help := cmd.CommandPath() + " --help"
	if e, ok := errors.AsType[*pflag.ValueRequiredError](err); ok {
		_, meaning := pflag.UnquoteUsage(e.GetFlag())
		return usage.ErrorWithHint(fmt.Sprintf("--%s needs a value: %s", e.GetFlag().Name, meaning), help)
	}
	if e, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
		why := fmt.Sprint(e.Unwrap())
		if want := flagTypeDescriptions[e.GetFlag().Value.Type()]; want != "" {
			why = "want " + want
		}
		return usage.ErrorWithHint(fmt.Sprintf("--%s %q: %s", e.GetFlag().Name, e.GetValue(), why), help)
	}
	e, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return usage.ErrorWithHint(err.Error(), help)
	}
	at := slices.IndexFunc(args, func(arg string) bool {
		if short := e.GetSpecifiedShortnames(); short != "" {
			return strings.HasPrefix(arg, "-") && !strings.HasPrefix(arg, "--") && strings.HasSuffix(arg, short)
		}
		return strings.HasPrefix(arg+"=", "--"+e.GetSpecifiedName()+"=")
	})
	if at < 0 {
		return usage.ErrorWithHint(err.Error(), help)
	}

	flag, _, _ := strings.Cut(args[at], "=")
	problem := "unknown flag: " + flag
	advice, corrected := newUnknownFlag(cmd, args, at).advise()
	if advice != "" {
		problem += ". " + advice
	}
	if corrected == nil {
		return usage.ErrorWithHint(problem, help)
	}
	return usage.ErrorWithHint(problem, usage.CorrectedCommand(corrected))
}

package main

import (
	"strings"
	"testing"

	"brownout/scenarios"
)

func TestSuggestedCommandsExist(t *testing.T) {
	for word, line := range commandSuggestions {
		cmd, args, err := newRootCommand().Find(strings.Fields(line))
		if err == nil {
			cmd.InitDefaultHelpFlag()
			err = cmd.ParseFlags(args)
		}
		if err == nil && !cmd.Flags().Changed("help") {
			err = cmd.ValidateArgs(cmd.Flags().Args())
		}
		if err != nil {
			t.Errorf("%s suggests %s: %v", word, line, err)
		}
	}
}

// The --set overrides that error messages suggest must be valid, and so must the scenarios that "brownout list"
// features.
func TestSuggestedOverridesAndScenariosAreValid(t *testing.T) {
	for _, f := range loadToolFlags {
		if _, _, err := scenarios.Load("quickstart", []string{f.path + "=" + f.example}); err != nil {
			t.Error(err)
		}
	}
	for _, s := range starters {
		if _, _, err := scenarios.Load(s.name, nil); err != nil {
			t.Error(err)
		}
	}
}

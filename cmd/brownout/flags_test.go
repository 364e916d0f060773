package main

import (
	"strings"
	"testing"

	"brownout/cmd/brownout/internal/usage"
)

func TestCommandsThatRunScenariosHaveEachSharedFlagOrSayWhyNot(t *testing.T) {
	const commands = "demo try run test learn compare whatif sweep profile hunt crashtest up"
	const flags = "set target nodes seed keep no-stacks for timeout dry-run out output"

	for _, cmd := range newRootCommand().Commands() {
		if !usage.HasWord(commands, cmd.Name()) {
			if cmd.Flag("set") != nil {
				t.Errorf("add %s to the commands of this test", cmd.Name())
			}
			continue
		}
		for flag := range strings.FieldsSeq(flags) {
			if has, why := cmd.Flag(flag) != nil, whyOmitted(cmd.Name(), flag); has == (why != "") {
				t.Errorf("%s has --%s: %t, and the reason for omitting it is %q", cmd.Name(), flag, has, why)
			}
		}
	}
}

func TestAliasesSetTheirFlagAndHaveNoRowInTheHelp(t *testing.T) {
	for _, cmd := range newRootCommand().Commands() {
		for _, tt := range []struct{ flag, alias, value string }{{"repeat", "count", "7"}, {"for", "timeout", "7s"}} {
			flag := cmd.Flag(tt.flag)
			if flag == nil && cmd.Flag(tt.alias) == nil {
				continue
			}
			if err := cmd.ParseFlags([]string{"--" + tt.alias, tt.value}); err != nil || flag.Value.String() != tt.value {
				t.Errorf("%s --%s does not set --%s: %v", cmd.Name(), tt.alias, tt.flag, err)
			}
			if help := cmd.LocalFlags().FlagUsages(); strings.Contains(help, "  --"+tt.alias) {
				t.Errorf("%s has a row for --%s:\n%s", cmd.Name(), tt.alias, help)
			}
		}
	}
}

func TestFlagsWithOneMeaningAreAccepted(t *testing.T) {
	for given, want := range map[string]string{
		"test -run x -count=2 -failfast ./...": "test --run x --count=2 --failfast ./...",
		"test --run x -v -o json":              "test --run x -v -o json",
		"test -out o -nodes 5 -unknown":        "test --out o --nodes 5 -unknown",
		"test -help":                           "test --help",
		"test -- -run":                         "test -- -run",
		"test -run -seed":                      "test --run -seed",
		"run -seed 3 --json --verbose":         "run --seed 3 --output=json --details",
		"pcap n1-n2 --json":                    "pcap n1-n2 --json",
		"enter n1 etcdctl -cluster":            "enter n1 etcdctl -cluster",
		"check - -=":                           "check - -=",
		"":                                     "",
	} {
		if got := strings.Join(usage.NormalizeFlags(newRootCommand(), strings.Fields(given)), " "); got != want {
			t.Errorf("%s: %s, want %s", given, got, want)
		}
	}
}

package main

import (
	"slices"
	"strings"
	"testing"

	"brownout/internal/campaign/profile"
	"brownout/internal/campaign/shard"
	"brownout/internal/campaign/suite"
)

func TestCommandsThatRunScenariosHaveEachSharedFlagOrSayWhyNot(t *testing.T) {
	const commands = "demo try run test learn compare whatif sweep profile hunt crashtest up"
	const flags = "set target nodes seed keep no-stacks for timeout dry-run out output"

	for _, cmd := range newRootCommand().Commands() {
		if !hasWord(commands, cmd.Name()) {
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
		if got := strings.Join(normalizeFlags(newRootCommand(), strings.Fields(given)), " "); got != want {
			t.Errorf("%s: %s, want %s", given, got, want)
		}
	}
}

func TestHuntAndProfileTakeBothNamesOfAFault(t *testing.T) {
	for _, f := range profile.Faults {
		for _, filter := range [][]string{{f.Name}, {f.Kind}} {
			if got, err := selectProfileFaults(filter); !slices.Equal(got, []string{f.Name}) {
				t.Errorf("profile --fault %s selects %v: %v", filter, got, err)
			}
			if validateFaultFilter(filter) != nil || !filterSelects(filter, f.Kind) || filterSelects(filter, "disk.full") {
				t.Errorf("hunt --fault %s does not select just %s", filter, f.Kind)
			}
		}
	}
}

func TestSharedFlagsReachTheRunsOfASuite(t *testing.T) {
	load := func(seed uint64) []loadedScenario {
		flags := runOptions{repeat: 1, seed: seed, seedSet: true, keep: true, noStacks: true}
		all, err := testOptions{runOptions: flags}.selectScenarios([]string{"kill-leader"})
		if err != nil {
			t.Fatal(err)
		}
		return all
	}

	reporter := suiteReporter{o: &output{}, scenarios: load(7)}
	if got := reporter.beginRun(suite.Job{}); got.Plan.Seed != 7 || !got.KeepData || !got.NoStacks {
		t.Errorf("seed %d, KeepData %t, NoStacks %t", got.Plan.Seed, got.KeepData, got.NoStacks)
	}
	if suiteIdentity(reporter.scenarios, shard.Shard{}).Hash == suiteIdentity(load(8), shard.Shard{}).Hash {
		t.Error("shards with different seeds would be merged")
	}
}

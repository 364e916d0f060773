package inspect

import (
	"fmt"
	"strings"
	"testing"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/consoletest"
	"brownout/internal/run"
)

func TestParseProcessArgsSplitsPIDAndCgroupLists(t *testing.T) {
	for _, tt := range []struct {
		pids, cgroups, args []string
		want                string
	}{
		{[]string{"1,2", "3\n4"}, nil, []string{"5"}, "[1 2 3 4 5] []"},
		{[]string{"1"}, []string{"a,/b"}, []string{"2", "c.service"}, "[1 2] [a /b c.service]"},
		{nil, []string{"/sys/fs/cgroup/cpu,cpuacct/a,b"}, []string{"7"}, "[] [/sys/fs/cgroup/cpu,cpuacct/a b 7]"},
		{[]string{""}, nil, nil, "--pid is empty"},
		{[]string{"0"}, nil, nil, `--pid "0": want a process id`},
		{[]string{"1"}, nil, []string{"latest"}, `--pid "latest": want a process id`},
		{nil, []string{""}, nil, "--cgroup is empty"},
	} {
		pids, cgroups, err := parseProcessArgs(tt.pids, tt.cgroups, tt.args)
		got := fmt.Sprint(pids, cgroups)
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, tt.want) {
			t.Errorf("%q %q %q: %s, want %s", tt.pids, tt.cgroups, tt.args, got, tt.want)
		}
	}
}

func TestDiagnosisFitsAndBeginsWithItsAnswer(t *testing.T) {
	consoletest.CheckLayout(t, consoletest.PrintedBy(printExampleDiagnosis), `Client impact, 8s to 14s`, false)
}

func printExampleDiagnosis(o *console.Output) {
	suspect := run.Suspect{
		Culprit: "disk", Node: "n1", Evidence: []string{consoletest.LongSentence},
		Remedy: consoletest.LongSentence,
	}
	slow := run.SlowTime{Start: 8e9, End: 14e9, Text: "disk on n1: " +
		consoletest.LongSentence, Suspects: []run.Suspect{suspect}}
	threadTime := map[run.State]float64{}
	for _, state := range run.States {
		threadTime[state] = 0.1
	}
	account := run.Account{Nodes: []run.NodeAccount{{Node: "postgres-1", Time: threadTime}}}
	_ = o.PrintDiagnosis(run.Diagnosis{Slow: []run.SlowTime{slow}, Accounts: []run.Account{account}})
}

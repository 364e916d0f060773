package main

import (
	"fmt"
	"strings"
	"testing"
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

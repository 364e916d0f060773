package telemetry

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

type fakeExit struct{ wasKilled bool }

func (e fakeExit) WasKilled() bool { return e.wasKilled }
func (fakeExit) Close() error      { return nil }

// Each poll lists its processes as name=pid, followed by :port if the process listens. Polls are 600 ms apart. A signal
// ends the processes with a PID from 90, and the others exit by themselves.
func TestServerCountsAsExitedOnlyIfItsServiceIsGone(t *testing.T) {
	for _, tt := range []struct {
		name  string
		polls []string
		want  []int
	}{
		{
			"a database under a supervisor, until it listens again",
			[]string{"sh=1 db=2:5432 db=3", "sh=1 db=3", "sh=1 sleep=4", "sh=1 db=5", "sh=1 db=5:5432", "sh=1"},
			[]int{0, 1, 1, 1, 0, 1},
		},
		{
			"a supervisor that listens and has the server's name",
			[]string{"python=1:8008 python=2:80", "python=1:8008", "python=1:8008 python=3:80"},
			[]int{0, 1, 0},
		},
		{"an upgrade changes the name", []string{"sh=1 v1=2:80", "sh=1 nc=3:9", "sh=1 v2=4:80"}, []int{0, 1, 0}},
		{"a server that started after sampling", []string{"", "sh=1 db=2:5432", "sh=1"}, []int{0, 0, 1}},
		{"one worker, then all", []string{"sh=1 web=2:80 web=3:80", "sh=1 web=2:80", "sh=1"}, []int{0, 0, 1}},
		{
			"a killed worker that does not listen",
			[]string{"sh=1 worker=90", "sh=1 worker=90", "sh=1", "sh=1 worker=91"},
			[]int{0, 0, 1, 0},
		},
		{"one of two workers", []string{"worker=90 worker=91", "worker=90 worker=91", "worker=91"}, []int{0, 0, 0}},
		{"the backend of a connection", []string{"db=2:5432 db=90", "db=2:5432 db=90", "db=2:5432"}, []int{0, 0, 0}},
		{"a finished job", []string{"sh=1 migrate=2", "sh=1 migrate=2", "sh=1"}, []int{0, 0, 0}},
		{"a killed health check", []string{"sh=1 curl=90", "sh=1"}, []int{0, 0}},
		{"a later command that listens", []string{"sh=1", "sh=1 nc=90:9", "sh=1 nc=90:9", "sh=1"}, []int{0, 0, 0, 0}},
		{
			"a restart of the whole node, and then of the server alone",
			[]string{"sh=1 db=2:5432", "sh=3", "sh=3", "sh=3 db=4:5432", "sh=3"},
			[]int{0, 0, 0, 0, 1},
		},
	} {
		var addresses map[int][]string
		tracker := &serverTracker{
			listeningAddresses: func([]int) map[int][]string { return addresses },
			watchExit:          func(pid int) exitWatch { return fakeExit{pid >= 90} },
		}
		var got []int
		for i, poll := range tt.polls {
			running := map[int]string{}
			addresses = map[int][]string{}
			for process := range strings.FieldsSeq(poll) {
				process, port, listens := strings.Cut(process, ":")
				name, number, _ := strings.Cut(process, "=")
				pid, _ := strconv.Atoi(number)
				running[pid] = name
				if listens {
					addresses[pid] = []string{port}
				}
			}
			got = append(got, tracker.update(running, time.UnixMilli(600*int64(i))))
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}

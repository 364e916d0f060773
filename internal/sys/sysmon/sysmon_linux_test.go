package sysmon

import (
	"errors"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/dev/needs"
	"brownout/internal/sys/proc"
)

func TestNextThreadIDWrapsAroundAfterHighestID(t *testing.T) {
	for _, tt := range []struct {
		pid  int
		tids []int
		want int
		ok   bool
	}{
		{1, []int{4, 1, 2, 3}, 2, true},
		{32767, []int{300, 301, 32767}, 300, true},
		{7, []int{7}, 0, false},
		{7, []int{8, 9}, 0, false},
	} {
		if got, ok := nextThreadID(tt.pid, tt.tids); got != tt.want || ok != tt.ok {
			t.Errorf("after(%d, %v) = %d, %v; want %d, %v", tt.pid, tt.tids, got, ok, tt.want, tt.ok)
		}
	}
}

func TestSysmonTimerSlackIsRaisedAndRestored(t *testing.T) {
	needs.Host(t, needs.Root)
	tid, ok := findSysmon()
	if !ok {
		t.Fatal("no monitor thread")
	}
	procs, before := runtime.GOMAXPROCS(0), readSlack(tid)
	first, second := Relax(), Relax()
	var wake func()
	for _, step := range []struct {
		name  string
		do    func()
		procs int
		slack time.Duration
	}{
		{"two Relax calls are active", func() {}, procs + extraProcs, relaxedTimerSlack},
		{"one of the two callers calls Doze", func() { wake = Doze() }, procs + extraProcs, relaxedTimerSlack},
		{"only the caller of Doze remains", first, procs + extraProcs, DozeTimerSlack},
		{"the Doze call ends", func() { wake() }, procs + extraProcs, relaxedTimerSlack},
		{"the first restore function is called again", first, procs + extraProcs, relaxedTimerSlack},
		{"no Relax call is active", second, procs, before},
	} {
		step.do()
		if got := readSlack(tid); got != step.slack || runtime.GOMAXPROCS(0) != step.procs {
			t.Errorf("%s: timer slack %v and %d procs, want %s and %d", step.name, got, runtime.GOMAXPROCS(0),
				step.slack, step.procs)
		}
	}
}

// A thread that sysmon starts inherits its timer slack. The test sets the slack of a thread directly, because it cannot
// control when the runtime starts one.
func TestInheritedTimerSlackIsResetToDefault(t *testing.T) {
	needs.Host(t, needs.Root)
	runtime.LockOSThread() // never unlocked: the thread ends with the test
	if err := unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(relaxedTimerSlack), 0, 0, 0); err != nil {
		t.Fatal(err)
	}
	restore := Relax()
	restore() // triggers a final pass over all threads
	if got := readSlack(unix.Gettid()); got != proc.DefaultTimerSlack {
		t.Errorf("the thread has a timer slack of %v, want %v", got, proc.DefaultTimerSlack)
	}
}

func TestDemoteGivesARealTimeSysmonItsTimerSlack(t *testing.T) {
	needs.Host(t, needs.Root)
	tid, ok := findSysmon()
	if !ok {
		t.Fatal("no monitor thread")
	}
	switch err := unix.SchedSetAttr(tid, &unix.SchedAttr{Policy: unix.SCHED_FIFO, Priority: 1}, 0); {
	case errors.Is(err, unix.EPERM):
		t.Skip("needs leave to have real-time priority")
	case err != nil:
		t.Fatal(err)
	}
	defer setSlack(tid, 0)

	Demote()
	attr, err := unix.SchedGetAttr(tid, 0)
	if err != nil {
		t.Fatal(err)
	}
	if slack := readSlack(tid); attr.Policy != unix.SCHED_NORMAL || slack != relaxedTimerSlack {
		t.Errorf("sysmon has the policy %d and a timer slack of %v", attr.Policy, slack)
	}
}

package watch

import (
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/checker"
	"brownout/internal/history"
)

// parseTimedScript is like [parseScript], with one operation per second. A line may begin with "final" for the final
// phase, or with "later" for a pause of 40 s.
func parseTimedScript(script string) []history.Op {
	ops := parseScript(strings.NewReplacer("final", "", "later", "").Replace(script))
	var now time.Duration
	for i, line := range strings.Split(script, ";") {
		now += time.Second
		if strings.Contains(line, "later") {
			now += 40 * time.Second
		}
		if strings.Contains(line, "final") {
			ops[i].Phase = history.Final
		}
		ops[i].Due = int64(now)
		ops[i].Call = int64(now)
		ops[i].Return = int64(now) + 1
	}
	return ops
}

func TestSilentWatchIsAViolationUnlessAFaultExplainsIt(t *testing.T) {
	const (
		// Client 0 is silent from 3 s on. Client 1 receives the next event at 6 s.
		workload = "watch 1; put k1 v1 =1; poll k1:v1@1; put k1 v2 =2; watch1 2; poll1 k1:v2@2;"
		marked   = workload + "final put k9 v9 =3; poll1 k9:v9@3;"
		replaced = marked + "later poll; watch 2; poll k1:v2@2 k9:v9@3"
	)
	cut := func(node string, fromMS, toMS int64) Options {
		span := checker.Span{Start: fromMS * 1e6, End: toMS * 1e6}
		return Options{AllCuts: true, Cuts: []Cut{{span, node, "net.halfopen"}}}
	}
	for _, tt := range []struct {
		name, script string
		opt          Options
		verdict      checker.Verdict
		why          string
	}{
		{"watch is slow but catches up", marked + "poll; later poll k1:v2@2 k9:v9@3", faultFreeOptions, checker.OK, "5 events"},
		{"silent", replaced, faultFreeOptions, checker.Illegal, "stopped at revision 1 and was silent for 46s"},
		{"watch gets only progress notifications", marked + "later poll progress:1", faultFreeOptions, checker.Illegal, "stalled watch"},
		{"connection fault explains the silence", replaced, cut("n1", 3500, 5000), checker.OK, "silent for 46s"},
		{"connection fault is on another node", replaced, cut("n2", 3500, 5000), checker.Illegal, "stalled watch"},
		{"watch delivered events after the connection fault", replaced, cut("n1", 1200, 1800), checker.Illegal, "stalled watch"},
		{"connection fault starts after the stall", replaced, cut("n1", 10000, 11000), checker.Illegal, "stalled watch"},
		{"new watch after a connection fault is also silent", marked + "later poll; watch 2; poll", cut("n1", 3500, 5000), checker.Illegal, "stalled"},
		{"faults were not recorded", replaced, Options{}, checker.Unknown, "silent"},
		{"watcher waited too briefly to prove a stall", marked + "poll", faultFreeOptions, checker.Unknown, "stopped at revision 1"},
		{"polls fail", marked + "poll =!; later watch 2; poll =!", faultFreeOptions, checker.Illegal, "stalled watch"},
		{"watches are refused", marked + "poll =!; later watch 2 =!", faultFreeOptions, checker.Unknown, "no progress"},
		{"no marker", workload + "poll k1:v2@2", faultFreeOptions, checker.OK, "no marker"},
		{"silent watch is replaced and there is no write after the workload", workload + "watch 2; poll k1:v2@2", faultFreeOptions, checker.Unknown, "silent"},
	} {
		report, _ := checkWatches(t, New(tt.opt), parseTimedScript(tt.script))
		if f := report[1]; f.Verdict != tt.verdict || !strings.Contains(f.Why, tt.why) {
			t.Errorf("%s: %s: %s; want %s: %s", tt.name, f.Verdict, f.Why, tt.verdict, tt.why)
		}
	}
}

func TestTimedOutWriteThatWasAppliedMustProduceAnEvent(t *testing.T) {
	const (
		plain      = "watch 1; put k1 v1 =1; poll k1:v1@1;"
		coalescing = "watch 1 coalesces; put k1 v1 =1; poll k1:v1@1;"
		end        = "put k2 v3 =3; poll k2:v3@3"
		skips      = coalescing + "put k1 v8 =?; put k1 v2 =2;" + end
	)
	for _, tt := range []struct {
		script               string
		consecutive, missing bool
	}{
		{plain + "put k1 v2 =?;" + end, false, false},
		{plain + "put k1 v2 =?;" + end, true, true},
		{plain + "put k1 v2 =?; get k1 =2 k1:v2@2;" + end, false, true},
		{plain + "put k1 v2 =?; range k1 =2 k1:v2@2;" + end, false, true},
		{plain + "put k1 v2 =?; get k1 k1:v2@0;" + end, false, true},
		{plain + "put k1 v2 =?; get k1 k1:v2@0; watch 3;" + end, true, false},
		{plain + "delete k1 =?; get k1 =2;" + end, false, true},
		{plain + "delete k1 =?; get k1 stale;" + end, false, false},
		{coalescing + "put k1 v2 =?; final get k1 k1:v2@0;" + end, false, true},
		{coalescing + "delete k1 =?; final get k1;" + end, false, true},
		{coalescing + "put k1 v2 =?; get k1 k1:v2@0; put k1 v3 =3; poll k1:v3@3", true, false},
		{skips + "; put k1 v4 =4; poll k1:v4@4", false, true},
		{skips + "; put k1 v4 =5; poll k1:v4@5", false, false}, // the write of v8 may have revision 4
		{skips + "; put k2 v4 =5; poll k2:v4@5", false, true},
		{"watch ka 1; put kb v1 =1; put ka v2 =2; poll ka:v2@2 kax:v7@3", false, false},
		{"watch ka 1; put ka v1 =1; put ka v2 =2; poll ka:v2@2", false, true},
	} {
		report, labels := checkWatches(t, New(Options{Consecutive: tt.consecutive}), parseTimedScript(tt.script))
		if isMissingEvent(labels) != tt.missing ||
			(report[1].Verdict == checker.OK) == tt.missing {
			t.Errorf("%+v: %q, %s", tt, labels, report[1].Why)
		}
	}
}

func TestUndeliveredWatchEventReportsItsAgeAsDeliveryLatency(t *testing.T) {
	c := New(faultFreeOptions)
	checkWatches(t, c, parseTimedScript("watch 1; put k1 v1 =1; poll k1:v1@1; put k1 v2 =2; final put k9 v9 =3; later poll"))
	var seconds []int64
	for op := range c.(checker.Deriver).Derived {
		seconds = append(seconds, (op.Return-op.Due)/1e9)
	}
	if want := []int64{1, 42}; !slices.Equal(seconds, want) {
		t.Errorf("lags of %v s, want %v", seconds, want)
	}
}

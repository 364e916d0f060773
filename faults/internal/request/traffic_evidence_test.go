package request

import (
	"encoding/json"
	"testing"

	"brownout/faults/internal/fault"
	"brownout/internal/run"
	"brownout/internal/sys/httpproxy"
)

func TestFaultMustHitARequestOfTheApplication(t *testing.T) {
	counted := func(s samples, now httpproxy.Counts) samples {
		s.Traffic = &traffic{}
		s.Traffic.add(httpproxy.Counts{Matched: 10, Hit: 10}, now)
		return s
	}
	active := allEnded(errorRule, failed)
	checkFault(t, []row{
		{
			"one hit", counted(active, httpproxy.Counts{Matched: 12, Hit: 11}),
			yes("; it hit 1 of 2 matching requests").
				with(values{run.RequestsMatchedKey: 2, run.RequestsHitKey: 1, run.CallersWaitingKey: nil}),
		},
		{
			"a waiting caller",
			counted(allEnded(dropRule, silent), httpproxy.Counts{Matched: 12, Hit: 12, Waiting: 1, LongestWait: ms}),
			yes("1 still wait, for up to 1ms").with(values{run.CallersWaitingKey: 1, run.LongestWaitKey: int64(ms)}),
		},
		{"no hit yet", counted(active, httpproxy.Counts{Matched: 11, Hit: 10, Waiting: 1}), tooShort("none of 1")},
		{
			"the probe's verdict comes first",
			counted(allEnded(errorRule, slow(0)), httpproxy.Counts{Matched: 10, Hit: 10}),
			no("it hit 0 of 3"),
		},
	})

	seen := traffic{Counts: httpproxy.Counts{Matched: 2, Hit: 1}}
	if got := seen.judge(&fault.Findings{}); got != "; it hit 1 of 2 matching requests" {
		t.Errorf("without a waiting caller: %q", got)
	}
}

func TestFaultWithoutMatchingRequestsNamesTheOtherTraffic(t *testing.T) {
	rule := httpproxy.RuleID{Match: httpproxy.Match{Caller: "web", Port: 80, Protocol: httpproxy.HTTP, Path: "/pay"}}
	called := func(before, now callCounts) samples {
		s := allEnded(errorRule, failed)
		s.Traffic = &traffic{Port: 80, Others: callCounts{}}
		s.Traffic.addCalls(fault.Link{From: "web", To: "api"}, rule, before, now)
		return s
	}
	get := func(path string) httpproxy.Call {
		return httpproxy.Call{Caller: "web", Port: 80, Protocol: httpproxy.HTTP, Method: "GET", Path: path}
	}
	missed := func(why string) verdict { return noEffect(run.CauseNoAffectedCall, why) }
	earlier := callCounts{get("/pay"): 4, get("/a"): 9}
	encrypted := callCounts{{Caller: "web", Port: 80, Protocol: httpproxy.TLS}: 1}
	unreadable := callCounts{{Caller: "web", Port: 80, Protocol: httpproxy.Other}: 1}
	elsewhere := callCounts{{Caller: "job", Port: 80}: 1, {Caller: "web", Port: 81}: 1}
	checkFault(t, []row{
		{
			"only before the fault", called(earlier, earlier),
			missed("no request to port 80").with(values{run.RequestsBeforeKey: 4}),
		},
		{"other callers and ports", called(nil, elsewhere), missed("no request to port 80")},
		{"TLS", called(encrypted, encrypted), noEffect(run.CauseEncrypted, "api:80 speaks TLS")},
		{"another protocol", called(unreadable, unreadable), missed("api:80 speaks neither")},
		{
			"other paths", called(earlier, callCounts{get("/a"): 10, get("/b"): 2, get("/c"): 2, get("/d"): 3}),
			missed("sent GET /d, GET /b, GET /c, …"),
		},
	})

	three := traffic{Others: callCounts{get("/a"): 1, get("/b"): 1, get("/c"): 2}}
	if got := three.listOthers(); got != "GET /c, GET /a, GET /b" {
		t.Errorf("three calls are listed as %q", got)
	}
	if got, err := json.Marshal(three.Others); string(got) != `{"GET /a":1,"GET /b":1,"GET /c":2}` {
		t.Errorf("three calls are encoded as %s, %v", got, err)
	}
}

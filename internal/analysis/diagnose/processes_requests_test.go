package diagnose

import (
	"testing"

	"brownout/internal/run"
)

// conditionWait describes a thread that waits on a condition variable until another thread, which was idle, wakes it.
const conditionWait = "blocked/thread blocked in=futex"

// A thread counts as waiting for an event if a thread that was idle wakes it.
func TestThreadWokenByAnIdleThreadCountsAsAwaitingAnEvent(t *testing.T) {
	for wait, want := range map[string]bool{
		conditionWait: true,
		"blocked/request blocked/client in=futex":  true,
		"blocked/request blocked/message in=futex": true,
		"blocked/request blocked/timer in=futex":   false,
		"queued/thread blocked in=futex":           false,
		"blocked/thread blocked in=epoll":          false,
		"blocked/thread cpu in=futex":              false,
	} {
		assertEqual(t, wait, awaitsEvent(parseWait(wait)), want)
	}
}

// They must be about half of the node's requests or more.
func TestRequestsWaitingOnConditionVariablesAreIgnoredIfCommon(t *testing.T) {
	for _, tt := range []struct {
		name    string
		waiters run.RequestTotals
		want    int64
	}{
		{"46 % wait 10 ms", requestsFromClients(46, 10, conditionWait), 46},
		{"45 %", requestsFromClients(45, 10, conditionWait), 0},
		{"a shorter wait", requestsFromClients(46, 9, conditionWait), 0},
		{"a wait for the disk", requestsFromClients(46, 10, "disk"), 0},
	} {
		traffic := oneSecondOfTraffic(requestsByNode{"n1": {tt.waiters, {Count: 100 - tt.waiters.Count}}})
		assertEqual(t, tt.name, traffic.dropEventWaiters(), tt.want)
		assertEqual(t, tt.name+": left", sumRequests(traffic.node("n1").served, anyRequest).count, float64(100-tt.want))
	}
}

// Only each node's last sample counts.
func TestLongBlockedRequestsCountAsUnanswered(t *testing.T) {
	asleep := []run.RequestPart{parsePart(1, "blocked")}
	in := &Inspection{Requests: []run.RequestSample{
		{Node: "n1", Unfinished: []run.RequestTotals{{Count: 100, BucketLimitNS: 4e9, Parts: asleep}}},
		{Node: "n2", Unfinished: []run.RequestTotals{{Count: 1, BucketLimitNS: 4e9, Parts: asleep}}},
		{Node: "n1", Unfinished: []run.RequestTotals{
			{Count: 2, BucketLimitNS: 4e9, Parts: asleep},
			{Count: 4, BucketLimitNS: 4e9, Parts: asleep, Stream: true},
			{Count: 8, BucketLimitNS: 4 * longPollTime, Parts: asleep},
			{Count: 16, BucketLimitNS: 4e9},
			{Count: 32, BucketLimitNS: 4e9, Parts: []run.RequestPart{parsePart(1, "disk")}},
		}},
	}}
	assertEqual(t, "requests", in.countUnanswered(), 1+2)
}

package redis

import (
	"testing"
	"time"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/target/client"
	"brownout/internal/workload"
)

func TestWriteWithADeclaredErrorIsUnknownAndSentOnce(t *testing.T) {
	for _, tt := range []struct {
		reply, declared string
		want            history.Outcome
		wantSends       int
	}{
		{"-TRYAGAIN deposed", "TRYAGAIN", history.Unknown, 1},
		{"-LOADING the log", "LOADING", history.Unknown, 1},
		{"-READONLY deposed", "READONLY", history.Unknown, 1},
		{"-CLUSTERDOWN The cluster is down", "CLUSTERDOWN", history.Unknown, 1},
		{"-WRONGTYPE of key", "*", history.Unknown, 1},
		{"-TRYAGAIN deposed in term 7", "TRYAGAIN*term", history.Unknown, 1},
		{"-TRYAGAIN no leader", "TRYAGAIN*term", history.Fail, 3},
		{"-TRYAGAIN no leader", "tryagain", history.Fail, 3},
	} {
		f := newFakeServer(t, map[string]string{"SET": tt.reply})
		f.mu.Lock()
		f.refuseAfter = 2
		f.mu.Unlock()

		to := workload.Cluster{Options: client.UnknownErrors{tt.declared}.AddTo(nil)}
		reply := doWithTimeout(t, dial(t, to, f.addr()), time.Minute, putRequest)
		if sends := f.requestCount("SET"); reply.Outcome != tt.want || sends != tt.wantSends {
			t.Errorf("%+v: outcome %s after %d sends", tt, reply.Outcome, sends)
		}
	}
}

func TestDeclaredRedirectMovesOnlyTheNextWrite(t *testing.T) {
	for _, routing := range []string{"leader", "n1"} {
		primary := newFakeServer(t, map[string]string{"SET": "+OK"})
		deposed := newFakeServer(t, map[string]string{"SET": "-MOVED 1 " + primary.addr()})
		options := client.UnknownErrors{"*"}.AddTo(map[string]string{client.OptionThirdParty: "true"})
		c := dial(t, workload.Cluster{Routing: routing, Options: options}, deposed.addr(), primary.addr())

		for sends, want := range []history.Outcome{history.Unknown, history.OK} {
			reply := doWithTimeout(t, c, time.Minute, putRequest)
			if got := primary.requestCount("SET"); reply.Outcome != want || got != sends {
				t.Errorf("routing %s: outcome %s and %d writes on the primary, want %s and %d", routing, reply.Outcome, got, want, sends)
			}
		}
	}
}

func TestClusterClientFollowsASKUnlessItIsDeclared(t *testing.T) {
	for declared, want := range map[string]history.Outcome{"ASK": history.Unknown, "MOVED": history.OK} {
		importing := newFakeServer(t, map[string]string{"ASKING": "+OK", "SET": "+OK"})
		migrating := newFakeServer(t, map[string]string{"SET": "-ASK 1 " + importing.addr()})
		options := client.UnknownErrors{declared}.AddTo(map[string]string{OptionSlots: plan.Slots{0}.String()})
		c := dial(t, workload.Cluster{Routing: "n1", Options: options}, migrating.addr(), importing.addr())

		if reply := doWithTimeout(t, c, time.Minute, putRequest); reply.Outcome != want {
			t.Errorf("with %s declared: outcome %s, want %s", declared, reply.Outcome, want)
		}
	}
}

package nemesis

import (
	"fmt"
	"io"
	"testing"

	"brownout/cluster"
	"brownout/internal/plan"
)

func TestFollowersIncludeReplicasThatAreRejoining(t *testing.T) {
	st := []cluster.Status{
		{Node: "n1", Role: "leader", Leader: "n1"},
		{Node: "n2", Role: "follower"},
		{Node: "n3", Role: "candidate"},
		{Node: "n4", Err: io.EOF},
	}
	for _, tt := range []struct {
		fault    plan.Fault
		statuses []cluster.Status
		want     string
	}{
		{plan.Fault{Kind: "net.delay", From: "leader", To: "followers"}, st, "[n1>n2 n1>n3 n1>n4]"},
		{plan.Fault{Kind: "disk.delay", On: "followers"}, st, "[n2 n3 n4]"},
		{plan.Fault{Kind: "process.kill", On: "followers"}, st, "[n2 n3]"},
		{plan.Fault{Kind: "disk.delay", On: "followers"}, st[1:], "[n2]"},
	} {
		site, err := resolveSite(tt.fault, tt.statuses, nil)
		if got := fmt.Sprint(site.Names()); got != tt.want {
			t.Errorf("%s: %s (%v), want %s", tt.fault.Kind, got, err, tt.want)
		}
	}
}

package redis

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/internal/dev/needs"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/target/client"
	"brownout/internal/target/resp"
	"brownout/internal/target/targettest"
	"brownout/kvserver/slots"
)

func TestExternalClientsFollowAMigratingSlot(t *testing.T) {
	needs.Host(t, needs.Root, needs.ProgramVersion("redis-server", "7"))
	t.Parallel()
	server, err := Open(plan.Target{Kind: Kind.Name, Config: map[string]string{settingShards: "3", settingDownAfter: "1m"}}, "")
	needs.Supported(t, err)
	c := targettest.StartCluster(t, server, cluster.Config{Disk: cluster.DiskPlain, Ready: time.Minute})
	if got := c.Leaders(); !slices.Equal(got, []string{"n1", "n2", "n3"}) {
		t.Fatalf("leaders = %v", got)
	}
	to := targettest.ClientConfig(c)
	to.Shards = 3
	writer, err := NewDialer().Dial(t.Context(), to)
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	from := c.Nodes()[slots.ShardOf("a", 3)]
	next := c.Nodes()[(from.Index()+1)%3]
	write := func(step string, kind history.Kind, value string, want *cluster.Node) {
		rep := doWithTimeout(t, writer, time.Minute, history.Request{Kind: kind, Key: "a", Value: value})
		if rep.Outcome != history.OK || rep.Node != want.Name() {
			t.Fatalf("%s: %+v, want a success on %s", step, rep, want.Name())
		}
	}
	setSlot := func(on *cluster.Node, state string, other *cluster.Node) {
		conns := client.Conns{Connect: to.Connect}
		defer conns.Close()
		var r resp.Reply
		command := resp.AppendCommand(nil, "CLUSTER", "SETSLOT", strconv.Itoa(slots.Of("a")), state, sentinelID(other))
		_, err := conns.RoundTrip(t.Context(), on.Addr(serverPort), time.Now().Add(time.Minute), command,
			resp.ReadInto(&r))
		if r.Text != "OK" {
			t.Fatalf("SETSLOT %s: %v, %v", state, r, err)
		}
	}
	write("before", history.Delete, "", from)
	setSlot(next, "IMPORTING", from)
	setSlot(from, "MIGRATING", next)
	write("ASK", history.Put, "1", next)
	setSlot(next, "NODE", next)
	setSlot(from, "NODE", next)
	write("MOVED", history.Put, "2", next)
	if err := from.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	write("by the slot map alone", history.Put, "3", next)
}

package kv

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"brownout/internal/clock"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/sys/epoll"
	"brownout/internal/workload"
)

// The load generator's event loop hands every unusual reply to the client. The client must not resend an operation that
// may have been applied, or report a wrong outcome.
func TestEventLoopReportsCorrectOutcomeForUnusualReplies(t *testing.T) {
	t.Parallel()
	answers := map[int64]struct {
		text  string
		want  history.Outcome
		sends int
	}{
		1: {"…", history.Unknown, 1},
		2: {"", history.Unknown, 1},
		3: {"-UNKNOWN lost\r\n", history.Unknown, 1},
		4: {"-ERR no\r\n", history.Fail, 1},
		5: {"-UNAVAIL later\r\n", history.OK, 2},
		6: {"+O", history.Unknown, 1},
		7: {"+OK\r\n+OK\r\n", history.OK, 1},
	}
	// Only every tenth operation may get an unusual reply, so most operations stay in the event loop. The pattern
	// repeats after 10*period operations.
	const period = 40
	s, sends := newFakeKV(t), map[int64]int{}
	s.mu.Lock()
	s.intercept = func(args []string) (string, bool) {
		id, _ := strconv.ParseInt(strings.TrimPrefix(args[len(args)-1], "v"), 10, 64)
		sends[id]++
		if a, ok := answers[id/10%period]; ok && id%10 == 0 && sends[id] == 1 {
			return a.text, true
		}
		return "", false
	}
	s.mu.Unlock()
	dir := t.TempDir()
	g, err := workload.Start(t.Context(), "/proc/self/exe", nil, filepath.Join(dir, "load.log"), "loop")
	if err != nil {
		t.Fatal(err)
	}
	spec := workload.Spec{
		Load: plan.Load{
			Keys: 4, Dist: "uniform", Mix: []plan.Share{{Kind: "put", P: 1}}, Rate: 500, Clients: 8,
			Timeout: 4 * time.Second,
		},
		Target: Kind.Name, Endpoints: []workload.Endpoint{{Node: "n1", Addr: s.addr()}}, End: 1200 * time.Millisecond,
		SpoolPath: filepath.Join(dir, "history.bin"), HistoryPath: filepath.Join(dir, "history.jsonl"),
	}
	dialed := g.Dial(t.Context(), spec)
	spec.ClockZero = clock.MonotonicNow()
	rep, err := g.Run(t.Context(), spec)
	if err := errors.Join(dialed, err, g.Finish(t.Context())); err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(spec.HistoryPath)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	ops, err := history.ReadAll(f)
	if err != nil || int64(len(ops)) != rep.Offered || len(ops) < 400 {
		t.Fatalf("%d operations of %d, %v", len(ops), rep.Offered, err)
	}
	s.close()
	for _, op := range ops {
		a, unusual := answers[op.ID/10%period]
		if !unusual || op.ID%10 != 0 {
			a.want, a.sends = history.OK, 1
		}
		if op.Outcome != a.want || sends[op.ID] != a.sends {
			t.Errorf("operation %d: %s (%s) after %d sends, want %s after %d",
				op.ID, op.Outcome, op.Error, sends[op.ID], a.want, a.sends)
		}
	}
}

func TestClientSendsTheRestOfAPartiallyWrittenRequest(t *testing.T) {
	s := newFakeKV(t)
	c, err := NewDialer().Dial(t.Context(),
		workload.Cluster{Endpoints: []workload.Endpoint{{Node: "n1", Addr: s.addr()}}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	c.Do(ctx, history.Request{Kind: history.Get, Key: "k"})
	req, direct := history.Request{Kind: history.Put, Key: "k", Value: "v"}, c.(workload.DirectProvider).Direct()
	fd, request := direct.Prepare(req, nil)
	direct.Resume(time.Now(), epoll.Send(fd, request[:len(request)/2]), nil)
	if rep := c.Do(ctx, req); rep.Outcome != history.OK || strings.Join(s.commands(), ",") != "GET k,SET k v" {
		t.Errorf("%+v after %q", rep, s.commands())
	}
}

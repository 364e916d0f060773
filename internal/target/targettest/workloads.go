package targettest

import (
	"context"
	"encoding/json"
	"slices"
	"testing"
	"time"

	"brownout/internal/history"
	"brownout/internal/workload"
	"brownout/internal/workload/catalog"
)

// mustDo sends an operation that must succeed, and returns the decoded payload of its reply.
func mustDo[T any](t *testing.T, c workload.Client, req history.Request) (reply T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	rep := c.Do(ctx, req)
	if rep.Outcome != history.OK {
		t.Fatalf("%s: %s: %v", req.Kind, rep.Outcome, rep.Err)
	}
	if rep.Data != "" {
		must(t, json.Unmarshal([]byte(rep.Data), &reply))
	}
	return reply
}

// CheckLeases tests the operations of the lease workload with two clients of a store.
func CheckLeases(t *testing.T, a, b workload.Client) {
	request := func(kind history.Kind, holder string) history.Request {
		data := catalog.Encode(catalog.LeaseRequest{Holder: holder, TTLMS: 60_000})
		return history.Request{Kind: kind, Key: "lock", Data: data}
	}
	holder := func() *string {
		return mustDo[catalog.Inspection](t, b, history.Request{Kind: catalog.Inspect, Key: "lock"}).Holder
	}
	first := mustDo[catalog.Acquisition](t, a, request(catalog.Acquire, "a"))
	if !first.Acquired || mustDo[catalog.Acquisition](t, b, request(catalog.Acquire, "b")).Acquired {
		t.Fatalf("want only the first of two acquires to succeed; it returned %+v", first)
	}
	renewed := mustDo[catalog.Renewal](t, a, request(catalog.Renew, "a"))
	if h := holder(); !renewed.Held || h == nil || *h != "a" {
		t.Errorf("after a renewal: %+v, holder %v", renewed, h)
	}
	mustDo[any](t, a, request(catalog.Release, "a"))
	if h := holder(); h != nil || mustDo[catalog.Renewal](t, a, request(catalog.Renew, "a")).Held {
		t.Errorf("a released lease is still held; holder %v", h)
	}
	if next := mustDo[catalog.Acquisition](t, b, request(catalog.Acquire, "c")); next.Token <= first.Token {
		t.Errorf("acquire after %+v returned %+v, want a higher token", first, next)
	}
}

// CheckStreams tests the operations of the stream workload with a client of a store.
func CheckStreams(t *testing.T, c workload.Client) {
	var want []catalog.Message
	for _, value := range []string{"v1", "v2", "v3"} {
		mustDo[any](t, c, history.Request{Kind: catalog.Publish, Key: "other", Value: "v0"})
		m := mustDo[catalog.Message](t, c, history.Request{Kind: catalog.Publish, Key: "stream", Value: value})
		want = append(want, catalog.Message{Offset: m.Offset, Value: value})
	}
	fetch := func(from int64) []catalog.Message {
		data := catalog.Encode(catalog.Fetch{From: from, Max: 2, WaitMS: 20})
		batch := mustDo[catalog.Batch](t, c, history.Request{Kind: catalog.Consume, Key: "stream", Data: data})
		if len(batch.Messages) > 2 {
			t.Errorf("a batch of at most 2 messages has %v", batch.Messages)
		}
		return batch.Messages
	}
	for skip, from := range []int64{0, want[1].Offset} {
		var got []catalog.Message
		for tries := 0; len(got) < len(want)-skip && tries < 500; tries++ { // Retry, because a replica may lag.
			got = append(got, fetch(from)...)
			if len(got) > 0 {
				from = got[len(got)-1].Offset + 1
			}
		}
		got = append(got, fetch(from)...)
		if !slices.Equal(got, want[skip:]) {
			t.Errorf("consumed %v, want %v", got, want[skip:])
		}
	}
}

func must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}

package scenariotest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
)

// A fakeClient returns fixed results that depend on the key. closeCount counts the calls of Close.
type fakeClient struct{ closeCount *int }

func (fakeClient) Get(_ context.Context, key string) (string, bool, error) {
	return "v1", key != "absent", nil
}

func (fakeClient) Put(_ context.Context, key, _ string) error {
	return map[string]error{
		"lost":    errors.New("timeout"),
		"refused": fmt.Errorf("put: %w", NotApplied(errors.New("full"))),
		"moved":   Redirect("n2", errors.New("follower")),
		"k":       NotApplied(nil),
	}[key]
}

func (fakeClient) CAS(_ context.Context, _, expect, _ string) (string, bool, error) {
	return "v1", expect == "v1", nil
}

func (fakeClient) Transact(_ context.Context, isolation string, steps []Step) ([][]int64, error) {
	if steps[0].Append {
		return nil, Aborted(errors.New(isolation))
	}
	return [][]int64{{7}}, nil
}

func (c fakeClient) Close() error {
	*c.closeCount++
	return nil
}

// An echoClient returns each request's data.
type echoClient struct{ Client }

func (echoClient) Do(_ context.Context, req Request) (Reply, error) {
	return Reply{Data: req.Data}, nil
}

func TestServeClientTranslatesClientResultsToJSONReplies(t *testing.T) {
	for _, tt := range []struct {
		request, reply string
		closed         int
		err            error
	}{
		{request: `{"op":"get","key":"k"}`, reply: `{"outcome":"ok","result":"v1"}`},
		{request: `{"op":"get","key":"absent"}`, reply: `{"outcome":"ok"}`},
		{request: `{"op":"put","key":"k"}`, reply: `{"outcome":"ok"}`},
		{request: `{"op":"put","key":"lost"}`, reply: `{"outcome":"unknown","error":"timeout"}`, closed: 1},
		{request: `{"op":"put","key":"refused"}`, reply: `{"outcome":"fail","error":"put: full"}`},
		{request: `{"op":"put","key":"moved"}`, reply: `{"outcome":"fail","leader":"n2","error":"follower"}`},
		{request: `{"op":"put","addr":"down"}`, reply: `{"outcome":"fail","error":"no route"}`},
		{request: `{"op":"cas","expect":"v1"}`, reply: `{"outcome":"ok","result":"v1","swapped":true}`},
		{request: `{"op":"cas","expect":"v0"}`, reply: `{"outcome":"ok","result":"v1"}`},
		{request: `{"op":"delete","key":"k","value":"tombstone"}`, reply: `{"outcome":"ok"}`},
		{request: `{"op":"publish","addr":"echo","data":[1]}`, reply: `{"outcome":"ok","data":[1]}`},
		{request: `{"op":"query","data":{"steps":[{"op":"read"}]}}`, reply: `{"outcome":"ok","data":{"reads":[[7]]}}`},
		{
			request: `{"op":"transact","isolation":"serializable","data":{"steps":[{"op":"append"}]}}`,
			reply:   `{"outcome":"abort","error":"serializable"}`,
		},
		{request: `{"op":"append"}`, err: errUnsupportedOperation},
	} {
		closed := 0
		dial := func(_ context.Context, addr string) (Client, error) {
			switch addr {
			case "down":
				return nil, errors.New("no route")
			case "echo":
				return echoClient{}, nil
			}
			return fakeClient{closeCount: &closed}, nil
		}
		var out strings.Builder
		err := serveClient(dial, strings.NewReader(tt.request), &out)
		if got := strings.TrimSpace(out.String()); got != tt.reply || closed != tt.closed || !errors.Is(err, tt.err) {
			t.Errorf("%s: got %s, %d closed, %v; want %s, %d closed, %v",
				tt.request, got, closed, err, tt.reply, tt.closed, tt.err)
		}
	}
}

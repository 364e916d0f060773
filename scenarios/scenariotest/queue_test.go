package scenariotest

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"brownout/checker/queue"
)

// An echoQueue is a [Queuer] that echoes its arguments in its results and errors.
type echoQueue struct{ Client }

func (echoQueue) Enqueue(_ context.Context, name, value string) error {
	return fmt.Errorf("%s %s", name, value)
}

func (echoQueue) Dequeue(_ context.Context, name string, pull queue.Pull) (queue.Pulled, error) {
	return queue.Pulled{Messages: []queue.Item{{ID: fmt.Sprint(pull.Max), Value: name}}}, nil
}

func (echoQueue) Ack(_ context.Context, name string, ids []string, requeue bool) error {
	return fmt.Errorf("%s %v %v", name, ids, requeue)
}

func TestQueueRequestsAreDispatchedToTheMatchingClientMethod(t *testing.T) {
	dial := func(context.Context, string) (Client, error) { return echoQueue{}, nil }
	for request, want := range map[string]string{
		`{"op":"enqueue","key":"q","value":"v1"}`:      `"q v1"`,
		`{"op":"dequeue","key":"q","data":{"max":3}}`:  `{"messages":[{"id":"3","value":"q"}]}`,
		`{"op":"ack","key":"q","data":{"ids":["3"]}}`:  `"q [3] false"`,
		`{"op":"nack","key":"q","data":{"ids":["3"]}}`: `"q [3] true"`,
	} {
		var out strings.Builder
		err := serveClient(dial, strings.NewReader(request), &out)
		if err != nil || !strings.Contains(out.String(), want) {
			t.Errorf("%s: got %s, %v; want %s in it", request, &out, err, want)
		}
	}
}

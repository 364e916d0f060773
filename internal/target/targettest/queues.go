package targettest

import (
	"slices"
	"testing"
	"time"

	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/workload"
	"brownout/internal/workload/catalog"
)

// CheckQueues tests the operations of the queue workload with two clients of a store. It closes the client a.
func CheckQueues(t *testing.T, a, b workload.Client) {
	request := func(kind history.Kind, data any) history.Request {
		return history.Request{Kind: kind, Key: "jobs", Data: catalog.Encode(data)}
	}
	// await dequeues until a message arrives. If value is "", it dequeues until the queue is empty.
	await := func(c workload.Client, value string) payload.Receipt {
		t.Helper()
		pull := request(history.Dequeue, payload.Pull{Max: 2, WaitMS: 20, AckTimeoutMS: 200, Drain: true})
		for end := time.Now().Add(time.Minute); time.Now().Before(end); {
			batch := mustDo[payload.Pulled](t, c, pull)
			empty := len(batch.Messages) == 0 && batch.Empty != nil && *batch.Empty
			var receipt payload.Receipt
			for _, m := range batch.Messages {
				receipt.IDs = append(receipt.IDs, m.ID)
			}
			switch {
			case slices.ContainsFunc(batch.Messages, func(m payload.Item) bool { return m.Value != "v1" }):
				t.Fatalf("received %v, want only v1", batch.Messages)
			case value == "" && empty, value != "" && receipt.IDs != nil:
				return receipt
			}
		}
		t.Fatalf("no dequeue returned %q", value)
		return payload.Receipt{}
	}
	await(a, "")
	mustDo[any](t, b, history.Request{Kind: history.Enqueue, Key: "other-jobs", Value: "v0"})
	mustDo[any](t, b, history.Request{Kind: history.Enqueue, Key: "jobs", Value: "v1"})
	mustDo[any](t, a, request(history.Nack, await(a, "v1")))
	await(a, "v1")
	must(t, a.Close()) // Close the client while its message is still unacknowledged.
	mustDo[any](t, b, request(history.Ack, await(b, "v1")))
	await(b, "")
}

package scenariotest

import (
	"context"
	"encoding/json"
	"fmt"

	"brownout/checker/queue"
	"brownout/internal/history"
	"brownout/internal/history/payload"
)

// A Queuer is a [Client] that supports the queue workload. That workload does not call Get and Put, so they may return
// any error.
type Queuer interface {
	// Enqueue adds a message to a queue, and returns when the store has confirmed it.
	Enqueue(ctx context.Context, name, value string) error
	// Dequeue returns the next messages of a queue, if there are any. It must not acknowledge them.
	Dequeue(ctx context.Context, name string, pull queue.Pull) (queue.Pulled, error)
	// Ack acknowledges exactly the deliveries in ids. If requeue is true, it returns them to the queue instead.
	Ack(ctx context.Context, name string, ids []string, requeue bool) error
}

// callQueuer decodes a queue operation from req and calls the matching method of q.
func callQueuer(ctx context.Context, q Queuer, req Request) (Reply, error) {
	kind := history.Kind(req.Op)
	if kind == queue.Enqueue {
		return Reply{}, q.Enqueue(ctx, req.Key, req.Value)
	}
	var data struct {
		queue.Pull
		queue.Receipt
	}
	if err := json.Unmarshal(req.Data, &data); err != nil {
		return Reply{}, NotApplied(fmt.Errorf("read the data of %s: %w", kind, err))
	}
	if kind == queue.Dequeue {
		batch, err := q.Dequeue(ctx, req.Key, data.Pull)
		return Reply{Data: json.RawMessage(payload.Encode(batch))}, err
	}
	return Reply{}, q.Ack(ctx, req.Key, data.IDs, kind == queue.Nack)
}

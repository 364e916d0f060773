package catalog

import (
	"encoding/json"
	"strconv"
	"strings"
	"time"

	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/plan"
)

// Queue is the name of the workload of producers and competing consumers. Each key is a queue.
const Queue = "queue"

var queueWorkload = Workload{
	Name: Queue,
	Ops:  []string{string(history.Enqueue)},
	Background: []string{
		string(history.Dequeue), string(history.Ack), string(history.Nack), string(Delivery),
		string(history.Redelivery),
	},
	Keys: 2,
	Rate: 200,
	Settings: []Setting{
		{
			Name: "consumers", Type: Count, Default: "4", Max: 256,
			Doc: "the number of clients that compete for messages. They are spread evenly over the queues that are " +
				"not `backlogs`",
		},
		{
			Name: "backlogs", Type: Count, Default: "1", Max: 1000,
			Doc: "the number of queues that are not consumed until the load has ended, so that faults hit " +
				"stored messages. The first queue is always consumed during the load",
		},
		{
			Name: "nack", Type: Percent, Default: "5%",
			Doc: "the percentage of delivered messages that a consumer returns to the queue instead of " +
				"acknowledging them. It first holds such a message for up to half of `ack_timeout`. Now and " +
				"then, it drops its connection instead of returning the message",
		},
		{
			Name: "queue_type", Type: Word, Default: "quorum", AllowedWords: []string{"quorum", "classic"},
			Doc: "the type of queue that the `amqp` client creates if a queue does not exist yet",
		},
		{
			Name: "ack_timeout", Type: Duration, Default: "2s",
			Min: int64(100 * time.Millisecond), Max: int64(45 * time.Second),
			Doc: "the time after which the store delivers a message again if no consumer has acknowledged it. The " +
				"`amqp` client does not pass this time to the broker",
		},
	},
	BuildRequest:  enqueueRequest,
	FirstWrite:    func(_ plan.Load, id int64) history.Request { return enqueueRequest(id, history.Enqueue, FirstKey) },
	TryOperations: enqueueAndDequeue,
	Actors:        newQueueActors,
}

func enqueueRequest(id int64, _ history.Kind, key string) history.Request {
	return history.Request{Kind: history.Enqueue, Key: key, Value: "v" + strconv.FormatInt(id, 10)}
}

// PullOf decodes the payload of a dequeue request that this package built.
func PullOf(req history.Request) (p payload.Pull) {
	_ = json.Unmarshal([]byte(req.Data), &p) // This package encoded the payload, so it is valid JSON.
	return p
}

// MessageIDsOf returns the message ids in an ack or nack request, for a client whose message ids are strings.
func MessageIDsOf(req history.Request) []string {
	var r payload.Receipt
	_ = json.Unmarshal([]byte(req.Data), &r) // This package encoded the payload, so it is valid JSON.
	return r.IDs
}

// dequeuePayload returns the payload that all dequeue requests of a load carry.
func dequeuePayload(l plan.Load) payload.Pull {
	return payload.Pull{
		Max:          min(max(maxBatchBytes/max(l.ValueSize, 1), 1), 100),
		WaitMS:       max(min(maxFetchWait, l.Timeout/4).Milliseconds(), 1),
		AckTimeoutMS: Settings(l.Settings).Duration("ack_timeout").Milliseconds(),
	}
}

// splitDeliveries splits the messages in a dequeue reply. The messages in needAck have an id and must be acknowledged.
// Those in removed have no id, so the dequeue itself has consumed them.
func splitDeliveries(rep history.Reply) (needAck, removed []payload.Raw) {
	for item := range payload.Raw(rep.Data).Field("messages").Items() {
		if id := item.Field("id"); id == "null" || id.Text() == "" {
			removed = append(removed, item)
		} else {
			needAck = append(needAck, item)
		}
	}
	return needAck, removed
}

// ackOrNackRequest returns the ack or nack request for the given messages. Each id keeps the JSON type that the client
// gave it.
func ackOrNackRequest(kind history.Kind, key string, items []payload.Raw) history.Request {
	var ids []string
	for _, item := range items {
		ids = append(ids, string(item.Field("id")))
	}
	return history.Request{Kind: kind, Key: key, Data: history.Data(`{"ids":[` + strings.Join(ids, ",") + "]}")}
}

func enqueueAndDequeue(l plan.Load, send SendFunc) {
	enqueue := enqueueRequest(firstProbeID, history.Enqueue, FirstKey)
	send(enqueue, "")
	acknowledgements := []history.Kind{history.Ack}
	if Settings(l.Settings).Fraction("nack") > 0 {
		acknowledgements = []history.Kind{history.Nack, history.Ack}
	}
	for _, kind := range acknowledgements {
		dequeue := history.Request{Kind: history.Dequeue, Key: FirstKey, Data: Encode(dequeuePayload(l))}
		held, _ := splitDeliveries(send(dequeue, enqueue.Value))
		if held == nil {
			return
		}
		send(ackOrNackRequest(kind, FirstKey, held), "")
	}
}

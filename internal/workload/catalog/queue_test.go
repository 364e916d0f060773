package catalog

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/checker"
	"brownout/checker/queue"
	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/plan"
)

// A fakeBroker simulates a queue store, a load of 5 s and one consumer's session, in virtual time.
type fakeBroker struct {
	Session
	checker.Checker
	quirks   string
	keys     []string
	ledger   QueueLedger
	now      time.Duration
	messages []queuedMessage
}

type queuedMessage struct {
	key, value string
	visibleAt  time.Duration
}

func (b *fakeBroker) hasQuirk(quirk string) bool      { return strings.Contains(b.quirks, quirk) }
func (b *fakeBroker) Record(op *history.Op)           { b.Add(op) }
func (b *fakeBroker) Reconnect(context.Context) error { return nil }

func (b *fakeBroker) Ledger() *QueueLedger { return &b.ledger }
func (b *fakeBroker) Now() time.Duration   { return b.now }

func (b *fakeBroker) Sleep(_ context.Context, d time.Duration) bool {
	b.now += max(d, 0)
	return true
}

// Stage returns the current stage. During the load it also enqueues one message on each queue.
func (b *fakeBroker) Stage() Stage {
	if b.now > 5*time.Second {
		return Draining
	}
	for _, key := range b.keys {
		op, _ := b.Send(context.Background(), enqueueRequest(int64(b.now), history.Enqueue, key), 0)
		b.Add(&op)
		b.ledger.ConfirmEnqueue(&op)
	}
	return Loading
}

func (b *fakeBroker) Send(_ context.Context, req history.Request, _ time.Duration) (history.Op, history.Reply) {
	op := history.Op{ID: int64(b.now), Kind: req.Kind, Key: req.Key, Outcome: history.OK, Call: int64(b.now)}
	b.now += 10 * time.Millisecond
	op.Return = int64(b.now)
	var rep history.Reply
	switch {
	case req.Kind == history.Enqueue:
		op.Value = &req.Value
		j := queuedMessage{req.Key, req.Value, 0}
		if b.hasQuirk("lags") {
			j.visibleAt = b.now + 25*time.Second
		}
		if op.ID > 0 || !b.hasQuirk("drops") {
			b.messages = append(b.messages, j)
		}
	case req.Kind == history.Dequeue:
		rep.Data = Encode(b.dequeue(req.Key, PullOf(req)))
	case req.Kind == history.Ack && !b.hasQuirk("ignores-acks"), b.hasQuirk("nack-deletes"):
		ids := MessageIDsOf(req)
		b.messages = slices.DeleteFunc(b.messages, func(j queuedMessage) bool { return slices.Contains(ids, j.value) })
	}
	op.Data = history.Payload(req.Kind, req.Data, rep.Data)
	return op, rep
}

func (b *fakeBroker) dequeue(key string, p payload.Pull) (batch payload.Pulled) {
	for i, j := range b.messages {
		if j.key == key && j.visibleAt <= b.now && len(batch.Messages) < p.Max && !b.hasQuirk("wedged") {
			b.messages[i].visibleAt = b.now + time.Duration(p.AckTimeoutMS)*time.Millisecond
			batch.Messages = append(batch.Messages, payload.Item{ID: j.value, Value: j.value})
		}
	}
	if !b.hasQuirk("uncounted") {
		batch.Empty = new(!slices.ContainsFunc(b.messages, func(j queuedMessage) bool { return j.key == key }))
	}
	return batch
}

// For each kind of faulty broker, emptying the queues after the load must end in time and yield the right verdict.
func TestQueueWorkloadDetectsBrokerBugs(t *testing.T) {
	for _, tt := range []struct {
		quirks  string
		want    checker.Verdict
		seconds float64 // upper bound on the virtual time of the run
	}{
		{"", checker.OK, 8},
		{"uncounted", checker.OK, 8},
		{"ignores-acks", checker.OK, 9},
		{"lags uncounted", checker.OK, 31},
		{"drops", checker.Illegal, 11},
		{"drops uncounted", checker.Illegal, 40},
		{"nack-deletes", checker.Illegal, 9},
		{"wedged", checker.Unknown, 45},
	} {
		for _, keys := range []int{1, 3} {
			b := &fakeBroker{Checker: queue.New(), quirks: tt.quirks, keys: assignedQueues(0, 1, keys)}
			settings := queueWorkload.WithDefaults(map[string]string{"consumers": "1"})
			newQueueActors(plan.Load{Keys: keys, Timeout: time.Second, Settings: settings}, 1)[0](t.Context(), b)
			findings, err := b.Findings(t.Context(), checker.Options{})
			if err != nil || findings[0].Verdict != tt.want || b.now.Seconds() > tt.seconds {
				t.Errorf("%q, %d queues: after %v: %+v, %v; want %s", tt.quirks, keys, b.now, findings, err, tt.want)
			}
		}
	}
}

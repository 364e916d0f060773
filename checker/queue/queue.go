// Package queue checks the history of work queues with competing consumers, which deliver each message at least once.
//
// The checker applies these rules:
//
//   - Each key is a queue. Each value is enqueued once, so a delivery identifies its enqueue.
//   - A confirmed message is outstanding until a consumer may have acknowledged it, or the drain has received it.
//   - An outstanding message is lost only if the drain is complete. That requires the drain's dequeues to find nothing
//     for 1.5 ack timeouts while the store reports an empty queue, or for the ack timeout plus 30 s if the store cannot
//     report that.
//   - Any order and any number of redeliveries are correct, even after an acknowledgement.
//
// The drain empties the queue at the end of a run. It consists of the dequeues with [Pull.Drain] or the phase
// [checker.PhaseFinal].
package queue

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"

	"brownout/checker"
	"brownout/checker/internal/anomaly"
	"brownout/internal/history"
	"brownout/internal/history/payload"
)

// New returns an empty checker for queue histories. It is also a [checker.Deriver] of delivery latencies and
// redeliveries.
func New() checker.Checker {
	return &queueChecker{queues: map[string]*queueLog{}, consumers: map[int]*consumer{}}
}

// A queueChecker is the [checker.Checker] for queue histories.
type queueChecker struct {
	queues           map[string]*queueLog
	consumers        map[int]*consumer // the consumers by their client number
	malformedReason  string
	lastEnqueueError string // the error of the last enqueue that did not succeed
	usesAcks         bool   // set if any delivery had an ID, and so needed an acknowledgement
}

// A queueLog is the history of one queue.
type queueLog struct {
	key             string
	messages        []*message // the enqueued messages, in the order of their enqueues
	messagesByValue map[string]*message
	deliveries      []*delivery
	deliveriesByID  map[deliveryKey]*delivery

	hadConsumer         bool  // set if the queue had a consumer before it was drained at the end of the run
	numPossiblyDequeued int64 // the number of messages that dequeues with an unknown outcome may have taken
	lastDequeue         anomaly.LatestRequest

	drain                payload.Drain
	drainStarted         bool          // set once the final dequeues that empty the queue (the drain) have begun
	lastEmptyDequeue     anomaly.OpRef // the drain's latest dequeue that returned no message
	reportedMessagesLeft bool          // set if the drain's latest reply reported that messages are left
}

// A message is a value that was enqueued or delivered.
type message struct {
	anomaly.OpRef               // the enqueue operation
	value                       string
	outcome                     history.Outcome // the outcome of the enqueue, or "" if the value was never enqueued
	preloaded                   bool            // set if the message was enqueued before the workload started
	needsNoRedelivery           bool            // set once the queue need not deliver the message again
	firstDelivery, lastDelivery *delivery       // the first and the last delivery; set by Findings
}

// A delivery is one message in the reply to a dequeue.
type delivery struct {
	anomaly.OpRef
	message  *message
	client   int
	consumer *consumer
	inDrain  bool
	nacked   bool // set if the consumer may have rejected the message with a nack
	// isRedelivery is set for an unexpected repeat: the message was delivered before, and its consumer neither sent a
	// nack nor disconnected.
	isRedelivery bool
}

// A consumer is a client that dequeues.
type consumer struct {
	lastCall    int64
	joinedDrain bool // set if the consumer helped to empty the queue at the end of the run
}

// abandonedBefore reports whether the consumer that received d had disconnected before time t: it had sent its last
// dequeue by then, and did not help to empty the queue at the end of the run.
func (d *delivery) abandonedBefore(t int64) bool {
	return !d.consumer.joinedDrain && d.consumer.lastCall < t
}

func (c *queueChecker) recordConsumer(op *history.Op, drain bool) {
	if c.consumers[op.Client] == nil {
		c.consumers[op.Client] = new(consumer)
	}
	consumer := c.consumers[op.Client]
	consumer.lastCall = max(consumer.lastCall, op.Call)
	consumer.joinedDrain = consumer.joinedDrain || drain
}

// A deliveryKey identifies the latest delivery of a message ID to a client.
type deliveryKey struct {
	client int
	id     string
}

func (*queueChecker) Close() {}

func (c *queueChecker) Add(op *history.Op) {
	q := c.queues[op.Key]
	if q == nil {
		q = &queueLog{
			key: strings.Clone(op.Key), messagesByValue: map[string]*message{},
			deliveriesByID: map[deliveryKey]*delivery{},
		}
		c.queues[q.key] = q
	}
	var problem string
	switch op.Kind {
	case Enqueue:
		problem = c.addEnqueue(q, op)
	case Dequeue:
		problem = c.addDequeue(q, op)
	case Ack, Nack:
		problem = q.addAckOrNack(op)
	}
	c.malformedReason = cmp.Or(c.malformedReason, problem)
}

func (c *queueChecker) addEnqueue(q *queueLog, op *history.Op) (problem string) {
	if op.Value == nil {
		return fmt.Sprintf("the enqueue (op %d) has no value", op.ID)
	}
	m := q.getOrCreateMessage(*op.Value)
	if m.outcome != "" {
		return fmt.Sprintf("%s was enqueued to %s more than once; give each enqueue a unique value", m, q)
	}
	m.OpRef = anomaly.NewOpRef(op)
	m.outcome = history.Outcome(strings.Clone(string(op.Outcome)))
	// A preloaded message does not show that the store served the workload, so it does not count as confirmed.
	if op.Phase == history.Preload {
		m.outcome = history.Unknown
		m.preloaded = true
	}
	if op.Outcome != history.OK && op.Error != c.lastEnqueueError {
		c.lastEnqueueError = strings.Clone(op.Error)
	}
	q.messages = append(q.messages, m)
	return ""
}

func (c *queueChecker) addDequeue(q *queueLog, op *history.Op) (problem string) {
	const want = `"messages", a list of {"id": STRING, "value": STRING}`
	request := payload.Raw(op.Data).Field("request")
	reply := payload.Raw(op.Data).Field("reply")
	drain := op.Phase == history.Final || request.Field("drain") == "true"
	c.recordConsumer(op, drain)
	q.lastDequeue = anomaly.NewLatestRequest(op)
	q.hadConsumer = q.hadConsumer || !drain
	q.drainStarted = q.drainStarted || drain
	if drain && q.drain.Add(op) {
		q.lastEmptyDequeue = q.lastDequeue.OpRef
	}
	if op.Outcome == history.Unknown {
		q.numPossiblyDequeued += request.Field("max").Number(1)
	}
	if op.Outcome != history.OK {
		return ""
	}
	q.reportedMessagesLeft = drain && reply.Field("empty") == "false"
	list := reply.Field("messages")
	if list != "null" && !strings.HasPrefix(string(list), "[") {
		return anomaly.DescribeBadReply(op, want)
	}
	for item := range list.Items() {
		if item.Field("value") == "" {
			return anomaly.DescribeBadReply(op, want)
		}
		d := &delivery{
			OpRef: q.lastDequeue.OpRef, message: q.getOrCreateMessage(unquote(item.Field("value"))), client: op.Client,
			inDrain: drain,
		}
		d.consumer = c.consumers[op.Client]
		q.deliveries = append(q.deliveries, d)
		id := item.Field("id")
		needsAck := id != "null" && id.Text() != ""
		if needsAck {
			c.usesAcks = true
			q.deliveriesByID[deliveryKey{op.Client, strings.Clone(unquote(id))}] = d
		}
		d.message.needsNoRedelivery = d.message.needsNoRedelivery || drain || !needsAck
	}
	return ""
}

func (q *queueLog) addAckOrNack(op *history.Op) (problem string) {
	ids := payload.Raw(op.Data).Field("request").Field("ids")
	if ids == "" {
		return fmt.Sprintf(`the request of %s (op %d) needs "ids" in its data`, op.Kind, op.ID)
	}
	for id := range ids.Items() {
		d := q.deliveriesByID[deliveryKey{op.Client, unquote(id)}]
		switch {
		case d == nil:
			return fmt.Sprintf("the %s (op %d) names the id %.40s, which client %d had not received from %s",
				op.Kind, op.ID, id, op.Client, q)
		case op.Outcome == history.Fail:
		case op.Kind == Ack:
			d.message.needsNoRedelivery = true
		default:
			d.nacked = true
		}
	}
	return ""
}

// getOrCreateMessage returns the message with the given value, and creates it on first use.
func (q *queueLog) getOrCreateMessage(value string) *message {
	m := q.messagesByValue[value]
	if m == nil {
		m = &message{value: strings.Clone(value)}
		q.messagesByValue[m.value] = m
	}
	return m
}

func unquote(value payload.Raw) string {
	var text string
	if strings.Contains(string(value), `\`) && json.Unmarshal([]byte(value), &text) == nil {
		return text
	}
	return value.Text()
}

func (q *queueLog) String() string { return cmp.Or(q.key, "the queue") }

func (m *message) String() string {
	if m.value != "" && len(m.value) <= 40 && strings.Trim(m.value, "v0123456789") == "" {
		return m.value
	}
	return fmt.Sprintf("%.40q", m.value)
}

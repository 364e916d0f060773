// Package queue checks the history of work queues with competing consumers, which deliver each message at least once.
//
// It keeps these rules:
//
//   - Each key is a queue. Each value is enqueued once, so a delivery identifies its enqueue.
//   - A queue owes a confirmed message until a consumer may have acknowledged it, or the drain has received it.
//   - An owed message is lost only if the drain is complete: its dequeues found nothing for 1.5 ack timeouts while the
//     store said that the queue was empty, or for 30 s more than the ack timeout if the store cannot say.
//   - Any order and any number of redeliveries are correct, even after an acknowledgement.
//
// The drain consists of the dequeues with [Pull.Drain] or the phase [checker.PhaseFinal].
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

// New returns a checker without operations. It is a [checker.Deriver] of delivery latencies and redeliveries.
func New() checker.Checker {
	return &queueChecker{queues: map[string]*queueLog{}, consumers: map[int]*consumer{}}
}

type queueChecker struct {
	queues    map[string]*queueLog
	consumers map[int]*consumer // by client
	malformed string
	refusal   string // the error of the last enqueue that did not succeed
	withIDs   bool   // some delivery needed an acknowledgement
}

// A queueLog is the history of one queue.
type queueLog struct {
	key        string
	messages   []*message // in the order of their enqueues
	byValue    map[string]*message
	deliveries []*delivery
	held       map[receipt]*delivery

	consumed   bool  // it had a consumer before the drain
	unanswered int64 // how many messages the dequeues with an unknown outcome may have taken
	last       anomaly.Wait

	drain    payload.Drain
	drained  bool        // the drain has begun
	nothing  anomaly.Ref // the drain's latest dequeue that found nothing
	notEmpty bool        // the drain's latest reply said that messages are left
}

// A message is a value that was enqueued or delivered.
type message struct {
	anomaly.Ref // of the enqueue
	value       string
	outcome     history.Outcome // of the enqueue; "" if there was none
	preloaded   bool            // it was enqueued before the load
	settled     bool            // the queue no longer owes it
	first, last *delivery       // set by Findings
}

type delivery struct {
	anomaly.Ref
	of       *message
	client   int
	to       *consumer
	drain    bool
	returned bool // the consumer may have sent a nack
	repeated bool // it follows a delivery that was neither returned nor abandoned
}

// A consumer is a client that dequeues.
type consumer struct {
	lastCall int64
	drained  bool // it was still there for the drain
}

// abandonedBefore reports whether the consumer of a delivery had left for good by a time.
func (d *delivery) abandonedBefore(t int64) bool { return !d.to.drained && d.to.lastCall < t }

func (c *queueChecker) noteConsumer(op *history.Op, drain bool) {
	if c.consumers[op.Client] == nil {
		c.consumers[op.Client] = new(consumer)
	}
	consumer := c.consumers[op.Client]
	consumer.lastCall = max(consumer.lastCall, op.Call)
	consumer.drained = consumer.drained || drain
}

// A receipt identifies the latest delivery with an id to a client.
type receipt struct {
	client int
	id     string
}

func (*queueChecker) Close() {}

func (c *queueChecker) Add(op *history.Op) {
	q := c.queues[op.Key]
	if q == nil {
		q = &queueLog{key: strings.Clone(op.Key), byValue: map[string]*message{}, held: map[receipt]*delivery{}}
		c.queues[q.key] = q
	}
	var problem string
	switch op.Kind {
	case Enqueue:
		problem = c.addEnqueue(q, op)
	case Dequeue:
		problem = c.addDequeue(q, op)
	case Ack, Nack:
		problem = q.addReceipt(op)
	}
	c.malformed = cmp.Or(c.malformed, problem)
}

func (c *queueChecker) addEnqueue(q *queueLog, op *history.Op) (problem string) {
	if op.Value == nil {
		return fmt.Sprintf("the enqueue (op %d) has no value", op.ID)
	}
	m := q.message(*op.Value)
	if m.outcome != "" {
		return fmt.Sprintf("%s was enqueued to %s more than once; give each enqueue a unique value", m, q)
	}
	m.Ref = anomaly.RefOf(op)
	m.outcome = history.Outcome(strings.Clone(string(op.Outcome)))
	if op.Phase == history.Preload { // it does not show that the store served the load
		m.outcome = history.Unknown
		m.preloaded = true
	}
	if op.Outcome != history.OK && op.Error != c.refusal {
		c.refusal = strings.Clone(op.Error)
	}
	q.messages = append(q.messages, m)
	return ""
}

func (c *queueChecker) addDequeue(q *queueLog, op *history.Op) (problem string) {
	const want = `"messages", a list of {"id": STRING, "value": STRING}`
	request := payload.Raw(op.Data).Field("request")
	reply := payload.Raw(op.Data).Field("reply")
	drain := op.Phase == history.Final || request.Field("drain") == "true"
	c.noteConsumer(op, drain)
	q.last = anomaly.WaitOf(op)
	q.consumed = q.consumed || !drain
	q.drained = q.drained || drain
	if drain && q.drain.Add(op) {
		q.nothing = q.last.Ref
	}
	if op.Outcome == history.Unknown {
		q.unanswered += request.Field("max").Number(1)
	}
	if op.Outcome != history.OK {
		return ""
	}
	q.notEmpty = drain && reply.Field("empty") == "false"
	list := reply.Field("messages")
	if list != "null" && !strings.HasPrefix(string(list), "[") {
		return anomaly.BadReply(op, want)
	}
	for item := range list.Items() {
		if item.Field("value") == "" {
			return anomaly.BadReply(op, want)
		}
		d := &delivery{Ref: q.last.Ref, of: q.message(unquote(item.Field("value"))), client: op.Client, drain: drain}
		d.to = c.consumers[op.Client]
		q.deliveries = append(q.deliveries, d)
		id := item.Field("id")
		needsAck := id != "null" && id.Text() != ""
		if needsAck {
			c.withIDs = true
			q.held[receipt{op.Client, strings.Clone(unquote(id))}] = d
		}
		d.of.settled = d.of.settled || drain || !needsAck
	}
	return ""
}

func (q *queueLog) addReceipt(op *history.Op) (problem string) {
	ids := payload.Raw(op.Data).Field("request").Field("ids")
	if ids == "" {
		return fmt.Sprintf(`the request of %s (op %d) needs "ids" in its data`, op.Kind, op.ID)
	}
	for id := range ids.Items() {
		d := q.held[receipt{op.Client, unquote(id)}]
		switch {
		case d == nil:
			return fmt.Sprintf("the %s (op %d) names the id %.40s, which client %d had not received from %s",
				op.Kind, op.ID, id, op.Client, q)
		case op.Outcome == history.Fail:
		case op.Kind == Ack:
			d.of.settled = true
		default:
			d.returned = true
		}
	}
	return ""
}

// message returns the state of a value, which it creates on first use.
func (q *queueLog) message(value string) *message {
	m := q.byValue[value]
	if m == nil {
		m = &message{value: strings.Clone(value)}
		q.byValue[m.value] = m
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

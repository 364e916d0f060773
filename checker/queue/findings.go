package queue

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"brownout/checker"
	"brownout/checker/internal/anomaly"
	"brownout/internal/history"
)

// A queueTotals collects the anomalies and the message counts of all queues.
type queueTotals struct {
	lostMessages, phantomMessages anomaly.Set
	undecidedReason               string // the first reason why a loss check is undecided, or ""

	// numConfirmed is the number of messages whose enqueue was confirmed. numDeliveredByDrain counts those that were
	// first delivered when the queue was drained at the end of the run.
	numConfirmed, numDeliveredByDrain int
	// numDeliveries counts all deliveries. A repeated delivery also counts in numRedeliveriesAfterNack if it followed a
	// nack or a disconnect, and otherwise in numRedeliveries.
	numDeliveries, numRedeliveries, numRedeliveriesAfterNack int
}

func (c *queueChecker) Findings(ctx context.Context, _ checker.Options) ([]checker.Finding, error) {
	if c.malformedReason != "" {
		return []checker.Finding{anomaly.MalformedFinding("complete", c.malformedReason)}, nil
	}
	var t queueTotals
	for _, key := range slices.Sorted(maps.Keys(c.queues)) {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		t.checkDeliveries(c.queues[key])
		t.checkLoss(c.queues[key], c.usesAcks)
	}
	passed := fmt.Sprintf("%d confirmed messages delivered, %d redeliveries and %d more after a nack or a disconnect; "+
		"%d messages waited for the drain", t.numConfirmed, t.numRedeliveries, t.numRedeliveriesAfterNack,
		t.numDeliveredByDrain)
	passed = strings.NewReplacer(" 1 redeliveries", " 1 redelivery", " 1 messages", " 1 message").Replace(passed)
	return []checker.Finding{
		t.lostMessages.Finding(anomaly.Check{
			Name: "complete", Main: true, N: t.numConfirmed, Unit: "confirmed messages", PassedReason: passed,
			UndecidedReason: t.undecidedReason, Missing: "no enqueue was confirmed" +
				anomaly.LastErrorSuffix(c.lastEnqueueError),
		}),
		t.phantomMessages.Finding(anomaly.Check{
			Name: "authentic", N: t.numDeliveries, Unit: "deliveries",
			PassedReason: "every delivered message was enqueued and not refused",
		}),
	}, nil
}

// checkDeliveries compares each message's first delivery with its enqueue, and counts the redeliveries.
func (t *queueTotals) checkDeliveries(q *queueLog) {
	slices.SortStableFunc(q.deliveries, func(a, b *delivery) int { return cmp.Compare(a.Returned, b.Returned) })
	t.numDeliveries += len(q.deliveries)
	for _, d := range q.deliveries {
		m := d.message
		report := func(label, why string) {
			t.phantomMessages.Add(label, func() (string, []checker.Step) {
				return fmt.Sprintf("%s delivered %s%s", q, m, why), m.conflictSteps(d.conflictStep())
			})
		}
		switch {
		case m.lastDelivery != nil && (m.lastDelivery.nacked ||
			(m.lastDelivery.consumer != d.consumer && m.lastDelivery.abandonedBefore(d.Returned))):
			t.numRedeliveriesAfterNack++
		case m.lastDelivery != nil:
			d.isRedelivery = true
			t.numRedeliveries++
		case m.outcome == "":
			report("phantom message", ", which was never enqueued to it")
		case m.outcome == history.Fail:
			report("refused message", ", whose enqueue had failed")
		case d.Returned < m.Sent:
			report("phantom message", " before it was enqueued")
		}
		m.firstDelivery = cmp.Or(m.firstDelivery, d)
		m.lastDelivery = d
	}
}

// checkLoss finds the confirmed messages that the queue has yet to deliver, and decides whether draining the queue at
// the end of the run proved that they are lost.
func (t *queueTotals) checkLoss(q *queueLog, usesAcks bool) {
	var lost, unproven []*message
	for _, m := range q.messages {
		if m.outcome != history.OK {
			continue
		}
		t.numConfirmed++
		since := m.Returned
		if m.lastDelivery != nil {
			since = max(since, m.lastDelivery.Returned)
		}
		switch {
		case m.firstDelivery != nil && m.firstDelivery.inDrain:
			t.numDeliveredByDrain++
		case m.needsNoRedelivery, m.firstDelivery != nil && !q.drainStarted:
		case q.drain.Covers(since):
			lost = append(lost, m)
		default:
			unproven = append(unproven, m)
		}
	}
	if len(unproven) > 0 {
		t.markUndecided(q, unproven, q.incompleteDrainReason())
	}
	// Without acknowledgements, even a correct queue loses the messages in each reply that does not arrive.
	if len(lost) > 0 && !usesAcks && int64(len(lost)) <= q.numPossiblyDequeued {
		t.markUndecided(q, lost, "dequeues without a reply may have removed them")
		return
	}
	for _, m := range lost {
		label := "lost message"
		if m.lastDelivery != nil {
			label = "missing redelivery"
		}
		t.lostMessages.Add(label, func() (string, []checker.Step) { return q.explainLoss(m) })
	}
}

func (t *queueTotals) markUndecided(q *queueLog, outstanding []*message, why string) {
	t.undecidedReason = cmp.Or(t.undecidedReason, fmt.Sprintf(
		"message loss undecided: %s still owes %d of its confirmed messages, first %s, but %s",
		q, len(outstanding), outstanding[0], why))
}

// incompleteDrainReason returns the reason why draining the queue did not prove that its outstanding messages are lost.
func (q *queueLog) incompleteDrainReason() string {
	switch {
	case !q.drainStarted:
		return "it was not drained"
	case q.lastDequeue.Error != "":
		return "the dequeues of its drain did not complete" + anomaly.LastErrorSuffix(q.lastDequeue.Error)
	case q.reportedMessagesLeft:
		return "its drain ended while the store still held messages that it did not deliver"
	}
	return "its drain ended too early"
}

func (q *queueLog) explainLoss(m *message) (string, []checker.Step) {
	proof := fmt.Sprintf("%s is empty", q)
	if !q.drain.ReportedEmpty() {
		proof = fmt.Sprintf("%s delivered nothing for %v", q, q.drain.Wait())
	}
	end := q.lastEmptyDequeue.Step(q.lastEmptyDequeue.Returned, "the drain ended: %s", proof)
	if m.lastDelivery == nil {
		return fmt.Sprintf("%s was confirmed and never delivered, and %s", m, proof), m.conflictSteps(end)
	}
	return fmt.Sprintf("%s was delivered, not acknowledged and never delivered again, and %s", m, proof),
		m.conflictSteps(m.lastDelivery.conflictStep(), end)
}

// conflictSteps returns the step that describes the message's enqueue, if it has one, followed by the steps in more.
func (m *message) conflictSteps(more ...checker.Step) []checker.Step {
	switch m.outcome {
	case "":
		return more
	case history.OK:
		return slices.Insert(more, 0, m.Step(m.Returned, "enqueue of %s confirmed", m))
	default:
		return slices.Insert(more, 0, m.Step(m.Sent, "enqueue of %s sent; outcome %s", m, m.outcome))
	}
}

func (d *delivery) conflictStep() checker.Step {
	return d.Step(d.Returned, "dequeue by client %d returned %s", d.client, d.message)
}

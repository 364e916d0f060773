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

// A tally collects the results of all queues.
type tally struct {
	lost, phantom anomaly.Set
	undecided     string // the first reason why a loss check is undecided, or ""

	confirmed, byDrain             int // the number of confirmed messages, and of those that the drain delivered first
	delivered, repeated, afterNack int // all deliveries, plain redeliveries, and those after a nack or disconnect
}

func (c *queueChecker) Findings(ctx context.Context, _ checker.Options) ([]checker.Finding, error) {
	if c.malformed != "" {
		return []checker.Finding{anomaly.Malformed("complete", c.malformed)}, nil
	}
	var t tally
	for _, key := range slices.Sorted(maps.Keys(c.queues)) {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		t.checkDeliveries(c.queues[key])
		t.checkLoss(c.queues[key], c.withIDs)
	}
	passed := fmt.Sprintf("%d confirmed messages delivered, %d redeliveries and %d more after a nack or a disconnect; "+
		"%d messages waited for the drain", t.confirmed, t.repeated, t.afterNack, t.byDrain)
	passed = strings.NewReplacer(" 1 redeliveries", " 1 redelivery", " 1 messages", " 1 message").Replace(passed)
	return []checker.Finding{
		t.lost.Finding(anomaly.Check{
			Name: "complete", Main: true, N: t.confirmed, Unit: "confirmed messages", Passed: passed,
			Undecided: t.undecided, Missing: "no enqueue was confirmed" + anomaly.LastError(c.refusal),
		}),
		t.phantom.Finding(anomaly.Check{
			Name: "authentic", N: t.delivered, Unit: "deliveries",
			Passed: "every delivered message was enqueued and not refused",
		}),
	}, nil
}

// checkDeliveries compares each message's first delivery with its enqueue, and counts the redeliveries.
func (t *tally) checkDeliveries(q *queueLog) {
	slices.SortStableFunc(q.deliveries, func(a, b *delivery) int { return cmp.Compare(a.Returned, b.Returned) })
	t.delivered += len(q.deliveries)
	for _, d := range q.deliveries {
		m := d.of
		report := func(label, why string) {
			t.phantom.Add(label, func() (string, []checker.Step) {
				return fmt.Sprintf("%s delivered %s%s", q, m, why), m.steps(d.step())
			})
		}
		switch {
		case m.last != nil && (m.last.returned || (m.last.to != d.to && m.last.abandonedBefore(d.Returned))):
			t.afterNack++
		case m.last != nil:
			d.repeated = true
			t.repeated++
		case m.outcome == "":
			report("phantom message", ", which was never enqueued to it")
		case m.outcome == history.Fail:
			report("refused message", ", whose enqueue had failed")
		case d.Returned < m.Sent:
			report("phantom message", " before it was enqueued")
		}
		m.first = cmp.Or(m.first, d)
		m.last = d
	}
}

// checkLoss finds the confirmed messages that the queue has yet to deliver, and decides whether the drain proves that
// they are lost.
func (t *tally) checkLoss(q *queueLog, withIDs bool) {
	var lost, open []*message
	for _, m := range q.messages {
		if m.outcome != history.OK {
			continue
		}
		t.confirmed++
		since := m.Returned
		if m.last != nil {
			since = max(since, m.last.Returned)
		}
		switch {
		case m.first != nil && m.first.drain:
			t.byDrain++
		case m.settled, m.first != nil && !q.drained:
		case q.drain.Covers(since):
			lost = append(lost, m)
		default:
			open = append(open, m)
		}
	}
	if len(open) > 0 {
		t.doubt(q, open, q.whyIncomplete())
	}
	// Without acknowledgements, even a correct queue loses the messages in each reply that does not arrive.
	if len(lost) > 0 && !withIDs && int64(len(lost)) <= q.unanswered {
		t.doubt(q, lost, "dequeues without a reply may have removed them")
		return
	}
	for _, m := range lost {
		label := "lost message"
		if m.last != nil {
			label = "missing redelivery"
		}
		t.lost.Add(label, func() (string, []checker.Step) { return q.explainLoss(m) })
	}
}

func (t *tally) doubt(q *queueLog, owed []*message, why string) {
	t.undecided = cmp.Or(t.undecided, fmt.Sprintf(
		"message loss undecided: %s still owes %d of its confirmed messages, first %s, but %s",
		q, len(owed), owed[0], why))
}

func (q *queueLog) whyIncomplete() string {
	switch {
	case !q.drained:
		return "it was not drained"
	case q.last.Error != "":
		return "the dequeues of its drain did not complete" + anomaly.LastError(q.last.Error)
	case q.notEmpty:
		return "its drain ended while the store still held messages that it did not deliver"
	}
	return "its drain ended too early"
}

func (q *queueLog) explainLoss(m *message) (string, []checker.Step) {
	proof := fmt.Sprintf("%s is empty", q)
	if !q.drain.Stated() {
		proof = fmt.Sprintf("%s delivered nothing for %v", q, q.drain.Wait())
	}
	end := q.nothing.Step(q.nothing.Returned, "the drain ended: %s", proof)
	if m.last == nil {
		return fmt.Sprintf("%s was confirmed and never delivered, and %s", m, proof), m.steps(end)
	}
	return fmt.Sprintf("%s was delivered, not acknowledged and never delivered again, and %s", m, proof),
		m.steps(m.last.step(), end)
}

// steps returns the message's enqueue, if it has one, followed by more steps.
func (m *message) steps(more ...checker.Step) []checker.Step {
	switch m.outcome {
	case "":
		return more
	case history.OK:
		return slices.Insert(more, 0, m.Step(m.Returned, "enqueue of %s confirmed", m))
	default:
		return slices.Insert(more, 0, m.Step(m.Sent, "enqueue of %s sent; outcome %s", m, m.outcome))
	}
}

func (d *delivery) step() checker.Step {
	return d.Step(d.Returned, "dequeue by client %d returned %s", d.client, d.of)
}

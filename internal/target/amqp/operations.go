package amqp

import (
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/target/client"
	"brownout/internal/workload/catalog"
)

// deliveryIDs generates a unique ID for each delivery in this process. Delivery tags are unsuitable, because they
// repeat on a new channel.
var deliveryIDs atomic.Int64

// A subscription is the channel on which a client receives the messages of one queue.
type subscription struct {
	channel    *amqp091.Channel
	deliveries <-chan amqp091.Delivery // nil if the channel has no consumer
	unacked    map[string]uint64       // delivery tags of the unacknowledged messages, by delivery ID
	// pollingForEmpty is true while the client only polls to confirm that the queue is empty. The client has then found
	// no message and has cancelled its consumer.
	pollingForEmpty bool
}

func newSuccessAttempt(data history.Data) client.Attempt {
	return client.Attempt{Reply: history.Reply{Outcome: history.OK, Data: data}}
}

func (c *connection) send(req history.Request) client.Attempt {
	if req.Kind == history.Ack || req.Kind == history.Nack {
		return c.sendAckOrNack(req)
	}
	if err := c.declareQueue(req.Key); err != nil {
		return client.NoReplyAttempt(false, fmt.Errorf("declare the queue: %w", err))
	}
	if req.Kind == history.Enqueue {
		if err := c.publish(req); err != nil {
			return client.NoReplyAttempt(true, err)
		}
		return newSuccessAttempt("")
	}
	batch, err := c.dequeue(req.Key, catalog.PullOf(req))
	if err != nil {
		return client.NoReplyAttempt(true, err)
	}
	return newSuccessAttempt(catalog.Encode(batch))
}

// publish sends a message and waits for the broker's confirm. After any error the outcome is unknown, because a broker
// may deliver a message that it has nacked, and the library reports a lost connection as a nack.
func (c *connection) publish(req history.Request) error {
	// The broker confirms even an unroutable message. With this flag, it returns the message first.
	const mandatory = true
	message := amqp091.Publishing{DeliveryMode: amqp091.Persistent, Body: []byte(req.Value)}
	confirm, err := c.channel.PublishWithDeferredConfirm("", req.Key, mandatory, false, message)
	if err != nil {
		return err
	}
	confirmed := confirm.Wait()
	switch {
	case len(c.returnedMessages) > 0:
		return fmt.Errorf("the broker returned the message: %s", (<-c.returnedMessages).ReplyText)
	case confirmed:
		return nil
	case len(c.closeErrors) > 0:
		return fmt.Errorf("no confirm: %w", <-c.closeErrors)
	}
	return errors.New("the broker nacked the message")
}

func (c *connection) dequeue(queue string, p payload.Pull) (batch payload.Pulled, err error) {
	s := c.subscriptions[queue]
	if s == nil {
		if s, err = c.newSubscription(queue); err != nil {
			return batch, err
		}
	}
	if s.pollingForEmpty && p.Drain {
		return s.pollForEmpty(queue)
	}
	batch.Messages, err = s.receive(queue, p)
	if err != nil || len(batch.Messages) > 0 || !p.Drain {
		return batch, err
	}
	if err := s.channel.Close(); err != nil { // Closing the channel requeues the messages that are in flight.
		return batch, err
	}
	if s, err = c.newSubscription(queue); err != nil {
		return batch, err
	}
	return s.pollForEmpty(queue)
}

func (c *connection) newSubscription(queue string) (*subscription, error) {
	ch, err := c.broker.Channel()
	if err != nil {
		return nil, err
	}
	c.subscriptions[queue] = &subscription{channel: ch, unacked: map[string]uint64{}}
	return c.subscriptions[queue], nil
}

// How long a consumer waits for messages.
const (
	nextMessageTimeout = 200 * time.Microsecond // time for the library to pass on a message that it has already buffered
	// minDrainWait is the minimum wait for a message while a queue is being emptied after the load. The broker sends
	// more messages only after the previous ack has reached the queue.
	minDrainWait = 250 * time.Millisecond
)

// receive waits for the first message, and returns it together with the messages that arrived at the same time.
func (s *subscription) receive(queue string, p payload.Pull) (items []payload.Item, err error) {
	if s.deliveries == nil {
		s.pollingForEmpty = false
		if err := s.channel.Qos(p.Max, 0, false); err != nil {
			return nil, err
		}
		if s.deliveries, err = s.channel.Consume(queue, "", false, false, false, false, nil); err != nil {
			return nil, err
		}
	}
	wait := time.Duration(p.WaitMS) * time.Millisecond
	if p.Drain {
		wait = max(wait, minDrainWait)
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	items = []payload.Item{}
	for len(items) < p.Max {
		select {
		case d, open := <-s.deliveries:
			if !open {
				return nil, errors.New("the connection was lost, or the broker cancelled the consumer")
			}
			items = append(items, s.trackDelivery(d))
			timer.Reset(nextMessageTimeout)
		case <-timer.C:
			return items, nil
		}
	}
	return items, nil
}

// pollForEmpty fetches one message. If there is none, it reports whether the queue is empty, which is the case if the
// queue has neither messages nor consumers. AMQP's message count excludes unacknowledged messages, but a queue without
// consumers has none of those. The fetch is needed because RabbitMQ also reports counts of zero for a quorum queue
// whose leader does not respond.
func (s *subscription) pollForEmpty(queue string) (payload.Pulled, error) {
	state, err := s.channel.QueueDeclarePassive(queue, true, false, false, false, nil)
	if err != nil {
		return payload.Pulled{}, err
	}
	d, found, err := s.channel.Get(queue, false)
	s.pollingForEmpty = !found
	if found {
		return payload.Pulled{Messages: []payload.Item{s.trackDelivery(d)}}, nil
	}
	return payload.Pulled{Messages: []payload.Item{}, Empty: new(state.Messages+state.Consumers == 0)}, err
}

// trackDelivery records a delivery as unacknowledged, and returns it as an item with a new ID.
func (s *subscription) trackDelivery(d amqp091.Delivery) payload.Item {
	id := strconv.FormatInt(deliveryIDs.Add(1), 10)
	s.unacked[id] = d.DeliveryTag
	return payload.Item{ID: id, Value: string(d.Body)}
}

// sendAckOrNack sends an ack or a nack for each delivery that req lists. The broker confirms neither.
func (c *connection) sendAckOrNack(req history.Request) client.Attempt {
	s := c.subscriptions[req.Key]
	ids := catalog.MessageIDsOf(req)
	for _, id := range ids {
		if s == nil || s.unacked[id] == 0 {
			return client.Attempt{Result: client.Refused, Err: errors.New("the channel of the delivery is closed")}
		}
	}
	for _, id := range ids {
		var err error
		if req.Kind == history.Ack {
			err = s.channel.Ack(s.unacked[id], false)
		} else {
			err = s.channel.Reject(s.unacked[id], true)
		}
		if err != nil {
			return client.NoReplyAttempt(true, err)
		}
		delete(s.unacked, id)
	}
	return newSuccessAttempt("")
}

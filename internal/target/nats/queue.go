package nats

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/target/client"
	"brownout/internal/workload/catalog"
)

// In the queue workload the bucket's stream has work-queue retention. Each key is a subject with one durable,
// replicated pull consumer of the key's name, which all clients share. A delivery's id is its reply subject.

// Subjects of a durable consumer's requests.
const (
	apiCreateDurableConsumer = "$JS.API.CONSUMER.DURABLE.CREATE." + streamName + "."
	apiConsumerInfo          = "$JS.API.CONSUMER.INFO." + streamName + "."
)

func (c *caller) callQueue(at callParams, req history.Request) client.Attempt {
	switch req.Kind {
	case history.Enqueue:
		a, _ := c.put(at, req.Key, "", req.Value)
		a.Reply.Data = ""
		return a
	case history.Ack:
		return c.acknowledge(at, "+ACK", catalog.MessageIDsOf(req))
	case history.Nack:
		return c.acknowledge(at, "-NAK", catalog.MessageIDsOf(req))
	default:
		a := c.dequeue(at, req.Key, catalog.PullOf(req))
		c.hasDurableConsumer[req.Key] = a.Result == client.Answered
		return a
	}
}

func (c *caller) dequeue(at callParams, key string, p payload.Pull) client.Attempt {
	failed := func(result client.Result, err error) client.Attempt {
		_, noReply := errors.AsType[*client.NoAnswerError](err)
		return client.Attempt{Result: result, Err: err, Broken: noReply || !c.IsOpen(at.addr)}
	}
	if !c.hasDurableConsumer[key] {
		if err := c.ensureDurableConsumer(at, key, p); err != nil {
			return failed(client.NotApplied, fmt.Errorf("create the consumer: %w", err))
		}
	}
	items, err := c.pullItems(at, key, p)
	batch := payload.Pulled{Messages: items}
	switch {
	case len(items) > 0: // These messages were delivered, even if the rest of the batch failed.
	case errors.Is(err, errNoLeader): // The request reached no consumer. The consumer may still be starting.
		return failed(client.NotApplied, err)
	case err != nil:
		return failed(client.OutcomeUnknown, err)
	case p.Drain:
		var info struct {
			Ready   int64 `json:"num_pending"`
			Unacked int64 `json:"num_ack_pending"`
		}
		if err := c.callAPI(at, apiConsumerInfo+key, nil, &info); err != nil {
			return failed(client.NotApplied, fmt.Errorf("query the consumer: %w", err))
		}
		batch.Empty = new(info.Ready+info.Unacked == 0)
	}
	return client.Attempt{Reply: history.Reply{Outcome: history.OK, Data: catalog.Encode(batch)}}
}

// ensureDurableConsumer creates the durable consumer for a queue's key, unless that consumer exists.
func (c *caller) ensureDurableConsumer(at callParams, key string, p payload.Pull) error {
	const notFound = 10014
	err := c.callAPI(at, apiConsumerInfo+key, nil, new(struct{}))
	if e, ok := errors.AsType[*apiError](err); !ok || e.ErrCode != notFound {
		return err
	}
	// These values cannot fail to encode.
	body, _ := json.Marshal(map[string]any{"stream_name": streamName, "config": map[string]any{
		"durable_name": key, "filter_subject": keyPrefix + key, "deliver_policy": "all", "ack_policy": "explicit",
		"ack_wait": time.Duration(p.AckTimeoutMS) * time.Millisecond, "max_deliver": -1, "max_ack_pending": -1,
	}})
	return c.callAPI(at, apiCreateDurableConsumer+key, body, new(struct{}))
}

// pullItems fetches the available messages, or waits for the first one. The server ends a partial batch with a status
// message.
func (c *caller) pullItems(at callParams, key string, p payload.Pull) ([]payload.Item, error) {
	inbox := c.nextInbox()
	wait := time.Duration(p.WaitMS) * time.Millisecond
	c.sendBuf = appendMessage(c.sendBuf[:0], apiNextMessage+key, inbox, "",
		fmt.Appendf(nil, `{"batch":%d,"no_wait":true,"expires":%d}`, p.Max, wait))
	items := []payload.Item{}
	var refusal error
	_, err := c.RoundTrip(at.ctx, at.addr, at.deadline, c.sendBuf, func(in *bufio.Reader) error {
		for len(items) < p.Max && refusal == nil {
			m, err := readNextMessage(in)
			switch consumer, _, _ := m.parseDeliveryInfo(); {
			case err != nil:
				return err
			case m.subject == inbox && (m.status == 404 || m.status == 408):
				return nil
			case m.subject == inbox && m.status == statusNoResponders:
				refusal = errNoLeader
			case m.subject == inbox:
				refusal = fmt.Errorf("the consumer answered with status %d", m.status)
			case consumer == key:
				items = append(items, payload.Item{ID: m.replySubject, Value: string(m.data)})
			}
		}
		return nil
	})
	return items, errors.Join(err, refusal)
}

// acknowledge sends body, which is an ack or a nack, for each delivery in ids. It waits until the server has confirmed
// the last one.
func (c *caller) acknowledge(at callParams, body string, ids []string) client.Attempt {
	inbox := c.nextInbox()
	c.sendBuf = c.sendBuf[:0]
	for i, id := range ids {
		var reply string
		if i == len(ids)-1 {
			reply = inbox
		}
		c.sendBuf = appendMessage(c.sendBuf, id, reply, "", []byte(body))
	}
	var m message
	sent, err := c.RoundTrip(at.ctx, at.addr, at.deadline, c.sendBuf, func(in *bufio.Reader) (err error) {
		m, err = readReply(in, inbox)
		return err
	})
	switch {
	case err != nil:
		return client.NoReplyAttempt(sent, err)
	case m.status != 0: // The outcome is unknown, because the acks before the last one may have arrived.
		return client.Attempt{
			Result: client.OutcomeUnknown,
			Err:    fmt.Errorf("the consumer answered with status %d", m.status),
		}
	}
	return client.Attempt{Reply: history.Reply{Outcome: history.OK}}
}

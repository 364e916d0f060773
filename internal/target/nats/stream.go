package nats

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"brownout/internal/history"
	"brownout/internal/target/client"
	"brownout/internal/workload/catalog"
)

// In the stream workload each key is a subject of the bucket's stream, which then keeps all messages. An offset is a
// sequence number of the stream.

// Subjects of a consumer's requests.
const (
	apiCreateConsumer = "$JS.API.CONSUMER.CREATE." + streamName
	apiNextMessage    = "$JS.API.CONSUMER.MSG.NEXT." + streamName + "."
)

// A streamCursor is the client's read position in a stream, held by an ephemeral pull consumer. The consumer exists on
// only one replica, and is replaced after any error.
type streamCursor struct {
	name, key       string
	nextOffset      int64 // the offset at which the next fetch continues
	lastDeliverySeq int64 // the consumer sequence number of the last delivered message
	reachedStart    bool  // whether the consumer has reached the requested start offset
}

// consume fetches a batch of messages from a stream. It changes no message, so every failure may be retried.
func (c *caller) consume(at callParams, req history.Request) client.Attempt {
	f := catalog.FetchOf(req)
	var err error
	if c.cursor.name == "" || c.cursor.key != req.Key || c.cursor.nextOffset != f.From {
		err = c.createCursor(at, req.Key, f.From)
	}
	batch := catalog.Batch{Messages: []catalog.Message{}}
	if err == nil {
		err = c.pullBatch(at, f, &batch)
	}
	if err != nil {
		c.cursor = streamCursor{}
		_, noReply := errors.AsType[*client.NoAnswerError](err)
		return client.Attempt{Result: client.NotApplied, Err: err, Broken: noReply || !c.IsOpen(at.addr)}
	}
	return client.Attempt{Reply: history.Reply{Outcome: history.OK, Data: catalog.Encode(batch)}}
}

func (c *caller) createCursor(at callParams, key string, from int64) error {
	name, err := c.createConsumer(at, from, map[string]any{
		"filter_subject": keyPrefix + key, "inactive_threshold": 10 * time.Second,
	})
	c.cursor = streamCursor{name: name, key: key, nextOffset: from}
	return err
}

// createConsumer creates an ephemeral consumer with one replica in memory and no acknowledgements. It returns
// its name.
func (c *conn) createConsumer(at callParams, from int64, config map[string]any) (string, error) {
	config["deliver_policy"] = "by_start_sequence"
	config["opt_start_seq"] = max(from, 1)
	config["ack_policy"] = "none"
	config["num_replicas"] = 1
	config["mem_storage"] = true
	// These values cannot fail to encode.
	body, _ := json.Marshal(map[string]any{"stream_name": streamName, "config": config})
	var created struct {
		Name string `json:"name"`
	}
	if err := c.callAPI(at, apiCreateConsumer, body, &created); err != nil {
		return "", fmt.Errorf("create a consumer: %w", err)
	}
	return created.Name, nil
}

// pullBatch fetches the available messages into batch, or waits for the first one. The server ends a partial batch with
// a status message.
func (c *caller) pullBatch(at callParams, f catalog.Fetch, batch *catalog.Batch) error {
	inbox := c.nextInbox()
	c.sendBuf = appendMessage(c.sendBuf[:0], apiNextMessage+c.cursor.name, inbox, "",
		fmt.Appendf(nil, `{"batch":%d,"no_wait":true,"expires":%d}`, f.Max, time.Duration(f.WaitMS)*time.Millisecond))
	var consumerErr error
	_, err := c.RoundTrip(at.ctx, at.addr, at.deadline, c.sendBuf, func(in *bufio.Reader) error {
		for count := 0; count < f.Max && consumerErr == nil; {
			m, err := readNextMessage(in)
			switch name, offset, number := m.parseDeliveryInfo(); {
			case err != nil:
				return err
			case m.subject == inbox && (m.status == 404 || m.status == 408):
				return nil
			case m.subject == inbox:
				consumerErr = fmt.Errorf("the consumer answered with status %d", m.status)
			case name != c.cursor.name:
			case number != c.cursor.lastDeliverySeq+1:
				// NATS may drop a message in transit, and only a gap in the delivery numbers reveals that.
				consumerErr = fmt.Errorf("delivery %d of the consumer follows delivery %d", number,
					c.cursor.lastDeliverySeq)
			default:
				count++
				c.cursor.lastDeliverySeq = number
				// A lagging replica starts a new consumer at the end of its own log, which may be before the requested
				// offset.
				c.cursor.reachedStart = c.cursor.reachedStart || offset >= f.From
				if c.cursor.reachedStart {
					batch.Messages = append(batch.Messages, catalog.Message{Offset: offset, Value: string(m.data)})
					c.cursor.nextOffset = max(c.cursor.nextOffset, offset+1)
				}
			}
		}
		return nil
	})
	if consumerErr != nil {
		c.Drop(at.addr)
	}
	return errors.Join(err, consumerErr)
}

// parseDeliveryInfo returns the name of the consumer that delivered m, and m's sequence numbers in the stream and in
// the consumer. It parses them from the reply subject,
// $JS.ACK[.DOMAIN.ACCOUNT].STREAM.CONSUMER.COUNT.OFFSET.NUMBER.TIME.PENDING.
func (m message) parseDeliveryInfo() (consumer string, offset, number int64) {
	const tokensWithoutDomain, tokensWithDomain = 9, 11 // the number of tokens without and with DOMAIN and ACCOUNT
	f := strings.Split(m.replySubject, ".")
	if len(f) >= tokensWithDomain {
		f = f[tokensWithDomain-tokensWithoutDomain:]
	}
	if len(f) < tokensWithoutDomain {
		return "", 0, 0
	}
	offset, _ = strconv.ParseInt(f[5], 10, 64) // A parse error yields 0, which is never a valid sequence number.
	number, _ = strconv.ParseInt(f[6], 10, 64)
	return f[3], offset, number
}

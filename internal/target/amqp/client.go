// Package amqp is the client of the queue workload for AMQP 0-9-1 brokers, such as RabbitMQ.
//
// It publishes persistent messages through the default exchange and waits for their confirms. Consumers subscribe with
// manual acknowledgements. It never resends, and it closes the connection after any failure, which returns all
// unacknowledged messages to their queues.
package amqp

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"brownout/internal/history"
	"brownout/internal/target/client"
	"brownout/internal/workload"
	"brownout/internal/workload/catalog"
)

// Protocol is the name under which the AMQP dialer is registered.
const Protocol = "amqp"

// NewDialer returns the dialer for brokers. Any node serves every queue.
func NewDialer() *client.Dialer {
	return &client.Dialer{New: func(to workload.Cluster) (client.Caller, error) { return &caller{to: to}, nil }}
}

// A caller implements [client.Caller] for AMQP. It has at most one connection, because a second one would hold
// prefetched messages that no consumer reads.
type caller struct {
	to   workload.Cluster
	conn *connection // nil while the caller is not connected
}

// Supports implements [client.ExtendedCaller].
func (*caller) Supports(kind history.Kind) bool { return kind.In(catalog.Queue) }

// IsOpen implements [client.Opener].
func (c *caller) IsOpen(addr string) bool {
	return c.conn != nil && c.conn.addr == addr && !c.conn.channel.IsClosed()
}

// Open implements [client.Opener].
func (c *caller) Open(ctx context.Context, addr string, deadline time.Time) (err error) {
	c.dropConnection()
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	c.conn, err = connect(ctx, c.to, addr)
	return err
}

// Close implements [client.Caller].
func (c *caller) Close() error {
	if c.conn != nil { // Perform the closing handshake, or the broker logs a warning.
		ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
		defer cancel()
		defer c.conn.closeWhenDone(ctx)()
		_ = c.conn.broker.Close() // The broker may already be down.
	}
	c.dropConnection()
	return nil
}

func (c *caller) dropConnection() {
	if c.conn != nil {
		c.conn.socket.Close()
		c.conn = nil
	}
}

// The timeout of each step of [caller.Start], and the maximum number of queues that it declares.
const (
	startTimeout     = 10 * time.Second
	maxQueuesAtStart = 16
)

// declareMu makes starting clients declare their queues one at a time, because a quorum queue refuses requests while it
// is being created.
var declareMu sync.Mutex

// Start implements [client.Starter]. It declares the first queues, so that no measured latency includes their creation.
// It ignores failures, because the operations retry the same steps and report the errors.
func (c *caller) Start(ctx context.Context, addr string) error {
	if c.Open(ctx, addr, time.Now().Add(startTimeout)) != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	defer c.conn.closeWhenDone(ctx)()
	declareMu.Lock()
	defer declareMu.Unlock()
	for i := range min(c.to.Keys, maxQueuesAtStart) {
		if c.conn.declareQueue("k"+strconv.Itoa(i)) != nil {
			c.dropConnection()
			break
		}
	}
	return nil
}

// Call implements [client.Caller].
func (c *caller) Call(ctx context.Context, addr string, deadline time.Time, req history.Request) client.Attempt {
	if !c.Supports(req.Kind) {
		err := fmt.Errorf("amqp has no operation %s; write workload.kind: queue", req.Kind)
		return client.Attempt{Result: client.Refused, Err: err}
	}
	if !c.IsOpen(addr) {
		return client.NoReplyAttempt(false, errors.New("the connection is closed"))
	}
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	stop := c.conn.closeWhenDone(ctx)
	a := c.conn.send(req)
	timedOut := !stop()
	if timedOut && a.Err != nil {
		a.Err = &client.NoAnswerError{Err: ctx.Err()}
		if alarm := c.conn.blockedNotice.Load(); alarm != nil && alarm.Active {
			a.Err = fmt.Errorf("the broker blocks publishers (connection.blocked): %s", alarm.Reason)
		}
	}
	if timedOut || a.Broken {
		c.dropConnection()
	}
	return a
}

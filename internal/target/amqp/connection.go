package amqp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"brownout/internal/sys/access"
	"brownout/internal/workload"
)

// heartbeatInterval is the AMQP heartbeat interval. It is short enough for the broker to drop the connection of a
// partitioned consumer before the final draining of the queues times out.
const heartbeatInterval = 10 * time.Second

// A connection is a logged-in connection to a broker. It belongs to one goroutine, but another goroutine may close its
// socket.
type connection struct {
	blockedNotice atomic.Pointer[amqp091.Blocking] // the latest connection.blocked or connection.unblocked notification

	addr      string
	queueType string
	socket    net.Conn
	broker    *amqp091.Connection

	channel          *amqp091.Channel // used for publishing; at most one publish is unconfirmed at a time
	returnedMessages chan amqp091.Return
	closeErrors      chan *amqp091.Error

	declaredQueues map[string]bool
	subscriptions  map[string]*subscription // keyed by queue name
}

// connect opens a connection to a broker and logs in. ctx must have a deadline.
func connect(ctx context.Context, to workload.Cluster, addr string) (*connection, error) {
	// Dial for only half of the remaining time, so that an unresponsive node leaves time to try the others.
	deadline, _ := ctx.Deadline()
	dial, cancel := context.WithTimeout(ctx, time.Until(deadline)/2)
	defer cancel()
	socket, err := to.Access.Dial(to.Connect)(dial, "tcp", addr)
	if err != nil {
		return nil, err
	}
	c := &connection{
		addr: addr, socket: socket, queueType: cmp.Or(to.Settings["queue_type"], "quorum"),
		declaredQueues: map[string]bool{}, subscriptions: map[string]*subscription{},
	}
	stop := c.closeWhenDone(ctx)
	err = c.handshake(to)
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		socket.Close()
		return nil, cmp.Or(access.ConnRefusalError(socket), fmt.Errorf("AMQP handshake: %w", err))
	}
	return c, nil
}

func (c *connection) handshake(to workload.Cluster) (err error) {
	c.broker, err = amqp091.Open(c.socket, amqp091.Config{
		SASL: saslMechanisms(to.Access), Vhost: virtualHost(to), Heartbeat: heartbeatInterval, Locale: "en_US",
	})
	if err != nil {
		return err
	}
	go func(notices chan amqp091.Blocking) { // The library closes notices when the connection closes.
		for notice := range notices {
			c.blockedNotice.Store(&notice)
		}
	}(c.broker.NotifyBlocked(make(chan amqp091.Blocking, 1)))
	if c.channel, err = c.broker.Channel(); err != nil {
		return err
	}
	c.returnedMessages = c.channel.NotifyReturn(make(chan amqp091.Return, 1))
	c.closeErrors = c.channel.NotifyClose(make(chan *amqp091.Error, 1))
	return c.channel.Confirm(false)
}

// closeWhenDone closes the socket when ctx ends, because the library's calls have no deadline. Calling stop cancels the
// close, and returns false if ctx has already triggered it.
func (c *connection) closeWhenDone(ctx context.Context) (stop func() bool) {
	return context.AfterFunc(ctx, func() { c.socket.Close() })
}

// declareQueue creates a durable queue unless it exists. A queue that the user has created keeps its type and
// arguments.
func (c *connection) declareQueue(queue string) error {
	if c.declaredQueues[queue] {
		return nil
	}
	err := c.onTemporaryChannel(func(ch *amqp091.Channel) error {
		_, err := ch.QueueDeclarePassive(queue, true, false, false, false, nil)
		return err
	})
	if replyCode(err) == amqp091.NotFound {
		args := amqp091.Table{amqp091.QueueTypeArg: c.queueType}
		// RabbitMQ 4 drops a message after 20 deliveries by default. RabbitMQ 3 does not support -1 for "no limit", so
		// set a very high limit.
		if c.queueType == "quorum" {
			args["x-delivery-limit"] = int32(1 << 30)
		}
		err = c.onTemporaryChannel(func(ch *amqp091.Channel) error {
			_, err := ch.QueueDeclare(queue, true, false, false, false, args)
			return err
		})
	}
	c.declaredQueues[queue] = err == nil
	return err
}

// onTemporaryChannel runs a request on a channel of its own, because the broker closes the channel if it refuses the
// request.
func (c *connection) onTemporaryChannel(request func(*amqp091.Channel) error) error {
	ch, err := c.broker.Channel()
	if err != nil {
		return err
	}
	defer ch.Close()
	return request(ch)
}

// replyCode returns the AMQP reply code of an error, or 0 if it has none.
func replyCode(err error) int {
	if e, ok := errors.AsType[*amqp091.Error](err); ok {
		return e.Code
	}
	return 0
}

package wire

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"time"
)

// Errors that requests return after the link emulator's process has exited.
var (
	ErrDead = errors.New("the link emulator has exited")
	// ErrHung means that the client killed the process because the process did not reply in time.
	ErrHung = fmt.Errorf("%w: it hung and was killed", ErrDead)
)

// A Client controls a link emulator process. It is safe for concurrent use.
type Client struct {
	requestToken chan struct{} // serializes requests; the channel holds a token while no request is in progress
	conn         net.Conn
	reader       *bufio.Reader
	replyTimeout time.Duration

	pid  int
	kill func()        // kills the process; idempotent
	done chan struct{} // closed when the process has exited
	err  error         // why the process exited; valid once done is closed

	mu      sync.Mutex
	hungErr error // set if the client killed the process because it did not reply
}

// defaultReplyTimeout is how long the link emulator may take to reply. A healthy emulator needs microseconds, and a
// host that is starved of CPU for this long has invalidated the run anyway.
const defaultReplyTimeout = 5 * time.Second

// Set changes the impairment of a directed pair of ports; the zero Impairment clears it. See [Engine.Set] for frames in
// flight.
func (c *Client) Set(ctx context.Context, src, dst int, imp Impairment) error {
	return c.SetStage(ctx, src, dst, 0, imp)
}

// SetStage changes the impairment of one stage of a directed pair of ports. See [Engine.SetStage] for the stages.
func (c *Client) SetStage(ctx context.Context, src, dst, stage int, imp Impairment) error {
	if src < 0 || src >= MaxPorts || dst < 0 || dst >= MaxPorts {
		return fmt.Errorf("set %d to %d: port is not in 0..%d", src, dst, MaxPorts-1)
	}
	if err := imp.Validate(); err != nil {
		return err
	}
	_, err := c.roundTrip(ctx, request{Op: opSet, Src: src, Dst: dst, Stage: stage, Impairment: imp})
	return err
}

// Stats reads the link emulator's metrics. If reset is true, it also clears the latency distributions.
func (c *Client) Stats(ctx context.Context, reset bool) (Stats, error) {
	r, err := c.roundTrip(ctx, request{Op: opStats, Reset: reset})
	if err != nil {
		return Stats{}, err
	}
	if r.Stats == nil {
		return Stats{}, errors.New("stats: empty reply from the link emulator")
	}
	return *r.Stats, nil
}

// Tally reads back the impairment of one stage of a link, and what it has done to packets.
func (c *Client) Tally(ctx context.Context, src, dst, stage int) (Tally, error) {
	r, err := c.roundTrip(ctx, request{Op: opTally, Src: src, Dst: dst, Stage: stage})
	return r.Tally, err
}

// Ping waits for a reply from the link emulator.
func (c *Client) Ping(ctx context.Context) error {
	_, err := c.roundTrip(ctx, request{Op: opPing})
	return err
}

// Done returns a channel that is closed when the link emulator's process has exited.
func (c *Client) Done() <-chan struct{} { return c.done }

// Err returns why the link emulator has exited, or nil while it runs.
func (c *Client) Err() error {
	select {
	case <-c.done:
		return c.err
	default:
		return nil
	}
}

// Pid returns the host pid of the link emulator's process.
func (c *Client) Pid() int { return c.pid }

// Kill kills the link emulator's process without waiting, to simulate a crash.
func (c *Client) Kill() { c.kill() }

// Close stops the link emulator's process and waits for its exit. Frames in flight are lost.
func (c *Client) Close() error {
	c.kill()
	<-c.done
	return c.conn.Close()
}

// roundTrip sends one request and waits for its reply. Canceling ctx only ends the wait: a request that has been sent
// is still executed, and its reply is read before the next request is sent.
func (c *Client) roundTrip(ctx context.Context, q request) (reply, error) {
	if err := context.Cause(ctx); err != nil {
		return reply{}, fmt.Errorf("%s: %w", q.Op, err)
	}
	select {
	case <-c.requestToken:
	case <-c.done:
	case <-ctx.Done():
		return reply{}, fmt.Errorf("%s: %w", q.Op, context.Cause(ctx))
	}
	if err := c.Err(); err != nil { // the token need not be returned, because no later request can succeed
		return reply{}, fmt.Errorf("%s: %w", q.Op, err)
	}
	type outcome struct {
		reply
		err error
	}
	answered := make(chan outcome, 1)
	go func() {
		r, err := c.exchange(q)
		c.requestToken <- struct{}{}
		answered <- outcome{r, err}
	}()
	select {
	case o := <-answered:
		if o.err != nil {
			return o.reply, fmt.Errorf("%s: %w", q.Op, o.err)
		}
		return o.reply, nil
	case <-ctx.Done():
		return reply{}, fmt.Errorf("%s: %w", q.Op, context.Cause(ctx))
	}
}

// exchange sends a request and reads its reply. If that fails, it kills the link emulator, because its impairments are
// then unknown.
func (c *Client) exchange(q request) (r reply, err error) {
	b, err := json.Marshal(q)
	if err != nil {
		return r, err
	}
	err = c.conn.SetDeadline(time.Now().Add(c.replyTimeout))
	if err == nil {
		_, err = c.conn.Write(append(b, '\n'))
	}
	var line []byte
	if err == nil {
		line, err = c.reader.ReadBytes('\n')
	}
	if err == nil {
		err = json.Unmarshal(line, &r)
	}
	if err != nil {
		if errors.Is(err, os.ErrDeadlineExceeded) && c.Err() == nil {
			c.mu.Lock()
			c.hungErr = fmt.Errorf("%w: no reply to %s in %v", ErrHung, q.Op, c.replyTimeout)
			c.mu.Unlock()
		}
		c.kill()
		<-c.done
		return r, c.err
	}
	if r.Error != "" {
		return r, fmt.Errorf("link emulator: %s", r.Error)
	}
	return r, nil
}

// exitError returns the error that explains the process's exit, given its exit state and its stderr output.
func (c *Client) exitError(state, stderr string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	err := c.hungErr
	if err == nil {
		err = fmt.Errorf("%w: %s", ErrDead, state)
	}
	if stderr != "" {
		err = fmt.Errorf("%w: %s", err, stderr)
	}
	return err
}

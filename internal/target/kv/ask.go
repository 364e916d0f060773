package kv

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"brownout/internal/clock"
	"brownout/internal/target/resp"
)

// An Answer is kvserver's reply to one command.
type Answer struct {
	Text         string // the reply, formatted as redis-cli prints it
	Error        bool   // the reply is an error
	Addr         string // address of the node that replied
	Call, Return int64  // send and receive times in ns, on the host's monotonic clock
}

// SendCommand sends a command to the node that serves its key. words holds the command's name and arguments, and
// words[1] is the key. SendCommand first finds and connects to that node with a read-only command, so that the measured
// times exclude redirects and connection setup.
func SendCommand(
	ctx context.Context, dial func(ctx context.Context, addr string) (net.Conn, error), addrs []string, words []string,
) (Answer, error) {
	if len(words) < 2 {
		return Answer{}, errors.New("the command has no key")
	}
	var errs []error
	for _, addr := range addrs {
		for range 1 + maxRedirects {
			a, next, err := sendToNode(ctx, dial, addr, addrs, words)
			if err == nil && next == "" {
				return a, nil
			} else if err != nil {
				errs = append(errs, err)
				break
			}
			addr = next
		}
	}
	return Answer{}, fmt.Errorf("no node serves %s: %w", words[1], errors.Join(errs...))
}

// sendToNode sends a command to one node. If that node does not serve the key, next is the address to try instead.
func sendToNode(
	ctx context.Context, dial func(ctx context.Context, addr string) (net.Conn, error), addr string, addrs, words []string,
) (a Answer, next string, err error) {
	conn, err := dial(ctx, addr)
	if err != nil {
		return a, "", err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	in := bufio.NewReader(conn)
	send := func(words ...string) (resp.Reply, error) {
		if _, err := conn.Write(resp.AppendCommand(nil, words...)); err != nil {
			return resp.Reply{}, fmt.Errorf("%s: %w", addr, err)
		}
		r, err := resp.Read(in)
		if err != nil {
			return r, fmt.Errorf("%s: %w", addr, errors.Join(err, context.Cause(ctx)))
		}
		return r, nil
	}
	r, err := send("EXISTS", words[1])
	if err != nil {
		return a, "", err
	}
	if to, ok := redirectTarget(r, addrs); ok {
		return a, to, nil
	}
	if r.Kind == '-' {
		return a, "", fmt.Errorf("%s: %s", addr, r.Text)
	}
	a = Answer{Addr: addr, Call: clock.MonotonicNow()}
	r, err = send(words...)
	a.Return = clock.MonotonicNow()
	if err != nil {
		return a, "", err
	}
	if to, ok := redirectTarget(r, addrs); ok { // The leader has just changed, so the command was not executed.
		return a, to, nil
	}
	a.Text = r.String()
	a.Error = r.Kind == '-'
	return a, "", nil
}

// maxRedirects limits how many redirects [SendCommand] follows from one starting node.
const maxRedirects = 3

// redirectTarget returns the address in a -MOVED reply. ok is false for any other reply, and for an address that is not
// in known.
func redirectTarget(r resp.Reply, known []string) (addr string, ok bool) {
	f := strings.Fields(r.Text)
	if r.Kind != '-' || len(f) != 3 || f[0] != "MOVED" || !slices.Contains(known, f[2]) {
		return "", false
	}
	return f[2], true
}

package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"
)

// ZooKeeper's "four-letter words" are commands such as srvr and mntr. A node answers one on its client port in plain
// text, and then closes the connection.

// maxFourLetterReplyBytes limits the size of the reply to a four-letter command. Real replies are far smaller.
const maxFourLetterReplyBytes = 1 << 20

// sendFourLetterCommand sends a four-letter command to a node and returns the reply. If connect is nil, it uses the
// default dialer.
func sendFourLetterCommand(
	ctx context.Context, connect func(ctx context.Context, network, addr string) (net.Conn, error), addr, word string, timeout time.Duration,
) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if connect == nil {
		connect = new(net.Dialer).DialContext
	}
	conn, err := connect(ctx, "tcp", addr)
	if err != nil {
		return "", fmt.Errorf("query %s with %s: %w", addr, word, err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })()
	if _, err := io.WriteString(conn, word); err != nil {
		return "", fmt.Errorf("query %s with %s: %w", addr, word, err)
	}
	b, err := io.ReadAll(io.LimitReader(conn, maxFourLetterReplyBytes))
	if err != nil && len(b) == 0 {
		return "", fmt.Errorf("query %s with %s: %w", addr, word, err)
	}
	return string(b), nil
}

// A server is a node's parsed reply to the srvr command. It holds the node's mode and statistics.
type server struct {
	mode                             string // "leader", "follower", "observer" or "standalone"
	zxid                             uint64 // the last applied transaction; its upper 32 bits are the epoch
	avgLatencyMS                     float64
	maxLatencyMS                     float64 // the maximum request latency since the start, in ms
	packetsReceived, packetsSent     float64 // the numbers of packets exchanged with clients
	connections, outstandingRequests float64 // open connections, including this query's, and outstanding requests
	znodeCount                       float64
}

func (s server) isLeader() bool { return s.mode == "leader" || s.mode == "standalone" }

// errNotServing means that a node is looking for a leader, or is catching up with it.
var errNotServing = errors.New("not currently serving requests")

// parseSrvr parses the reply to the srvr command.
func parseSrvr(text string) (s server, err error) {
	if strings.HasPrefix(text, "This ZooKeeper instance is not currently serving requests") {
		return s, errNotServing
	}
	zxid := ""
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
		number := func(to *float64) {
			if *to, err = strconv.ParseFloat(value, 64); err != nil {
				err = fmt.Errorf("%s: %q is not a number", name, value)
			}
		}
		switch name {
		case "Mode":
			s.mode = value
		case "Zxid":
			zxid = value
			s.zxid, err = strconv.ParseUint(strings.TrimPrefix(value, "0x"), 16, 64)
		case "Latency min/avg/max":
			_, value, _ = strings.Cut(value, "/")
			var maxText string
			value, maxText, _ = strings.Cut(value, "/")
			number(&s.avgLatencyMS)
			if err == nil {
				value = maxText
				number(&s.maxLatencyMS)
			}
		case "Received":
			number(&s.packetsReceived)
		case "Sent":
			number(&s.packetsSent)
		case "Connections":
			number(&s.connections)
		case "Outstanding":
			number(&s.outstandingRequests)
		case "Node count":
			number(&s.znodeCount)
		}
		if err != nil {
			return server{}, fmt.Errorf("parse srvr output: %w", err)
		}
	}
	if s.mode == "" || zxid == "" {
		return server{}, fmt.Errorf("parse srvr output: no Mode and Zxid in %.100q; is srvr in 4lw.commands.whitelist?",
			text)
	}
	return s, nil
}

// parseMntr parses the reply to the mntr command, which has a name and a value on each line. It skips values that are
// not numbers.
func parseMntr(text string) map[string]float64 {
	v := map[string]float64{}
	for line := range strings.Lines(text) {
		name, value, ok := strings.Cut(strings.TrimSpace(line), "\t")
		if x, err := strconv.ParseFloat(value, 64); ok && err == nil {
			v[name] = x
		}
	}
	return v
}

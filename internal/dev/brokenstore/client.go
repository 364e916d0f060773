package main

import (
	"encoding/json"
	"errors"
	"io"
	"net"
	"time"
)

// A request is a line of the exec client protocol. The client passes it to the server unchanged.
type request struct {
	Op        string `json:"op"`
	Key       string `json:"key"`
	Value     string `json:"value"`
	Expect    string `json:"expect"`
	Addr      string `json:"addr"`
	TimeoutMS int64  `json:"timeout_ms"`
	Data      struct {
		From     int    `json:"from"`
		Max      int    `json:"max"`
		WaitMS   int64  `json:"wait_ms"`
		Progress bool   `json:"progress"`
		Holder   string `json:"holder"`
		TTLMS    int64  `json:"ttl_ms"`

		AckTimeoutMS int64     `json:"ack_timeout_ms"`
		IDs          []string  `json:"ids"`
		Steps        []txnStep `json:"steps"`
	} `json:"data"`
}

type reply struct {
	Outcome string     `json:"outcome"`
	Error   string     `json:"error,omitempty"`
	Result  *string    `json:"result"`
	Swapped *bool      `json:"swapped,omitempty"`
	Data    jsonObject `json:"data,omitempty"`
}

// A jsonObject holds the fields of a JSON object in a reply.
type jsonObject map[string]any

func successReply(data jsonObject) reply { return reply{Outcome: "ok", Data: data} }

func failureReply(why string) reply { return reply{Outcome: "fail", Error: why} }

func milliseconds(n int64) time.Duration { return time.Duration(n) * time.Millisecond }

// runClient is the client program. It sends each request from in to the server, and writes the reply to out.
func runClient(in io.Reader, out io.Writer) error {
	requests := json.NewDecoder(in)
	replies := json.NewEncoder(out)
	var c client
	for {
		var req request
		err := requests.Decode(&req)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := replies.Encode(c.call(req)); err != nil {
			return err
		}
	}
}

// A client holds one connection, and never sends a request twice.
type client struct {
	addr    string
	conn    net.Conn
	replies *json.Decoder
}

func (c *client) call(req request) reply {
	deadline := time.Now().Add(milliseconds(req.TimeoutMS))
	if req.Addr != c.addr {
		c.close()
		c.addr = req.Addr
	}
	if c.conn == nil {
		dialer := net.Dialer{Deadline: deadline}
		conn, err := dialer.Dial("tcp", req.Addr)
		if err != nil {
			return failureReply(err.Error())
		}
		c.conn = conn
		c.replies = json.NewDecoder(conn)
	}
	var r reply
	err := errors.Join(c.conn.SetDeadline(deadline), json.NewEncoder(c.conn).Encode(req))
	if err == nil {
		err = c.replies.Decode(&r)
	}
	if err != nil {
		r = reply{Outcome: "unknown", Error: err.Error()}
	}
	if r.Outcome != "ok" && r.Outcome != "abort" {
		c.close()
	}
	return r
}

func (c *client) close() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}

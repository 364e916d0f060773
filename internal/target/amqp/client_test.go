package amqp

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/history"
	"brownout/internal/sys/access"
	"brownout/internal/workload"
)

// A frame is an AMQP frame, reduced to its type and its payload.
type frame struct {
	kind byte
	body string
}

func method(class, id byte, args string) frame {
	return frame{1, string([]byte{0, class, 0, id}) + args}
}

func zeros(n int) string { return strings.Repeat("\x00", n) }

// A brokerScript holds the replies of a fake broker. A key is the "class.id" of a method, "header" for the protocol
// header, or "body" for the end of a publish.
type script map[string][]frame

var (
	hangUp  = frame{}
	confirm = method(60, 80, zeros(7)+"\x01\x00")
	usual   = script{
		"header": {method(10, 10, "\x00\x09"+zeros(7)+"\x05PLAIN"+zeros(3)+"\x05en_US")},
		"10.11":  {method(10, 30, zeros(8))},
		"10.40":  {method(10, 41, zeros(1))},
		"20.10":  {method(20, 11, zeros(4))},
		"20.40":  {method(20, 41, "")},
		"85.10":  {method(85, 11, "")},
		"50.10":  {method(50, 11, zeros(9))},
		"60.10":  {method(60, 11, "")},
		"60.20":  {method(60, 21, zeros(1))},
		"60.70":  {method(60, 72, zeros(1))},
		"body":   {confirm},
	}
)

// serve acts as a broker on conn. It replies according to the script, and uses defaultScript for requests that the
// script does not list.
func (s script) serve(conn net.Conn, published *atomic.Int64) {
	defer conn.Close()
	head := make([]byte, 7)
	_, err := io.ReadFull(conn, make([]byte, 8))
	for request := "header"; err == nil; {
		replies, special := s[request]
		if !special {
			replies = usual[request]
		}
		for _, f := range replies {
			if f == hangUp {
				return
			}
			channel := head[1:3]
			if f.kind == 1 && f.body[1] == 10 { // Methods of the connection class use channel 0.
				channel = []byte{0, 0}
			}
			out := binary.BigEndian.AppendUint32([]byte{f.kind, channel[0], channel[1]}, uint32(len(f.body)))
			_, _ = conn.Write(append(out, f.body+"\xce"...)) // If the write fails, the next read fails too.
		}
		if _, err := io.ReadFull(conn, head); err != nil {
			return
		}
		body := make([]byte, binary.BigEndian.Uint32(head[3:])+1)
		_, err = io.ReadFull(conn, body)
		switch head[0] {
		case 1:
			request = fmt.Sprintf("%d.%d", body[1], body[3])
		case 3:
			request = "body"
			published.Add(1)
		default:
			request = ""
		}
	}
}

func (s script) cluster(published *atomic.Int64) workload.Cluster {
	return workload.Cluster{
		Endpoints: []workload.Endpoint{{Node: "n1", Addr: "broker:5672"}},
		Connect: func(context.Context, string, string) (net.Conn, error) {
			near, far := net.Pipe()
			go s.serve(far, published)
			return near, nil
		},
	}
}

func TestOutcomes(t *testing.T) {
	enqueue := history.Request{Kind: history.Enqueue, Key: "q", Value: "v1"}
	drain := history.Request{Kind: history.Dequeue, Key: "q", Data: `{"max":1,"drain":true}`}
	returned := []frame{method(60, 50, zeros(5)), {2, "\x00\x3c" + zeros(12)}, confirm}
	for _, tt := range []struct {
		name      string
		broker    script
		req       history.Request
		want      string // the outcome followed by the reply's data
		published int64
	}{
		{"confirmed", nil, enqueue, "ok", 1},
		{"nacked", script{"body": {method(60, 120, zeros(7)+"\x01\x00")}}, enqueue, "unknown", 1},
		{"returned and confirmed", script{"body": returned}, enqueue, "unknown", 1},
		{"closed before the confirm", script{"body": {hangUp}}, enqueue, "unknown", 1},
		{"no confirm", script{"body": nil}, enqueue, "unknown", 1},
		{"closed before the publish", script{"50.10": {hangUp}}, enqueue, "fail", 0},
		{"silent handshake", script{"header": nil}, enqueue, "fail", 0},
		{"ack on another channel", nil, history.Request{Kind: history.Ack, Data: `{"ids":["1"]}`}, "fail", 0},
		{"empty", nil, drain, `ok{"messages":[],"empty":true}`, 0},
		{
			"another consumer may hold messages",
			script{"50.10": {method(50, 11, zeros(8)+"\x01")}},
			drain, `ok{"messages":[],"empty":false}`, 0,
		},
		{"zero counts without a leader", script{"60.70": nil}, drain, "unknown", 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			var published atomic.Int64
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			c, err := NewDialer().Dial(ctx, tt.broker.cluster(&published))
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			rep := c.Do(ctx, tt.req)
			if string(rep.Outcome)+string(rep.Data) != tt.want || published.Load() != tt.published {
				t.Errorf("%s: %+v after %d publishes, want %s after %d", tt.name, rep, published.Load(), tt.want,
					tt.published)
			}
		})
	}
}

func TestABlockedPublishNamesTheAlarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		broker := script{"body": {method(10, 60, "\x0blow on disk")}} // connection.blocked
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		c, err := NewDialer().Dial(ctx, broker.cluster(new(atomic.Int64)))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		rep := c.Do(ctx, history.Request{Kind: history.Enqueue, Key: "q", Value: "v1"})
		if rep.Outcome != history.Unknown || !strings.Contains(fmt.Sprint(rep.Err), "low on disk") {
			t.Errorf("outcome %s, error %v; want unknown, with the reason of the alarm", rep.Outcome, rep.Err)
		}
	})
}

func TestRefusals(t *testing.T) {
	for _, tt := range []struct {
		broker script
		field  string // the scenario field that the remedy must name; "" if no refusal is expected
	}{
		{nil, ""},
		{script{"10.11": nil}, ""},
		{script{"10.11": {hangUp}}, "target.auth"},
		{script{"10.40": {hangUp}}, "target.database"},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			err := NewDialer().CheckAccess(ctx, tt.broker.cluster(nil), "broker:5672", "k0")
			if access.Refused(err) != (tt.field != "") || !strings.Contains(fmt.Sprint(err), tt.field) {
				t.Errorf("%v: got %v, want a remedy with %q", tt.broker, err, tt.field)
			}
		})
	}
}

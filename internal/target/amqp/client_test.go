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

func methodFrame(class, id byte, args string) frame {
	return frame{1, string([]byte{0, class, 0, id}) + args}
}

func zeros(n int) string { return strings.Repeat("\x00", n) }

// A brokerScript holds the replies of a fake broker. A key is the "class.id" of a method, "header" for the protocol
// header, or "body" for the end of a publish.
type brokerScript map[string][]frame

var (
	hangUpFrame   = frame{}
	confirmFrame  = methodFrame(60, 80, zeros(7)+"\x01\x00")
	defaultScript = brokerScript{
		"header": {methodFrame(10, 10, "\x00\x09"+zeros(7)+"\x05PLAIN"+zeros(3)+"\x05en_US")},
		"10.11":  {methodFrame(10, 30, zeros(8))},
		"10.40":  {methodFrame(10, 41, zeros(1))},
		"20.10":  {methodFrame(20, 11, zeros(4))},
		"20.40":  {methodFrame(20, 41, "")},
		"85.10":  {methodFrame(85, 11, "")},
		"50.10":  {methodFrame(50, 11, zeros(9))},
		"60.10":  {methodFrame(60, 11, "")},
		"60.20":  {methodFrame(60, 21, zeros(1))},
		"60.70":  {methodFrame(60, 72, zeros(1))},
		"body":   {confirmFrame},
	}
)

// serve acts as a broker on conn. It replies according to the script, and uses defaultScript for requests that the
// script does not list.
func (s brokerScript) serve(conn net.Conn, published *atomic.Int64) {
	defer conn.Close()
	head := make([]byte, 7)
	_, err := io.ReadFull(conn, make([]byte, 8))
	for request := "header"; err == nil; {
		replies, special := s[request]
		if !special {
			replies = defaultScript[request]
		}
		for _, f := range replies {
			if f == hangUpFrame {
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

func (s brokerScript) newCluster(published *atomic.Int64) workload.Cluster {
	return workload.Cluster{
		Endpoints: []workload.Endpoint{{Node: "n1", Addr: "broker:5672"}},
		Connect: func(context.Context, string, string) (net.Conn, error) {
			near, far := net.Pipe()
			go s.serve(far, published)
			return near, nil
		},
	}
}

func TestBrokerReplyDeterminesOperationOutcome(t *testing.T) {
	enqueue := history.Request{Kind: history.Enqueue, Key: "q", Value: "v1"}
	drain := history.Request{Kind: history.Dequeue, Key: "q", Data: `{"max":1,"drain":true}`}
	returned := []frame{methodFrame(60, 50, zeros(5)), {2, "\x00\x3c" + zeros(12)}, confirmFrame}
	for _, tt := range []struct {
		name      string
		broker    brokerScript
		req       history.Request
		want      string // the outcome followed by the reply's data
		published int64
	}{
		{"confirmed", nil, enqueue, "ok", 1},
		{"nacked", brokerScript{"body": {methodFrame(60, 120, zeros(7)+"\x01\x00")}}, enqueue, "unknown", 1},
		{"returned and confirmed", brokerScript{"body": returned}, enqueue, "unknown", 1},
		{"closed before the confirm", brokerScript{"body": {hangUpFrame}}, enqueue, "unknown", 1},
		{"no confirm", brokerScript{"body": nil}, enqueue, "unknown", 1},
		{"closed before the publish", brokerScript{"50.10": {hangUpFrame}}, enqueue, "fail", 0},
		{"no reply to the handshake", brokerScript{"header": nil}, enqueue, "fail", 0},
		{"ack on another channel", nil, history.Request{Kind: history.Ack, Data: `{"ids":["1"]}`}, "fail", 0},
		{"empty", nil, drain, `ok{"messages":[],"empty":true}`, 0},
		{
			"another consumer may hold messages",
			brokerScript{"50.10": {methodFrame(50, 11, zeros(8)+"\x01")}},
			drain, `ok{"messages":[],"empty":false}`, 0,
		},
		{"zero counts without a leader", brokerScript{"60.70": nil}, drain, "unknown", 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			var published atomic.Int64
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			c, err := NewDialer().Dial(ctx, tt.broker.newCluster(&published))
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

func TestBlockedPublishReportsBrokerAlarmReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		broker := brokerScript{"body": {methodFrame(10, 60, "\x0blow on disk")}} // connection.blocked
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		c, err := NewDialer().Dial(ctx, broker.newCluster(new(atomic.Int64)))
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

func TestRefusedConnectionErrorNamesTheScenarioFieldToFix(t *testing.T) {
	for _, tt := range []struct {
		broker brokerScript
		field  string // the scenario field that the remedy must name; "" if no refusal is expected
	}{
		{nil, ""},
		{brokerScript{"10.11": nil}, ""},
		{brokerScript{"10.11": {hangUpFrame}}, "target.auth"},
		{brokerScript{"10.40": {hangUpFrame}}, "target.database"},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			err := NewDialer().CheckAccess(ctx, tt.broker.newCluster(nil), "broker:5672", "k0")
			if access.IsRefused(err) != (tt.field != "") || !strings.Contains(fmt.Sprint(err), tt.field) {
				t.Errorf("%v: got %v, want a remedy with %q", tt.broker, err, tt.field)
			}
		})
	}
}

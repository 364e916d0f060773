package tool

import (
	"encoding/binary"
	"net/netip"
	"strings"
	"testing"
	"time"

	"brownout/internal/history"
	"brownout/internal/plan"
)

func pgMessage(kind, body string) string {
	return string(binary.BigEndian.AppendUint32([]byte(kind), uint32(4+len(body)))) + body
}

func mysqlPacket(seq byte, body string) string {
	return string([]byte{byte(len(body)), 0, 0, seq}) + body
}

const (
	pgStartup   = "\x00\x00\x00\x09\x00\x03\x00\x00\x00"
	httpOK      = "HTTP/1.1 200 OK\r\nContent-Length: 14\r\n\r\nHTTP/1.1 500\r\n"
	httpChunked = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\ne\r\nHTTP/1.1 500\r\n\r\n0\r\n\r\n"
)

var (
	pgError           = pgMessage("E", "SERROR\x00Mread-only\x00\x00")
	pgReady           = pgMessage("Z", "I")
	memcachedBinaryOK = "\x81" + strings.Repeat("\x00", 23)
)

// replyCases lists exchanges with two replies. The reader must recognize the protocol from the request or the first
// reply, and then find the error want in the second reply.
var replyCases = []struct{ name, request, first, reply, want string }{
	{"prepared statement", pgStartup, pgReady, pgMessage("2", "") + pgMessage("n", "") + pgError + pgReady, "read-only"},
	{"error after rows", pgStartup, pgReady, pgMessage("D", strings.Repeat("x", 300)) + pgError + pgReady, "read-only"},
	{"row whose data looks like an error", pgStartup, pgReady, pgMessage("D", pgError) + pgReady, ""},
	{"RESP pipeline", "*1", "+OK\r\n", "$-1\r\n$1\r\na\r\n-OOM full\r\n:1\r\n", "-OOM full"},
	{"RESP transaction", "*1", "+OK\r\n", "*2\r\n:-1\r\n-WRONGTYPE\r\n", "-WRONGTYPE"},
	{"RESP value that looks like an error", "*1", "+OK\r\n", "$6\r\n-ERR x\r\n", ""},
	{"RESP inline", "PING", "+PONG\r\n", "-BUSY\r\n", "-BUSY"},
	{"HTTP bodies that look like errors", "GET", httpOK, httpChunked + httpOK + "HTTP/1.1 404 No\r\n\r\n", ""},
	{"HTTP pipeline", "GET", httpOK, httpChunked + httpOK + "HTTP/1.1 429 Busy\r\n\r\n", "429"},
	{"HTTP continue", "PUT", httpOK, "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 503 No\r\n\r\n", "503"},
	{"HTTP HEAD", "HEAD /", "HTTP/1.1 200 OK\r\nContent-Length: 99\r\n\r\n", "HTTP/1.1 503 No\r\n\r\n", "503"},
	{"memcached value that looks like an error", "get", "END\r\n", "VALUE k 0 5\r\nERROR\r\nEND\r\n", ""},
	{"memcached pipeline", "set", "END\r\n", "STORED\r\nCLIENT_ERROR bad\r\n", "CLIENT_ERROR"},
	{"memcached binary", "\x80", memcachedBinaryOK, memcachedBinaryOK + memcachedBinaryOK[:7] + "\x82" + memcachedBinaryOK[8:], "0x82"},
	{"MySQL error after rows", "", mysqlPacket(0, "\x0a8.0.1"), mysqlPacket(1, "\x01") + mysqlPacket(2, "\xff\x25\x05#70100"), "1317"},
	{"MySQL row that looks like an error", "", mysqlPacket(0, "\x0a8.0.1"), mysqlPacket(1, "\x09\xff\x25\x05#70100"), ""},
}

// readSplitReply splits a reply into two TCP segments at the offset cut. It passes the segments to a replyReader in
// reverse order, and then again as duplicates. It returns the errors that the reader found.
func readSplitReply(request, first, reply string, cut int) (failure string, incomplete bool) {
	var r replyReader
	r.startRequest([]byte(request), 0, 0)
	add := func(at int, data string) {
		failure += r.add(segment{seq: uint32(at), size: len(data), head: []byte(data)})
	}
	add(0, first)
	for range 2 {
		add(len(first)+cut, reply[cut:])
		add(len(first), reply[:cut])
	}
	return failure, r.isIncomplete()
}

// An error reply must be found at whichever offset it is split into TCP segments.
func TestErrorReplyIsDetectedAcrossTCPSegments(t *testing.T) {
	for _, tt := range replyCases {
		for cut := range len(tt.reply) {
			got, incomplete := readSplitReply(tt.request, tt.first, tt.reply, cut)
			if (got == "") != (tt.want == "") || incomplete || (cut == 0 && !strings.Contains(got, tt.want)) {
				t.Errorf("%s, cut at %d: %q (incomplete: %v), want %q", tt.name, cut, got, incomplete, tt.want)
			}
		}
	}
}

func FuzzSegmentsHideNoErrorReply(f *testing.F) {
	for i, tt := range replyCases {
		f.Add(uint8(i), tt.reply, uint8(7))
	}
	f.Fuzz(func(t *testing.T, i uint8, reply string, cut uint8) {
		tt := replyCases[int(i)%len(replyCases)]
		whole, _ := readSplitReply(tt.request, tt.first, reply, 0)
		parts, _ := readSplitReply(tt.request, tt.first, reply, min(int(cut), len(reply)))
		if whole != "" && parts == "" {
			t.Errorf("the cut hides %q", whole)
		}
	})
}

func TestPartialReplyDoesNotCountAsSuccess(t *testing.T) {
	for rest, want := range map[string]history.Outcome{pgReady: history.OK, pgError: history.Fail, "": history.Unknown} {
		var got []request
		l := newLinkTracker(map[netip.Addr]string{nodeAddr.Addr(): "n1"}, time.Second,
			func(r request) { got = append(got, r) })
		reply := func(at time.Duration, seq uint32, flags byte, data string) {
			l.flushIdleConns(at, false)
			l.addSegment(segment{at, nodeAddr, clientAddr, seq, 0, flags, len(data), []byte(data)}, false)
		}
		l.addSegment(segment{src: clientAddr, dst: nodeAddr, flags: syn}, true)
		reply(0, 0, syn|ack, "")
		l.addSegment(segment{0, clientAddr, nodeAddr, 1, 1, ack, len(pgStartup), []byte(pgStartup)}, true)
		reply(time.Millisecond, 1, ack, pgMessage("N", ""))
		reply(time.Second, 6, fin, rest)
		if len(got) != 1 || got[0].outcome != want || got[0].done != time.Second {
			t.Errorf("%q: %+v, want one request that is %s after 1s", rest, got, want)
		}
	}
}

func TestParserCountsEachK6RequestOnlyOnce(t *testing.T) {
	const lines = `{"type":"Point","metric":"http_reqs","data":{"value":1}}
{"type":"Point","metric":"http_req_duration","data":{"value":7}}
{"type":"Point","metric":"iteration_duration","data":{"value":9}}`
	for want, where := range map[int64]map[string]string{7: nil, 9: {"metric": "iteration_duration"}} {
		p, err := newOutputParser(plan.Output{Keys: map[string]string{"latency_ms": "data.value"}, Where: where})
		if err != nil {
			t.Fatal(err)
		}
		var got []int64
		for line := range strings.Lines(lines) {
			p.parseLine([]byte(line), 0, time.Time{},
				func(r request) { got = append(got, (r.done - r.due).Milliseconds()) })
		}
		if len(got) != 1 || got[0] != want {
			t.Errorf("where %v: latencies %v, want only %d", where, got, want)
		}
	}
}

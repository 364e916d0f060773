package liveness

import (
	"bufio"
	"strings"
	"testing"
)

func TestReadPingReplySkipsLinesThatAreNotReplies(t *testing.T) {
	for _, tt := range []struct {
		name, input, prefixes string
		answers               int
	}{
		{"Redis", "+PONG\r\n-LOADING\r\n", "+ -", 2},
		{"greeting before the reply", "INFO {}\r\nPONG\r\n", "PONG", 1},
		{"long greeting that contains the reply's prefix", strings.Repeat("x", 4096) + "PONG\r\n", "PONG", 0},
		{"headers after the reply", "HTTP/1.1 200 OK\r\nServer: x\r\n\r\nHTTP/1.1 503\r\n", "HTTP/", 2},
		{"reply without a newline at the end of the connection", "imok", "imok", 1},
		{"no reply", "\r\nnonsense\r\n", "ok", 0},
	} {
		in, n := bufio.NewReader(strings.NewReader(tt.input)), 0
		for readPingReply(in, strings.Fields(tt.prefixes)) == nil {
			n++
		}
		if n != tt.answers {
			t.Errorf("%s: %d answers, want %d", tt.name, n, tt.answers)
		}
	}
}

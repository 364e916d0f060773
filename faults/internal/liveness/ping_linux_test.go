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
		{"a greeting before it", "INFO {}\r\nPONG\r\n", "PONG", 1},
		{"a long greeting that seems to hold one", strings.Repeat("x", 4096) + "PONG\r\n", "PONG", 0},
		{"headers after it", "HTTP/1.1 200 OK\r\nServer: x\r\n\r\nHTTP/1.1 503\r\n", "HTTP/", 2},
		{"the connection ends with it", "imok", "imok", 1},
		{"none", "\r\nnonsense\r\n", "ok", 0},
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

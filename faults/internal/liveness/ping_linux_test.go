package liveness

import (
	"bufio"
	"math"
	"strings"
	"testing"
	"time"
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

func TestPingsSlowDownUnderACPUQuota(t *testing.T) {
	const ms = time.Millisecond
	for _, tt := range []struct {
		name           string
		wanted, minGap time.Duration
		quota          float64
		want           time.Duration
	}{
		{"no quota", ms, 500 * ms, math.Inf(1), 40 * ms},
		{"half a CPU", ms, 500 * ms, 50, 80 * ms},
		{"a tiny quota", ms, 500 * ms, 1, 100 * ms},
		{"short gaps must show", ms, 12 * ms, 50, 4 * ms},
		{"slow enough", 45 * ms, 500 * ms, 100, 45 * ms},
	} {
		if got := pingInterval(tt.wanted, tt.minGap, tt.quota); got != tt.want {
			t.Errorf("%s: every %v, want %v", tt.name, got, tt.want)
		}
	}
}

package resp

import (
	"bufio"
	"bytes"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestReadParsesValidRepliesAndRejectsMalformedOnes(t *testing.T) {
	for _, tt := range []struct {
		name, in string
		want     Reply
		bad      bool
	}{
		{"simple string", "+OK\r\n", Reply{Kind: '+', Text: "OK"}, false},
		{"an error", "-MOVED 0 a:1\r\n", Reply{Kind: '-', Text: "MOVED 0 a:1"}, false},
		{"integer", ":-7\r\n", Reply{Kind: ':', N: -7}, false},
		{"bulk string that contains CRLF", "$4\r\na\r\nb\r\n", Reply{Kind: '$', Text: "a\r\nb"}, false},
		{"an empty string", "$0\r\n\r\n", Reply{Kind: '$'}, false},
		{"null bulk string", "$-1\r\n", Reply{Kind: '$', Null: true}, false},
		{"array with an integer and a null", "*2\r\n:0\r\n$-1\r\n", Reply{Kind: '*', List: []Reply{{Kind: ':'}, {Kind: '$', Null: true}}}, false},
		{"empty input", "", Reply{}, true},
		{"truncated line", "+O", Reply{}, true},
		{"a line without carriage return", "+OK\n", Reply{}, true},
		{"truncated bulk string", "$4\r\na\r\n", Reply{Kind: '$'}, true},
		{"bulk string longer than its declared length", "$1\r\nab\r\n", Reply{Kind: '$'}, true},
		{"a negative length", "$-2\r\n", Reply{Kind: '$'}, true},
		{"length above the limit", "$9999999999\r\n", Reply{Kind: '$'}, true},
		{"RESP3 type", "%1\r\n", Reply{Kind: '%'}, true},
		{"arrays nested too deeply", strings.Repeat("*1\r\n", 100), Reply{Kind: '*'}, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got, err := Read(bufio.NewReader(strings.NewReader(tt.in)))
			if diff := cmp.Diff(tt.want, got); (diff != "" && !tt.bad) || (err != nil) != tt.bad {
				t.Errorf("Read(%q): %v\n%s", tt.in, err, diff)
			}
		})
	}
}

// FuzzReadReply checks that every reply that Read accepts is unchanged after being encoded and read again.
func FuzzReadReply(f *testing.F) {
	for _, s := range []string{"+OK\r\n", ":12\r\n", "$3\r\nabc\r\n", "*2\r\n:1\r\n$-1\r\n", "-ERR x\r\n"} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, in []byte) {
		r, err := Read(bufio.NewReader(bytes.NewReader(in)))
		if err != nil {
			return
		}
		again, err := Read(bufio.NewReader(bytes.NewReader(appendReply(nil, r))))
		if diff := cmp.Diff(r, again); err != nil || diff != "" {
			t.Fatalf("%v\n%s", err, diff)
		}
	})
}

// appendReply encodes r; it is the inverse of [Read].
func appendReply(b []byte, r Reply) []byte {
	b = append(b, r.Kind)
	switch {
	case r.Null:
		return append(b, "-1\r\n"...)
	case r.Kind == ':':
		return append(strconv.AppendInt(b, r.N, 10), "\r\n"...)
	case r.Kind == '$':
		b = append(strconv.AppendInt(b, int64(len(r.Text)), 10), "\r\n"...)
		return append(append(b, r.Text...), "\r\n"...)
	case r.Kind == '*':
		b = append(strconv.AppendInt(b, int64(len(r.List)), 10), "\r\n"...)
		for _, e := range r.List {
			b = appendReply(b, e)
		}
		return b
	}
	return append(append(b, r.Text...), "\r\n"...)
}

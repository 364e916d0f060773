package nats

import (
	"bufio"
	"errors"
	"strings"
	"testing"
)

func TestReadReplySkipsOtherMessagesAndRejectsMalformedInput(t *testing.T) {
	for _, tt := range []struct {
		name, in string
		want     message
		wrong    error
	}{
		{"a message", "MSG _INBOX.c1.7 1 5\r\nhello\r\n", message{data: []byte("hello")}, nil},
		{"after a ping and a late reply to another request", "PING\r\nMSG _INBOX.c1.6 1 3\r\nold\r\nMSG _INBOX.c1.7 1 3\r\nnew\r\n", message{data: []byte("new")}, nil},
		{"with a header", "HMSG _INBOX.c1.7 1 31 33\r\nNATS/1.0\r\nKV-Operation: DEL\r\n\r\nhi\r\n", message{header: "KV-Operation: DEL\r\n\r\n", data: []byte("hi")}, nil},
		{"a status", "HMSG _INBOX.c1.7 1 16 16\r\nNATS/1.0 503\r\n\r\n\r\n", message{status: 503, header: "\r\n"}, nil},
		{"a status with a description", "HMSG _INBOX.c1.7 1 34 34\r\nNATS/1.0 404 Message Not Found\r\n\r\n\r\n", message{status: 404, header: "\r\n"}, nil},
		{"another protocol", "HTTP/1.1 400\r\n\r\n", message{}, errProtocol},
		{"a wrong size", "MSG _INBOX.c1.7 1 x\r\n", message{}, errProtocol},
		{"a message longer than its declared size", "MSG _INBOX.c1.7 1 2\r\nhello\r\n", message{}, errProtocol},
	} {
		m, err := readReply(bufio.NewReader(strings.NewReader(tt.in)), "_INBOX.c1.7")
		if !errors.Is(err, tt.wrong) {
			t.Errorf("%s: %v, want %v", tt.name, err, tt.wrong)
			continue
		}
		if tt.wrong == nil && (m.status != tt.want.status || m.header != tt.want.header ||
			string(m.data) != string(tt.want.data)) {
			t.Errorf("%s: %+v, want %+v", tt.name, m, tt.want)
		}
	}
}

func TestMessageIsEncodedWithAndWithoutHeader(t *testing.T) {
	for header, want := range map[string]string{
		"":     "PUB a.b _I.1 2\r\nhi\r\n",
		"A: 1": "HPUB a.b _I.1 18 20\r\nNATS/1.0\r\nA: 1\r\n\r\nhi\r\n",
	} {
		if got := string(appendMessage(nil, "a.b", "_I.1", header, []byte("hi"))); got != want {
			t.Errorf("header %q: %q, want %q", header, got, want)
		}
	}
}

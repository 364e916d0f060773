package tool

import (
	"crypto/tls"
	"net"
	"testing"
)

func clientHello(t *testing.T, protocols []string) []byte {
	t.Helper()
	client, server := net.Pipe()
	defer server.Close()
	go func() { _ = tls.Client(client, &tls.Config{ServerName: "n1", NextProtos: protocols}).Handshake() }()

	hello := make([]byte, 1<<14)
	n, err := server.Read(hello)
	if err != nil {
		t.Fatal(err)
	}
	return hello[:n]
}

func TestHTTP2UnderTLSIsAssumedIfTheClientOffersIt(t *testing.T) {
	for _, tt := range []struct {
		protocols []string
		want      bool
	}{
		{nil, false},
		{[]string{"http/1.1"}, false},
		{[]string{"h2", "http/1.1"}, true},
		{[]string{"http/1.1", "h2"}, true},
		{[]string{"h2"}, true},
		{[]string{"grpc-exp", "h2"}, true},
	} {
		if got := announcesHTTP2(clientHello(t, tt.protocols)); got != tt.want {
			t.Errorf("a client that offers %q: %v, want %v", tt.protocols, got, tt.want)
		}
	}
}

func TestReplyIsOpaqueUnderTLSOrInAnUnknownProtocol(t *testing.T) {
	for _, tt := range []struct {
		name, request, reply string
		want                 bool
	}{
		{"HTTP", "GET / HTTP/1.1\r\n\r\n", "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n", false},
		{"Redis", "*1\r\n$4\r\nPING\r\n", "+PONG\r\n", false},
		{"TLS", string(clientHello(t, nil)), "\x16\x03\x03\x00\x01\x02", true},
		{"an own protocol", "\xf0\x01 fetch", "\xf0\x02 refused", true},
	} {
		l := &linkTracker{emit: func(request) {}}
		c := &conn{established: true}
		l.addRequestData(c, segment{head: []byte(tt.request), size: len(tt.request)})
		l.handleNodeSegment(c, segment{head: []byte(tt.reply), size: len(tt.reply)})
		l.finishRequest(c)
		if l.sawOpaqueReply != tt.want {
			t.Errorf("%s: got %v, want %v", tt.name, l.sawOpaqueReply, tt.want)
		}
	}
}

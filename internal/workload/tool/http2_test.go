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

func TestHTTP2UnderTLSIsRecognizedIfTheClientOffersNothingElse(t *testing.T) {
	for _, tt := range []struct {
		protocols []string
		want      bool
	}{
		{nil, false},
		{[]string{"http/1.1"}, false},
		{[]string{"h2", "http/1.1"}, false},
		{[]string{"h2"}, true},
		{[]string{"grpc-exp", "h2"}, true},
	} {
		if got := announcesHTTP2(clientHello(t, tt.protocols)); got != tt.want {
			t.Errorf("a client that offers %q: %v, want %v", tt.protocols, got, tt.want)
		}
	}
}

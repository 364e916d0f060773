package tool

import (
	"bytes"
	"slices"
)

// http2Offers holds the usual ways in which a TLS ClientHello lists HTTP/2 in its ALPN extension. TLS 1.3 encrypts the
// server's choice, so an offer must count as HTTP/2.
var http2Offers = [][]byte{
	[]byte("\x00\x10\x00\x05\x00\x03\x02h2"),
	[]byte("\x08grpc-exp\x02h2"),
	[]byte("\x02h2\x08http/1.1"),
	[]byte("\x08http/1.1\x02h2"),
}

// announcesHTTP2 reports whether a segment of a client's first message shows that its connection may carry HTTP/2.
func announcesHTTP2(data []byte) bool {
	isPreface := bytes.HasPrefix(data, []byte("PRI * HTTP/2"))
	return isPreface || slices.ContainsFunc(http2Offers, func(offer []byte) bool { return bytes.Contains(data, offer) })
}

package tool

import "bytes"

// These are the ALPN extensions of a TLS ClientHello that leave the server no choice but HTTP/2, as gRPC's do.
const (
	alpnOnlyHTTP2 = "\x00\x10\x00\x05\x00\x03\x02h2"
	alpnOnlyGRPC  = "\x00\x10\x00\x0e\x00\x0c\x08grpc-exp\x02h2"
)

// announcesHTTP2 reports whether a segment of a client's first message shows that its connection carries HTTP/2.
func announcesHTTP2(data []byte) bool {
	isPreface := bytes.HasPrefix(data, []byte("PRI * HTTP/2"))
	return isPreface || bytes.Contains(data, []byte(alpnOnlyHTTP2)) || bytes.Contains(data, []byte(alpnOnlyGRPC))
}

package httpproxy

import (
	"bufio"
	"bytes"
	"regexp"
	"strings"
	"sync"
)

// A beginning says what the first bytes of a caller's message show about its protocol.
type beginning int

const (
	needsMoreBytes beginning = iota
	startsHTTP1
	startsHTTP2
	startsTLS
	startsOther
)

const http2RequestLine = "PRI * HTTP/2.0\r\n"

var (
	requestLinePattern = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^[-A-Z]{3,20} [^\x00- ]+ HTTP/1\.[01]\r?\n`)
	})
	partialRequestLinePattern = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^([-A-Z]{0,20}|[-A-Z]{3,20} [^\x00- ]*( [HTP/1.0]{0,8}\r?)?)$`)
	})
)

// sniff classifies the first bytes of a message. It asks for more only while they are the start of a request line,
// because a caller that speaks another protocol may wait for a reply to them.
func sniff(start []byte) beginning {
	if end := bytes.IndexByte(start, '\n'); end >= 0 {
		start = start[:end+1]
	}
	switch {
	case bytes.HasPrefix(start, []byte{0x16, 0x03}): // a handshake record of any version of TLS
		return startsTLS
	case string(start) == http2RequestLine:
		return startsHTTP2
	case requestLinePattern().Match(start):
		return startsHTTP1
	case strings.HasPrefix(http2RequestLine, string(start)), partialRequestLinePattern().Match(start):
		return needsMoreBytes
	}
	return startsOther
}

// sniffNext classifies the next message of in, without consuming it.
func sniffNext(in *bufio.Reader) beginning {
	for need := 1; ; need = in.Buffered() + 1 {
		if _, err := in.Peek(need); err != nil {
			return startsOther
		}
		start, _ := in.Peek(in.Buffered())
		if b := sniff(start); b != needsMoreBytes {
			return b
		}
	}
}

// mayBeSettingsFrame reports whether a server's first bytes are those with which HTTP/2 begins: the header of a
// SETTINGS frame, with a short length, the type 4, no flags and stream 0.
func mayBeSettingsFrame(b []byte) bool {
	return len(b) >= 9 && b[0] == 0 && bytes.Equal(b[3:9], []byte{4, 0, 0, 0, 0, 0})
}

package kvserver

import (
	"bytes"

	"brownout/kvserver/internal/resp"
)

// A web page can have its reader's browser send a text of the page's choice to any
// port, also on loopback, as the body of a POST. Lines of that text would be
// commands. But a browser sends the head of its request first, and that is no
// command: the connection ends there, before anything behind it is done.

// httpHead is what a line of such a head means.
var httpHead = &spec{name: "http", barrier: true, local: hangUp}

// isHTTP reports whether a command that is none, or has the wrong number of
// arguments, is from the head of an HTTP request: its first line, of any method,
// or the one that every browser sends, Host. Redis ends the connection at POST and Host:.
func isHTTP(args [][]byte) bool {
	const host, version = "host:", "HTTP/"
	name := args[0]
	return is(name, "post") || len(name) >= len(host) && is(name[:len(host)], host) ||
		len(args) == 3 && bytes.HasPrefix(args[2], []byte(version))
}

// hangUp ends the connection without an answer.
func hangUp(f *front, _ *resp.Writer, cl *client, _ [][]byte) {
	f.failures.Add(1)
	cl.quit = true
}

package kvserver

import (
	"bytes"

	"brownout/kvserver/internal/resp"
)

// A web page can make a browser send arbitrary text to any port, including loopback ports, as the body of a POST. The
// lines of that text would be executed as commands. But a browser sends the request line and headers first, and those
// are not valid commands, so the server closes the connection before it reaches the body.

// httpRequestSpec is the pseudo-command for a line that belongs to an HTTP request. It closes the connection.
var httpRequestSpec = &commandSpec{name: "http", runsAlone: true, local: closeConnection}

// isHTTP reports whether an unknown command, or one with the wrong number of arguments, is part of an HTTP request: the
// request line of any method, or the Host header that every browser sends. Redis closes the connection on POST and
// Host: too.
func isHTTP(args [][]byte) bool {
	const host, version = "host:", "HTTP/"
	name := args[0]
	return equalsAnyFold(name, "post") || (len(name) >= len(host) && equalsAnyFold(name[:len(host)], host)) ||
		(len(args) == 3 && bytes.HasPrefix(args[2], []byte(version)))
}

// closeConnection closes the connection without a reply.
func closeConnection(f *frontEnd, _ *resp.Writer, cl *client, _ [][]byte) {
	f.errorReplies.Add(1)
	cl.quit = true
}

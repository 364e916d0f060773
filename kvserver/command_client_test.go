package kvserver

import (
	"bufio"
	"errors"
	"io"
	"regexp"
	"strings"
	"syscall"
	"testing"
)

// TestConnectionCommandRepliesMatchRedis compares replies with those of Redis 7.0, except for the server's name, and
// for CLIENT SETINFO and NO-TOUCH, which Redis 7.2 added.
func TestConnectionCommandRepliesMatchRedis(t *testing.T) {
	k := startCluster(t, 1, func(c *Config) { c.Log = "memory" }, nil)
	const (
		noPassword = "-ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?\r\n"
		noUser     = "-WRONGPASS invalid username-password pair or user is disabled.\r\n"
		badName    = "-ERR Client names cannot contain spaces, newlines or special characters.\r\n"
		server     = "$6\r\nserver\r\n$8\r\nkvserver\r\n$7\r\nversion\r\n$5\r\n7.0.0\r\n$5\r\nproto\r\n"
		rest       = "$2\r\nid\r\n:N\r\n$4\r\nmode\r\n$7\r\ncluster\r\n$4\r\nrole\r\n$6\r\nmaster\r\n$7\r\nmodules\r\n*0\r\n"
		hello2     = "*14\r\n" + server + ":2\r\n" + rest
		hello3     = "%7\r\n" + server + ":3\r\n" + rest
	)
	for _, tt := range []struct {
		name  string
		lines [][2]string // each pair is a command and its expected reply
	}{
		{"version 2 is the default", [][2]string{{"HELLO", hello2}, {"GET none", "$-1\r\n"}, {"CONFIG GET save", "*2\r\n$4\r\nsave\r\n$0\r\n\r\n"}}},
		{"version 3 has its own null and map types", [][2]string{
			{"HELLO 3", hello3},
			{"GET none", "_\r\n"},
			{"MGET a b", "*2\r\n_\r\n_\r\n"},
			{"CAS none a b", "*2\r\n:0\r\n_\r\n"},
			{"SET none x XX", "_\r\n"},
			{"CONFIG GET save", "%1\r\n$4\r\nsave\r\n$0\r\n\r\n"},
			{"COMMAND INFO nope", "*1\r\n_\r\n"},
			{"CLIENT GETNAME", "_\r\n"},
			{"INFO none", "=4\r\ntxt:\r\n"},
		}},
		{"back to version 2", [][2]string{{"HELLO 3", hello3}, {"HELLO 2", hello2}, {"GET none", "$-1\r\n"}}},
		{"a refused HELLO changes nothing", [][2]string{
			{"HELLO 4", "-NOPROTO unsupported protocol version\r\n"},
			{"HELLO x", "-ERR Protocol version is not an integer or out of range\r\n"},
			{"HELLO 3 AUTH nope x", noUser},
			{"HELLO 3 AUTH default", "-ERR Syntax error in HELLO option 'AUTH'\r\n"},
			{"HELLO 3 SETNAME 'a b'", badName},
			{"GET none", "$-1\r\n"},
			{"CLIENT GETNAME", "$-1\r\n"},
		}},
		{"any password is accepted for the default user", [][2]string{
			{"AUTH x", noPassword},
			{"AUTH default x", "+OK\r\n"},
			{"AUTH nope x", noUser},
			{"AUTH a b c", "-ERR syntax error\r\n"},
			{"HELLO 3 AUTH default x SETNAME me", hello3},
			{"CLIENT GETNAME", "$2\r\nme\r\n"},
		}},
		{"connection names and ids", [][2]string{
			{"CLIENT GETNAME", "$-1\r\n"},
			{"CLIENT SETNAME ab", "+OK\r\n"},
			{"CLIENT GETNAME", "$2\r\nab\r\n"},
			{"CLIENT SETNAME 'a b'", badName},
			{"CLIENT SETNAME ''", "+OK\r\n"},
			{"CLIENT GETNAME", "$-1\r\n"},
			{"CLIENT ID", ":N\r\n"},
			{"CLIENT ID x", "-ERR wrong number of arguments for 'client|id' command\r\n"},
		}},
		{"CLIENT subcommands that libraries send on connect", [][2]string{
			{"CLIENT SETINFO LIB-NAME x", "+OK\r\n"},
			{"CLIENT NO-EVICT on", "+OK\r\n"},
			{"CLIENT NO-EVICT x", "-ERR syntax error\r\n"},
			{"CLIENT NO-TOUCH on", "+OK\r\n"},
			{"CLIENT MAINT_NOTIFICATIONS ON", "-ERR unknown subcommand 'MAINT_NOTIFICATIONS'. Try CLIENT HELP.\r\n"},
		}},
		{"client-side caching is refused", [][2]string{
			{"CLIENT TRACKING ON OPTIN", "+OK\r\n"},
			{"CLIENT CACHING YES", "-ERR CLIENT CACHING is not supported: clients are not told when a value changes, so they must not keep it\r\n"},
			{"CLIENT TRACKING OFF", "+OK\r\n"},
			{"CLIENT TRACKING ON", "-ERR CLIENT TRACKING is not supported but with OPTIN: clients are not told when a value changes\r\n"},
			{"CLIENT TRACKING ON OPTIN BCAST", "-ERR CLIENT TRACKING is not supported but with OPTIN: clients are not told when a value changes\r\n"},
		}},
		{"reset", [][2]string{
			{"HELLO 3 SETNAME x", hello3},
			{"RESET", "+RESET\r\n"},
			{"CLIENT GETNAME", "$-1\r\n"},
			{"RESET x", "-ERR wrong number of arguments for 'reset' command\r\n"},
		}},
		{"only database 0 exists", [][2]string{{"SELECT 0", "+OK\r\n"}, {"SELECT 99", "-ERR DB index is out of range\r\n"}, {"SELECT x", "-ERR value is not an integer or out of range\r\n"}}},
		{"quit", [][2]string{{"PING", "+PONG\r\n"}, {"ECHO a", "$1\r\na\r\n"}, {"QUIT", "+OK\r\n"}}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := k.dial(0)
			var in, want strings.Builder
			for _, l := range tt.lines {
				in.WriteString(l[0] + "\r\n")
				want.WriteString(l[1])
			}
			io.WriteString(c.conn, in.String())
			c.conn.(interface{ CloseWrite() error }).CloseWrite()
			all, err := io.ReadAll(c.r)
			got := regexp.MustCompile(`(^|id\r\n|\$-1\r\n):\d+\r\n`).ReplaceAllString(string(all), "${1}:N\r\n")
			if err != nil || got != want.String() {
				t.Errorf("%q were answered\n%q, %v; want\n%q", tt.lines, got, err, want.String())
			}
		})
	}
}

// TestClientListShowsAllConnections checks that each connection is listed with its name and protocol version, oldest
// first.
func TestClientListShowsAllConnections(t *testing.T) {
	k := startCluster(t, 1, func(c *Config) { c.Log = "memory" }, nil)
	a, b := k.dial(0), k.dial(0)
	a.mustReply("OK", "CLIENT", "SETNAME", "first")
	b.mustReply("OK", "CLIENT", "SETINFO", "LIB-NAME", "second")
	if got := b.do("CLIENT",
		"LIST"); !regexp.MustCompile(`^"id=1 addr=.* name=first .* resp=2 .*\\nid=2 .* lib-name=second .*\\n"$`).MatchString(got) {
		t.Errorf("CLIENT LIST = %s, want both connections", got)
	}
	if got := b.do("CLIENT", "INFO"); !strings.HasPrefix(got, `"id=2 `) || strings.Count(got, "id=") != 1 {
		t.Errorf("CLIENT INFO = %s, want this connection", got)
	}
}

// TestHTTPRequestOnClientPortClosesConnectionWithoutWriting sends the HTTP requests that a browser would send for a
// page's script. The server must close the connection before it reaches the body, which contains a command.
func TestHTTPRequestOnClientPortClosesConnectionWithoutWriting(t *testing.T) {
	k := startCluster(t, 1, func(c *Config) { c.Log = "memory" }, nil)
	const body = "Content-Type: text/plain\r\nContent-Length: 16\r\n\r\nSET pwned yes\r\n"
	for name, head := range map[string]string{
		"a form submission":                        "POST / HTTP/1.1\r\nHost: 127.0.0.1:6379\r\n",
		"a path with an escaped space and a query": "POST /a%20b?c HTTP/1.1\r\n",
		"a method other than POST":                 "PUT / HTTP/1.1\r\n",
		"a method that is also a Redis command":    "GET / HTTP/1.1\r\n",
		"only the Host header":                     "Host: 127.0.0.1:6379\r\n",
		"a Host header without a space":            "host:127.0.0.1\r\n",
		"a request line sent as a RESP array":      string(appendCommand(nil, "post", "/", "HTTP/1.1")),
		"version 2 of HTTP":                        "PRI * HTTP/2.0\r\n",
	} {
		c := k.dial(0)
		io.WriteString(c.conn, head+body)
		if got, err := io.ReadAll(bufio.NewReader(c.conn)); len(got) > 0 ||
			(err != nil && !errors.Is(err, syscall.ECONNRESET)) {
			t.Errorf("%s was answered %q, %v; want the end", name, got, err)
		}
		k.dial(0).mustReply("(nil)", "GET", "pwned")
	}
	c := k.dial(0)
	c.mustReply("OK", "SET", "POST", "HTTP/1.1")
	c.mustReply(`"HTTP/1.1"`, "GET", "POST")
}

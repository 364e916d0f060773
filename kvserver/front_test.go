package kvserver

import (
	"io"
	"strings"
	"testing"
)

// FuzzServeCommands sends arbitrary bytes to a node, which must reply or close the connection, and keep serving other
// clients.
func FuzzServeCommands(f *testing.F) {
	k := startCluster(f, 1, func(c *Config) { c.Log = "memory" }, nil)
	for _, s := range []string{
		"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\nGET k\r\n", "*9000000000000000000\r\n", "*1\r\n$900000000000\r\n",
		"MSET a 1 b 2\r\nMGET a b\r\nPING\r\n*2\r\n$3\r\nGET", "ONCE s 1 SET k v\r\nSESSION s\r\nCAS k a b\r\n",
		"CONFIG GET *\r\nCOMMAND\r\nCLIENT LIST\r\nHELLO 2\r\nINFO\r\nREADONLY\r\nGET k\r\nQUIT\r\nPING\r\n",
	} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, in []byte) {
		c := dialClient(t, k.configs[0].Client)
		defer c.conn.Close()
		go func() {
			c.conn.Write(in)
			c.conn.(interface{ CloseWrite() error }).CloseWrite()
		}()
		if _, err := io.Copy(io.Discard, c.conn); err != nil && !strings.Contains(err.Error(), "reset") {
			t.Errorf("after %q: %v", in, err)
		}
		other := dialClient(t, k.configs[0].Client)
		defer other.conn.Close()
		other.mustReply("PONG", "PING")
	})
}

func TestRedisProtocolErrorClosesConnection(t *testing.T) {
	k := startCluster(t, 1, func(c *Config) { c.Log = "memory" }, nil)
	for in, want := range map[string]string{
		"SET k v\r\n*9000000000000000000\r\n":   "+OK\r\n-ERR Protocol error: invalid multibulk length\r\n",
		"*1\r\n$9000000000000000000\r\n":        "-ERR Protocol error: invalid bulk length\r\n",
		"GET \"k\r\n":                           "-ERR Protocol error: unbalanced quotes in request\r\n",
		"*1\r\n$4\r\na\r\nb\r\nPING\r\n*1\r\n:": "-ERR unknown command 'a  b', with args beginning with: \r\n+PONG\r\n",
	} {
		c := k.dial(0)
		if _, err := io.WriteString(c.conn, in); err != nil {
			t.Fatal(err)
		}
		c.conn.(interface{ CloseWrite() error }).CloseWrite()
		if got, err := io.ReadAll(c.r); err != nil || string(got) != want {
			t.Errorf("%q was answered %q, %v; want %q and the end", in, got, err, want)
		}
	}
}

package kvserver

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// TestRedisCommandsReturnExpectedReplies runs commands in order on one connection of one node.
func TestRedisCommandsReturnExpectedReplies(t *testing.T) {
	t.Parallel()
	k := startCluster(t, 1, func(c *Config) { c.Log = "memory" }, nil)
	c := k.dial(0)
	big := strings.Repeat("x", maxValueBytes)
	for _, tt := range []struct {
		name  string
		words []string
		want  string
	}{
		{"PING returns PONG", []string{"PING"}, "PONG"},
		{"ping echoes its argument", []string{"ping", "hi"}, `"hi"`},
		{"ECHO returns its argument", []string{"ECHO", "hello"}, `"hello"`},
		{"an absent key is null", []string{"GET", "k"}, "(nil)"},
		{"SET stores a value", []string{"SET", "k", "v"}, "OK"},
		{"GET returns the value", []string{"GET", "k"}, `"v"`},
		{"command names are case-insensitive", []string{"gEt", "k"}, `"v"`},
		{"an empty value can be set", []string{"SET", "empty", ""}, "OK"},
		{"an empty value is not null", []string{"GET", "empty"}, `""`},
		{"an empty key can be set", []string{"SET", "", "x"}, "OK"},
		{"a binary value can be set", []string{"SET", "bin", "\x00\r\n\xff"}, "OK"},
		{"a binary value is returned unchanged", []string{"GET", "bin"}, `"\x00\r\n\xff"`},
		{"set nx does nothing to a present key", []string{"SET", "k", "w", "NX"}, "(nil)"},
		{"set nx sets an absent key", []string{"SET", "k2", "w", "nx"}, "OK"},
		{"set xx sets a present key", []string{"SET", "k", "w", "xx"}, "OK"},
		{"set xx does nothing to an absent key", []string{"SET", "k3", "w", "XX"}, "(nil)"},
		{"nx and xx exclude each other", []string{"SET", "k", "w", "XX", "NX"}, "(error) ERR syntax error"},
		{"SET with EX is refused", []string{"SET", "k", "w", "EX", "5"}, "(error) ERR EX is not supported: values do not expire"},
		{"SET with KEEPTTL is accepted", []string{"SET", "k", "w", "KEEPTTL"}, "OK"},
		{"SET with GET is refused", []string{"SET", "k", "w", "GET"}, "(error) ERR SET with GET is not supported: GET the value, then CAS"},
		{"SETNX returns 0 for a present key", []string{"SETNX", "k", "x"}, "(integer) 0"},
		{"SETNX returns 1 for an absent key", []string{"SETNX", "nx", "x"}, "(integer) 1"},
		{"UNLINK behaves like DEL", []string{"UNLINK", "nx", "none"}, "(integer) 1"},
		{"values are strings", []string{"TYPE", "k"}, "string"},
		{"TYPE of an absent key is none", []string{"TYPE", "none"}, "none"},
		{"TTL of a present key is -1", []string{"TTL", "k"}, "(integer) -1"},
		{"PTTL of an absent key is -2", []string{"PTTL", "none"}, "(integer) -2"},
		{"an unsupported command gets a hint", []string{"INCR", "n"}, "(error) ERR unknown command 'INCR', with args beginning with: 'n' (GET the value, then CAS)"},
		{"AUTH with only a password fails", []string{"AUTH", "x"}, "(error) ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?"},
		{"EXISTS counts a repeated key twice", []string{"EXISTS", "k", "k", "k3"}, "(integer) 2"},
		{"append returns the new length", []string{"APPEND", "k", "123"}, "(integer) 4"},
		{"APPEND creates an absent key", []string{"APPEND", "log", "a,"}, "(integer) 2"},
		{"GET returns the appended value", []string{"GET", "k"}, `"w123"`},
		{"strlen counts bytes", []string{"STRLEN", "k"}, "(integer) 4"},
		{"MSET sets several keys", []string{"MSET", "a", "1", "b", "2"}, "OK"},
		{"MSET rejects a key without a value", []string{"MSET", "a", "1", "b"}, "(error) ERR wrong number of arguments for 'mset' command"},
		{"MGET returns several values", []string{"MGET", "a", "none", "b"}, `["1" (nil) "2"]`},
		{"CAS swaps and returns the old value", []string{"CAS", "a", "1", "9"}, `[(integer) 1 "1"]`},
		{"a failed CAS returns the current value", []string{"CAS", "a", "1", "8"}, `[(integer) 0 "9"]`},
		{"cas never matches an absent key", []string{"CAS", "none", "", "8"}, `[(integer) 0 (nil)]`},
		{"a failed cas changes nothing", []string{"MGET", "a", "none"}, `["9" (nil)]`},
		{"DEL counts the keys that existed", []string{"DEL", "a", "none", "b"}, "(integer) 2"},
		{"deleted keys no longer exist", []string{"EXISTS", "a", "b"}, "(integer) 0"},
		{"dbsize counts keys", []string{"DBSIZE"}, "(integer) 6"},
		{"a value of the largest size fits", []string{"SET", "big", big}, "OK"},
		{"a value above the size limit is rejected", []string{"SET", "big", big + "x"}, "(error) ERR string exceeds maximum allowed size (8388608 bytes)"},
		{"APPEND beyond the size limit is rejected", []string{"APPEND", "big", "x"}, "(error) ERR string exceeds maximum allowed size (8388608 bytes)"},
		{"a key above the size limit is rejected", []string{"GET", big}, "(error) ERR key exceeds maximum allowed size (65536 bytes)"},
		{"an unsupported command gets the error text of Redis", []string{"LPUSH", "a", "b"}, "(error) ERR unknown command 'LPUSH', with args beginning with: 'a' 'b' (values are strings)"},
		{"an unknown command gets the error text of Redis", []string{"NOPE", "a"}, "(error) ERR unknown command 'NOPE', with args beginning with: 'a' "},
		{"too few arguments", []string{"GET"}, "(error) ERR wrong number of arguments for 'get' command"},
		{"too many arguments", []string{"GET", "a", "b"}, "(error) ERR wrong number of arguments for 'get' command"},
		{"SELECT 0 is accepted", []string{"SELECT", "0"}, "OK"},
		{"SELECT 1 is rejected", []string{"SELECT", "1"}, "(error) ERR DB index is out of range"},
		{"CONFIG GET save, as redis-benchmark sends it", []string{"CONFIG", "GET", "save"}, `["save" ""]`},
		{"CONFIG GET appendonly, as redis-benchmark sends it", []string{"CONFIG", "GET", "appendonly"}, `["appendonly" "no"]`},
		{
			"COMMAND DOCS describes a command",
			[]string{"COMMAND", "DOCS", "echo"},
			`["echo" ["summary" "Returns the message." "since" "1.0.0" "group" "connection" "arguments" [["name" "message" "type" "string"]]]]`,
		},
		{"COMMAND INFO describes a command", []string{"COMMAND", "INFO", "get", "nope"}, `[["get" (integer) 2 [readonly] (integer) 1 (integer) 1 (integer) 1 [] [] [] []] []]`},
		{"COMMAND GETKEYS returns the keys of a command", []string{"COMMAND", "GETKEYS", "MSET", "a", "1", "b", "2"}, `["a" "b"]`},
		{"CLIENT SETINFO accepts a library name", []string{"CLIENT", "SETINFO", "LIB-NAME", "x"}, "OK"},
		{"CLIENT SETNAME sets the name", []string{"CLIENT", "SETNAME", "me"}, "OK"},
		{"CLIENT GETNAME returns the name", []string{"CLIENT", "GETNAME"}, `"me"`},
		{"HELLO 4 is rejected", []string{"HELLO", "4"}, "(error) NOPROTO unsupported protocol version"},
		{"once needs a session", []string{"ONCE", "s", "1", "SET", "o", "1"}, "(error) NOSESSION session is not known here, or was forgotten"},
		{"a session is opened", []string{"SESSION", "s"}, "(integer) 0"},
		{"ONCE executes a write", []string{"ONCE", "s", "1", "APPEND", "o", "x"}, "(integer) 1"},
		{"a repeated ONCE returns the earlier reply", []string{"ONCE", "s", "1", "APPEND", "o", "x"}, "(integer) 1"},
		{"ONCE with the next sequence number is executed", []string{"ONCE", "s", "2", "APPEND", "o", "y"}, "(integer) 2"},
		{"ONCE with an older sequence number is refused", []string{"ONCE", "s", "1", "APPEND", "o", "x"}, "(error) OLDSEQ a later write of this session has been done"},
		{"each ONCE write was applied exactly once", []string{"GET", "o"}, `"xy"`},
		{"SESSION returns the last sequence number", []string{"SESSION", "s"}, "(integer) 2"},
		{"ONCE rejects a read", []string{"ONCE", "s", "3", "GET", "o"}, "(error) ERR ONCE is for writes"},
		{"sequence numbers begin at one", []string{"ONCE", "s", "0", "SET", "o", "x"}, "(error) ERR sequence number is not a positive integer"},
		{"readonly is accepted", []string{"READONLY"}, "OK"},
		{"GET works after READONLY", []string{"GET", "o"}, `"xy"`},
		{"READWRITE is accepted", []string{"READWRITE"}, "OK"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := c.do(tt.words...); got != tt.want {
				t.Errorf("%.60q = %.200s, want %s", tt.words, got, tt.want)
			}
		})
	}
}

func TestPipelinedCommandsAreAnsweredInOrder(t *testing.T) {
	k := startCluster(t, 1, func(c *Config) { c.Log = "memory" }, nil)
	c := k.dial(0)
	got := c.pipeline(
		[]string{"SET", "k", "1"}, []string{"GET", "k"}, []string{"PING"}, []string{"SET", "k", "2"}, []string{"NOPE"},
		[]string{"MGET", "k", "none"}, []string{"READONLY"}, []string{"GET", "k"}, []string{"APPEND", "k", "3"},
		[]string{"GET", "k"}, []string{"READWRITE"}, []string{"GET", "k"}, []string{"DEL", "k"},
		[]string{"EXISTS", "k"},
	)
	want := []string{
		"OK", `"1"`, "PONG", "OK", "(error) ERR unknown command 'NOPE', with args beginning with: ",
		`["2" (nil)]`, "OK", `"2"`, "(integer) 2", `"23"`, "OK", `"23"`, "(integer) 1", "(integer) 0",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("replies (-want +got):\n%s", diff)
	}
}

func TestInfoCommandReturnsAllOrRequestedSections(t *testing.T) {
	k := startCluster(t, 1, func(c *Config) { c.Log = "memory" }, nil)
	c := k.dial(0)
	for _, want := range []string{"redis_version:", "role:master", "raft_role:leader", "leader:n1", "term:", "commit_index:", "log_store:memory", "reads:readindex"} {
		if all := c.do("INFO"); !strings.Contains(all, want) {
			t.Errorf("INFO has no %q: %s", want, all)
		}
	}
	if got := c.do("INFO", "raft"); !strings.HasPrefix(got, `"# Raft\r\n`) || strings.Contains(got, "# Server") {
		t.Errorf("INFO raft = %s, want that section alone", got)
	}
}

// TestMultiExecIsRefusedAndExecutesNoCommand checks that no command of a transaction is executed, that the client gets
// the reason, and that its connection still works.
func TestMultiExecIsRefusedAndExecutesNoCommand(t *testing.T) {
	k := startCluster(t, 1, func(c *Config) { c.Log = "memory" }, nil)
	c := k.dial(0)
	const why = "there are no transactions: MSET is atomic, CAS is a swap, a pipeline needs no MULTI"
	for _, words := range [][]string{{"MULTI"}, {"SET", "a", "1"}, {"PING"}, {"MULTI"}, {"GET", "a"}, {"EXEC"}, {"EXEC"}, {"PING"}, {"MULTI"}, {"DISCARD"}, {"MULTI"}, {"RESET"}, {"SET", "b", "2"}} {
		c.conn.Write(appendCommand(nil, words...))
	}
	want := []string{
		"OK", "(error) ERR " + why, "(error) ERR " + why, "(error) ERR MULTI calls can not be nested",
		"(error) ERR " + why,
		"(error) EXECABORT Transaction discarded: " + why, "(error) ERR EXEC without MULTI", "PONG", "OK", "OK", "OK",
		"RESET", "OK",
	}
	for i, w := range want {
		if got, err := c.readReply(); got != w || err != nil {
			t.Errorf("reply %d is %s, %v; want %s", i, got, err, w)
		}
	}
	c.mustReply(`[(nil) "2"]`, "MGET", "a", "b")
}

func TestQuitCommandRepliesOKAndClosesConnection(t *testing.T) {
	k := startCluster(t, 1, func(c *Config) { c.Log = "memory" }, nil)
	c := k.dial(0)
	if got := c.do("QUIT"); got != "OK" {
		t.Errorf("QUIT = %s, want OK", got)
	}
	if b, err := c.r.ReadByte(); err == nil {
		t.Errorf("after QUIT came %q, want the end", b)
	}
}

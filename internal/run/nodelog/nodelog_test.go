package nodelog

import (
	"strings"
	"testing"
	"testing/fstest"
	"unicode/utf8"
)

func newTestLog(stderr, stdout string) Log {
	return NewLog(fstest.MapFS{
		"nodes/n1/stderr.log": {Data: []byte(stderr)},
		"nodes/n1/stdout.log": {Data: []byte(stdout)},
	}, "n1")
}

func TestExitReasonPicksLogLineThatExplainsProcessExit(t *testing.T) {
	const tty = "stty: 'standard input': Inappropriate ioctl for device"
	for _, tt := range []struct {
		name, stderr, stdout string
		exitedWithError      bool
		want                 string
	}{
		{"a panic after an error", "error: retrying\npanic: no log\ngoroutine 1\n", "", true, "panic: no log"},
		{"last stderr line when no line is an error", tty + "\n", "starting\n", true, tty},
		{
			"first of several errors", "", "starting\nbind: Address already in use\nFailed listening\n", true,
			"bind: Address already in use",
		},
		{"killed process has no reason", "error: retrying\n", "", false, ""},
		{"error followed by many lines is ignored", "error: retrying\n" + strings.Repeat("served\n", 200), "", true, ""},
		{
			"an error after a long log", strings.Repeat("served\n", 200) + "ERROR no snapshot\n", "", true,
			"ERROR no snapshot",
		},
		{
			"an error before a long stack", "ERROR no snapshot\n" + strings.Repeat("\tat a.B\n", 200), "", true,
			"ERROR no snapshot",
		},
		{
			"PostgreSQL session FATAL is not a crash",
			"FATAL:  the database system is starting up\nPANIC:  no checkpoint\n",
			"", false, "PANIC:  no checkpoint",
		},
		{"routine connection error is the only line", "error: connection refused\n", "", true, "error: connection refused"},
		{
			"Python", "Traceback (most recent call last):\n  File \"a.py\"\n    f()\nKeyError: 7\n", "", true,
			"Traceback (most recent call last): KeyError: 7",
		},
		{
			"Java", "", "ERROR Unable to load\njava.io.IOException: No snapshot\n\tat a.B\n", true,
			"ERROR Unable to load: java.io.IOException: No snapshot",
		},
		{"colors", "\x1b[1;31mERROR\x1b[0m no key\x1b[m\nstopping\n", "", true, "ERROR no key"},
		{"the last of equal errors", "ERROR no peer list\nserved\nERROR no key\n", "", true, "ERROR no key"},
		{"indented", "expecting 1 server\n", "    [ERROR] no key\n    [INFO] exit\n", true, "[ERROR] no key"},
		{"indented, without a level", "expecting 1 server\n", "    cannot read key\n", true, "cannot read key"},
		{"an indented panic", "", "  panic: no log\n  goroutine 1\n", false, "panic: no log"},
		{"empty log", "", "", true, ""},
	} {
		if got := newTestLog(tt.stderr, tt.stdout).ExitReason(Position{}, tt.exitedWithError); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestFailedNodeReportIgnoresRoutineLogMessages(t *testing.T) {
	for _, tt := range []struct {
		store, routineLines, cause, want string
	}{
		{
			"etcd",
			`{"level":"warn","msg":"prober detected unhealthy status","error":"dial tcp: connection refused"}
{"level":"info","msg":"failed to send out heartbeat"}`,
			`{"level":"warn","msg":"failed to apply request","error":"etcdserver: no space"}`,
			"failed to apply request: etcdserver: no space",
		},
		{
			"NATS",
			`[1] 2026/01/02 03:04:05.000001 [ERR] Error trying to connect to route (attempt 1): dial tcp: i/o timeout
[1] 2026/01/02 03:04:05.000002 [INF] 10.0.0.2:6222 - rid:9 - Router connection closed: Read Error`,
			`[1] 2026/01/02 03:04:06.000001 [ERR] JetStream out of resources, will be DISABLED`, "",
		},
		{
			"Redis",
			`7:M 02 Jan 2026 03:04:05.000 # WARNING Memory overcommit must be enabled! A save may fail, unable to fork
7:S 02 Jan 2026 03:04:05.001 # Error condition on socket for SYNC: Connection refused
7:S 02 Jan 2026 03:04:05.002 * Partial resynchronization not possible (no cached master), unknown id`,
			`7:S 02 Jan 2026 03:04:06.000 # Error writing to the AOF file: No space left on device`, "",
		},
		{
			"ZooKeeper",
			`[WorkerSender] WARN org.apache.zookeeper.server.quorum.QuorumCnxManager - Cannot open channel to 2
java.net.ConnectException: Connection refused
	at org.apache.zookeeper.Error.failed(Error.java:1)
[main] INFO org.apache.zookeeper.server.ZooKeeperServer - option -XX:+ExitOnOutOfMemoryError`,
			`[SyncThread:1] ERROR org.apache.zookeeper.server.ZooKeeperCriticalThread - Severe unrecoverable error`, "",
		},
		{
			"PostgreSQL",
			`2026-01-02 03:04:05.000 UTC [9] FATAL:  the database system is starting up
2026-01-02 03:04:05.000 UTC [7] LOG:  database system is ready to accept read-only connections
2026-01-02 03:04:05.001 UTC [8] LOG:  invalid record length at 0/3000060: wanted 24, got 0
2026-01-02 03:04:05.002 UTC [9] FATAL:  could not connect to the primary server: Connection refused`,
			`2026-01-02 03:04:06.000 UTC [9] FATAL:  highest timeline 1 of the primary is behind recovery timeline 2`,
			"",
		},
		{
			"kvserver",
			`2026-01-02T03:04:05.000Z [ERROR] n1.raft: failed to appendEntries to: peer=n2 error="EOF"
2026-01-02T03:04:05.001Z [WARN]  n1.raft: failed to contact: server-id=n3 time=151ms`,
			`2026-01-02T03:04:06.000Z [WARN]  n1: barrier: term=3 error="leadership transfer in progress"`, "",
		},
	} {
		if got := newTestLog("", tt.routineLines).Failed("n1", "", nil); got.FirstError != "" || got.LogTail == nil {
			t.Errorf("%s, chatter alone: %+v", tt.store, got)
		}
		got := newTestLog("", tt.routineLines+"\n"+tt.cause+"\n"+tt.routineLines).Failed("n1", "", nil)
		if tt.want == "" {
			tt.want = tt.cause
		}
		if got.FirstError != tt.want || got.Log != "nodes/n1/stdout.log" {
			t.Errorf("%s: %q in %s, want %q", tt.store, got.FirstError, got.Log, tt.want)
		}
	}
}

func TestFailedNodeReportQuotesMostSevereErrorLoggedAfterFault(t *testing.T) {
	for _, tt := range []struct {
		name  string
		parts []string // consecutive pieces of the log; a fault begins at each boundary
		want  string
	}{
		{"error before the first fault is ignored", []string{"ERROR early\n", "INFO well\n"}, ""},
		{"first of two errors after the fault", []string{"ERROR early\n", "ERROR one\nERROR two\n"}, "ERROR one"},
		{"a warning about a setting is no error", []string{"", "WARN limit is not configured, using default 0\n"}, ""},
		{"warning outranks a routine error", []string{"", "ERROR i/o timeout\nWARN will retry\n"}, "WARN will retry"},
		{"error after the latest fault is preferred", []string{"", "ERROR survived\n", "ERROR one\n"}, "ERROR one"},
		{
			"more severe error after an earlier fault is preferred",
			[]string{"", "WARN log is corrupt\n", "ERROR one\n"},
			"WARN log is corrupt",
		},
	} {
		var text string
		var marks []Position
		for _, part := range tt.parts {
			marks, text = append(marks, Position{int64(len(text))}), text+part
		}
		if got := newTestLog(text, "").Failed("n1", "", marks[1:]).FirstError; got != tt.want {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}

// FuzzFailed checks that Failed reports only short, single lines of valid UTF-8, whatever the log holds.
func FuzzFailed(f *testing.F) {
	f.Add("ERROR \xff\n", int64(0))
	f.Add(`{"level":"fatal","msg":"a\nb"}`, int64(-3))
	f.Fuzz(func(t *testing.T, text string, from int64) {
		n := newTestLog(text, "").Failed("n1", "", []Position{{from}})
		for _, line := range append(n.LogTail, n.FirstError) {
			if len(line) > maxLineBytes || !utf8.ValidString(line) || strings.Contains(line, "\n") {
				t.Errorf("line %q", line)
			}
		}
	})
}

package historyformat

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"brownout/checker"
	"brownout/internal/history"
)

func checkLinearizability(t *testing.T, h History) checker.Verdict {
	t.Helper()
	res, err := checker.Check(context.WithoutCancel(t.Context()), h.Ops, checker.Options{})
	if err != nil {
		t.Fatalf("Check: %v\n%+v", err, h.Ops)
	}
	return res.Verdict
}

const linearizable, notLinearizable = checker.OK, checker.Illegal

func TestLinearizabilityVerdictIsCorrectForEachHistoryFormatAndModel(t *testing.T) {
	init := func(s string) *string { return &s }
	for _, tt := range []struct {
		name, in string
		opt      Options
		format   Format
		want     checker.Verdict
	}{
		{"knossos: a register starts as 0", `{:process 1 :type :invoke :f :read} {:process 1 :type :ok :f :read :value 0}`, Options{}, EDN, linearizable},
		{"knossos: first read returns a value other than 0", `{:process 1 :type :invoke :f :read} {:process 1 :type :ok :f :read :value 1}`, Options{}, EDN, notLinearizable},
		{"knossos: initial value is set by an option", `{:process 1 :type :invoke :f :read} {:process 1 :type :ok :f :read :value 1}`, Options{InitialValue: init("1")}, EDN, linearizable},
		{"knossos: initial value is nil", `{:process 1 :type :invoke :f :cas :value [nil 2]} {:process 1 :type :ok :f :cas :value [nil 2]}`, Options{InitialValue: init("nil")}, EDN, linearizable},
		{
			"knossos: a read of nil constrains nothing",
			`[{:process 1 :type :invoke :f :write :value 1} {:process 1 :type :ok :f :write :value 1}
			{:process 1 :type :invoke :f :read :value nil} {:process 1 :type :ok :f :read :value nil}]`,
			Options{IgnoreNilReads: true},
			EDN,
			linearizable,
		},
		{"knossos: a failed cas does not imply a value mismatch", `({:process 1, :type :invoke, :f :cas, :value [0 1]} {:process 1, :type :fail, :f :cas, :value [0 1]})`, Options{}, EDN, linearizable},
		{
			"knossos: a failed write is not read",
			`[{:process 1 :type :invoke :f :write :value 1} {:process 1 :type :fail :f :write :value 1}
			{:process 1 :type :invoke :f :read} {:process 1 :type :ok :f :read :value 1}]`,
			Options{},
			EDN,
			notLinearizable,
		},
		{
			"knossos: a write with unknown outcome may take effect later",
			`[{:process 1 :type :invoke :f :write :value 1} {:process 1 :type :info :f :write :value :timed-out}
			{:process 2 :type :invoke :f :read} {:process 2 :type :ok :f :read :value 0}
			{:process 2 :type :invoke :f :read} {:process 2 :type :ok :f :read :value 1}]`,
			Options{},
			EDN,
			linearizable,
		},
		{
			"knossos: a write with unknown outcome cannot be undone once read",
			`[{:process 1 :type :invoke :f :write :value 1} {:process 1 :type :info :f :write :value nil, :error "x;y)"}
			{:process 2 :type :invoke :f :read} {:process 2 :type :ok :f :read :value 1} ; a comment ]
			{:process 2 :type :invoke :f :read} {:process 2 :type :ok :f :read :value 0}]`,
			Options{},
			EDN,
			notLinearizable,
		},
		{
			"edn: keys of jepsen.independent",
			`{:process 1 :type :invoke :f :write :value [7 1]} {:process 1 :type :ok :f :write :value [7 1]}
			{:process 2 :type :invoke :f :read :value [7 nil]} {:process 2 :type :ok :f :read :value [7 1]}
			{:process 2 :type :invoke :f :read :value [8 nil]} {:process 2 :type :ok :f :read :value [8 nil]}`,
			Options{},
			EDN, linearizable,
		},
		{
			"edn: tagged jepsen.independent tuples",
			`{:process 1 :type :invoke :f :cas :value [7 [1 2]]} {:process 1 :type :fail :f :cas :value [7 [1 2]]}
			{:process 2 :type :invoke :f :read :value #jepsen.independent.Tuple[7 nil]} {:process 2 :type :ok :f :read :value #jepsen.independent.Tuple[7 2]}`,
			Options{},
			EDN, notLinearizable,
		},
		{
			"edn: many keys, and no read",
			`{:process 1 :type :invoke :f :write :value [7 0]} {:process 1 :type :ok :f :write :value [7 0]}
			{:process 1 :type :invoke :f :cas :value [7 [0 1]]} {:process 1 :type :ok :f :cas :value [7 [0 1]]}`,
			Options{},
			EDN, linearizable,
		},
		{
			"edn: keys given by :key",
			`{:process 1 :type :invoke :f :write :key :a :value 1} {:process 1 :type :ok :f :write :key :a :value 1}
			{:process 1 :type :invoke :f :write :key :b :value 2} {:process 1 :type :ok :f :write :key :b :value 2}
			{:process 1 :type :invoke :f :read :key :a} {:process 1 :type :ok :f :read :key :a :value 1}`,
			Options{},
			EDN, linearizable,
		},
		{
			"edn: list model is inferred from :append",
			`{:process 1 :type :invoke :f :append :value 1} {:process 1 :type :ok :f :append :value 1}
			{:process 1 :type :invoke :f :read :value nil} {:process 1 :type :ok :f :read :value [1]}`,
			Options{},
			EDN,
			linearizable,
		},
		{"edn: mutex model is inferred from :acquire", `{:process 1 :type :invoke :f :acquire} {:process 1 :type :ok :f :acquire} {:process 2 :type :invoke :f :acquire} {:process 2 :type :ok :f :acquire}`, Options{}, EDN, notLinearizable},
		{"edn: mutex model is inferred from :release", `{:process 1 :type :invoke :f :release} {:process 1 :type :ok :f :release}`, Options{}, EDN, notLinearizable},
		{"edn: nemesis events do not affect the inferred model", `{:process :nemesis :type :info :f :kill :value [:n1 nil]} {:process :nemesis :type :info :f :lock :value [:n1 ["n2"]]}` + writeThenRead("1", "1"), Options{}, EDN, linearizable},
		{"edn: events on one line keep their order", `[{:process 1 :type :invoke :f :write :value 1} {:process 1 :type :ok :f :write :value 1} {:process 2 :type :invoke :f :read} {:process 2 :type :ok :f :read :value 0}]`, Options{}, EDN, notLinearizable},
		{"edn: file order decides between equal times", `{:process 1 :type :invoke :f :write :value 1 :time 5} {:process 1 :type :ok :f :write :value 1 :time 7} {:process 2 :type :invoke :f :read :time 7} {:process 2 :type :ok :f :read :value 0 :time 9}`, Options{}, EDN, notLinearizable},
		{"edn: overlapping operations with equal times stay concurrent", `{:process 1 :type :invoke :f :write :value 1 :time 0} {:process 2 :type :invoke :f :read :time 0} {:process 1 :type :ok :f :write :value 1 :time 0} {:process 2 :type :ok :f :read :value 0 :time 0}`, Options{}, EDN, linearizable},
		{"edn: tags, sets, discarded values and nemesis events", `#jepsen.history.Op{:process 1 :type :invoke :f :read :x #{1 2} #_#_ :y "z"} {:process :nemesis :type :info :f :kill} {:process 1 :type :ok :f :read :value 0 :e \newline}`, Options{}, EDN, linearizable},
		{
			"edn: keys of a map of registers",
			`{:process 1 :type :invoke :f :write :value ["a" 1]} {:process 1 :type :ok :f :write :value ["a" 1]}
			{:process 1 :type :invoke :f :read :value ["b" nil]} {:process 1 :type :ok :f :read :value ["b" 1]}`,
			Options{Model: KV},
			EDN, notLinearizable,
		},
		{"edn: maps with different contents are not equal", writeThenRead(`{:a 1, :b {:c 2}}`, `{:a 1, :b {:c 3}}`), Options{}, EDN, notLinearizable},
		{"edn: maps have no order", writeThenRead(`{:a 1, :b 2}`, `{:b 2, :a 1}`), Options{}, EDN, linearizable},
		{"edn: sets have no order", writeThenRead(`#{1 2}`, `#{2 1}`), Options{}, EDN, linearizable},
		{"edn: a set does not equal a list", writeThenRead(`#{1 2}`, `[1 2]`), Options{Model: CASRegister}, EDN, notLinearizable},
		{"edn: a list equals a vector", writeThenRead(`(1 2)`, `[1 2]`), Options{Model: CASRegister}, EDN, linearizable},
		{"edn: different surrogate pairs are not equal", writeThenRead(`"\uD83D\uDE00"`, `"\uD83D\uDE01"`), Options{}, EDN, notLinearizable},
		{"edn: an escaped character equals the literal character", writeThenRead(`"\uD83D\uDE00"`, `"😀"`), Options{}, EDN, linearizable},
		{"edn: integers beyond 64 bits", writeThenRead(`99999999999999999999N`, `+99999999999999999999`), Options{}, EDN, linearizable},
		{
			"edn: a string key differs from a number key",
			`{:process 1 :type :invoke :f :write :value ["1" 5]} {:process 1 :type :ok :f :write :value ["1" 5]}
			{:process 1 :type :invoke :f :read :value [1 nil]} {:process 1 :type :ok :f :read :value [1 5]}`,
			Options{Model: KV},
			EDN, notLinearizable,
		},
		{"edn: gzipped input", gzipped(writeThenRead("1", "2")), Options{}, EDN, notLinearizable},
		{"edn: a byte order mark", "\ufeff" + writeThenRead("1", "1"), Options{}, EDN, linearizable},
		{
			"append-list", `{:process 1 :type :invoke :f :append :value 1} {:process 1 :type :ok :f :append :value 1}
			{:process 1 :type :invoke :f :append :value 2} {:process 1 :type :ok :f :append :value 2}
			{:process 1 :type :invoke :f :read :value nil} {:process 1 :type :ok :f :read :value [1 2]}`,
			Options{Model: AppendList},
			EDN, linearizable,
		},
		{
			"append-list: an element is lost",
			`{:process 1 :type :invoke :f :append :value 1} {:process 1 :type :ok :f :append :value 1}
			{:process 1 :type :invoke :f :append :value 2} {:process 1 :type :ok :f :append :value 2}
			{:process 1 :type :invoke :f :read :value nil} {:process 1 :type :ok :f :read :value [2]}`,
			Options{Model: AppendList},
			EDN, notLinearizable,
		},
		{
			"append-list: elements 1 and 2 differ from element 12",
			`{:process 1 :type :invoke :f :append :value 12} {:process 1 :type :ok :f :append :value 12}
			{:process 1 :type :invoke :f :read :value nil} {:process 1 :type :ok :f :read :value [1 2]}`,
			Options{Model: AppendList},
			EDN, notLinearizable,
		},
		{
			"mutex", `{:process 1 :type :invoke :f :acquire} {:process 1 :type :ok :f :acquire} {:process 1 :type :invoke :f :release} {:process 1 :type :ok :f :release}
			{:process 2 :type :invoke :f :acquire} {:process 2 :type :ok :f :acquire}`,
			Options{Model: Mutex},
			EDN,
			linearizable,
		},
		{"mutex: held twice", `{:process 1 :type :invoke :f :acquire} {:process 1 :type :ok :f :acquire} {:process 2 :type :invoke :f :acquire} {:process 2 :type :ok :f :acquire}`, Options{Model: Mutex}, EDN, notLinearizable},
		{"jepsen: nil is a value", jepsenLogLines("0 :invoke :write 1", "0 :ok :write 1", "0 :invoke :read nil", "0 :ok :read nil"), Options{}, JepsenLog, notLinearizable},
		{"jepsen: a failed cas is a mismatch", jepsenLogLines("0 :invoke :write 1", "0 :ok :write 1", "0 :invoke :cas [1 2]", "0 :fail :cas [1 2]"), Options{FailedCASMismatches: true}, JepsenLog, notLinearizable},
		{"jepsen: a write with unknown outcome may explain a failed cas", jepsenLogLines("1 :invoke :write 3", "1 :info :write :timed-out", "0 :invoke :write 1", "0 :ok :write 1", "0 :invoke :cas [1 2]", "0 :fail :cas [1 2]"), Options{FailedCASMismatches: true}, JepsenLog, linearizable},
		{"jepsen: a read that timed out is dropped", jepsenLogLines("0 :invoke :read nil", "0 :fail :read :timed-out", "0 :invoke :read nil", "0 :ok :read nil"), Options{}, JepsenLog, linearizable},
		{"jepsen: log with dates, thread names and unrelated lines", "2020-01-01 00:00:00,000{GMT}\tINFO\t[jepsen worker 0] jepsen.util: 0\t:invoke\t:read\tnil\nINFO  jepsen.core - Starting\nINFO  jepsen.util - :nemesis\t:info\t:start\tnil\nINFO  jepsen.util - 0 :ok :read 3\n", Options{}, JepsenLog, notLinearizable},
		{"kv-log: absent reads as empty", `{:process 0, :type :invoke, :f :get, :key "1", :value nil}` + "\n" + `{:process 0, :type :ok, :f :get, :key "1", :value ""}`, Options{}, KVLog, linearizable},
		{"kv-log: an append", `{:process 0, :type :invoke, :f :append, :key "1", :value "x"}` + "\n" + `{:process 0, :type :ok, :f :append, :key "1", :value "x"}` + "\n" +
			`{:process 0, :type :invoke, :f :get, :key "1", :value nil}` + "\n" +
			`{:process 0, :type :ok, :f :get, :key "1", :value "y"}`, Options{}, KVLog, notLinearizable},
		{
			"edn: times that go backwards are accepted",
			`{:process 0 :type :invoke :f :write :value 1 :time 2000} {:process 1 :type :invoke :f :read :time 1900}
			{:process 0 :type :ok :f :write :value 1 :time 3000} {:process 1 :type :ok :f :read :value 1 :time 2999}`,
			Options{},
			EDN, linearizable,
		},
		{
			"edn: file order overrides times that go backwards",
			`{:process 0 :type :invoke :f :write :value 1 :time 2000} {:process 0 :type :ok :f :write :value 1 :time 3000}
			{:process 1 :type :invoke :f :read :time 1900} {:process 1 :type :ok :f :read :value 0 :time 1950}`,
			Options{},
			EDN, notLinearizable,
		},
		{"kv-log: times that go backwards are accepted", `{:process 0, :type :invoke, :f :put, :key "1", :value "x", :time 9}` + "\n" + `{:process 0, :type :ok, :f :put, :key "1", :value "x", :time 7}`, Options{}, KVLog, linearizable},
		{"edn: nil is the absent key", writeThenReadKey("1", "nil"), Options{}, EDN, notLinearizable},
		{"edn: nil counts if the register starts as nil", writeThenRead("1", "nil"), Options{InitialValue: init("nil")}, EDN, notLinearizable},
		{"edn: a read of nil counts for keyed registers", writeThenReadKey("1", "nil"), Options{Model: KV, InitialValue: init("nil")}, EDN, notLinearizable},
		{"append-list: nil is the empty list", strings.ReplaceAll(writeThenRead("1", "nil"), ":write", ":append"), Options{Model: AppendList}, EDN, notLinearizable},
		{"edn: versions with their values", writeThenRead("[nil 1]", "[1 1]"), Options{}, EDN, linearizable},
		{"edn: versioned values with keys", writeThenReadKey("[nil 1]", "[1 2]"), Options{Model: KV}, EDN, notLinearizable},
		{"edn: an old version of the same value", versionedHistory("[nil 1]", "[1 1]", "[nil 1]", "[2 1]", "[1 1]"), Options{}, EDN, notLinearizable},
		{"edn: a read returns the newest version of the same value", versionedHistory("[nil 1]", "[1 1]", "[nil 1]", "[2 1]", "[2 1]"), Options{}, EDN, linearizable},
		{"edn: two writes of one version", versionedHistory("[nil 1]", "[1 1]", "[nil 2]", "[1 2]", "[1 2]"), Options{}, EDN, notLinearizable},
		{"edn: versions decrease", versionedHistory("[nil 1]", "[2 1]", "[nil 2]", "[1 2]", "[2 1]"), Options{}, EDN, notLinearizable},
		{
			"edn: stale read of a version created by a write with unknown outcome",
			`{:process 1 :type :invoke :f :write :value [7 [nil 3]]} {:process 1 :type :info :f :write :value [7 [nil 3]]}` +
				versionedHistory("[nil 1]", "[1 1]", "[nil 1]", "[3 1]", "[2 3]"),
			Options{},
			EDN, notLinearizable,
		},
		{
			"edn: newest version is read after a write with unknown outcome",
			`{:process 1 :type :invoke :f :write :value [7 [nil 3]]} {:process 1 :type :info :f :write :value [7 [nil 3]]}` +
				versionedHistory("[nil 1]", "[1 1]", "[nil 1]", "[3 1]", "[3 1]"),
			Options{},
			EDN, linearizable,
		},
		{
			"edn: a cas with versions",
			`{:process 1 :type :invoke :f :write :value [7 [nil 1]]} {:process 1 :type :ok :f :write :value [7 [1 1]]}
			{:process 1 :type :invoke :f :cas :value [7 [nil [1 2]]]} {:process 1 :type :ok :f :cas :value [7 [2 [1 2]]]}
			{:process 2 :type :invoke :f :read :value [7 [nil nil]]} {:process 2 :type :ok :f :read :value [7 [1 1]]}`,
			Options{},
			EDN, notLinearizable,
		},
		{"jepsen: a cas that failed with an error has no effect", jepsenLogLines("0 :invoke :write 1", "0 :ok :write 1", "0 :invoke :cas [1 2]", "0 :fail :cas [1 2] :conn-refused", "1 :invoke :read nil", "1 :ok :read 1"), Options{FailedCASMismatches: true}, JepsenLog, linearizable},
		{"jepsen: a timed-out write may take effect", jepsenLogLines("0 :invoke :write 1", "0 :info :write 1 :timeout", "1 :invoke :read nil", "1 :ok :read 1", "1 :invoke :read nil", "1 :ok :read 1"), Options{}, JepsenLog, linearizable},
		{"jepsen: many keys", jepsenLogLines("0 :invoke :write [7 3]", "0 :ok :write [7 3]", "1 :invoke :read [8 nil]", "1 :ok :read [8 3]"), Options{}, JepsenLog, notLinearizable},
		{
			"jepsen: console output with a stack trace and a repeated line",
			"INFO [2025-03-02 10:00:00,101] jepsen worker 0 - jepsen.util 0\t:invoke\t:write\t3\nINFO [2025-03-02 10:00:00,104] jepsen worker 0 - jepsen.util 0\t:ok\t:write\t3\n" +
				"java.net.ConnectException: Connection refused\n\tat java.net.Socket.connect(Socket.java:1)\nINFO [x] jepsen node n1 - jepsen.util :nemesis\t:info\t:kill\t{:n1 1}\n0\t:ok\t:write\t3\n",
			Options{},
			JepsenLog, linearizable,
		},
		{"jepsen: history.txt", "0\t:invoke\t:write\t3\n0\t:ok\t:write\t3\n:nemesis\t:info\t:kill\tnil\n1\t:invoke\t:read\tnil\n1\t:ok\t:read\t4\n", Options{}, JepsenLog, notLinearizable},
		{"brownout: a list", "[" + jsonGet("") + ",\n" + strings.Replace(jsonGet("v"), `1,"client":1`, `2,"client":2`, 1) + "]", Options{}, Brownout, notLinearizable},
		{"brownout: objects over several lines", strings.ReplaceAll(jsonGet("v"), ",", ",\n"), Options{}, Brownout, notLinearizable},
		{"edn: keyed list loses an element", strings.ReplaceAll(writeThenReadKey("1", "[]"), ":write", ":append"), Options{}, EDN, notLinearizable},
		{"edn: keyed list returns its element", strings.ReplaceAll(writeThenReadKey("1", "[1]"), ":write", ":append"), Options{}, EDN, linearizable},
		{"edn: completion omits the value of its invocation", `{:process 1 :type :invoke :f :write :value 1} {:process 1 :type :ok :f :write} {:process 1 :type :invoke :f :read} {:process 1 :type :ok :f :read :value 0}`, Options{}, EDN, notLinearizable},
		{"edn: a register with a key and a number", `{:process 1 :type :invoke :f :put :key "a" :value 1} {:process 1 :type :ok :f :put :key "a" :value 1} {:process 1 :type :invoke :f :get :key "a"} {:process 1 :type :ok :f :get :key "a" :value 1}`, Options{}, EDN, linearizable},
		{"brownout", `{"op":1,"client":1,"key":"k","kind":"get","result":"v","outcome":"ok","due_ns":1,"call_ns":1,"return_ns":2,"node":"n1"}` + "\n", Options{}, Brownout, notLinearizable},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h, err := Read(strings.NewReader(tt.in), tt.opt)
			if err != nil {
				t.Fatal(err)
			}
			if got := checkLinearizability(t, h); got != tt.want || h.Format != tt.format {
				t.Errorf("%s of format %s, want %s of %s\n%+v", got, h.Format, tt.want, tt.format, h.Ops)
			}
		})
	}
}

// jsonGet returns a get operation in brownout's JSON format that returned the given value.
func jsonGet(found string) string {
	return fmt.Sprintf(`{"op":1,"client":1,"key":"k","kind":"get","result":%q,"outcome":"ok","due_ns":1,"call_ns":1,"return_ns":2,"node":"n1"}`, found)
}

// writeThenRead returns an EDN history of a register with one write followed by one read. The read returns the value
// found.
func writeThenRead(written, found string) string {
	const call, end = "{:process 1 :type :invoke :f ", "{:process 1 :type :ok :f "
	return call + ":write :value " + written + "}\n" + end + ":write :value " + written + "}\n" +
		call + ":read}\n" + end + ":read :value " + found + "}\n"
}

// writeThenReadKey is like writeThenRead, but for key 7 of a map of registers.
func writeThenReadKey(written, found string) string {
	return strings.ReplaceAll(writeThenRead("[7 "+written+"]", "[7 "+found+"]"), ":f :read}",
		":f :read :value [7 nil]}")
}

// versionedHistory returns a history of two writes and a read on a register whose values have versions.
func versionedHistory(request1, reply1, request2, reply2, found string) string {
	var b strings.Builder
	for _, e := range [][3]string{{"write", request1, reply1}, {"write", request2, reply2}, {"read", "[nil nil]", found}} {
		fmt.Fprintf(&b, "{:process 0 :type :invoke :f :%[1]s :value [7 %[2]s]} {:process 0 :type :ok :f :%[1]s :value [7 %[3]s]}\n", e[0], e[1], e[2])
	}
	return b.String()
}

func jepsenLogLines(lines ...string) string {
	var b strings.Builder
	for _, l := range lines {
		b.WriteString("INFO  jepsen.util - " + strings.ReplaceAll(l, " :", "\t:") + "\n")
	}
	return b.String()
}

func TestMalformedHistoryIsReportedWithItsLineNumber(t *testing.T) {
	const invoke, done = "{:process 1 :type :invoke :f :write :value 1}\n", "{:process 1 :type :ok :f :write :value 1}\n"
	for _, tt := range []struct {
		name, in string
		line     int
		want     string
	}{
		{"completion without an invocation", done, 1, "did not invoke"},
		{"two open operations", invoke + invoke, 2, "while its operation of line 1 is in flight"},
		{"two completions of one invocation", invoke + done + done, 3, "did not invoke"},
		{
			"completion with a different value", invoke + strings.Replace(done, "1}", "2}", 1), 2,
			"line 1 invoked it with 1",
		},
		{"completion with a different function", invoke + strings.Replace(done, ":write", ":read", 1), 2, "is a :write"},
		{"only some events have a time", strings.Replace(invoke, "}", " :time 9}", 1) + done, 2, "have a :time"},
		{"no time", strings.Replace(invoke, "}", ` :time "x"}`, 1), 1, ":time"},
		{"ambiguous list value", writeThenRead("1", "1") + writeThenRead("1", "[]"), 8, "choose --model"},
		{"pair that may be a key and value or a list", writeThenRead("[7 1]", "[7 1]"), 1, "choose --model"},
		{"lists as values of many keys", writeThenRead("[7 [1 2]]", "[7 [1 1]]"), 1, "the value is a list"},
		{"a value without its version", writeThenRead("[nil 1]", "1"), 4, "want [version value]"},
		{
			"Elle's transactions", "{:process 1 :type :invoke :f :txn :value [[:r 5 nil] [:w 5 1]]}", 1,
			"not supported; use Elle",
		},
		{
			"Knossos' registers of many keys", "{:process 1 :type :invoke :f :read :value [[:read :x nil]]}", 1,
			"not supported; use Elle",
		},
		{"transactions in a log", jepsenLogLines("0 :invoke :txn [[:r 5 nil]]"), 1, "not supported; use Elle"},
		{"many locks", "{:process 1 :type :invoke :f :acquire :value [1 nil]}", 1, "only one lock"},
		{"a lock with a key", "{:process 1 :type :invoke :f :acquire :key 1}", 1, "a mutex has no keys"},
		{"unknown function", "{:process 1 :type :invoke :f :jump}", 1, ":jump"},
		{"unknown event type", "{:process 1 :type :later :f :read}", 1, ":later"},
		{"no process", invoke + "{:type :invoke :f :read}", 2, ":process is missing"},
		{"non-numeric process", strings.ReplaceAll(invoke+done, ":process 1", ":process :a"), 1, "want a number, or :nemesis"},
		{"non-numeric process in a log", jepsenLogLines(":a :invoke :read nil"), 1, "want a number, or :nemesis"},
		{"event is not a map", invoke + "17", 2, "not an event"},
		{"unclosed map", invoke + "{:process 1 ", 2, "the middle of this event"},
		{"unpaired surrogate escape", writeThenRead(`"\uD83D"`, "1"), 1, "unpaired surrogate"},
		{"unclosed list", "[" + invoke, 2, "opened on line 1 is not closed"},
		{"text after the list of events", "[" + invoke + "] {}", 2, "after the end"},
		{"a wrong bracket", invoke + "{:process 1 ]", 2, "closes what line 2"},
		{"map key without a value", invoke + "{:process}", 2, "without a value"},
		{"unclosed string", invoke + `{:process "`, 2, "middle of this event"},
		{"nesting is too deep", invoke + strings.Repeat("[", 100), 2, "nested"},
		{"missing field in a JSON list", "\n[\n  {\"op\": 1}\n]", 3, "\"client\" is missing"},
		{"unclosed JSON list", "[\n" + jsonGet("v") + "\n", 2, "ends before the list is closed"},
		{"missing field in multi-line JSON", "{\n  \"op\": 1\n}", 1, "\"client\" is missing"},
		{"unknown format", "hello\n", 1, "is not the start of a known history format"},
		{"unknown format after blank lines", "\n\n; x\n<xml>\n", 4, "is not the start of a known history format"},
		{
			"a log without operations", "INFO  jepsen.core - Starting\nwhat\n", 1,
			"use history.edn from the same directory",
		},
		{"a log of two tests", jepsenLogLines("0 :invoke :read nil") + "INFO jepsen.core - Run complete, writing\n" + jepsenLogLines("0 :invoke :read nil"), 3, "a second test begins"},
		{"truncated log line", jepsenLogLines("0 :invoke :read nil", "0 :ok"), 2, "not a Jepsen log line"},
		{"completion without an invocation in a log", jepsenLogLines("0 :invoke :read nil", "1 :ok :read 3"), 2, "did not invoke"},
		{"invalid value in a log", jepsenLogLines("0 :invoke :write x"), 1, "want a number"},
		{"brownout: return time before call time", `{"op":1,"client":1,"key":"k","kind":"get","result":"v","outcome":"ok","due_ns":1,"call_ns":3,"return_ns":2,"node":"n1"}` + "\n", 1, "before call_ns"},
		{"brownout: truncated line", `{"op":1,"client":1,"key":"k","kind":"get"`, 1, "truncated in this line"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h, err := Read(strings.NewReader(tt.in), Options{})
			line, is := errors.AsType[*history.LineError](err)
			if !is || line.Line != tt.line || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("Read = %+v, %v; want an error of line %d with %q", h.Ops, err, tt.line, tt.want)
			}
		})
	}
}

func TestIncompatibleFormatModelAndInitialValueAreRejected(t *testing.T) {
	x := "1"
	for _, opt := range []Options{
		{Format: KVLog, Model: Mutex},
		{Format: Brownout, Model: Mutex},
		{Format: "xml"},
		{Format: EDN, Model: KV, InitialValue: &x},
		{Format: Brownout, Model: CASRegister, InitialValue: &x},
		{Format: EDN, Model: Mutex, InitialValue: &x},
	} {
		if _, err := Read(strings.NewReader(""), opt); err == nil {
			t.Errorf("Read with %+v worked", opt)
		}
	}
	put := `{"op":1,"client":1,"key":"k","kind":"delete","outcome":"ok","due_ns":1,"call_ns":1,"return_ns":2,"node":"n1"}` + "\n"
	if _, err := Read(strings.NewReader(put), Options{Model: CASRegister}); err == nil {
		t.Error("a delete of a cas-register was taken")
	}
}

// For any input, Read returns either a valid history or an error.
func FuzzRead(f *testing.F) {
	f.Add([]byte(jepsenLogLines("0 :invoke :cas [1 2]", "0 :fail :cas [1 2]")), "")
	f.Add([]byte(`[{:process 1 :type :invoke :f :read :value nil :time 1} #_x {:process 1 :type :ok :f :read :value #a "\u0041"}]`), "kv")
	f.Add([]byte(`{:process 0, :type :invoke, :f :append, :key "1", :value "x"}`), "append-list")
	f.Add([]byte("0\t:invoke\t:write\t[7 3]\n0\t:info\t:write\t[7 3]\t:timeout\n0\t:invoke\t:read\t[7 nil]\n"), "")
	f.Add([]byte(versionedHistory("[nil 1]", "[1 1]", "[nil 1]", "[2 1]", "[2 1]")), "")
	f.Add([]byte(new(etcdReportBuilder).put("a", "1", 2).cas("a", 2, "2", true).read(`"Start":"a","End":"z"`, "a", "2",
		3).String()), "")
	f.Fuzz(func(t *testing.T, in []byte, model string) {
		h, err := Read(bytes.NewReader(in), Options{Model: Model(model)})
		// The readers of these kinds of history leave validation to the checker.
		if err != nil || h.DedicatedCheck != nil || h.Format == Brownout || h.Format == Etcd {
			return
		}
		if err := checker.Validate(h.Ops); err != nil {
			t.Errorf("an invalid history was read: %v\n%+v", err, h.Ops)
		}
		if len(h.Lines) != len(h.Ops) {
			t.Errorf("%d lines of %d operations", len(h.Lines), len(h.Ops))
		}
	})
}

func TestReadsOfNilAreDroppedFromTheHistoryAndCounted(t *testing.T) {
	h, err := Read(strings.NewReader(writeThenRead("1", "nil")), Options{IgnoreNilReads: true})
	if err != nil || h.DroppedNilReads != 1 || h.DroppedOps != 1 {
		t.Errorf("%d reads of nil of %d dropped, %v; want 1 of 1", h.DroppedNilReads, h.DroppedOps, err)
	}
}

func TestJepsenProcessNumbersAreKeptAsClientNumbers(t *testing.T) {
	call := func(process int, end string) string {
		return fmt.Sprintf("{:process %d :type :invoke :f :read} {:process %d :type :%s :f :read :value 0}\n", process,
			process, end)
	}
	h, err := Read(strings.NewReader(call(7, "ok")+call(2, "info")+call(2, "ok")+call(7, "ok")), Options{})
	if err != nil {
		t.Fatal(err)
	}
	var got []int
	for _, op := range h.Ops {
		got = append(got, op.Client)
	}
	if want := []int{-1, 7, 2, 8, 7}; !slices.Equal(got, want) { // process 2 continues as the new client 8
		t.Errorf("clients %v, want %v", got, want)
	}
}

func TestBlankLinesAreSkippedButCountInLineNumbers(t *testing.T) {
	line := func(op, client int, kind string) string {
		return fmt.Sprintf(`{"op":%d,"client":%d,"key":"k","kind":%q,"outcome":"unknown","due_ns":1,"call_ns":%d,"return_ns":%d,"node":"n1"}`+"\n", op, client, kind, op, op)
	}
	in := "\n\r\n" + line(1, 1, "get") + line(2, 2, "get") + " \n\n\n" + line(3, 3, "delete") + line(4, 1, "get") +
		"\n\n"
	h, err := Read(strings.NewReader(in), Options{})
	if err != nil || len(h.Ops) != 4 {
		t.Fatalf("%d operations, %v", len(h.Ops), err)
	}
	for i, want := range []int{3, 4, 8, 9} {
		if got := h.Line(i); got != want {
			t.Errorf("operation %d is on line %d, want %d", i+1, got, want)
		}
	}
	if _, err := Read(strings.NewReader(in), Options{Model: CASRegister}); err == nil ||
		!strings.HasPrefix(err.Error(), "line 8: kind \"delete\"") {
		t.Errorf("a delete of a cas-register: %v", err)
	}
	if _, err := Read(strings.NewReader(in+"{}"), Options{}); err == nil ||
		!strings.HasPrefix(err.Error(), "line 12: ") {
		t.Errorf("a bad line after blank ones: %v", err)
	}
}

func TestBinaryHistoryFormatIsDetectedAutomatically(t *testing.T) {
	var spool bytes.Buffer
	rec := history.NewRecorder(&spool)
	v := "v1"
	rec.Log().Add(&history.Op{ID: 1, Key: "k1", Kind: history.Put, Value: &v, Outcome: history.OK, Call: 1, Return: 2})
	if err := rec.End(); err != nil {
		t.Fatal(err)
	}
	h, err := Read(bytes.NewReader(spool.Bytes()), Options{})
	if err != nil || h.Format != Brownout || len(h.Ops) != 1 || *h.Ops[0].Value != "v1" {
		t.Errorf("%+v, %v", h, err)
	}
	if _, err := Read(bytes.NewReader(spool.Bytes()), Options{Model: AppendList}); err == nil {
		t.Error("a put is no operation of an append-list")
	}
}

func TestHistoryFileMayUseUTF16GzipOrCRLF(t *testing.T) {
	for _, in := range []string{writeThenRead(`"é😀"`, `"é😀"`), jepsenLogLines("0 :invoke :write 1", "0 :ok :write 1")} {
		for name, text := range map[string]string{
			"a byte order mark": "\ufeff" + in,
			"\\r\\n":            strings.ReplaceAll(in, "\n", "\r\n"),
			"UTF-16":            encodeUTF16(in, binary.LittleEndian),
			"big-endian UTF-16": encodeUTF16(in, binary.BigEndian),
			"gzip":              gzipped(in),
			"UTF-16 in gzip":    gzipped(encodeUTF16(in, binary.LittleEndian)),
		} {
			h, err := Read(strings.NewReader(text), Options{})
			if err != nil || checkLinearizability(t, h) != linearizable {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
	_, err := Read(strings.NewReader(strings.ReplaceAll(jepsenLogLines("0 :invoke :write 1", "0 :ok :write 1"),
		"\n", "\r")),
		Options{})
	if err == nil || !strings.Contains(err.Error(), `the lines end in \r alone`) {
		t.Errorf("lines that end in \\r: %v", err)
	}
}

func encodeUTF16(s string, order binary.AppendByteOrder) string {
	b := order.AppendUint16(nil, 0xfeff)
	for _, c := range utf16.Encode([]rune(s)) {
		b = order.AppendUint16(b, c)
	}
	return string(b)
}

func TestErrorNamesUnsupportedCompression(t *testing.T) {
	_, err := Read(strings.NewReader("\x28\xb5\x2f\xfd\x04\x58"), Options{})
	if err == nil || !strings.Contains(err.Error(), "compressed with zstd") {
		t.Errorf("Read of what zstd packed: %v", err)
	}
}

func gzipped(s string) string {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	_, _ = z.Write([]byte(s)) // writing to a bytes.Buffer cannot fail
	_ = z.Close()
	return b.String()
}

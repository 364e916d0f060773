package historyformat

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// dedicatedCheckResult reads a history and runs the dedicated check of its model. It returns the model and the first
// finding, or the error, as text.
func dedicatedCheckResult(t testing.TB, in string, opt Options) string {
	h, err := Read(strings.NewReader(in), opt)
	if err != nil || h.DedicatedCheck == nil {
		return fmt.Sprint(h.Model, " ", err)
	}
	found, err := h.DedicatedCheck.Findings(t.Context())
	if err != nil {
		return err.Error()
	}
	return fmt.Sprintf("%s %s: %s", h.Model, found[0].Verdict, found[0].Why)
}

func TestListAppendBankSetAndCounterHistoriesAreDetectedAndChecked(t *testing.T) {
	same := func(f, v string) testOp { return testOp{f, v, v} }
	read := func(v string) testOp { return testOp{"read", "null", v} }
	appendA := same("txn", `[["append",1,"a"]]`)
	for want, in := range map[string][]testOp{
		"list-append ok":                             {appendA, {"txn", `[["r",1,null]]`, `[["r",1,["a"]]]`}},
		`no transaction appended "b"`:                {appendA, {"txn", `[["r",1,null]]`, `[["r",1,["b"]]]`}},
		"must be unique":                             {appendA, appendA},
		"line 3: this is a history of a rw-register": {appendA, same("txn", `[["w",1,2]]`)},
		"line 2: process 0 completes other steps":    {{"txn", `[["append",1,2]]`, `[["append",1,3]]`}},

		"bank ok":                  {read(`{"0":5,"1":5}`), read(`{"0":4,"1":6}`)},
		"bank illegal":             {read(`[5,5]`), same("transfer", `{"from":0}`), read(`[5,4]`)},
		"line 4: a read returns 7": {same("transfer", `{"from":0}`), read("7")},
		"needs format brownout":    {same("enqueue", "1")},
		"set ok":                   {same("add", "1"), read("[1]")},
		"set illegal":              {same("add", "[7,1]"), {"read", "[7,null]", "[7,[]]"}},
		"line 3: :f :remove":       {same("add", "1"), same("remove", "1"), read("[]")},
		"set ok: 1":                {same("add", "[7,1]"), {"read", "[7,null]", "[1]"}},
		"counter not_checked":      {same("add", "1"), same("add", "1")},
		"counter ok":               {same("add", "2"), same("decr", "null"), read("1")},
		"counter illegal":          {same("add", "[7,1]"), {"read", "[8,null]", "[8,1]"}},
	} {
		for syntax := range eventFormatters {
			if got := dedicatedCheckResult(t, formatHistory(syntax, in), Options{}); !strings.Contains(got, want) {
				t.Errorf("%v as %s: %s; want %s", in, syntax, got, want)
			}
		}
	}
}

func TestListAppendCheckHandlesFailedAndUnfinishedTransactions(t *testing.T) {
	const invoke = "{:process 0 :type :invoke :value [[:append :x 1]]}\n"
	const read = "{:process 1 :type :invoke :value [[:r :x nil]]} {:process 1 :type :ok :value [[:r :x [1]]]}\n"
	for in, want := range map[string]string{
		invoke + read: "list-append ok",
		invoke + "{:process 0 :type :info}" + read: "list-append ok",
		invoke + "{:process 0 :type :fail}" + read: "aborted read",
		invoke + invoke:                   "is in flight",
		read + "{:process 0 :type :fail}": "did not invoke",
		"{:process 0 :type :ok :value [[:append :x 1]]} {:process 1 :type :ok :value [[:r :x []]]}": "undecided",
	} {
		if got := dedicatedCheckResult(t, in, Options{Isolation: "strict serializable"}); !strings.Contains(got, want) {
			t.Errorf("%s: %s; want %s", in, got, want)
		}
	}
}

// serialHistory returns a list-append history of n sequential transactions, each of up to four steps. A key is replaced
// by a new key after 32 appends.
func serialHistory(syntax string, n int) string {
	random := rand.New(rand.NewPCG(1, 1))
	var lists [10][]int
	var generations [len(lists)]int
	var b strings.Builder
	for i := range n {
		var invoked, completed [][]any
		for range 1 + random.IntN(4) {
			slot := random.IntN(len(lists))
			if len(lists[slot]) == 32 {
				lists[slot] = nil
				generations[slot]++
			}
			key := generations[slot]*len(lists) + slot
			if random.IntN(2) == 0 {
				invoked = append(invoked, []any{"r", key, nil})
				completed = append(completed, []any{"r", key, lists[slot]})
				continue
			}
			lists[slot] = append(lists[slot], len(lists[slot])+1)
			invoked = append(invoked, []any{"append", key, len(lists[slot])})
			completed = append(completed, invoked[len(invoked)-1])
		}
		valueFormat := map[string]string{"edn": "%s, :time %d, :index %d", "json": `%s,"time":%d,"index":%d`}[syntax]
		for j, typ := range []string{"invoke", "ok"} {
			value, _ := json.Marshal([]any{invoked, completed}[j])
			fmt.Fprintln(&b, eventFormatters[syntax](i%10, typ, "txn",
				fmt.Sprintf(valueFormat, value, (2*i+j)*1e6, 2*i+j)))
		}
	}
	return b.String()
}

func TestErrorInLongTransactionHistoryHasCorrectLineNumber(t *testing.T) {
	for _, syntax := range []string{"edn", "json"} {
		in := serialHistory(syntax, numEventsForModelGuess)
		if got := dedicatedCheckResult(t, in, Options{Isolation: "strict serializable"}); !strings.Contains(got,
			"append ok") {
			t.Errorf("%s: %s", syntax, got)
		}
		want := fmt.Sprintf("line %d: the file ends", 2*numEventsForModelGuess)
		if got := dedicatedCheckResult(t, in[:len(in)-3], Options{}); !strings.Contains(got, want) {
			t.Errorf("%s: %s; want %s", syntax, got, want)
		}
	}
}

func FuzzScannerAgreesWithReader(f *testing.F) {
	f.Add([]byte(`{:process 1, :type :ok, :time 5, :error [:a "b"], :value [[:r :x [1 2]] [:append 3 0]]}`), false)
	f.Add([]byte(`{"process":1,"type":"invoke","f":"txn","value":[["r","k",null],["append",3,4]],"index":0}`), true)
	f.Fuzz(func(t *testing.T, in []byte, json bool) {
		events := func(s *eventScanner) (out string) {
			c := newOpCollector(newHistoryBuilder(&History{Model: ListAppend}), Options{}, nil)
			for r, err := range readEDNEvents(bufio.NewReader(bytes.NewReader(in)), json, s) {
				h, bad := c.parseEvent(r)
				out += fmt.Sprintln(h, bad, err)
			}
			return out
		}
		if fast, slow := events(&eventScanner{readsSteps: true}), events(nil); fast != slow {
			t.Errorf("scanner:\n%sreader:\n%s", fast, slow)
		}
	})
}

func BenchmarkListAppend(b *testing.B) {
	const n = 200_000
	for _, syntax := range []string{"edn", "json"} {
		b.Run(syntax, func(b *testing.B) {
			in := serialHistory(syntax, n)
			for b.Loop() {
				if got := dedicatedCheckResult(b, in, Options{}); !strings.Contains(got, "append ok") {
					b.Fatal(got)
				}
			}
			b.ReportMetric(float64(n*b.N)/b.Elapsed().Seconds(), "txn/s")
		})
	}
}

func TestJepsenTransactionsMayOmitTheProcessOrFunctionField(t *testing.T) {
	for _, tt := range []struct{ in, want string }{
		{
			`{:type :invoke, :value [[:append 1 1] [:r 2 nil]]} {:type :ok, :value [[:append 1 1] [:r 2 [1]]]}
			{:type :invoke, :value [[:append 2 1] [:r 1 nil]]} {:type :ok, :value [[:append 2 1] [:r 1 [1]]]}`,
			"list-append illegal",
		},
		{
			`{:process 0, :type :invoke, :value [[:append 1 1]]} {:process 0, :type :ok, :value [[:append 1 1]]}
			{:process 1, :type :invoke, :value [[:r 1]]} {:process 1, :type :ok, :value [[:r 1 [1]]]}`,
			"list-append ok",
		},
		{
			`{:process 0, :type :invoke, :value [[:append 1 1]]} {:process 0, :type :ok, :value [[:append 1 1]]}
			{:process 1, :type :invoke, :value [[:r 1]]} {:process 1, :type :ok, :value [[:r 1]]}`,
			"want [:append key value] or [:r key list]",
		},
	} {
		if got := dedicatedCheckResult(t, tt.in, Options{}); !strings.Contains(got, tt.want) {
			t.Errorf("%s: %s; want %s", tt.in, got, tt.want)
		}
	}
}

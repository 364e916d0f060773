package txn

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"brownout/checker"
	"brownout/internal/history"
)

const (
	readStepJSON   = `{"op":"read","key":"x"}`
	appendStepJSON = `{"op":"append","key":"y","value":190}`
)

// transactionJSON returns a payload with the given steps. It has no reply if reads is empty.
func transactionJSON(steps, reads string) string {
	request := `{"request":{"steps":[` + steps + `]}`
	if reads == "" {
		return request + "}"
	}
	return request + `,"reply":{"reads":` + reads + "}}"
}

func TestFastAndSlowDecodersReturnTheSameSteps(t *testing.T) {
	const threeSteps = readStepJSON + "," + appendStepJSON + "," + readStepJSON
	for _, tt := range []struct{ name, steps, reads, want string }{
		{"two lists", threeSteps, "[[1,20],[9]]", "[{x false 0 [1 20]} {y true 190 []} {x false 0 [9]}]"},
		{"empty lists", threeSteps, "[null,[]]", "[{x false 0 []} {y true 190 []} {x false 0 []}]"},
		{"no reply", threeSteps, "", "[{x false 0 []} {y true 190 []} {x false 0 []}]"},
		{"no reads", appendStepJSON, "[]", "[{y true 190 []}]"},
		{"reads are null", appendStepJSON, "null", "[{y true 190 []}]"},
	} {
		op := checker.Operation{Outcome: history.OK, Data: history.Data(transactionJSON(tt.steps, tt.reads))}
		if tt.reads == "" {
			op.Outcome = history.Unknown
		}
		d := payloadDecoder{steps: []Step{{Key: "left over"}}}
		if ok := d.scanFast(string(op.Data), op.Outcome == history.OK); !ok || fmt.Sprint(d.steps) != tt.want {
			t.Errorf("%s: the fast path returns %t, %v; want %s", tt.name, ok, d.steps, tt.want)
		}
		if problem := d.unmarshal(&op); problem != "" || fmt.Sprint(d.steps) != tt.want {
			t.Errorf("%s: the slow path returns %q, %v; want %s", tt.name, problem, d.steps, tt.want)
		}
	}
}

func TestFastDecoderRejectsNonCanonicalPayloads(t *testing.T) {
	for name, data := range map[string]string{
		"no request":               readStepJSON + `]},"reply":{"reads":[[1]]}}`,
		"no steps":                 transactionJSON("", "[]"),
		"step without its start":   transactionJSON(`x"}`, "[[1]]"),
		"step without its end":     transactionJSON(`{"op":"read","key":"x"`, "[[1]]"),
		"escape in a key":          transactionJSON(`{"op":"read","key":"\n"}`, "[[1]]"),
		"value is missing":         transactionJSON(`{"op":"append","key":"x","value":}`, "[]"),
		"no reply":                 transactionJSON(readStepJSON, ""),
		"lists follow the steps":   `{"request":{"steps":[` + readStepJSON + `[[1]]}}`,
		"too few lists":            transactionJSON(readStepJSON+","+readStepJSON, "[[1]]"),
		"too many lists":           transactionJSON(readStepJSON, "[[1],[2]]"),
		"list without a read":      transactionJSON(appendStepJSON, "[[1]]"),
		"no list for the read":     transactionJSON(readStepJSON, "[]"),
		"no comma between lists":   transactionJSON(readStepJSON+","+readStepJSON, "[[1][2]]"),
		"list without its start":   transactionJSON(readStepJSON, "[1]]"),
		"list ends in a comma":     transactionJSON(readStepJSON, "[[1,]]"),
		"only the outer list ends": transactionJSON(readStepJSON, "[[1,]"),
		"negative number":          transactionJSON(readStepJSON, "[[-1]]"),
		"number is too large":      transactionJSON(readStepJSON, "[[99999999999999999999]]"),
		"ends inside a number":     strings.TrimSuffix(transactionJSON(readStepJSON, "[[1"), "}}"),
	} {
		if new(payloadDecoder).scanFast(data, true) {
			t.Errorf("%s: accepted %s", name, data)
		}
	}
	if data := transactionJSON(readStepJSON, "[[1]]"); new(payloadDecoder).scanFast(data, false) {
		t.Errorf("accepted a reply without a commit: %s", data)
	}
}

func TestMalformedPayloadGetsADescriptiveError(t *testing.T) {
	const (
		badRequest = `the request of query (op 7) needs "steps" with op, key and an integer value`
		badReply   = `the reply to query (op 7) needs "reads" with a list of integers for each of 1 reads ` +
			`in its data, but has `
	)
	for _, tt := range []struct {
		name    string
		outcome history.Outcome
		data    string
		want    string
	}{
		{"failure without steps", history.Fail, "{}", ""},
		{"timeout without steps", history.Unknown, "{}", badRequest},
		{"value is text", history.Fail, transactionJSON(`{"op":"append","key":"x","value":"a"}`, ""), badRequest},
		{
			"unknown step",
			history.Fail, transactionJSON(`{"op":"put"}`, ""), `op 7 has the step "put": want read or append`,
		},
		{"list is missing", history.OK, transactionJSON(readStepJSON, "[]"), badReply + `{"reads":[]}`},
		{"list has text", history.OK, transactionJSON(readStepJSON, `[["a"]]`), badReply + `{"reads":[["a"]]}`},
	} {
		op := checker.Operation{ID: 7, Kind: Query, Outcome: tt.outcome, Data: history.Data(tt.data)}
		if got := new(payloadDecoder).unmarshal(&op); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

func findingsOfOperations(t *testing.T, opt Options, ops ...checker.Operation) []checker.Finding {
	t.Helper()
	c := New(opt)
	defer c.Close()
	for i := range ops {
		c.Add(&ops[i])
	}
	found, err := c.Findings(t.Context(), checker.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

func TestTransactionsGetTheSameVerdictsAfterEncodingAndDecoding(t *testing.T) {
	// The negative value needs the slow path.
	all := parseScript("x+1 y+-2 | x+2 fail | z+1 unknown; x= y=-2; x= y=-2 z=1 final")
	var ops []checker.Operation
	for i, one := range all {
		op := operationOf(one)
		if one.Final {
			op.Phase = history.Final
		}
		all[i].Node = op.Node
		ops = append(ops, op)
	}
	want, err := Check(t.Context(), all, Options{})
	if err != nil || want[0].Verdict != checker.Illegal || want[1].Verdict != checker.Illegal {
		t.Fatalf("got %+v, %v; want a lost commit and a read skew", want, err)
	}
	if got := findingsOfOperations(t, Options{}, ops...); !reflect.DeepEqual(got, want) {
		t.Errorf("\n got %+v\nwant %+v", got, want)
	}
}

func TestFirstMalformedPayloadMakesEveryLevelUndecided(t *testing.T) {
	const why = `the request of query (op 1) needs "steps" with op, key and an integer value`
	got := findingsOfOperations(t, Options{Levels: []Level{ReadCommitted, Serializable}},
		checker.Operation{ID: 1, Kind: Query, Outcome: history.OK, Data: "{}"},
		checker.Operation{ID: 2, Kind: Query, Outcome: history.OK, Data: "{}"},
		operationOf(parseScript("x+-1")[0]))
	want := []checker.Finding{
		{Name: "read committed", Main: true, Verdict: checker.Unknown, Why: why},
		{Name: "serializable", Main: true, Verdict: checker.Unknown, Why: why},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("\n got %+v\nwant %+v", got, want)
	}
}

func TestHistoryWithoutACommitReportsTheLastError(t *testing.T) {
	finalRead := operationOf(parseScript("x=")[0])
	finalRead.Phase = history.Final
	f := findingsOfOperations(t, Options{},
		checker.Operation{Outcome: history.Fail, Error: "refused", Data: "{}"},
		checker.Operation{Outcome: history.Fail, Error: "deadlock", Data: "{}"},
		finalRead)[0]
	if want := "no transaction committed; the last one failed with: deadlock"; f.Missing != want {
		t.Errorf("got %q, want %q", f.Missing, want)
	}
}

func TestKeyReadOnlyByUncommittedTransactionsIsNotCounted(t *testing.T) {
	transactions, keys := analyzeScript(t, "x= y+1 fail | z= unknown | y=").Size()
	if transactions != 3 || keys != 1 {
		t.Errorf("got %d transactions and %d keys, want 3 and 1", transactions, keys)
	}
}

func TestTransactionWithoutAReturnTimeEndsAtItsCall(t *testing.T) {
	all := parseScript("x=; x+1")
	all[0].Return = 20
	all[0].Call = 5
	all[1].Return = 0 // taken literally, the append would precede the read that lacks it
	if f := findingAtLevel(t, all, StrictSerializable); f.Verdict != checker.OK {
		t.Errorf("got %s: %s", f.Verdict, f.Why)
	}
}

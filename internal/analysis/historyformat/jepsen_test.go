package historyformat

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"brownout/checker"
)

// A testOp is an operation's function, the value of its invocation and the value of its completion. The values are
// JSON.
type testOp [3]string

// eventFormatters holds, for each syntax of Jepsen's histories, a function that formats one event.
var eventFormatters = map[string]func(process int, typ, f, value string) string{
	"edn": func(p int, typ, f, v string) string {
		return fmt.Sprintf("{:process %d, :type :%s, :f :%s, :value %s}", p, typ, f, jsonToEDN(v))
	},
	"json": func(p int, typ, f, v string) string {
		return fmt.Sprintf(`{"process":%d, "type": %q,"f":%q,"value":%s}`, p, typ, f, v)
	},
	"log": func(p int, typ, f, v string) string {
		return fmt.Sprintf("INFO\t[jepsen worker 0] jepsen.print: %d\t:%s\t:%s\t%s", p, typ, f, jsonToEDN(v))
	},
	"log in json": func(p int, typ, f, v string) string {
		return fmt.Sprintf(`{"message":%q,"logger_name":"jepsen.print"}`,
			fmt.Sprintf("%d\t:%s\t:%s\t%s", p, typ, f, jsonToEDN(v)))
	},
}

var jsonToEDN = strings.NewReplacer("null", "nil", `":`, `" `, `"r"`, ":r", `"w"`, ":w", `"append"`, ":append").Replace

// formatHistory returns a history in the given syntax, in which the operations run one after the other and succeed.
func formatHistory(syntax string, ops []testOp) string {
	var b strings.Builder
	for i, e := range ops {
		fmt.Fprintln(&b, eventFormatters[syntax](i, "invoke", e[0], e[1]))
		fmt.Fprintln(&b, eventFormatters[syntax](i, "ok", e[0], e[2]))
	}
	return b.String()
}

func TestEDNJSONAndLogHistoriesGiveTheSameVerdict(t *testing.T) {
	for _, tt := range []struct {
		name string
		in   []testOp
		want checker.Verdict
	}{
		{"a register", []testOp{{"write", "1", "1"}, {"cas", "[1,2]", "[1,2]"}, {"read", "null", "2"}}, linearizable},
		{"a stale read", []testOp{{"write", "1", "1"}, {"write", "2", "2"}, {"read", "null", "1"}}, notLinearizable},
		{"fractions", []testOp{{"write", "1.5", "1.5"}, {"read", "null", "1.5"}}, linearizable},
		{"maps as values", []testOp{{"write", `{"a":1}`, `{"a":1}`}, {"read", "null", `{"a":2}`}}, notLinearizable},
		{"keys", []testOp{{"write", "[7,1]", "[7,1]"}, {"read", "[8,null]", "[8,1]"}}, notLinearizable},
		{"a list", []testOp{{"append", "1", "1"}, {"append", "2", "2"}, {"read", "null", "[1,2]"}}, linearizable},
		{"a mutex", []testOp{{"acquire", "null", "null"}, {"acquire", "null", "null"}}, notLinearizable},
	} {
		for syntax := range eventFormatters {
			h, err := Read(strings.NewReader(formatHistory(syntax, tt.in)), Options{})
			if err != nil {
				t.Errorf("%s as %s: %v", tt.name, syntax, err)
			} else if got := checkLinearizability(t, h); got != tt.want {
				t.Errorf("%s as %s: %s, want %s", tt.name, syntax, got, tt.want)
			}
		}
	}
}

func TestNonRegisterWorkloadsAreNotCheckedAsRegisters(t *testing.T) {
	same := func(f, v string) testOp { return testOp{f, v, v} }
	for _, tt := range []struct {
		name string
		in   []testOp
	}{
		{"list-append", []testOp{same("txn", `[["r",1,null]]`), same("txn", `[["append",1,2]]`)}},
		{"rw-register", []testOp{same("txn", `[["w",1,2],["r",2,null]]`)}},
		{"long-fork", []testOp{same("write", `[["w",1,1]]`), same("read", `[["r",1,null],["r",2,null]]`)}},
		{"bank", []testOp{{"read", "null", `{"0":5,"1":5}`}}},
		{"bank", []testOp{{"read", "null", `[5,5]`}, same("transfer", `{"from":0}`)}},
		{"set", []testOp{same("add", "1"), {"read", "null", "[1]"}}},
		{"set", []testOp{{"read", "null", "[]"}, same("write", "1"), {"read", "null", "[1]"}}},
		{"set", []testOp{same("write", "[7,1]"), {"read", "[7,null]", "[7,[1]]"}}},
		{"counter", []testOp{{"read", "null", "0"}, same("add", "1")}},
		{"queue", []testOp{same("enqueue", "1")}},
		{"kafka", []testOp{same("txn", `[["send",1,2],["poll"]]`)}},
		{"causal", []testOp{same("write", "1"), {"read-init", "null", "0"}}},
	} {
		for syntax := range eventFormatters {
			for _, model := range append([]Model{""}, KV, CASRegister, Mutex) {
				h, err := Read(strings.NewReader(formatHistory(syntax, tt.in)), Options{Model: model})
				if model == "" && h.DedicatedCheck != nil && string(h.Model) == tt.name {
					continue
				}
				if err == nil || !strings.Contains(err.Error(), "a history of a "+tt.name+" ") {
					t.Errorf("%v as %s, model %q: %v; want the name %s", tt.in, syntax, model, err, tt.name)
				}
			}
		}
	}
	reentrant := formatHistory("edn", []testOp{same("acquire", `"c1"`), same("acquire", `"c1"`)})
	if _, err := Read(strings.NewReader(reentrant), Options{}); err == nil ||
		!strings.Contains(err.Error(), "reentrant") {
		t.Errorf("a lock with an owner: %v", err)
	}
}

func TestUnrelatedTextInAJepsenHistoryIsSkipped(t *testing.T) {
	stale := []testOp{{"write", "[7,1]", "[7,1]"}, {"write", "[7,2]", "[7,2]"}, {"read", "[7,null]", "[7,1]"}}
	events := strings.Split(strings.TrimSpace(formatHistory("json", stale)), "\n")
	const start = "INFO\t[main] jepsen.core: Running test:\n{:db #object[jepsen.util$db 0x1]\n :workload :register\n" +
		" :nemesis :kill :x}\n"
	for name, in := range map[string]string{
		"the test's options": start + formatHistory("log", stale),
		"a long setup": start + strings.Repeat("INFO\t[n1] jepsen.db: installing\n", 10000) +
			formatHistory("log", stale),
		"a list": "[" + strings.Join(events, ",") + "]",
		"indentation": "[\n" +
			strings.NewReplacer("{", "{\n  ", `,"`, ",\n  \"").Replace(strings.Join(events, ",\n")) + "]",
		"nemesis events": `{"process":"nemesis","type":"info","f":"start","value":"a\/b"}` +
			formatHistory("json", stale),
		"integers written as floats": strings.Replace(formatHistory("json", stale), "[7,1]", "[7.0,1e0]", 1),
		"Clojure's objects": `{:process :nemesis :type :info :f :x :value [#"\d\"" #'a/b #:a{:b 1}]}` +
			formatHistory("edn", stale),
	} {
		h, err := Read(strings.NewReader(in), Options{})
		if err != nil {
			t.Errorf("%s: %v", name, err)
		} else if got := checkLinearizability(t, h); got != notLinearizable || h.Model != KV || len(h.Ops) != 3 {
			t.Errorf("%s: %s, %d operations of model %s", name, got, len(h.Ops), h.Model)
		}
	}
	_, err := Read(strings.NewReader(formatHistory("json", stale)+`{"process":None}`), Options{})
	if err == nil || !strings.HasPrefix(err.Error(), `line 7: "None" is not a JSON value`) {
		t.Errorf("Python's None: %v", err)
	}
}

// A read matches a write exactly if encoding/json decodes both values to the same string.
func FuzzJepsenJSON(f *testing.F) {
	f.Add(`"a\u0041\/"`, `"aA/"`)
	f.Add(`"\ud83d\ude00"`, `[1,{"a":null}]`)
	f.Fuzz(func(t *testing.T, wrote, found string) {
		in := formatHistory("json", []testOp{{"write", wrote, wrote}, {"read", "null", found}})
		h, err := Read(strings.NewReader(in), Options{Format: JepsenJSON, Model: CASRegister})
		var a, b *string
		if err != nil || json.Unmarshal([]byte(wrote), &a) != nil || json.Unmarshal([]byte(found), &b) != nil ||
			a == nil || b == nil {
			return
		}
		if got := checkLinearizability(t, h); (got == linearizable) != (*a == *b) {
			t.Errorf("wrote %s, found %s: %s", wrote, found, got)
		}
	})
}

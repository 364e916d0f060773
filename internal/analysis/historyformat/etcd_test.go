package historyformat

import (
	"fmt"
	"strings"
	"testing"

	"brownout/checker"
)

// An etcdReportBuilder builds a report of etcd's robustness tests with only the fields that the reader needs.
type etcdReportBuilder struct {
	strings.Builder
	now int
}

func (r *etcdReportBuilder) addOp(client int, input, output string) *etcdReportBuilder {
	r.now += 10
	fmt.Fprintf(r, "{\n  \"ClientId\": %d,\n  \"Input\": {%s},\n  \"Call\": %d,\n  \"Output\": {%s},\n  \"Return\": %d\n}\n", client, input, r.now, output, r.now+5)
	return r
}

const putStepFormat = `{"Type":"put-operation","Put":{"Key":%q,"Value":{"Value":%q}}}`

func (r *etcdReportBuilder) put(key, value string, rev int) *etcdReportBuilder {
	return r.addOp(1, `"Type":"txn","Txn":{"OperationsOnSuccess":[`+fmt.Sprintf(putStepFormat, key, value)+`]}`,
		fmt.Sprintf(`"Txn":{"Results":[{}]},"Revision":%d`, rev))
}

func (r *etcdReportBuilder) timedOutPut(key, value string) *etcdReportBuilder {
	return r.addOp(1, `"Type":"txn","Txn":{"OperationsOnSuccess":[`+fmt.Sprintf(putStepFormat, key, value)+`]}`,
		`"Error":"timed out"`)
}

func (r *etcdReportBuilder) del(key string, deleted int) *etcdReportBuilder {
	return r.addOp(2, fmt.Sprintf(`"Type":"txn","Txn":{"OperationsOnSuccess":[{"Type":"delete-operation","Delete":{"Key":%q}}]}`, key), fmt.Sprintf(`"Txn":{"Results":[{"Deleted":%d}]},"Revision":9`, deleted))
}

func (r *etcdReportBuilder) cas(key string, rev int, value string, swapped bool) *etcdReportBuilder {
	results := "{}"
	if !swapped {
		results = ""
	}
	return r.addOp(2, fmt.Sprintf(`"Type":"txn","Txn":{"Conditions":[{"Key":%q,"ExpectedRevision":%d}],"OperationsOnSuccess":[`+putStepFormat+`]}`, key, rev, key, value),
		fmt.Sprintf(`"Txn":{"Failure":%v,"Results":[%s]},"Revision":%d`, !swapped, results, rev+1))
}

// read appends a range request. found lists the returned keys as triples of key, value and revision.
func (r *etcdReportBuilder) read(request string, found ...any) *etcdReportBuilder {
	var kvs []string
	for i := 0; i < len(found); i += 3 {
		kvs = append(kvs, fmt.Sprintf(`{"Key":%q,"Value":{"Value":%q},"ModRevision":%d}`, found[i:i+3]...))
	}
	return r.addOp(3, `"Type":"range","Range":{`+request+`}`,
		fmt.Sprintf(`"Range":{"KVs":[%s],"Count":%d},"Revision":9`, strings.Join(kvs, ","), len(kvs)))
}

func TestEtcdReportIsCheckedForLinearizabilityOrRejectedIfMalformed(t *testing.T) {
	start := func() *etcdReportBuilder { return new(etcdReportBuilder) }
	const a, all = `"Start":"a"`, `"Start":"a","End":"z"`
	for _, tt := range []struct {
		name string
		in   *etcdReportBuilder
		want checker.Verdict
	}{
		{"a read returns the value that was put", start().put("a", "1", 2).read(a, "a", "1", 2), linearizable},
		{"a stale read", start().put("a", "1", 2).put("a", "2", 3).read(a, "a", "1", 2), notLinearizable},
		{"a value that no client wrote", start().put("a", "1", 2).read(a, "a", "7", 2), notLinearizable},
		{"a lost key", start().put("a", "1", 2).read(a), notLinearizable},
		{"a read of an old revision is not checked", start().put("a", "1", 2).put("a", "2", 3).read(a+`,"Revision":2`, "a", "1", 2), linearizable},
		{"a timed-out put may take effect", start().timedOutPut("a", "1").put("b", "2", 3).read(a, "a", "1", 2), linearizable},
		{"a timed-out put may take effect after a later read", start().timedOutPut("a", "1").read(a).read(a, "a", "1", 2), linearizable},
		{"a range returns all keys", start().put("a", "1", 2).put("b", "2", 3).read(all, "a", "1", 2, "b", "2", 3), linearizable},
		{"a range misses a key", start().put("a", "1", 2).put("b", "2", 3).read(all, "a", "1", 2), notLinearizable},
		{"a range is truncated by its limit", start().put("a", "1", 2).put("b", "2", 3).addOp(3, `"Type":"range","Range":{"Start":"a","End":"z","Limit":1}`,
			`"Range":{"KVs":[{"Key":"a","Value":{"Value":"1"},"ModRevision":2}],"Count":2}`), linearizable},
		{"a delete", start().put("a", "1", 2).del("a", 1).read(a), linearizable},
		{"a read returns a deleted key", start().put("a", "1", 2).del("a", 1).read(a, "a", "1", 2), notLinearizable},
		{"a delete of an existing key reports nothing deleted", start().put("a", "1", 2).del("a", 0), notLinearizable},
		{"compare-and-swap succeeds on the current revision", start().put("a", "1", 2).cas("a", 2, "2", true).read(a, "a", "2", 3), linearizable},
		{"compare-and-swap succeeds on an old revision", start().put("a", "1", 2).put("a", "3", 3).cas("a", 2, "2", true), notLinearizable},
		{"compare-and-swap fails on an old revision", start().put("a", "1", 2).put("a", "3", 3).cas("a", 2, "2", false).read(a, "a", "3", 3), linearizable},
		{"compare-and-swap fails on the current revision", start().put("a", "1", 2).cas("a", 2, "2", false), notLinearizable},
		{"compare-and-swap fails after the same value was rewritten", start().put("a", "1", 2).put("a", "1", 3).cas("a", 2, "2", false), linearizable},
		{"compare-and-swap expecting no key succeeds on an existing key", start().put("a", "1", 2).cas("a", 0, "2", true), notLinearizable},
		{
			"a transaction of two puts, one lost",
			start().addOp(1, `"Type":"txn","Txn":{"OperationsOnSuccess":[`+fmt.Sprintf(putStepFormat+","+putStepFormat, "a", "1", "b",
				"2")+`]}`, `"Txn":{"Results":[{},{}]},"Revision":2`).
				read(all, "a", "1", 2), notLinearizable,
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h, err := Read(strings.NewReader(tt.in.String()), Options{})
			if err != nil {
				t.Fatal(err)
			}
			if got := checkLinearizability(t, h); got != tt.want || h.Format != Etcd {
				t.Errorf("%s of format %s, want %s of etcd\n%+v", got, h.Format, tt.want, h.Ops)
			}
		})
	}
	for _, tt := range []struct {
		name string
		in   string
		line int
		want string
	}{
		{"revocation without a lease ID", start().put("a", "1", 2).addOp(1, `"Type":"leaseRevoke"`, ``).String(), 8, "deletes the keys of its lease"},
		{"one client's file reads another client's write", start().read(a).read(a, "a", "1", 2).String(), 8, "the files of all clients"},
		{"unsupported request type", start().addOp(1, `"Type":"watch"`, ``).String(), 1, `Type is "watch": want range, txn`},
		{"range without a response", start().addOp(1, `"Type":"range","Range":{"Start":"a"}`, ``).String(), 1, "without its Range"},
		{"no time", strings.Replace(start().put("a", "1", 2).String(), `"Call"`, `"call2"`, 1), 1, "Call is missing"},
		{"return time before call time", strings.Replace(start().put("a", "1", 2).String(), `"Call": 10`, `"Call": 99`, 1), 1, "Call 99, Return 15"},
		{"truncated file", start().put("a", "1", 2).String() + `{"ClientId": 1, "In`, 8, "ends in the middle"},
		{"invalid JSON", start().put("a", "1", 2).String() + "{\n]", 9, "invalid character"},
	} {
		_, err := Read(strings.NewReader(tt.in), Options{})
		if err == nil || !strings.HasPrefix(err.Error(), fmt.Sprintf("line %d: ", tt.line)) ||
			!strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v; want line %d with %q", tt.name, err, tt.line, tt.want)
		}
	}
}

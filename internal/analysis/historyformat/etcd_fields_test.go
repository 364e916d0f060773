package historyformat

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"brownout/checker"
)

func (r *etcdReportBuilder) putWithLease(key, value string, lease, rev int) *etcdReportBuilder {
	return r.addOp(1, txnRequest("", leasedPut(key, value, lease)), fmt.Sprintf(`"Txn":{"Results":[{}]},"Revision":%d`, rev))
}

func (r *etcdReportBuilder) revoke(lease int, output string) *etcdReportBuilder {
	return r.addOp(2, fmt.Sprintf(`"Type":"leaseRevoke","LeaseRevoke":{"LeaseID":%d}`, lease), output)
}

func leasedPut(key, value string, lease int) string {
	return fmt.Sprintf(`{"Type":"put-operation","Put":{"Key":%q,"Value":{"Value":%q},"LeaseID":%d}}`, key, value, lease)
}

func txnRequest(conditions, steps string) string {
	return `"Type":"txn","Txn":{"Conditions":[` + conditions + `],"OperationsOnSuccess":[` + steps + `]}`
}

func TestEtcdReportParserHandlesKnownFieldsAndRejectsUnknownOnes(t *testing.T) {
	start := func() *etcdReportBuilder { return new(etcdReportBuilder) }
	one := func() *etcdReportBuilder { return start().put("a", "1", 2) }
	lease := func() *etcdReportBuilder { return start().putWithLease("a", "1", 7, 2) }
	const (
		a, keys = `"Start":"a"`, `"Start":"a","End":"z","KeysOnly":true`
		count   = `"Type":"range","Range":{"Start":"a","CountOnly":true}`
		del     = `{"Type":"delete-operation","Delete":{"Key":"a"}}`
		deleted = `"Txn":{"Results":[{"Deleted":1}]},"Revision":4`
		long    = "01234567890123456789"
	)
	for _, tt := range []struct {
		name string
		in   *etcdReportBuilder
		want checker.Verdict
	}{
		{"keys-only range returns the current key", one().read(keys, "a", "", 2), linearizable},
		{"keys-only range returns an old revision", one().put("a", "2", 3).read(keys, "a", "", 2), notLinearizable},
		{"keys-only range returns a deleted key", one().del("a", 1).read(keys, "a", "", 2), notLinearizable},
		{"keys-only range misses a key", one().read(keys), notLinearizable},
		{"keys-only range returns the key of a timed-out put", start().timedOutPut("a", "1").put("b", "2", 3).read(keys, "a", "", 2, "b", "", 3), linearizable},
		{"keys-only range returns a key that was never put", one().read(keys, "a", "", 2, "b", "", 3), notLinearizable},
		{"keys-only range followed by a compare-and-swap", one().read(keys, "a", "", 2).cas("a", 2, "2", true), linearizable},
		{"count-only range finds the key", one().addOp(3, count, `"Range":{"Count":1}`), linearizable},
		{"count-only range misses the key", one().addOp(3, count, `"Range":{"Count":0}`), notLinearizable},
		{"a compacted revision", one().addOp(3, `"Type":"range","Range":{"Start":"a","Revision":1}`, `"ClientError":"compacted"`), linearizable},
		{"a compaction", one().addOp(3, `"Type":"compact","Compact":{"Revision":2}`, `"Compact":{},"Revision":-1`).read(a, "a", "1", 2), linearizable},
		{"response with a member ID", one().addOp(3, `"Type":"defragment","Defragment":{}`, `"Defragment":{},"member-id":"8e9e"`), linearizable},
		{"an unknown field that is not set", one().read(a+`,"Serializable":false`, "a", "1", 2), linearizable},
		{"a long value in a txn", start().put("a", long, 2).addOp(3, `"Type":"range","Range":{`+a+`}`,
			`"Range":{"KVs":[{"Key":"a","Value":{"Hash":2945867837},"ModRevision":2}],"Count":1}`), linearizable},
		{"conditional delete on the current revision", one().addOp(2, txnRequest(`{"Key":"a","ExpectedRevision":2}`, del), deleted), linearizable},
		{"conditional delete succeeds on an old revision", one().put("a", "2", 3).addOp(2, txnRequest(`{"Key":"a","ExpectedRevision":2}`, del), deleted), notLinearizable},
		{"version condition succeeds on an absent key", start().addOp(2, txnRequest(`{"Key":"a","ExpectedVersion":1}`, ""), `"Txn":{}`), notLinearizable},
		{"a key deleted twice", one().del("a", 1).del("a", 1), notLinearizable},
		{"revoking a lease deletes its key", lease().read(a, "a", "1", 2).revoke(7, `"Revision":3`).read(a), linearizable},
		{"a key that outlives its lease", lease().revoke(7, `"Revision":3`).read(a, "a", "1", 2), notLinearizable},
		{"a leased key that is lost", lease().read(a).revoke(7, `"Revision":3`), notLinearizable},
		{"key is lost after a different lease is revoked", lease().revoke(8, `"Revision":2`).read(a), notLinearizable},
		{"a put ends the lease of a key", lease().put("a", "2", 3).revoke(7, `"Revision":3`).read(a, "a", "2", 3), linearizable},
		{"overwritten key is lost after its old lease is revoked", lease().put("a", "2", 3).revoke(7, `"Revision":3`).read(a), notLinearizable},
		{"a timed-out revocation takes effect later", lease().revoke(7, `"Error":"timeout"`).read(a, "a", "1", 2).read(a), linearizable},
		{"key is absent after a timed-out put and a revocation", lease().timedOutPut("a", "2").revoke(7, `"Revision":3`).read(a), linearizable},
		{"leased value survives a timed-out put and a revocation", lease().timedOutPut("a", "2").revoke(7, `"Revision":3`).read(a, "a", "1", 2), notLinearizable},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h, err := Read(strings.NewReader(tt.in.String()), Options{})
			if err != nil {
				t.Fatal(err)
			}
			if got := checkLinearizability(t, h); got != tt.want {
				t.Errorf("%s, want %s\n%+v", got, tt.want, h.Ops)
			}
		})
	}
	for want, in := range map[string]*etcdReportBuilder{
		`line 8: unknown field "Serializable"`: one().read(a + `,"Serializable":true`),
		`line 1: unknown field "IgnoreValue"`: start().addOp(1,
			txnRequest("", `{"Type":"put-operation","Put":{"IgnoreValue":true}}`),
			`"Error":"timeout"`),
		`line 8: unknown field "More"`: one().addOp(3, `"Type":"range","Range":{`+a+`}`, `"Range":{"More":true}`),
		"empty at the start":           start().put("b", "1", 6).read(a, "a", "old", 4),
		"the files of all clients":     start().read(keys, "a", "", 2),
	} {
		if _, err := Read(strings.NewReader(in.String()), Options{}); err == nil ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%v; want an error with %q", err, want)
		}
	}
}

// A simulatedEtcd is a correct store of three keys and their leases.
type simulatedEtcd struct {
	rev   int
	keys  map[string]simulatedKey
	lease int // the ID of the only lease that has not been revoked yet
}

type simulatedKey struct {
	value      string
	rev, lease int
}

// randomRequest returns a random request, and a function that executes the request and returns the response.
func (s *simulatedEtcd) randomRequest(rng *rand.Rand, value string) (input string, apply func() string) {
	key := string(rune('a' + rng.IntN(3)))
	put := func(lease int) string {
		s.rev++
		s.keys[key] = simulatedKey{value, s.rev, lease}
		return `"Txn":{"Results":[{}]}`
	}
	switch rng.IntN(7) {
	case 0:
		return txnRequest("", leasedPut(key, value, 0)), func() string { return put(0) }
	case 1, 2:
		return txnRequest("", leasedPut(key, value, s.lease)), func() string { return put(s.lease) }
	case 3:
		return fmt.Sprintf(`"Type":"leaseRevoke","LeaseRevoke":{"LeaseID":%d}`, s.lease), func() string {
			n := len(s.keys)
			maps.DeleteFunc(s.keys, func(_ string, k simulatedKey) bool { return k.lease == s.lease })
			s.rev, s.lease = s.rev+min(1, n-len(s.keys)), s.lease+1
			return `"LeaseRevoke":{}`
		}
	case 4:
		rev := max(0, s.keys[key].rev-rng.IntN(2))
		condition := fmt.Sprintf(`{"Key":%q,"ExpectedRevision":%d}`, key, rev)
		return txnRequest(condition, fmt.Sprintf(`{"Type":"delete-operation","Delete":{"Key":%q}}`, key)), func() string {
			if s.keys[key].rev != rev {
				return `"Txn":{"Failure":true}`
			}
			delete(s.keys, key)
			s.rev += min(1, rev)
			return fmt.Sprintf(`"Txn":{"Results":[{"Deleted":%d}]}`, min(1, rev))
		}
	}
	keysOnly, limit := rng.IntN(2) == 0, rng.IntN(3)
	input = fmt.Sprintf(`"Type":"range","Range":{"Start":"a","End":"z","Limit":%d,"KeysOnly":%v}`, limit, keysOnly)
	return input, func() string {
		var kvs []string
		for _, name := range slices.Sorted(maps.Keys(s.keys))[:min(len(s.keys), cmp.Or(limit, 3))] {
			k := s.keys[name]
			if keysOnly {
				k.value = ""
			}
			kvs = append(kvs, fmt.Sprintf(`{"Key":%q,"Value":{"Value":%q},"ModRevision":%d}`, name, k.value, k.rev))
		}
		return fmt.Sprintf(`"Range":{"KVs":[%s],"Count":%d}`, strings.Join(kvs, ","), len(s.keys))
	}
}

// The simulated requests overlap, and a fifth of them time out, either with or without taking effect.
func TestHistoryOfCorrectSimulatedEtcdIsAlwaysLinearizable(t *testing.T) {
	for seed := range uint64(150) {
		rng := rand.New(rand.NewPCG(seed, 2))
		s := simulatedEtcd{rev: 1, keys: map[string]simulatedKey{}, lease: 1}
		var in strings.Builder
		for i := range 30 {
			at := 1000 + 100*i
			input, apply := s.randomRequest(rng, fmt.Sprint(i))
			output, end := `"Error":"timeout"`, at+rng.IntN(400)
			call := at - rng.IntN(400)
			switch rng.IntN(10) {
			case 0:
			case 1:
				apply()
				end = call + 1
			default:
				output = apply()
				output += fmt.Sprintf(`,"Revision":%d`, s.rev)
			}
			fmt.Fprintf(&in, `{"ClientId":%d,"Input":{%s},"Call":%d,"Output":{%s},"Return":%d}`+"\n", i, input, call,
				output, end)
		}
		h, err := Read(strings.NewReader(in.String()), Options{})
		if err != nil {
			t.Fatalf("seed %d: %v\n%s", seed, err, &in)
		}
		if got := checkLinearizability(t, h); got != linearizable {
			t.Fatalf("seed %d: %s\n%s", seed, got, &in)
		}
	}
}

// For any input that Read accepts and that is a valid history, every operation has a line number and the checker
// returns a verdict.
func FuzzEtcd(f *testing.F) {
	f.Add(new(etcdReportBuilder).putWithLease("a", "1", 7, 2).timedOutPut("a", "2").revoke(7, `"Revision":3`).
		read(`"Start":"a","End":"z","KeysOnly":true`, "a", "", 2).cas("a", 2, "3", false).del("a", 1).String())
	f.Fuzz(func(t *testing.T, in string) {
		h, err := Read(strings.NewReader(in), Options{Format: Etcd})
		if err != nil || checker.Validate(h.Ops) != nil {
			return
		}
		if checkLinearizability(t, h); len(h.Lines) != len(h.Ops) {
			t.Errorf("%d lines of %d operations", len(h.Lines), len(h.Ops))
		}
	})
}

package watch

import (
	"reflect"
	"testing"

	"brownout/internal/history"
)

// If payloadScanner rejects a payload, decode falls back to encoding/json, so only this test shows that the fast path
// is used.
func TestFastJSONScannerParsesCommonReplies(t *testing.T) {
	for _, payload := range []string{
		`{"reply":{"revision":1234567890}}`,
		`{"reply":{"revision":19,"mod_revision":9}}`,
		`{"reply":{"revision":19,"absent":true}}`,
		`{"reply":{"progress":19}}`,
		`{"reply":{"events":[{"key":"k1","value":"v9","revision":9},{"key":"k2","value":"v10","revision":10}]}}`,
		`{"reply":{"events":[{"key":"a ~","revision":9,"deleted":true}]}}`,
		`{"request":{"put":["k1/a"]},"reply":{"revision":19}}`,
		`{"request":{"put":["k1/a","k1/c"],"delete":"k1/b"},"reply":{"revision":19}}`,
	} {
		var query, wantQuery Query
		var answer, wantAnswer Answer
		if err := history.Data(payload).Decode(&wantQuery, &wantAnswer); err != nil {
			t.Fatal(err)
		}
		s := payloadScanner{rest: payload}
		ok := s.parsePayload(&query, &answer)
		if !ok || !reflect.DeepEqual(query, wantQuery) || !reflect.DeepEqual(answer, wantAnswer) {
			t.Errorf("%s: accepted: %t, got %+v %+v, want %+v %+v", payload, ok, query, answer, wantQuery, wantAnswer)
		}
	}
}

func TestFastJSONScannerRejectsNonCanonicalPayloads(t *testing.T) {
	for name, payload := range map[string]string{
		"no opening brace":        `"reply":{"revision":1}}`,
		"text after the end":      `{"reply":{"revision":1}}}`,
		"unknown field":           `{"reply":{"stale":true}}`,
		"events without a name":   `{"reply":{{"key":"k"}]}}`,
		"two lists of events":     `{"reply":{"events":[{"key":"a"}],"events":[{"key":"b"}]}}`,
		"list of events is open":  `{"reply":{"events":[{"key":"a"}}}`,
		"event without a field":   `{"reply":{"events":[{}]}}`,
		"leading zero":            `{"reply":{"revision":01}}`,
		"negative number":         `{"reply":{"revision":-1}}`,
		"number is too large":     `{"reply":{"revision":99999999999999999999}}`,
		"ends inside a number":    `{"reply":{"revision":1`,
		"ends inside a string":    `{"reply":{"events":[{"key":"a`,
		"escape in a string":      `{"reply":{"events":[{"key":"a\n"}]}}`,
		"line break in a string":  `{"reply":{"events":[{"key":"a` + "\n" + `"}]}}`,
		"string is not ASCII":     `{"reply":{"events":[{"key":"é"}]}}`,
		"list of keys is open":    `{"request":{"put":["a"},"reply":{"revision":1}}`,
		"request is open":         `{"request":{"put":["a"]"reply":{"revision":1}}`,
		"no comma after a number": `{"reply":{"revision":1"progress":1}}`,
	} {
		if s := (payloadScanner{rest: payload}); s.parsePayload(new(Query), new(Answer)) {
			t.Errorf("%s: accepted %s", name, payload)
		}
	}
}

func TestDecodingATypicalReplyAllocatesOnlyItsListOfEvents(t *testing.T) {
	for data, want := range map[history.Data]float64{
		"":                          0,
		`{"reply":{"revision":19}}`: 0,
		`{"reply":{"events":[{"key":"k1"},{"key":"k2"},{"key":"k3"}]}}`: 1,
	} {
		var err error
		got := testing.AllocsPerRun(20, func() { _, _, err = decode(data) })
		if got > want || err != nil {
			t.Errorf("%s: %v allocations and error %v, want %v allocations", data, got, err, want)
		}
	}
}

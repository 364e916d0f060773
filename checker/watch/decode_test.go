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
	} {
		var query, wantQuery Query
		var answer, wantAnswer Answer
		if err := history.Data(payload).Decode(&wantQuery, &wantAnswer); err != nil {
			t.Fatal(err)
		}
		s := payloadScanner{rest: payload}
		if ok := s.parsePayload(&query, &answer); !ok || !reflect.DeepEqual(answer, wantAnswer) {
			t.Errorf("%s: accepted: %t, got %+v, want %+v", payload, ok, answer, wantAnswer)
		}
	}
}

package payload

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"brownout/internal/history"
)

// FuzzRaw compares the payload scanner with encoding/json.
func FuzzRaw(f *testing.F) {
	f.Add(`{"a":{"b":[1,{"c":"}"}]},"x":"\"a\":,","b":null}`)
	f.Add(`[[],"a","b"]`)
	f.Add(`{"a":"`)
	f.Fuzz(func(t *testing.T, text string) {
		Raw(text).Field("b")
		var data history.Data
		var fields map[string]json.RawMessage
		if data.UnmarshalJSON([]byte(text)) != nil || json.Unmarshal([]byte(data), &fields) != nil {
			return
		}
		if got := Raw(data).Field("b"); !strings.Contains(text, `\u`) &&
			len(slices.Collect(Raw(data).Items())) == 2*len(fields) && string(got) != string(fields["b"]) {
			t.Errorf("field b of %s = %s, want %s", data, got, fields["b"])
		}
	})
}

package history

import (
	"strings"
	"testing"
)

func TestOperationPayloadSurvivesDecodingAndStorage(t *testing.T) {
	const envelope = `"outcome":"ok","due_ns":1,"call_ns":2,"return_ns":3,"node":"n1"}`
	for _, tt := range []struct {
		fields string
		want   Data
		err    string
	}{
		{`"kind":"add","data": { "request" : [1, "a }"] } ,`, `{"request":[1,"a }"]}`, ""},
		{`"kind":"add","data":7,`, `7`, ""},
		{`"kind":"put","value":"v1","data":null,`, "", ""},
		{`"kind":"add",`, "", `kind "add"`},
		{`"kind":"add","data":null,`, "", `kind "add"`},
		{`"kind":"","data":{},`, "", `kind ""`},
		{`"kind":"add","data":{"a":},`, "", "data: "},
	} {
		op, err := Decode([]byte(`{"op":1,"client":0,"key":"k1",` + tt.fields + envelope))
		if tt.err != "" {
			if err == nil || !strings.Contains(err.Error(), tt.err) {
				t.Errorf("%s: error %v, want %s", tt.fields, err, tt.err)
			}
			continue
		}
		var s Store
		s.Add(&op)
		again, againErr := Decode(AppendJSON(nil, &s.All()[0]))
		if err != nil || againErr != nil || op.Data != tt.want || again.Data != tt.want {
			t.Errorf("%s: %q (%v), stored and read again %q (%v)", tt.fields, op.Data, err, again.Data, againErr)
		}
	}
}

func TestPaddingIsStrippedFromValuesInsidePayloads(t *testing.T) {
	p := Padding{Size: 16, Compression: 1}
	padded := Data(`[{"value":"` + p.Pad("v7") + `"},{"prev_value":"` + p.Pad("v8") + `"}]`)
	for wire, want := range map[Data]Data{
		`{"revision":3}`:   `{"revision":3}`,
		padded:             `[{"value":"v7"},{"prev_value":"v8"}]`,
		`{"value":"v7"}`:   `{"value":"damaged:v7"}`,
		`{"value":"a\"b"}`: `{"value":"damaged:a\"b"}`,
	} {
		if got := p.StripPayload(wire); got != want {
			t.Errorf("ShortData(%s) = %s, want %s", wire, got, want)
		}
	}
}

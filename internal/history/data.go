package history

import (
	"bytes"
	"cmp"
	"encoding/json"
	"strings"
)

// Data is a payload that only its workload interprets: compact JSON text, or "" for none. It is a string so that
// operations stay comparable.
type Data string

// MarshalJSON returns the text itself.
func (d Data) MarshalJSON() ([]byte, error) { return []byte(cmp.Or(d, "null")), nil }

// UnmarshalJSON stores any JSON value in compact form, and null as "".
func (d *Data) UnmarshalJSON(text []byte) error {
	var b bytes.Buffer
	err := json.Compact(&b, text)
	*d = Data(strings.ToValidUTF8(b.String(), "\uFFFD"))
	if *d == "null" {
		*d = ""
	}
	return err
}

// Payload returns the [Op.Data] of an operation with these request and reply payloads:
// {"request":…,"reply":…}, without the parts that are empty.
func Payload(kind Kind, request, reply Data) Data {
	switch {
	case request != "" && reply != "":
		return `{"request":` + request + `,"reply":` + reply + "}"
	case request != "":
		return `{"request":` + request + "}"
	case reply != "":
		return `{"reply":` + reply + "}"
	case kind.KeyValue():
		return ""
	}
	return "{}" // readers accept an unknown kind only if the operation has data
}

// Decode unmarshals the two parts of a [Payload] into pointers. A part that is missing leaves its pointer unchanged.
func (d Data) Decode(request, reply any) error {
	return json.Unmarshal([]byte(d), &struct{ Request, Reply any }{request, reply})
}

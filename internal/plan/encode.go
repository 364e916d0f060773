package plan

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
)

// Encode returns the bytes of plan.json: indented, with one operation per line.
func Encode(p *Plan) []byte {
	head := *p
	head.Ops.Rows = []Row{}
	b := encodeJSON(head, "  ")
	if len(p.Ops.Rows) == 0 {
		return b
	}
	var rows bytes.Buffer
	rows.WriteString(`"rows": [`)
	for i, r := range p.Ops.Rows {
		if i > 0 {
			rows.WriteByte(',')
		}
		rows.WriteString("\n      ")
		rows.Write(bytes.TrimSpace(encodeJSON(r, "")))
	}
	rows.WriteString("\n    ]")
	const empty = `"rows": []`
	// The empty list of rows is the last match, because "ops" is the plan's last field and "rows" is the last field of
	// "ops".
	at := bytes.LastIndex(b, []byte(empty))
	return slices.Concat(b[:at], rows.Bytes(), b[at+len(empty):])
}

func encodeJSON(v any, indent string) []byte {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", indent)
	if err := enc.Encode(v); err != nil {
		panic(fmt.Sprintf("encode plan: %v", err)) // a validated plan is plain data without NaN
	}
	return b.Bytes()
}

package stagefile

import (
	"bytes"
	"testing"
)

func TestReadRejectsInvalidTraceFiles(t *testing.T) {
	for name, b := range map[string]string{
		"no header":              string((&Record{Kind: Store}).Append(nil)),
		"an unknown format":      "{\"format\":\"x/1\"}\n",
		"a malformed header":     "{...}\n",
		"an unknown record kind": "{\"format\":\"" + Format + "\"}\n" + string((&Record{Kind: kindLimit}).Append(nil)),
	} {
		if err := Read(bytes.NewReader([]byte(b)), func(*Header, *Record) {}); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

func FuzzRead(f *testing.F) {
	f.Add([]byte("{\"format\":\"" + Format + "\"}\n" + string((&Record{Kind: Store, T: [9]int64{1}}).Append(nil))))
	f.Add(AppendBlock([]byte("{\"format\":\""+Packed+"\"}\n"), Record{Kind: Request, A: 7, T: [9]int64{1, 0, 3}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		n := 0
		_ = Read(bytes.NewReader(b), func(h *Header, r *Record) {
			if h == nil || r.Kind == 0 {
				t.Fatal("a record of nobody")
			}
			n++
		})
		if n > len(b)/8 { // a packed record takes at least 8 bytes
			t.Fatalf("%d records in %d bytes", n, len(b))
		}
	})
}

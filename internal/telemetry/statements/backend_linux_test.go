package statements

import (
	"bytes"
	"encoding/binary"
	"strings"
	"testing"
)

// A changingMemory is a backend's memory that change modifies after each read of the statement's text.
type changingMemory struct {
	content []byte
	change  func(content []byte)
}

// Addresses in a [changingMemory].
const (
	statementPointerAt = 8
	waitEventPointerAt = 16
	waitEventAt        = 24
	textAt             = 32
)

func (m changingMemory) ReadAt(p []byte, address int64) (int, error) {
	if address == textAt && m.change != nil {
		defer m.change(m.content)
	}
	return bytes.NewReader(m.content).ReadAt(p, address)
}

func TestReadStatementReturnsOnlyAStableStatement(t *testing.T) {
	for _, tt := range []struct {
		name, sql string
		change    func(content []byte)
		want      string
	}{
		{"stable", "SELECT 'a'\x00other data", nil, "SELECT ?"},
		{"longer than a read", "SELECT '" + strings.Repeat("a", maxReadLength) + "'\x00", nil, "SELECT ? ..."},
		{"ends meanwhile", "SELECT a\x00", func(b []byte) { clear(b[statementPointerAt:][:8]) }, ""},
		{"overwritten meanwhile", "SELECT a\x00", func(b []byte) { b[textAt+7]++ }, ""},
		{"a value", "alice@example.org\x00", nil, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			content := append(make([]byte, textAt), tt.sql...)
			binary.NativeEndian.PutUint64(content[statementPointerAt:], textAt)
			binary.NativeEndian.PutUint64(content[waitEventPointerAt:], waitEventAt)
			binary.NativeEndian.PutUint32(content[waitEventAt:], 0x03000005)
			at := variables{statementPointerAt, waitEventPointerAt}
			text, wait := readStatement(changingMemory{content, tt.change}, at)
			if text != tt.want || (text != "" && wait != objectLock) {
				t.Errorf("got %q and wait class %d, want %q", text, wait, tt.want)
			}
		})
	}
}

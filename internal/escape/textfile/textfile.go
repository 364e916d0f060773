// Package textfile turns the bytes of a user's file into text: UTF-8, or UTF-16 with a byte order mark, as PowerShell
// writes it. Bytes that are not valid UTF-8 stay as they are, so that each parser can reject them in a value and skip
// them in a comment.
package textfile

import (
	"bytes"
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Remedy is the advice for a file with bytes that are not valid UTF-8.
const Remedy = "save the file as UTF-8"

// NewReader returns the text of r, without a byte order mark.
func NewReader(r io.Reader) io.Reader {
	return transform.NewReader(r, unicode.BOMOverride(transform.Nop))
}

// Decode returns the text of data, without a byte order mark.
func Decode(data []byte) []byte {
	text, _ := io.ReadAll(NewReader(bytes.NewReader(data))) // Neither the reader nor the decoders can fail.
	return text
}

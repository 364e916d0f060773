package historyformat

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"

	"brownout/internal/escape/textfile"
	"brownout/internal/history"
)

// unsupportedCompression maps magic numbers to the names of compression formats that cannot be read.
var unsupportedCompression = map[string]string{
	"\x28\xb5\x2f\xfd": "zstd", "\xfd7zXZ\x00": "xz", "BZh": "bzip2",
	"PK\x03\x04": "zip",
}

// decodeInput returns the text of r, which may be gzipped, and an estimate of its size, or 0 if there is none.
func decodeInput(r io.Reader) (br *bufio.Reader, size int64, err error) {
	br = bufio.NewReaderSize(r, 1<<18)
	if s, ok := r.(interface{ Size() int64 }); ok {
		size = s.Size()
	}
	if startsWith(br, "\x1f\x8b") {
		z, err := gzip.NewReader(br)
		if err != nil {
			return nil, 0, fmt.Errorf("read what looks like gzip: %w", err)
		}
		br = bufio.NewReaderSize(z, br.Size())
		size = 0
	}
	for magic, compression := range unsupportedCompression {
		if startsWith(br, magic) {
			return nil, 0, fmt.Errorf("the file is compressed with %s: decompress it first, or use gzip", compression)
		}
	}
	return bufio.NewReaderSize(textfile.NewReader(br), br.Size()), size, nil
}

func startsWith(br *bufio.Reader, prefix string) bool {
	head, _ := br.Peek(len(prefix)) // a read error is ignored here, because it recurs when the file is parsed
	return string(head) == prefix
}

// peekHead returns the beginning of a file without consuming it.
func peekHead(br *bufio.Reader) ([]byte, error) {
	head, err := br.Peek(br.Size())
	if err != nil && err != io.EOF && !errors.Is(err, bufio.ErrBufferFull) {
		return nil, fmt.Errorf("read: %w", err)
	}
	return head, nil
}

// rejectCROnly returns an error for a file with bare \r line endings, which would be read as a single line.
func rejectCROnly(br *bufio.Reader) error {
	head, err := peekHead(br)
	if err == nil && !history.IsSpool(head) && !bytes.Contains(head, []byte("\n")) &&
		bytes.Contains(bytes.TrimRight(head, "\r"), []byte("\r")) {
		err = errors.New(`the lines end in \r alone: want \n or \r\n`)
	}
	return err
}

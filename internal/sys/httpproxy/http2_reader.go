package httpproxy

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"io"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// maxHTTP2HeaderBytes bounds a header block, its decoded fields and the table of their compression.
const maxHTTP2HeaderBytes = 16 << 20

var errHTTP2HeaderTooLong = errors.New("a header is longer than 16 MiB")

// A frame is an HTTP/2 frame, together with its CONTINUATION frames. Only its fields stay valid after the next read.
type frame struct {
	http2.Frame
	raw    []byte              // the frame as it was sent; nil if it has a header block
	fields []hpack.HeaderField // of HEADERS and PUSH_PROMISE
}

// A frameReader reads the frames of one peer. It leaves it to the other peer to validate the header fields.
type frameReader struct {
	framer  *http2.Framer
	raw     bytes.Buffer
	decoder *hpack.Decoder
}

func newFrameReader(src io.Reader) *frameReader {
	r := &frameReader{decoder: hpack.NewDecoder(defaultTableSize, nil)}
	r.decoder.SetAllowedMaxDynamicTableSize(maxHTTP2HeaderBytes)
	r.framer = http2.NewFramer(nil, io.TeeReader(src, &r.raw))
	return r
}

// A headerFragment is a frame with a part of a header block.
type headerFragment interface {
	HeaderBlockFragment() []byte
	HeadersEnded() bool
}

func (r *frameReader) read() (frame, error) {
	r.raw.Reset()
	first, err := r.framer.ReadFrame()
	if err != nil {
		return frame{}, err
	}
	fragment, hasHeader := first.(headerFragment)
	if !hasHeader {
		return frame{Frame: first, raw: r.raw.Bytes()}, nil
	}

	block := bytes.Clone(fragment.HeaderBlockFragment())
	for !fragment.HeadersEnded() {
		if r.raw.Len() > maxHTTP2HeaderBytes {
			return frame{}, errHTTP2HeaderTooLong
		}
		next, err := r.framer.ReadFrame()
		if err != nil {
			return frame{}, err
		}
		fragment, hasHeader = next.(*http2.ContinuationFrame)
		if !hasHeader {
			return frame{}, errors.New("a header block is incomplete")
		}
		block = append(block, fragment.HeaderBlockFragment()...)
	}

	fields, err := r.decode(block)
	return frame{Frame: first, fields: fields}, err
}

func (r *frameReader) decode(block []byte) (fields []hpack.HeaderField, err error) {
	size := 0
	r.decoder.SetEmitFunc(func(f hpack.HeaderField) {
		if size <= maxHTTP2HeaderBytes {
			size += int(f.Size())
			fields = append(fields, f)
		}
	})

	// A block may begin with two updates of the table's size (RFC 7541, 4.2), but the decoder accepts only one.
	split := sizeUpdateLength(block)
	for _, part := range [][]byte{block[:split], block[split:]} {
		_, err := r.decoder.Write(part)
		if err := cmp.Or(err, r.decoder.Close()); err != nil {
			return nil, err
		}
	}

	if size > maxHTTP2HeaderBytes {
		return nil, errHTTP2HeaderTooLong
	}
	return fields, nil
}

// sizeUpdateLength returns the length of the dynamic table size update with which a header block begins, or 0.
func sizeUpdateLength(block []byte) int {
	const pattern, valueBits = 0x20, 0x1f
	if len(block) == 0 || block[0]&^valueBits != pattern {
		return 0
	}
	if block[0]&valueBits != valueBits {
		return 1
	}
	_, n := binary.Uvarint(block[1:])
	return 1 + max(n, 0)
}

// field returns the value of a header field, or "".
func (f frame) field(name string) string {
	for _, field := range f.fields {
		if field.Name == name {
			return field.Value
		}
	}
	return ""
}

package export

import (
	"encoding/binary"
	"errors"
	"io"
	"math"
	"os"
)

// A spillFile is a temporary file in which samples are regrouped by time series, so that memory use does not grow with
// the length of the run.
type spillFile struct {
	file *os.File
	size int64
	err  error
}

// chunkSize is the number of bytes of a series that are written at a time: 256 points of 16 bytes.
const chunkSize = 256 * 16

// A timeSeries holds the points of one series: full chunks in the spill file, and the rest in memory.
type timeSeries struct {
	chunks   []int64 // offsets of the full chunks in the spill file
	buffered []byte
}

func newSpillFile(dir string) (*spillFile, error) {
	f, err := os.CreateTemp(dir, ".samples-")
	return &spillFile{file: f}, err
}

func (s *spillFile) add(to *timeSeries, p point) {
	to.buffered = binary.LittleEndian.AppendUint64(to.buffered, uint64(p.at))
	to.buffered = binary.LittleEndian.AppendUint64(to.buffered, math.Float64bits(p.value))
	if len(to.buffered) < chunkSize {
		return
	}
	if s.err == nil {
		_, s.err = s.file.Write(to.buffered)
	}
	to.chunks = append(to.chunks, s.size)
	to.buffered = to.buffered[:0]
	s.size += chunkSize
}

// forEachPoint calls visit for the points of a series, in the order in which they were added.
func (s *spillFile) forEachPoint(series *timeSeries, visit func(point)) {
	decode := func(b []byte) {
		for ; len(b) > 0; b = b[16:] {
			visit(point{int64(binary.LittleEndian.Uint64(b)), math.Float64frombits(binary.LittleEndian.Uint64(b[8:]))})
		}
	}
	chunk := make([]byte, chunkSize)
	for _, at := range series.chunks {
		if s.err == nil {
			_, s.err = io.ReadFull(io.NewSectionReader(s.file, at, chunkSize), chunk)
		}
		decode(chunk)
	}
	decode(series.buffered)
}

// close removes the file and returns the first error.
func (s *spillFile) close() error {
	return errors.Join(s.err, s.file.Close(), os.Remove(s.file.Name()))
}

package history

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
)

// Scan calls take for each operation of a history file, and returns the file's name. It reads the first of the named
// files that exists, which may hold JSON lines or the binary spool format. take must not retain the operation or any of
// its strings. Errors name the file and, for JSON, the line. They match [fs.ErrNotExist] if no file exists.
func Scan(fsys fs.FS, take func(*Op), names ...string) (from string, err error) {
	return scanFirstExistingFile(fsys, true, take, names)
}

// ReadFiles is like [Scan], but collects the operations in a slice, which takes about 200 bytes per operation.
func ReadFiles(fsys fs.FS, names ...string) (ops []Op, from string, err error) {
	var p opCollector
	if from, err = scanFirstExistingFile(fsys, false, p.add, names); err != nil {
		return nil, from, err
	}
	return p.ops(), from, nil
}

func scanFirstExistingFile(fsys fs.FS, borrow bool, take func(*Op), names []string) (from string, err error) {
	var missing error
	for _, name := range names {
		blankLines, err := eachInFile(fsys, name, borrow, take)
		if errors.Is(err, fs.ErrNotExist) {
			missing = errors.Join(missing, err)
			continue
		}
		if err == nil && len(blankLines) > 0 { // brownout never writes blank lines
			err = fmt.Errorf("%s:%d: a blank line", name, blankLines[0].opIndex+1)
		}
		return name, err
	}
	return "", missing
}

// EachInFile calls take for each operation of a history file, in JSON lines or the binary spool format. take may keep a
// copy of the operation. Errors name the file, and the line if there is one.
func EachInFile(fsys fs.FS, name string, take func(*Op)) error {
	_, err := eachInFile(fsys, name, false, take)
	return err
}

func eachInFile(fsys fs.FS, name string, borrow bool, take func(*Op)) (blankLines LinePositions, err error) {
	f, err := fsys.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size := int64(0)
	if st, err := f.Stat(); err == nil {
		size = st.Size()
	}
	in := bufio.NewReaderSize(f, 1<<16)
	head, _ := in.Peek(len(spoolMagic)) // readEach reports any read error
	if at, ok := f.(io.ReaderAt); ok && size > 0 && IsSpool(head) {
		err = eachInSpool(at, size, take)
	} else {
		blankLines, err = readEach(in, size, borrow, keepAll, take)
	}
	if line, ok := errors.AsType[*LineError](err); ok {
		return nil, fmt.Errorf("%s:%d: %w", name, line.Line, line.Err)
	} else if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return blankLines, nil
}

// ReadAll reads a history in JSON lines or the binary spool format.
func ReadAll(r io.Reader) ([]Op, error) {
	ops, _, err := ReadAny(bufio.NewReader(r), 0)
	return ops, err
}

// ReadAny reads a history in JSON lines or the binary spool format. size is the length of the input in bytes, or 0 if
// it is unknown. A truncated spool is an error. Blank lines and the phase [Unchecked] are skipped.
func ReadAny(in *bufio.Reader, size int64) ([]Op, LinePositions, error) {
	var p opCollector
	if head, err := in.Peek(len(spoolMagic)); err != nil && err != io.EOF {
		return nil, nil, err
	} else if !IsSpool(head) {
		p.chunks = [][]Op{make([]Op, 0, estimateOpCount(in, size))}
	}
	places, err := readEach(in, size, false, isChecked, p.add)
	if err != nil {
		return nil, nil, err
	}
	return p.ops(), places, nil
}

// ReadEach is like [ReadAny], but passes each operation to take instead of collecting them. take must not retain its
// argument.
func ReadEach(in *bufio.Reader, size int64, take func(*Op)) (LinePositions, error) {
	return readEach(in, size, true, isChecked, take)
}

func keepAll(*Op) bool { return true }

func isChecked(o *Op) bool { return o.Phase != Unchecked }

func readEach(in *bufio.Reader, size int64, borrow bool, keep func(*Op) bool, take func(*Op)) (LinePositions, error) {
	head, err := in.Peek(len(spoolMagic))
	if err != nil && err != io.EOF {
		return nil, err
	}
	if !IsSpool(head) {
		return eachJSONLine(in, borrow, keep, take)
	}
	// The binary format takes only about 18 bytes per operation, so read the whole file into memory.
	var all bytes.Buffer
	all.Grow(int(min(size, maxPreallocatedBytes)) + bytes.MinRead)
	if _, err := all.ReadFrom(in); err != nil {
		return nil, err
	}
	return nil, eachInSpool(bytes.NewReader(all.Bytes()), int64(all.Len()), func(o *Op) {
		if keep(o) {
			take(o)
		}
	})
}

// eachInSpool calls take for each operation of a history in the binary spool format. It decodes in a separate
// goroutine, because decoding costs about as much as take.
func eachInSpool(r io.ReaderAt, size int64, take func(*Op)) error {
	end := make([]byte, len(endMark))
	if n, err := r.ReadAt(end, max(size-int64(len(end)), 0)); n < len(end) && err != io.EOF {
		return err
	}
	if !bytes.Equal(end, endMark) {
		return ErrTruncated
	}
	const batchSize = 512
	full := make(chan []Op, 2)
	free := make(chan []Op, 4)
	for range cap(free) {
		free <- make([]Op, 0, batchSize)
	}
	var failed error
	go func() {
		defer close(full)
		ops := <-free
		for op, err := range ReadSpool(r, size) {
			if err != nil {
				failed = err
				return
			}
			ops = append(ops, op)
			if len(ops) == batchSize {
				full <- ops
				ops = <-free
			}
		}
		full <- ops
	}()
	for ops := range full {
		for i := range ops {
			take(&ops[i])
		}
		free <- ops[:0]
	}
	return failed
}

// maxPreallocatedBytes limits the buffer that is allocated before a binary history is read, because a file's reported
// size may exceed its real size.
const maxPreallocatedBytes = 1 << 30

// maxPreallocatedOps limits the capacity that is allocated before any operation is read, because a file's reported size
// may exceed its real size.
const maxPreallocatedOps = 1 << 24

// estimateOpCount estimates the number of operations in size bytes from the length of the first lines.
func estimateOpCount(in *bufio.Reader, size int64) int {
	head, _ := in.Peek(in.Size()) // a read error is reported later, when the file is decoded
	lines := bytes.Count(head, []byte("\n"))
	if lines == 0 {
		return 0
	}
	return int(min(1.03*float64(size)/float64(len(head))*float64(lines), maxPreallocatedOps))
}

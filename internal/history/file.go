package history

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
)

// ReadFiles reads a history, in either format, from the first of the named files that exists, and returns that name.
// Errors name the file and, for JSON, the line. They match [fs.ErrNotExist] if no file exists.
func ReadFiles(fsys fs.FS, names ...string) (ops []Op, from string, err error) {
	var missing error
	for _, name := range names {
		f, err := fsys.Open(name)
		if errors.Is(err, fs.ErrNotExist) {
			missing = errors.Join(missing, err)
			continue
		}
		if err != nil {
			return nil, name, err
		}
		defer f.Close()
		size := int64(0)
		if st, err := f.Stat(); err == nil {
			size = st.Size()
		}
		ops, places, err := ReadAny(bufio.NewReaderSize(f, 1<<18), size)
		if le, ok := errors.AsType[*LineError](err); ok {
			return nil, name, fmt.Errorf("%s:%d: %w", name, le.Line, le.Err)
		}
		if err != nil {
			return nil, name, fmt.Errorf("%s: %w", name, err)
		}
		if len(places) > 0 { // nobody who writes such files leaves one
			return nil, name, fmt.Errorf("%s:%d: a blank line", name, places[0].op+1)
		}
		return ops, name, nil
	}
	return nil, "", missing
}

// ReadAll reads a history in either format.
func ReadAll(r io.Reader) ([]Op, error) {
	ops, _, err := ReadAny(bufio.NewReader(r), 0)
	return ops, err
}

// ReadAny reads a history as JSON lines or as a spool; pass 0 if the size is unknown. A truncated spool is an error.
// Blank lines are skipped.
func ReadAny(in *bufio.Reader, size int64) ([]Op, Places, error) {
	var p pile
	if head, err := in.Peek(len(spoolMagic)); err != nil && err != io.EOF {
		return nil, nil, err
	} else if !IsSpool(head) {
		p.layers = [][]Op{make([]Op, 0, operations(in, size))}
	}
	places, err := each(in, size, false, p.add)
	if err != nil {
		return nil, nil, err
	}
	return p.ops(), places, nil
}

// Each is a streaming [ReadAny]. take must not retain its argument.
func Each(in *bufio.Reader, size int64, take func(*Op)) (Places, error) {
	return each(in, size, true, take)
}

func each(in *bufio.Reader, size int64, lend bool, take func(*Op)) (Places, error) {
	head, err := in.Peek(len(spoolMagic))
	if err != nil && err != io.EOF {
		return nil, err
	}
	if !IsSpool(head) {
		return eachOp(in, lend, take)
	}
	return nil, eachSpooled(in, size, take)
}

// eachSpooled decodes a spool beside take, which costs as much.
func eachSpooled(in io.Reader, size int64, take func(*Op)) error {
	var all bytes.Buffer // some 18 bytes an operation
	all.Grow(int(min(size, maxSpool)) + bytes.MinRead)
	if _, err := all.ReadFrom(in); err != nil {
		return err
	}
	if !bytes.HasSuffix(all.Bytes(), endMark) {
		return ErrTorn
	}
	const some = 512
	full, free := make(chan []Op, 2), make(chan []Op, 4)
	for range cap(free) {
		free <- make([]Op, 0, some)
	}
	var failed error
	go func() {
		defer close(full)
		ops := <-free
		for op, err := range ReadSpool(bytes.NewReader(all.Bytes()), int64(all.Len())) {
			if err != nil {
				failed = err
				return
			}
			if ops = append(ops, op); len(ops) == some {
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

// maxSpool bounds the room for a spool before it is read, as a file may say that it is longer
// than it is.
const maxSpool = 1 << 30

// maxRoom bounds how many operations there is room for before one is read: a file may say that
// it is longer than it is.
const maxRoom = 1 << 24

// operations guesses how many there are in so many bytes, by the length of the first ones.
func operations(in *bufio.Reader, size int64) int {
	head, _ := in.Peek(in.Size()) // what is wrong will be seen when it is read
	lines := bytes.Count(head, []byte("\n"))
	if lines == 0 {
		return 0
	}
	return int(min(1.03*float64(size)/float64(len(head))*float64(lines), maxRoom))
}

package history

import (
	"bytes"
	"fmt"
	"io"
	"iter"
	"runtime"
	"unsafe"
)

// Files of lines are decoded in blocks of whole lines, several at a time: decoding takes longer
// than reading.

// blockSize is how much a block holds, if no line is longer.
const blockSize = 64 << 10

// A lineBlock is some whole lines of a file, and what was decoded from them.
type lineBlock struct {
	text []byte
	ops  []Op
	at   []int32 // line of each, from 0
	n    int32   // lines

	err  error    // of the line after ops
	read error    // of reading the next lines
	lent []string // what the values of ops point at, if texts are lent
	done chan struct{}
}

// decoded yields the blocks of a file in their order, decoded. What is in a block is valid until
// the next one.
func decoded(r io.Reader, lend bool) iter.Seq[*lineBlock] {
	return func(yield func(*lineBlock) bool) {
		workers := runtime.GOMAXPROCS(0)
		free := make(chan *lineBlock, workers+1)
		for range cap(free) {
			free <- &lineBlock{}
		}
		todo := make(chan *lineBlock, cap(free))
		ordered := make(chan *lineBlock, cap(free))
		stop := make(chan struct{})
		defer close(stop) // nothing waits for a reader that may never return
		go func() {
			defer close(ordered)
			defer close(todo)
			s := splitter{r: r}
			for more := true; more; {
				var b *lineBlock
				select {
				case b = <-free:
				case <-stop:
					return
				}
				b.done = make(chan struct{})
				more = s.next(b)
				todo <- b
				ordered <- b
			}
		}()
		for range workers {
			go func() {
				d := decoder{text: texts{lend: lend}}
				for b := range todo {
					b.decode(&d)
					close(b.done)
				}
			}()
		}
		for b := range ordered {
			<-b.done
			if !yield(b) {
				return
			}
			free <- b
		}
	}
}

// A splitter cuts a file into blocks of whole lines.
type splitter struct {
	r    io.Reader
	rest []byte // the beginning of a line
}

// next fills a block; it reports false if it is the last one.
func (s *splitter) next(b *lineBlock) (more bool) {
	b.err = nil
	b.read = nil
	b.text = append(b.text[:0], s.rest...)
	s.rest = s.rest[:0]
	for {
		if cap(b.text)-len(b.text) < blockSize/2 {
			b.text = append(make([]byte, 0, 2*cap(b.text)+blockSize), b.text...)
		}
		n, err := s.r.Read(b.text[len(b.text):cap(b.text)])
		old := len(b.text)
		b.text = b.text[:old+n]
		switch {
		case err == io.EOF:
			return false
		case err != nil:
			b.read = fmt.Errorf("read: %w", err)
			return false
		case len(b.text) < blockSize:
			continue
		}
		if end := bytes.LastIndexByte(b.text, '\n') + 1; end > 0 {
			s.rest = append(s.rest, b.text[end:]...)
			b.text = b.text[:end]
			return true
		}
		if len(b.text) > MaxLine {
			return false // decode says that this line is too long
		}
	}
}

// decode takes a block's lines apart, up to the first error.
func (b *lineBlock) decode(d *decoder) {
	b.ops = b.ops[:0]
	b.at = b.at[:0]
	b.n = 0
	if d.text.lend {
		if b.lent == nil {
			b.lent = make([]string, blockSize/32) // a line is longer, and has two values at most times
		}
		d.text.free = b.lent
	}
	for text := b.text; len(text) > 0; b.n++ {
		line, rest, whole := bytes.Cut(text, []byte("\n"))
		text = rest
		if len(line) > MaxLine {
			b.err = errTooLong
			return
		}
		if len(bytes.TrimSpace(line)) == 0 {
			continue
		}
		b.ops = append(b.ops, Op{})
		// No text of the operation is a part of the block, unless it is lent.
		if err := d.into(&b.ops[len(b.ops)-1], unsafe.String(&line[0], len(line))); err != nil {
			b.ops = b.ops[:len(b.ops)-1]
			b.err = tornLine(err, line, !whole)
			return
		}
		b.at = append(b.at, b.n)
	}
}

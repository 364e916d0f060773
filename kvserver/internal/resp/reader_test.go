package resp

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/google/go-cmp/cmp"
)

// readAll reads commands until an error occurs. It returns the commands in quoted form, and the error.
func readAll(r *Reader) (commands []string, err error) {
	for {
		for {
			args, err := r.Next()
			if err != nil {
				return commands, err
			}
			if args == nil {
				break
			}
			commands = append(commands, fmt.Sprintf("%q", args))
		}
		if err := r.Fill(); err != nil {
			return commands, err
		}
	}
}

func TestReaderParsesCommandsAndRejectsMalformedInput(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", maxLineBytes+2)
	for _, tt := range []struct {
		name, in string
		want     []string
		err      string
	}{
		{"an array of bulk strings", "*2\r\n$3\r\nGET\r\n$1\r\nk\r\n", []string{`["GET" "k"]`}, "EOF"},
		{"a bulk string may hold any bytes", "*1\r\n$4\r\n\r\n\x00\xff\r\n", []string{`["\r\n\x00\xff"]`}, "EOF"},
		{"an empty bulk string is an argument", "*1\r\n$0\r\n\r\n", []string{`[""]`}, "EOF"},
		{"a pipeline", "*1\r\n$1\r\na\r\n*1\r\n$1\r\nb\r\nPING\r\n", []string{`["a"]`, `["b"]`, `["PING"]`}, "EOF"},
		{"empty arrays and lines are skipped", "*0\r\n*-1\r\n\r\n\n*1\r\n$1\r\na\r\n", []string{`["a"]`}, "EOF"},
		{"a truncated command is not returned", "*2\r\n$3\r\nGET\r\n$1\r\nk", nil, "EOF"},
		{"an inline command", "set  k\tv\n", []string{`["set" "k" "v"]`}, "EOF"},
		{"double quotes", `set "a b" "\x41\n\"\q\\"` + "\r\n", []string{`["set" "a b" "A\n\"q\\"]`}, "EOF"},
		{"single quotes", `set 'a \'b\n' ''` + "\r\n", []string{`["set" "a 'b\\n" ""]`}, "EOF"},
		{"a quote inside a word", `a"b c"` + "\n", []string{`["ab c"]`}, "EOF"},
		{"an unterminated quote", "get \"k\r\n", nil, "Protocol error: unbalanced quotes in request"},
		{"a quote that ends inside a word", "get \"k\"x\r\n", nil, "Protocol error: unbalanced quotes in request"},
		{"a huge array length", "*9000000000000000000\r\n", nil, "Protocol error: invalid multibulk length"},
		{"an array length that overflows", "*99999999999999999999999999\r\n", nil, "Protocol error: invalid multibulk length"},
		{"an array length just above the limit", "*1048577\r\n", nil, "Protocol error: invalid multibulk length"},
		{"an array length that is not a number", "*x\r\n", nil, "Protocol error: invalid multibulk length"},
		{"a missing array length", "*\r\n", nil, "Protocol error: invalid multibulk length"},
		{"an array length with a leading zero", "*01\r\n", nil, "Protocol error: invalid multibulk length"},
		{"a huge bulk string length", "*1\r\n$9000000000000000000\r\n", nil, "Protocol error: invalid bulk length"},
		{"a bulk string length just above the limit", fmt.Sprintf("*1\r\n$%d\r\n", maxBulkBytes+1), nil, "Protocol error: invalid bulk length"},
		{"a negative bulk string length", "*1\r\n$-1\r\n", nil, "Protocol error: invalid bulk length"},
		{"a bulk string without its dollar sign", "*1\r\nPING\r\n", nil, "Protocol error: expected '$', got 'P'"},
		{"a bulk string longer than announced", "*1\r\n$1\r\nab\r\n", nil, "Protocol error: invalid bulk line ending"},
		{"commands before an error are returned", "PING\r\n*x\r\n", []string{`["PING"]`}, "Protocol error: invalid multibulk length"},
		{"an overlong inline command", long, nil, "Protocol error: too big inline request"},
		{"an overlong array length line", "*" + long, nil, "Protocol error: too big mbulk count string"},
		{"an overlong bulk string length line", "*1\r\n$" + long, nil, "Protocol error: too big bulk count string"},
		{"bulk strings that together exceed the request limit", arrayOfHugeBulks(3), nil, "Protocol error: too big request"},
	} {
		for how, in := range map[string]io.Reader{
			"whole": strings.NewReader(tt.in), "byte by byte": iotest.OneByteReader(strings.NewReader(tt.in)),
		} {
			if how != "whole" && len(tt.in) > 1<<20 {
				continue
			}
			t.Run(tt.name+", "+how, func(t *testing.T) {
				got, err := readAll(NewReader(in))
				if diff := cmp.Diff(tt.want, got); diff != "" || err.Error() != tt.err {
					t.Errorf("error %v, want %s; commands (-want +got):\n%s", err, tt.err, diff)
				}
			})
		}
	}
}

func arrayOfHugeBulks(n int) string {
	one := fmt.Sprintf("$%d\r\n%s\r\n", maxBulkBytes-1, strings.Repeat("x", maxBulkBytes-1))
	return fmt.Sprintf("*%d\r\n%s", n, strings.Repeat(one, n))
}

// TestRetainedCommandsAreNotOverwrittenWhenTheReadBufferIsRefilled checks that the commands returned before a call of
// Pin do not change when the read buffer is refilled.
func TestRetainedCommandsAreNotOverwrittenWhenTheReadBufferIsRefilled(t *testing.T) {
	var in, want []byte
	for i := range 2000 {
		in = appendCommand(in, "SET", fmt.Sprint("key", i), strings.Repeat("v", i%300))
	}
	r := NewReader(iotest.HalfReader(bytes.NewReader(in)))
	var held [][][]byte
	for {
		args, err := r.Next()
		if err != nil {
			t.Fatal(err)
		}
		if args != nil {
			r.Pin()
			held = append(held, args)
		} else if r.Fill() != nil {
			break
		}
	}
	for _, args := range held {
		want = appendCommand(want, string(args[0]), string(args[1]), string(args[2]))
	}
	if !bytes.Equal(in, want) {
		t.Error("commands changed after they had been returned")
	}
}

// A countingReader counts the bytes read from r.
type countingReader struct {
	r io.Reader
	n int
}

func (c *countingReader) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.n += n
	return n, err
}

// FuzzReadCommands checks that the parsed commands do not depend on how the input is split into reads, and that the
// reader's memory stays within a small multiple of the input's size.
func FuzzReadCommands(f *testing.F) {
	for _, s := range []string{
		"*2\r\n$3\r\nGET\r\n$1\r\nk\r\n", "PING\r\n", "*1\r\n$4\r\nPING\r\n*9000000000000000000\r\n",
		"*3\r\n$9000000000\r\n",
		"set \"a\\x00\" 'b'\r\n", "*-1\r\n*0\r\n\r\n", "*1\r\n$0\r\n\r\n$", "*1048576\r\n$0\r\n\r\n", "\x00\xff*1\r\n",
	} {
		f.Add([]byte(s), byte(3))
	}
	f.Fuzz(func(t *testing.T, in []byte, step byte) {
		whole, err := readAll(NewReader(bytes.NewReader(in)))
		c := &countingReader{r: bytes.NewReader(in)}
		r := NewReader(stepReader{c, 1 + int(step)})
		cut, err2 := readAll(r)
		if fmt.Sprint(err) != fmt.Sprint(err2) || !cmp.Equal(whole, cut) {
			t.Errorf("whole: %q, %v; in pieces of %d: %q, %v", whole, err, 1+int(step), cut, err2)
		}
		if limit := 2*c.n + maxBufSize; cap(r.buf) > limit || cap(r.spans) > limit || cap(r.argsBuf) > limit+maxPreallocatedArgs {
			t.Errorf("holds %d bytes, %d spans, %d slots after %d bytes", cap(r.buf), cap(r.spans),
				cap(r.argsBuf), c.n)
		}
	})
}

// A stepReader returns at most step bytes per read.
type stepReader struct {
	r    io.Reader
	step int
}

func (s stepReader) Read(p []byte) (int, error) { return s.r.Read(p[:min(len(p), s.step)]) }

func appendCommand(b []byte, words ...string) []byte {
	out := bytes.NewBuffer(b)
	w := NewWriter(out)
	w.Array(len(words))
	for _, word := range words {
		w.Bulk(word)
	}
	w.Flush()
	return out.Bytes()
}

package statements

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"brownout/internal/sys/proc"
)

// maxReadLength is the number of bytes that are read of a statement.
const maxReadLength = 4096

// IsPostgreSQL reports whether a process belongs to a PostgreSQL server. It reads only the process's name.
func IsPostgreSQL(pid int) bool {
	name, _ := proc.ReadFile(fmt.Sprintf("/proc/%d/comm", pid)) // empty if the process has exited
	return string(name) == "postgres\n" || string(name) == "postmaster\n"
}

// variables holds the addresses of two pointers that PostgreSQL exports.
type variables struct {
	statement uint64 // debug_query_string, which is null between statements
	waitEvent uint64 // my_wait_event_info
}

// A program is a PostgreSQL executable.
type program struct {
	file      os.FileInfo
	variables variables // addresses relative to the entry point
	err       error     // the reason why variables is not set
}

// findVariables returns the addresses of the variables in an executable, relative to its entry point.
func findVariables(executable string) (variables, error) {
	file, err := elf.Open(executable)
	if err != nil {
		return variables{}, err
	}
	defer file.Close()
	symbols, _ := file.DynamicSymbols() // a static executable has none
	var found variables
	for _, symbol := range symbols {
		switch symbol.Name {
		case "debug_query_string":
			found.statement = symbol.Value - file.Entry
		case "my_wait_event_info":
			found.waitEvent = symbol.Value - file.Entry
		}
	}
	if found.statement == 0 || found.waitEvent == 0 || file.Class != elf.ELFCLASS64 {
		return found, errors.New("they need a dynamically linked, 64-bit build of PostgreSQL 14 or later")
	}
	return found, nil
}

// A backend is one process of a PostgreSQL server.
type backend struct {
	pid       int
	memory    *os.File // opened read-only; it never refers to another process that reuses the pid
	variables variables
}

// openBackend opens the memory of a process. relative holds the addresses that [findVariables] returned.
func openBackend(pid int, relative variables) (*backend, error) {
	entry, err := proc.EntryPoint(pid)
	if err != nil {
		return nil, err
	}
	memory, err := os.Open(fmt.Sprintf("/proc/%d/mem", pid))
	if err != nil {
		return nil, err
	}
	return &backend{pid, memory, variables{entry + relative.statement, entry + relative.waitEvent}}, nil
}

// isIdleInTransaction reports whether the backend's process title says that it waits for the next statement of a
// transaction. The title contains no statement.
func (b *backend) isIdleInTransaction() bool {
	title, _ := proc.ReadFile(fmt.Sprintf("/proc/%d/cmdline", b.pid)) // empty if the process has exited
	return strings.HasSuffix(strings.TrimRight(string(title), "\x00 "), " idle in transaction")
}

// readStatement returns the redacted statement that a backend is running, and what the backend waits for. The text is
// empty if the backend runs no statement.
//
// The backend keeps running, and may reuse the statement's memory for values, which would have no quotes around them.
// The text therefore counts only if it is the same before and after a second reading of its address, and if it begins
// with an SQL command.
func readStatement(memory io.ReaderAt, at variables) (text string, wait waitClass) {
	address := readPointer(memory, at.statement)
	if address == 0 {
		return "", notWaiting
	}
	sql := readString(memory, address)
	var event [4]byte
	_, err := memory.ReadAt(event[:], int64(readPointer(memory, at.waitEvent)))
	if err != nil || readPointer(memory, at.statement) != address || readString(memory, address) != sql {
		return "", notWaiting
	}
	text = Redact(sql)
	if !beginsWithCommand(text) {
		return "", notWaiting
	}
	if len(sql) == maxReadLength {
		text += " ..."
	}
	return shorten(text), waitClass(binary.NativeEndian.Uint32(event[:]) >> 24)
}

// readPointer returns the pointer at an address, or 0 if it cannot be read.
func readPointer(memory io.ReaderAt, address uint64) uint64 {
	var word [8]byte
	if _, err := memory.ReadAt(word[:], int64(address)); err != nil {
		return 0
	}
	return binary.NativeEndian.Uint64(word[:])
}

// readString returns at most maxReadLength bytes of the C string at an address.
func readString(memory io.ReaderAt, address uint64) string {
	buffer := make([]byte, maxReadLength)
	n, _ := memory.ReadAt(buffer, int64(address)) // the mapping may end after the string
	text, _, _ := bytes.Cut(buffer[:n], []byte{0})
	return string(text)
}

package history

import (
	"bufio"
	"errors"
	"fmt"
	"io/fs"
)

// EachInFile calls take for each operation of a file in either form. take may keep a copy of the operation. Errors
// name the file, and the line if there is one.
func EachInFile(fsys fs.FS, name string, take func(*Op)) error {
	f, err := fsys.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil {
		return err
	}
	in := bufio.NewReaderSize(f, 1<<18)
	if head, _ := in.Peek(len(spoolMagic)); IsSpool(head) {
		err = eachSpooled(in, st.Size(), take)
	} else {
		_, err = eachOp(in, false, take)
	}
	if line, ok := errors.AsType[*LineError](err); ok {
		return fmt.Errorf("%s:%d: %w", name, line.Line, line.Err)
	} else if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

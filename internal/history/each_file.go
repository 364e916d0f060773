package history

import (
	"bufio"
	"errors"
	"fmt"
	"io/fs"
)

// EachInFile calls [Each] on a file. Its errors name the file, and the line if there is one.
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
	if _, err = Each(bufio.NewReaderSize(f, 1<<18), st.Size(), take); err == nil {
		return nil
	}
	if line, ok := errors.AsType[*LineError](err); ok {
		return fmt.Errorf("%s:%d: %w", name, line.Line, line.Err)
	}
	return fmt.Errorf("%s: %w", name, err)
}

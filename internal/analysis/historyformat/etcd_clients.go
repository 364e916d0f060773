package historyformat

import (
	"bytes"
	"errors"
	"io"

	"brownout/internal/history"
)

// JoinClientFiles returns the client files of an etcd report as one history. locate maps an error from reading that
// history to the file and line that caused it; any other error is attributed to the report's directory.
func (s Source) JoinClientFiles() (r io.Reader, locate func(error) (path string, err error), err error) {
	var all []io.Reader
	var lines []int // the number of lines in each file
	for _, name := range s.ClientFiles {
		text, err := ReadEtcdClientFile(name)
		if err != nil {
			return nil, nil, err
		}
		all, lines = append(all, bytes.NewReader(text)), append(lines, bytes.Count(text, []byte("\n")))
	}
	return io.MultiReader(all...), func(err error) (string, error) {
		at, ok := errors.AsType[*history.LineError](err)
		if !ok {
			return s.Path, err
		}
		i := 0
		line := at.Line
		for ; i < len(lines)-1 && line > lines[i]; i++ {
			line -= lines[i]
		}
		return s.ClientFiles[i], &history.LineError{Line: line, Err: at.Err}
	}, nil
}

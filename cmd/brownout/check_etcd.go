package main

import (
	"bytes"
	"context"
	"errors"
	"io"

	"brownout/internal/analysis/foreign"
	"brownout/internal/analysis/judge"
	"brownout/internal/history"
)

// checkEtcd judges the clients of a report together.
func checkEtcd(ctx context.Context, o *output, dir string, files []string, opt checkOptions) (int, error) {
	var all []io.Reader
	var lines []int // of each file
	for _, name := range files {
		text, err := foreign.ReadClient(name)
		if err != nil {
			return 0, err
		}
		all, lines = append(all, bytes.NewReader(text)), append(lines, bytes.Count(text, []byte("\n")))
	}
	opt.history.Format = foreign.Etcd
	c, err := judge.History(ctx, io.MultiReader(all...), opt.history, opt.budget)
	if at, ok := errors.AsType[*history.LineError](err); ok {
		i, line := 0, at.Line
		for ; i < len(files)-1 && line > lines[i]; i++ {
			line -= lines[i]
		}
		return 0, located(files[i], &history.LineError{Line: line, Err: at.Err})
	}
	if err != nil {
		return 0, located(dir, err)
	}
	return concludeHistory(o, dir, c, opt)
}

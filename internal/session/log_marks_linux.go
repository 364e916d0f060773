package session

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"time"

	"brownout/internal/run"
	"brownout/internal/run/nodelog"
)

// logMarkInterval is the precision with which the judge can date a line of a node's log.
const logMarkInterval = 250 * time.Millisecond

// recordLogMarks writes [run.LogMarksFile] until ctx ends.
func (s *session) recordLogMarks(ctx context.Context) (err error) {
	file, err := run.Create(s.path(run.LogMarksFile))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()

	out := json.NewEncoder(file)
	sizes := map[string]nodelog.Position{}
	period := run.Span{Start: -1, End: -1}

	for isLast := false; ; {
		for _, n := range s.cluster.Nodes() {
			end := nodelog.NewLog(os.DirFS(s.Dir), n.Name()).End()
			if previous, isKnown := sizes[n.Name()]; isKnown && previous == end && !isLast {
				continue
			}

			sizes[n.Name()] = end
			if err := out.Encode(nodelog.Mark{Span: period, Node: n.Name(), Sizes: end}); err != nil {
				return err
			}
		}
		if isLast {
			return nil
		}

		select {
		case <-ctx.Done():
			isLast = true
		case <-time.After(logMarkInterval):
		}
		period = run.Span{Start: period.End, End: int64(s.clock.Now())}
	}
}

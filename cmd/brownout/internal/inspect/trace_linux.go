package inspect

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/host"
	"brownout/internal/analysis/trace"
	"brownout/internal/clock"
	"brownout/internal/history"
	"brownout/internal/livecluster"
	"brownout/internal/run"
)

// These are the time limits of "brownout trace --live". liveCommandTimeout limits the traced command itself.
// traceRecordsTimeout limits the subsequent wait for trace records, since some nodes may process the command only after
// the client has received its reply.
const (
	liveCommandTimeout       = 30 * time.Second
	traceRecordsTimeout      = 2 * time.Second
	traceRecordsPollInterval = 20 * time.Millisecond // nodes write their trace records every 50 ms
)

// traceLive sends one command to a running cluster and prints its trace.
func traceLive(ctx context.Context, name, command string, opt traceOptions) error {
	o, err := opt.newOutput()
	if err != nil {
		return err
	}
	words, op, err := parseLiveCommand(command)
	if err != nil {
		return &console.UsageError{Err: err}
	}
	if err := host.RequireRoot("trace --live"); err != nil {
		return err
	}
	r, err := livecluster.Connect(name)
	if err != nil {
		return &console.UsageError{Err: err}
	}
	info, err := r.Info(ctx)
	if err != nil {
		return err
	}
	active, err := r.Faults(ctx)
	if err != nil {
		return err
	}
	var events []run.Event
	for _, f := range active {
		events = append(events, run.Event{Fault: f.ID, Kind: f.Kind, Nodes: f.Nodes})
	}
	requestCtx, cancel := context.WithTimeoutCause(ctx, liveCommandTimeout,
		fmt.Errorf("no response within %v", liveCommandTimeout))
	defer cancel()
	answer, node, err := livecluster.SendKVCommand(requestCtx, info, words)
	if err != nil {
		return err
	}
	if answer.Error {
		return fmt.Errorf("%s answered %s", node, answer.Text)
	}
	fmt.Fprintf(o.ErrOut, "%s: %s\n\n", node, answer.Text)
	op.Node = node
	op.Due = answer.Call
	op.Call = answer.Call
	op.Return = answer.Return
	notes, story, err := awaitTraceRecords(ctx, info.Dir, op, events)
	if err != nil {
		return err
	}
	return opt.printTraces(ctx, o, info.Dir, notes, []*trace.RequestTrace{story})
}

// awaitTraceRecords polls the nodes' trace records until the trace of op is complete, or traceRecordsTimeout has
// passed.
func awaitTraceRecords(ctx context.Context, dir string, op history.Op, active []run.Event) (*trace.Records,
	*trace.RequestTrace, error,
) {
	tick := time.NewTicker(traceRecordsPollInterval)
	defer tick.Stop()
	timeout := time.After(traceRecordsTimeout)
	for last := false; ; {
		notes, err := trace.ReadLive(run.FS(dir), op, clock.NewWithZero(op.Due).Time(0), active)
		if err != nil {
			return nil, nil, fmt.Errorf("%s: %w", dir, err)
		}
		story := notes.TraceOf(&notes.Ops[0])
		if story.IsComplete() || (last && story != nil) {
			return notes, story, nil
		}
		if last {
			return nil, nil, errors.New(
				"no node recorded the stages of the command: too many concurrent requests; try again")
		}
		select {
		case <-tick.C:
		case <-timeout:
			last = true
		case <-ctx.Done():
			return nil, nil, context.Cause(ctx)
		}
	}
}

// parseLiveCommand parses the value of --live into words and an operation. Only SET, GET, DEL, APPEND and CAS can be
// traced, because only they are operations in a history.
func parseLiveCommand(text string) (words []string, op history.Op, err error) {
	if words, err = splitQuoted(text); err != nil {
		return nil, op, err
	}
	forms := map[string]struct {
		kind  history.Kind
		words int
	}{
		"SET": {history.Put, 3}, "GET": {history.Get, 2}, "DEL": {history.Delete, 2}, "APPEND": {history.Append, 3},
		"CAS": {history.CAS, 4},
	}
	if len(words) > 0 {
		words[0] = strings.ToUpper(words[0])
		if f, ok := forms[words[0]]; ok && len(words) == f.words {
			op = history.Op{Kind: f.kind, Key: words[1], Outcome: history.OK}
			if f.words > 2 {
				op.Value = &words[len(words)-1]
			}
			if f.words > 3 {
				op.Expect = &words[2]
			}
			return words, op, nil
		}
	}
	return nil, op, fmt.Errorf("--live %q: want SET key value, GET key, DEL key, APPEND key value or CAS key old new",
		text)
}

// splitQuoted splits a command at spaces and tabs outside of quotes. 'a b' and "a b" are each one word.
func splitQuoted(text string) (words []string, err error) {
	var word strings.Builder
	inWord := false
	quote := rune(0)
	for _, c := range text {
		switch {
		case quote != 0 && c == quote:
			quote = 0
		case quote == 0 && (c == '\'' || c == '"'):
			quote = c
			inWord = true
		case quote == 0 && (c == ' ' || c == '\t'):
			if inWord {
				words = append(words, word.String())
				word.Reset()
			}
			inWord = false
		default:
			word.WriteRune(c)
			inWord = true
		}
	}
	if quote != 0 {
		return nil, fmt.Errorf("--live %q: unterminated quote", text)
	}
	if inWord {
		words = append(words, word.String())
	}
	return words, nil
}

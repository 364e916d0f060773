package factcheck

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"slices"
	"strings"
)

// This file reads the raw files of a run. It shares no code with the product, so that both cannot make one mistake.

const (
	millisecond = int64(1e6)
	never       = math.MaxInt64
)

// rawRun has the files that a run recorded, without its result.
type rawRun struct {
	fsys     fs.FS
	history  []*op // in the order of their replies
	unsent   []*op // the requests that found no node; history lacks them
	opsOfKey map[string][]*op
	opByID   map[int64]*op
	events   []event // in the order of time
	logs     map[string][]string
}

// An op is a line of history.jsonl.
type op struct {
	ID                    int64 `json:"op"`
	Client                int
	Key, Kind, Node       string
	Value, Expect, Result *string
	Swapped               bool
	Outcome, Error, Phase string
	Due                   int64 `json:"due_ns"`
	Call                  int64 `json:"call_ns"`
	Return                int64 `json:"return_ns"`
	Data                  json.RawMessage
	Resent                struct {
		Sends      int
		FirstError string `json:"first_error"`
	}

	elements []string // of Result; see [split]
	done     int64    // the time by which a write had certainly taken effect, or never
}

// An event is a line of events.jsonl.
type event struct {
	At                                 int64 `json:"t_ns"`
	Type, Node, Fault, Fix, Kind, Text string
	Healed                             string
	Nodes                              []string
	Requested, Measured                map[string]any
	Data                               struct {
		Term, Shard, Applied int
		SHA256, Example      string
		Expected             bool
		ZeroTime             string `json:"zero_time"`
		Start                int64  `json:"start_ns"`
		End                  int64  `json:"end_ns"`
		Waited               int64  `json:"waited_ns"`
		RivalsSince          int64  `json:"contested_ns"`
		DifferingKeys        int    `json:"differing_keys"`
		Nodes                []struct{ Node, State, Log string }
		Replicas             []struct {
			ComparedKeys int `json:"compared_keys"`
		}
	}
}

func readRawRun(fsys fs.FS) (*rawRun, error) {
	ops, opsErr := readLines[*op](fsys, "history.jsonl")
	events, eventsErr := readLines[event](fsys, "events.jsonl")
	foundNoNode := func(o *op) bool { return o.Node == "" && strings.HasPrefix(o.Error, "not sent") }
	unsent := filter(ops, foundNoNode)
	ops = slices.DeleteFunc(ops, foundNoNode)
	slices.SortStableFunc(ops, func(a, b *op) int { return cmp.Compare(a.Return, b.Return) })
	slices.SortStableFunc(events, func(a, b event) int { return cmp.Compare(a.At, b.At) })

	r := &rawRun{
		fsys:     fsys,
		history:  ops,
		unsent:   unsent,
		opsOfKey: map[string][]*op{},
		opByID:   map[int64]*op{},
		events:   events,
		logs:     map[string][]string{},
	}
	for _, o := range ops {
		if strings.HasPrefix(o.Error, "absent on a node") { // The node did reply that the key is absent.
			o.Outcome = "ok"
			if o.Phase == "final" || o.Phase == "audit" { // It accepted no write, so another node may have had the key.
				o.Phase = "background"
			}
		}
		r.opsOfKey[o.Key] = append(r.opsOfKey[o.Key], o)
		r.opByID[o.ID] = o
		o.elements = split(o.Result)
	}
	for _, o := range ops {
		o.done = r.findDone(o)
	}
	return r, errors.Join(opsErr, eventsErr)
}

// readLines decodes a file of JSON lines. Types of events give some keys different types, so it skips such a value.
func readLines[T any](fsys fs.FS, name string) (lines []T, err error) {
	data, err := fs.ReadFile(fsys, name)
	if err != nil {
		return nil, err
	}

	for decoder := json.NewDecoder(bytes.NewReader(data)); ; {
		var line T
		err := decoder.Decode(&line)
		if errors.Is(err, io.EOF) {
			return lines, nil
		}
		if _, isOtherType := errors.AsType[*json.UnmarshalTypeError](err); err != nil && !isOtherType {
			return nil, fmt.Errorf("read %s: %w", name, err)
		}
		lines = append(lines, line)
	}
}

// log returns the lines of a log file with their line ends, or nil if the file is missing.
func (r *rawRun) log(name string) []string {
	if _, isRead := r.logs[name]; !isRead {
		data, _ := fs.ReadFile(r.fsys, name)
		r.logs[name] = slices.Collect(strings.Lines(string(data)))
	}
	return r.logs[name]
}

func (r *rawRun) eventsOf(types ...string) []event {
	return filter(r.events, func(e event) bool { return slices.Contains(types, e.Type) })
}

func (r *rawRun) hasEvent(eventType string, matches func(event) bool) bool {
	return slices.ContainsFunc(r.eventsOf(eventType), matches)
}

// nodes returns the names of all nodes that were started.
func (r *rawRun) nodes() (names []string) {
	for _, e := range r.eventsOf("node.started") {
		names = append(names, e.Node)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func filter[T any](list []T, matches func(T) bool) (matching []T) {
	for _, element := range list {
		if matches(element) {
			matching = append(matching, element)
		}
	}
	return matching
}

func all[T any](list []T, matches func(T) bool) bool { return len(filter(list, matches)) == len(list) }

// last returns the last element of a list, or the zero value.
func last[T any](list []T) (element T) {
	if len(list) > 0 {
		element = list[len(list)-1]
	}
	return element
}

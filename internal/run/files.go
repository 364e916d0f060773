package run

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"path/filepath"
	"slices"
)

// maxLineBytes is the maximum length of a line of events.jsonl or telemetry.jsonl.
const maxLineBytes = 4 << 20

// maxDocumentBytes is the maximum size of a JSON document of a run.
const maxDocumentBytes = 256 << 20

// ReadJSON decodes the file called name into v. It drops [RetiredKeys]. Other unknown fields and trailing data are
// errors, which name the file and, if possible, the line.
func ReadJSON(fsys fs.FS, name string, v any) error {
	f, err := fsys.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, maxDocumentBytes+1))
	if err != nil {
		return fmt.Errorf("read %s: %w", name, err)
	}
	if len(b) > maxDocumentBytes {
		return fmt.Errorf("read %s: larger than %d MiB", name, maxDocumentBytes>>20)
	}
	end, err := decodeStored(b, v, name, "")
	if err != nil {
		return fmt.Errorf("%s:%d: %w", name, errorLine(b, end, err), explainTruncatedFile(err))
	}
	if rest := bytes.TrimSpace(b[end:]); len(rest) > 0 {
		return fmt.Errorf("%s:%d: trailing data after the document", name, errorLine(b, end, nil))
	}
	return nil
}

// explainTruncatedFile replaces an EOF error with one that says that the file is truncated. It returns other errors
// unchanged.
func explainTruncatedFile(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errors.New("the file is truncated")
	}
	return err
}

// errorLine returns the line number in b of a JSON decoding error. It uses offset if err has no position of its own.
func errorLine(b []byte, offset int64, err error) int {
	if s, ok := errors.AsType[*json.SyntaxError](err); ok {
		offset = s.Offset
	}
	if u, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		offset = u.Offset
	}
	if errors.Is(err, io.ErrUnexpectedEOF) {
		offset = int64(len(b))
	}
	return 1 + bytes.Count(b[:min(max(offset, 0), int64(len(b)))], []byte("\n"))
}

// ReadManifest reads manifest.json.
func ReadManifest(fsys fs.FS) (Manifest, error) {
	var m Manifest
	err := ReadJSON(fsys, ManifestFile, &m)
	if err == nil && m.Schema != ManifestSchema {
		err = fmt.Errorf("%s: schema %q, this program reads %q", ManifestFile, m.Schema, ManifestSchema)
	}
	return m, err
}

// ReadResult reads result.json.
func ReadResult(fsys fs.FS) (Result, error) {
	var r Result
	err := ReadJSON(fsys, ResultFile, &r)
	if err == nil && r.Schema != ResultSchema {
		err = fmt.Errorf("%s: schema %q, this program reads %q", ResultFile, r.Schema, ResultSchema)
	}
	r.Upgrade()
	return r, err
}

// WriteResult writes result.json into dir atomically.
func WriteResult(dir string, r Result) error {
	return WriteDocument(filepath.Join(dir, ResultFile), r)
}

// WriteManifest writes manifest.json into the directory dir.
func WriteManifest(dir string, m Manifest) error {
	return WriteDocument(filepath.Join(dir, ManifestFile), m)
}

// WriteDocument writes v as JSON to a file atomically.
func WriteDocument(path string, v any) error {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	if err := enc.Encode(v); err != nil {
		return fmt.Errorf("encode %s: %w", filepath.Base(path), err)
	}
	return WriteFile(path, b.Bytes())
}

// eventTypes lists the event types that [ReadEvents] accepts.
var eventTypes = []EventType{
	SliceStarted, TrialStarted,
	PhaseStarted, PhaseHeld, PhaseReleased, LoadStarted, LoadEnded, FaultFired, FaultMeasured, FaultHealed,
	FaultHealVerified, FaultFailed, FaultChanged, FaultRemoved, RoleMoved, FixApplied, FixMeasured,
	LeaderChanged, RivalsChanged,
	NodeStarted, NodeReady, NodeExited, NodeStalled, TestbedFailed, ReplicaState, ReplicasEqual,
	NodesNotRecovered, StoreFailed, CatchUpEnded, ChecksListed, ReplicasRead,
	ViolationFound, FinalReads, HostNoise, CacheReport, WireReport, Interrupted, RunEnded, Note,
	OverheadReport, CallsReport, ProxyReport, WaitsReport, TrafficReport,
	NonReplica, StepDone, StepFailed, ToolExited, ToolFailed, ToolReport, CheckRan,
	NodeOOM, DiskSpaceLow, PolicyDenied, ResourceMeasured,
	ActionStarted, ActionEnded, MemberChanged,
	TriggerFired, TriggerExpired,
}

// ReadEvents reads events.jsonl in file order and validates each event's data with [Unpack]. It skips the events
// whose type is among the [RetiredKeys].
func ReadEvents(fsys fs.FS) ([]Event, error) {
	var events []Event
	line := 0
	for e, err := range readLines[Event](fsys, EventsFile) {
		if err != nil {
			return nil, err
		}
		line++
		if isRetiredEvent(e.Type) {
			continue
		}
		if !slices.Contains(eventTypes, e.Type) {
			return nil, fmt.Errorf("%s:%d: unknown event type %q", EventsFile, line, e.Type)
		}
		if err := validateEventData(e); err != nil {
			return nil, fmt.Errorf("%s:%d: %w", EventsFile, line, err)
		}
		upgradeEvent(&e)
		events = append(events, e)
	}
	return events, nil
}

// A HostChange is one line of cleanup.json: a change that the run made to the host, and its state.
type HostChange struct {
	Kind string `json:"kind"`
	Name string `json:"name"`
	// StartTicks is the start time of a process in clock ticks since boot. It detects the reuse of a pid.
	StartTicks uint64 `json:"born,omitempty"`
	Run        string `json:"run,omitempty"`
	State      string `json:"state"` // "made", "undone" or "failed"
	Error      string `json:"error,omitempty"`
}

// UnrevertedChanges describes each change to the host that cleanup.json, the run's journal of such changes, does not
// record as reverted. If the run was killed, the listed changes may have been reverted since. A run without a journal
// changed nothing.
func UnrevertedChanges(fsys fs.FS) []string {
	residue := []string{}
	for c, err := range readLines[HostChange](fsys, CleanupFile) {
		switch {
		case errors.Is(err, fs.ErrNotExist), err == nil && c.State == "undone":
		case err != nil:
			residue = append(residue, err.Error())
		case c.Error != "":
			residue = append(residue, fmt.Sprintf("%s %s: %s", c.Kind, c.Name, c.Error))
		default:
			residue = append(residue, fmt.Sprintf("%s %s: not recorded as undone; "+
				"brownout clean removes it if it still exists", c.Kind, c.Name))
		}
	}
	return residue
}

// Samples returns an iterator over the samples in telemetry.jsonl.
func Samples(fsys fs.FS) iter.Seq2[Sample, error] { return readLines[Sample](fsys, TelemetryFile) }

// Stacks returns an iterator over the samples in stacks.jsonl.
func Stacks(fsys fs.FS) iter.Seq2[StackSample, error] {
	return readLines[StackSample](fsys, StacksFile)
}

// readLines decodes a file with one JSON object per line. It stops at the first error, which names the file and the
// line.
func readLines[T any](fsys fs.FS, name string) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		var zero T
		f, err := fsys.Open(name)
		if err != nil {
			yield(zero, err)
			return
		}
		defer f.Close()
		sc := bufio.NewScanner(f)
		sc.Buffer(make([]byte, 64<<10), maxLineBytes)
		n := 0
		for sc.Scan() {
			n++
			var v T
			if err := decodeLine(name, sc.Bytes(), &v); err != nil {
				yield(zero, fmt.Errorf("%s:%d: %w", name, n, err))
				return
			}
			if !yield(v, nil) {
				return
			}
		}
		if err := sc.Err(); err != nil {
			yield(zero, fmt.Errorf("%s:%d: %w", name, n+1, err))
		}
	}
}

// decodeLine decodes a file's line with one JSON object into v. Unknown fields and trailing data are errors.
func decodeLine(file string, line []byte, v any) error {
	end, err := decodeStored(line, v, file, "")
	if err != nil {
		return explainTruncatedLine(err)
	}
	if len(bytes.TrimSpace(line[end:])) > 0 {
		return errors.New("trailing data after the object")
	}
	return nil
}

// ErrTruncated is the error for an incomplete line. The last line of a file can be incomplete if the run was killed.
var ErrTruncated = errors.New("the line is truncated")

// explainTruncatedLine replaces an EOF error with [ErrTruncated]. It returns other errors unchanged.
func explainTruncatedLine(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return ErrTruncated
	}
	return err
}

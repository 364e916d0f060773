package server

import (
	"fmt"
	"strings"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/run"
	"brownout/kvserver"
)

// The tolerances of codec.switch.
const (
	minCodecEntries = 5 // number of log entries per node that a conclusion needs
	// relative tolerance, since gob numbers its types in order of use, which may take a byte more
	entrySizeTolerance = 0.02
	// fraction of log entries that must have the requested encoding; below 1, since some are in flight at the injection
	minRequestedFraction = 0.9
	maxEntriesInFlight   = 1 // number of log entries that may still have the fault's encoding after the heal
)

// An encoding is the codec and the size of one log entry.
type encoding struct {
	codec string
	bytes int
}

func (e encoding) matches(other encoding) bool {
	smaller, larger := min(e.bytes, other.bytes), max(e.bytes, other.bytes)
	return e.codec == other.codec && larger-smaller <= int(entrySizeTolerance*float64(larger))
}

// codecStats summarizes the entries that were read from a node's log.
type codecStats struct {
	Entries, Commands, Bytes int
	Codec                    string // name of the codec of the last entry

	RequestedEntries, ConfiguredEntries int // how many entries have the requested and the configured encoding
	RequestedBytes, ConfiguredBytes     int // the size that all commands would have in those encodings
}

// add counts a log entry, given its encoding and the encodings that it should have without and with the fault.
func (s *codecStats) add(commands int, actual, configured, requested encoding) {
	s.Entries++
	s.Commands += commands
	s.Bytes += actual.bytes
	s.Codec = actual.codec

	s.ConfiguredBytes += configured.bytes
	if actual.matches(configured) {
		s.ConfiguredEntries++
	}

	s.RequestedBytes += requested.bytes
	if actual.matches(requested) {
		s.RequestedEntries++
	}
}

func (s *codecStats) perCommand(bytes int) int { return bytes / max(s.Commands, 1) }

// allUseRequestedEncoding reports whether all entries have the requested encoding.
func (s *codecStats) allUseRequestedEncoding() bool { return s.RequestedEntries == s.Entries }

// A codecSample describes one node's log entries in a period.
type codecSample struct {
	Name string
	codecStats
	Start, End kvserver.Codec // the node's codec metrics; not read after the heal
}

// judgeCodec checks that nearly all of each node's log entries have the requested encoding.
func judgeCodec(nodes []codecSample, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	values := map[string]any{}
	var summaries []string
	var f fault.Findings
	for _, n := range nodes {
		summaries = append(summaries, n.summarize(values))
		switch {
		case n.Entries < minCodecEntries:
			f.NoEffect(run.CauseNoAffectedCall, "%s: only %d entries were appended to its log", n.Name, n.Entries)
		case float64(n.RequestedEntries) < minRequestedFraction*float64(n.Entries):
			f.Mismatch("%s: %d of %d entries have the requested %d bytes per command", n.Name, n.RequestedEntries,
				n.Entries, n.perCommand(n.RequestedBytes))
		}
	}
	return f.Answer(values, strings.Join(summaries, "; "))
}

// summarize adds the node's measurements to values, and describes them.
func (s codecSample) summarize(values map[string]any) string {
	got := s.perCommand(s.Bytes)
	usual := s.perCommand(s.ConfiguredBytes)
	encode := codingTimePerCommand(s.End.Encode, s.Start.Encode)
	decode := codingTimePerCommand(s.End.Decode, s.Start.Decode)

	values["bytes"] = got
	values["asked_bytes"] = s.perCommand(s.RequestedBytes)
	values["usual_bytes"] = usual
	values["n"] = s.Commands
	values["encode_ns"] = int64(encode)
	values["decode_ns"] = int64(decode)
	return fmt.Sprintf("%s: %d bytes per command in %s (baseline %d); n=%d in %d log entries; "+
		"the target reports %s to encode and %s to decode",
		s.Name, got, s.Codec, usual, s.Commands, s.Entries, fault.FormatDuration(encode), fault.FormatDuration(decode))
}

// codingTimePerCommand returns the mean coding time per command between two snapshots of a node's counters.
func codingTimePerCommand(now, was kvserver.Coding) time.Duration {
	if now.Commands < was.Commands { // the node has restarted, which resets its counters
		was = kvserver.Coding{}
	}
	return time.Duration((now.Entry.SumNS - was.Entry.SumNS) / max(int64(now.Commands-was.Commands), 1))
}

// judgeCodecHeal checks that each node's log entries have the configured encoding again.
func judgeCodecHeal(nodes []codecSample) (fault.Reading, fault.Answer, error) {
	values := map[string]any{}
	for _, n := range nodes {
		values["bytes"] = n.perCommand(n.Bytes)
		values["n"] = n.Commands
		if n.ConfiguredEntries < n.Entries-maxEntriesInFlight {
			return fault.AnswerNo(values, "%s: only %d of %d entries use the configured encoding; %d bytes per command",
				n.Name, n.ConfiguredEntries, n.Entries, n.perCommand(n.Bytes))
		}
	}
	return fault.AnswerYes(values, "entries use the configured encoding, %d bytes per command (n=%d)", values["bytes"],
		values["n"])
}

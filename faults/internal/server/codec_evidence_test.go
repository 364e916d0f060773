package server

import (
	"testing"

	"brownout/internal/run"
	"brownout/kvserver"
)

var configuredEncoding, requestedEncoding = encoding{"gob", 200}, encoding{"xml", 1000}

// logOf returns a node whose log has some entries in the configured encoding, followed by others in the given one.
// Each entry has two commands.
func logOf(configured, others int, e encoding) []codecSample {
	s := codecSample{Name: "n1"}
	for range configured {
		s.add(2, configuredEncoding, configuredEncoding, requestedEncoding)
	}
	for range others {
		s.add(2, e, configuredEncoding, requestedEncoding)
	}
	return []codecSample{s}
}

func TestLogEntriesMustHaveTheRequestedEncoding(t *testing.T) {
	timed := func(commandsAtStart int64) []codecSample {
		s := logOf(0, 5, requestedEncoding)
		s[0].Start.Encode = kvserver.Coding{Entry: metric(commandsAtStart, us), Commands: uint64(commandsAtStart)}
		s[0].End.Encode = kvserver.Coding{Entry: metric(10, us), Commands: 10}
		s[0].End.Decode = kvserver.Coding{Entry: metric(10, 3*us), Commands: 10}
		return s
	}
	checkFault(t, judgeCodec, nil, []row[[]codecSample]{
		{
			"90% of the entries", logOf(10, 90, requestedEncoding),
			yes("n1: 460 bytes per command in xml (baseline 100); n=200 in 100 log entries").
				with(values{"bytes": 460, "asked_bytes": 500, "usual_bytes": 100, "n": 200}),
		},
		{"89% of the entries", logOf(11, 89, requestedEncoding), no("89 of 100 entries have the requested 500 bytes")},
		{"no effect", logOf(5, 0, requestedEncoding), no("0 of 5")},
		{"too few entries", logOf(0, 4, requestedEncoding), no("only 4 entries").because(run.CauseNoAffectedCall)},
		{"no entry", logOf(0, 0, requestedEncoding), no("only 0 entries").because(run.CauseNoAffectedCall)},
		{"another codec", logOf(0, 5, encoding{"json", 1000}), no("0 of 5")},
		{"2% smaller", logOf(0, 5, encoding{"xml", 980}), yes("")},
		{"over 2% smaller", logOf(0, 5, encoding{"xml", 979}), no("0 of 5")},
		{"2% larger", logOf(0, 5, encoding{"xml", 1020}), yes("")},
		{"over 2% larger", logOf(0, 5, encoding{"xml", 1021}), no("0 of 5")},
		{"coding times", timed(4), yes("").with(values{"encode_ns": int64(us), "decode_ns": int64(3 * us)})},
		{"a follower encodes nothing", timed(10), yes("").with(values{"encode_ns": int64(0)})},
		{"a restart resets the metrics", timed(11), yes("").with(values{"encode_ns": int64(us)})},
	})
}

func TestBaselineWithOnlyTheRequestedEncodingIsRecognized(t *testing.T) {
	for configured, want := range []bool{true, false} {
		if got := logOf(configured, 5, requestedEncoding)[0].allUseRequestedEncoding(); got != want {
			t.Errorf("with %d other entries: %t, want %t", configured, got, want)
		}
	}
}

func TestOneEntryMayKeepItsEncodingAfterTheHeal(t *testing.T) {
	checkRows(t, judgeCodecHeal, []row[[]codecSample]{
		{"one", logOf(4, 1, requestedEncoding), yes("").with(values{"bytes": 180, "n": 10})},
		{"two", logOf(98, 2, requestedEncoding), no("n1: only 98 of 100 entries")},
	})
}

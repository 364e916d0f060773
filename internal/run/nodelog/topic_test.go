package nodelog

import (
	"fmt"
	"strings"
	"testing"
	"testing/fstest"
	"time"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/run"
)

func TestTopicFollowsTheTermsOfRaft(t *testing.T) {
	for want, lines := range map[Topic][]string{
		TopicFailure: {"panic: commit 9 is out of range", "[ERROR] checksum mismatch in segment 3"},
		TopicTruncation: {
			"truncating the log after 41", "conflict at index 7", "previous term mismatch", "removed 12 uncommitted entries",
		},
		TopicRestore:  {"installed the leader's snapshot", "installed remote snapshot", "snapshot restored at 9"},
		TopicSnapshot: {"taking a snapshot at applied index 9", "snapshot saved"},
		TopicVote:     {"granted its vote to n2", "voted for n3 in term 4"},
		TopicElected: {
			"n2 became leader", "won the election with 2 votes", "n1 did not reply, becoming the leader",
			"become leader of group 7, will not wait", "switching from candidate state; changed role to leader",
		},
		TopicStepDown: {"stepping down", "lost leadership"},
		TopicLogEnd:   {"opened the log, last_index=404"},
		TopicMembers:  {"new configuration: n1 n2"},
		NoTopic: {
			"truncating the prefix of the log", "no entries to truncate", "409 conflict for user 7",
			"sending snapshot, restored by n2", "granted a pre-vote to n2",
			"vote not granted", "n2 is the leader", "\tmain.truncateLog()", "no panic handler is set [INFO]",
			"failed to become leader", "waiting to become the leader", "can't become leader", "n3 never became leader",
			"waiting until n2 becomes the leader", "has not yet won the election", "pre-vote election won",
			"becoming leader failed", "election won: false", "refusing the transition to leader", "became leaderless",
		},
	} {
		for _, line := range lines {
			if got, _ := (Entry{Text: line}).Topic(); got != want {
				t.Errorf("%q has the topic %d, want %d", line, got, want)
			}
		}
	}
}

func TestMessageLacksTheTimestampAndTheLevel(t *testing.T) {
	for line, want := range map[string]string{
		"2026-02-07T00:00:01.500Z [WARN]  raft: stepping  down":                "raft: stepping down",
		"raft2026/02/07 00:00:01 INFO: 2 became leader":                        "2 became leader",
		"\x1b[2m00:00:01.5\x1b[0m \x1b[32m INFO\x1b[0m stepping down":          "stepping down",
		`time=2026-02-07T00:00:01Z level=INFO msg="stepping down" term=3`:      `"stepping down" term=3`,
		`{"level":"info","ts":"x","term":3,"msg":"stepping down","to":["n2"]}`: `stepping down term=3 to=["n2"]`,
		"panic: stepping down twice":                                           "panic: stepping down twice",
		"information on stepping down":                                         "information on stepping down",
	} {
		if _, got := (Entry{Text: line}).Topic(); got != want {
			t.Errorf("the message of %q is %q, want %q", line, got, want)
		}
	}
}

func FuzzTopic(f *testing.F) {
	f.Add(`{"msg":7,"vote granted":{"a":"\n"}}`)
	f.Add("00:00:01 WARN stepping down \xff")
	f.Fuzz(func(t *testing.T, line string) {
		_, message := Entry{Text: line}.Topic()
		if len(message) > maxLineBytes || !utf8.ValidString(message) || strings.Contains(message, "\n") {
			t.Errorf("%q has the message %q", line, message)
		}
	})
}

func TestLineIsDatedByItsTimestampOnlyIfTheMarksConfirmIt(t *testing.T) {
	const s = int64(time.Second)
	lines := []string{
		"12:00:00.500 before the span\n",
		"12:00:02.250 precise\n",
		"12:00:03 whole seconds\n",
		"12:00:09.000 a clock that is ahead\n",
		"no timestamp\n",
	}
	log := NewLog(fstest.MapFS{"nodes/n1/stderr.log": {Data: []byte(strings.Join(lines, ""))}}, "n1")
	clock := Clock{Zero: time.Date(2026, 2, 7, 12, 0, 0, 0, time.UTC), To: time.Minute}

	var marks []Mark
	for i, start := range []int64{0, 2 * s, 3 * s, 4 * s, 5 * s} {
		size := int64(len(strings.Join(lines[:i+1], "")))
		marks = append(marks, Mark{Span: run.Span{Start: start, End: start + s}, Sizes: Position{size}})
	}

	precise := run.Span{Start: 2250e6, End: 2250e6}
	for name, tt := range map[string]struct {
		marks []Mark
		want  map[int]run.Span // by line number
	}{
		"with marks": {marks, map[int]run.Span{2: precise, 3: marks[2].Span, 4: marks[3].Span, 5: marks[4].Span}},
		"an old run": {nil, map[int]run.Span{2: precise, 3: marks[2].Span}},
	} {
		got := map[int]run.Span{}
		log.ScanSpan(tt.marks, clock, run.Span{Start: 2 * s, End: 8 * s}, func(e DatedEntry) { got[e.LineNumber] = e.Time })
		if diff := cmp.Diff(tt.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestFloodOfLinesIsThinnedButKeepsARareLine(t *testing.T) {
	const floodLines, rareLine = 2000, 1234

	var text strings.Builder
	for i := 1; i <= floodLines; i++ {
		if i == rareLine {
			text.WriteString("12:00:00.1234 truncating the log\n")
		} else {
			fmt.Fprintf(&text, "12:00:00.%04d append entries: last_index=%[1]d id=f%[1]x0 key=k%c\n", i, 'a'+i%26)
		}
	}
	log := NewLog(fstest.MapFS{"nodes/n1/stderr.log": {Data: []byte(text.String())}}, "n1")
	clock := Clock{Zero: time.Date(2026, 2, 7, 12, 0, 0, 0, time.UTC), To: time.Minute}

	times := map[int]int64{}
	log.ScanSpan(nil, clock, run.Span{End: 1e9}, func(e DatedEntry) { times[e.LineNumber] = e.Time.Start })
	if len(times) != maxLinesPerWindow+2 || times[rareLine] != 123_400_000 {
		t.Errorf("%d lines were visited, and the rare one has the time %d", len(times), times[rareLine])
	}
}

package delaytrace

import (
	"fmt"
	"strings"
	"testing"
)

func TestPingIsReplayedAtItsOwnInterval(t *testing.T) {
	// A reply is "SEQ MS", or "SEQ MS TIMESTAMP".
	output := func(replies ...string) (text string) {
		for _, reply := range replies {
			fields := strings.Fields(reply)
			if len(fields) == 3 {
				text += "[" + fields[2] + "] "
			}
			text += fmt.Sprintf("64 bytes from db: icmp_seq=%s ttl=64 time=%s ms\n", fields[0], fields[1])
		}
		return text
	}

	for _, tt := range []struct{ name, text, want string }{
		{"no times", output("1 5", "2 9"), "1s [5ms 9ms]"},
		{"a lost reply", output("1 5", "4 9"), "1s [5ms 5ms 5ms 9ms]"},
		{"a late reply", output("1 5", "3 9", "2 1500"), "1s [5ms 1.5s 9ms]"},
		{"two recordings", output("1 5", "2 6", "1 7", "2 8"), "1s [5ms 6ms 7ms 8ms]"},
		{"the numbers wrap", output("65535 5", "0 6"), "1s [5ms 6ms]"},
		{"timestamps", output("1 5 1700000000.005", "3 100 1700000000.502"), "200ms [5ms 5ms 100ms]"},
		{"a summary", output("1 5", "2 9") + "2 packets transmitted, 2 received, time 501ms\n", "500ms [5ms 9ms]"},
		{"Windows", windowsPingOutput, "1s [2ms 20ms]"},
		{"a long gap", output("1 5", "60000 9"), "1s [5ms 5ms 5ms 5ms]"},
	} {
		trace, err := Read("ping.txt", []byte(tt.text), Options{})
		if err != nil {
			t.Fatalf("%s: %v", tt.name, err)
		}

		timed := trace.ByTime(4)
		if got := fmt.Sprint(timed.Interval, timed.Delays); got != tt.want {
			t.Errorf("%s: %s, want %s", tt.name, got, tt.want)
		}
	}
}

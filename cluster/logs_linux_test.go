package cluster

import (
	"strings"
	"testing"
)

func TestReasonIn(t *testing.T) {
	for _, tt := range []struct {
		name, stderr, stdout string
		gaveUp               bool
		want                 string
	}{
		{"a panic after an error", "error: retrying\npanic: log not found\ngoroutine 1\n", "", true, "panic: log not found"},
		{"a terminal", "stty: 'standard input': Inappropriate ioctl for device\n", "starting\n", true, "stty: 'standard input': Inappropriate ioctl for device"},
		{"the first error", "", "starting\nbind: Address already in use\nFailed listening, aborting\n", true, "bind: Address already in use"},
		{"killed", "error: retrying\n", "", false, ""},
		{"an error long ago", "error: retrying\n" + strings.Repeat("served\n", 200), "", true, ""},
		{"not a word", "", "", true, ""},
	} {
		if got := reasonIn(tt.stderr, tt.stdout, tt.gaveUp); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}

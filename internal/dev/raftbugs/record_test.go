package main

import (
	"strings"
	"testing"
	"testing/fstest"
)

func TestRecordShowsEachKindOfHarm(t *testing.T) {
	// n1 applies and acknowledges the requests a and b on one key, at the times 10 and 20.
	const n1 = "applied a k 1 11\nacknowledged a k 10 0\napplied b k 2 22\nacknowledged b k 20 0\n"

	for _, tt := range []struct {
		name, n2, stderr string
		want             harm
	}{
		{"a log that is replayed", "applied a k 1 11; applied a k 1 11; applied b k 2 22", "", ""},
		{"reads during a write", "read none k 9 0; read a k 19 0; read b k 19 0", "", ""},
		{"a read of another key", "read none other 30 0", "", ""},
		{"a refusal", "refused c k 30 0", "", ""},
		{"another request at an index", "applied c k 2 22", "", diverged},
		{"another state at an index", "applied b k 2 23", "", diverged},
		{"a request at two indexes", "applied a k 3 33", "", appliedTwice},
		{"a refused request in the log", "refused b k 15 0", "", refusedWrite},
		{"an old value", "read a k 21 0", "", staleRead},
		{"no value", "read none k 11 0", "", staleRead},
		{"a write that was never applied", "acknowledged c k 30 0; read b k 31 0", "", staleRead},
		{"a panic", "", "starting\npanic: out of range\n", panicked},
	} {
		got, err := findHarm(fstest.MapFS{
			"nodes/n1/stdout.log": {Data: []byte(n1)},
			"nodes/n2/stdout.log": {Data: []byte(strings.ReplaceAll(tt.n2, "; ", "\n") + "\n")},
			"nodes/n2/stderr.log": {Data: []byte(tt.stderr)},
		})
		if got != tt.want || err != nil {
			t.Errorf("%s: %q, %v; want %q", tt.name, got, err, tt.want)
		}
	}
}

func TestRunWithoutARecordIsAnError(t *testing.T) {
	if _, err := findHarm(fstest.MapFS{"nodes/n1/stdout.log": {}}); err == nil {
		t.Error("no error")
	}
}

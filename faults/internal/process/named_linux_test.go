package process

import (
	"strings"
	"testing"
)

func TestProcessIsSelectedByNameCommandLineOrScript(t *testing.T) {
	for _, tt := range []struct {
		comm, argv, name string
		want             bool
	}{
		{"postgres", "postgres: walwriter ", "postgres", true},
		{"postgres", "postgres: walwriter ", "postgres: walwriter", true},
		{"postgres", "postgres: walwriter ", "postgres: wal", false},
		{"python3", "/usr/bin/python3.11|-u|/usr/bin/patroni|postgres", "patroni", true},
		{"python3", "/usr/bin/python3.11|-u|/usr/bin/patroni|postgres", "postgres", false},
		{"java", "java|-cp|a.jar|org.Main", "org.Main", true},
		{"sh", "/bin/sh|-ec|patroni", "patroni", false},
		{"tini", "tini|patroni", "patroni", false},
		{"a-very-long-pro", "/bin/a-very-long-program|-v", "a-very-long-program", true},
		{"redis-server", "/usr/bin/redis-server *:26379 [sentinel]", "redis-server *:26379", true},
		{"sleep", "", "", false},
	} {
		if got := (processInfo{comm: tt.comm, argv: strings.Split(tt.argv, "|")}).matches(tt.name); got != tt.want {
			t.Errorf("%q is %q: %v, want %v", tt.argv, tt.name, got, tt.want)
		}
	}
}

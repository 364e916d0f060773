package process

import (
	"slices"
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

func TestHintForAnUnknownProcessListsTitlesWithTheNearestFirst(t *testing.T) {
	processes := []processInfo{
		{comm: "python3", argv: []string{"/usr/bin/python3", "/usr/bin/patroni", strings.Repeat("x", maxTitleBytes)}},
		{comm: "postgres", argv: []string{"postgres: 15/main: checkpointer "}},
		{comm: "postgres", argv: []string{"postgres: 15/main: walwriter "}},
		{comm: "postgres", argv: []string{"postgres: app 10.0.0.1(56202) idle"}},
		{comm: "sleep", argv: []string{""}},
	}
	names := namesNearest("postgres: walwriter", processes)
	if names[0] != "postgres: 15/main: walwriter" {
		t.Errorf("the first of %q is not the title of the WAL writer", names)
	}
	slices.Sort(names)
	want := []string{
		"patroni", "postgres", "postgres: 15/main: checkpointer", "postgres: 15/main: walwriter", "postgres: app",
		"python3", "python3 /usr/bin/patroni", "sleep",
	}
	if !slices.Equal(names, want) {
		t.Errorf("names = %q, want %q", names, want)
	}
}

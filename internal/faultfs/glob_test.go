package faultfs

import (
	"path"
	"slices"
	"strings"
	"testing"
)

var globCases = []struct{ glob, selected, others string }{
	{"drive1", "drive1 drive1/a/b vol/drive1/a", "drive10/a ."},
	{"drive1/", "drive1 drive1/a/b .layer/srv/drive1/a", "drive10/a"},
	{"./drive1", "drive1 drive1/a/b", "vol/drive1/a"},
	{"drive1/**", "drive1 drive1/a drive1/a/b", "drive2/a vol/drive1/a"},
	{"a/b", "a/b a/b/c/d", "a a/bc x/a/b"},
	{"a/**/*.wal", "a/1.wal a/b/c/1.wal", "1.wal a/b/1.db a/1.wal/x"},
	{"**/a/b/**/c", "a/a/b/c x/a/b/b/y/c/d", "a/x/b/c a/b"},
	{"a/*", "a/b", "a a/b/c"},
	{"*.tmp", "a/1.tmp", "1.tmp/a"},
	{"drive*/", "drive1/a/b", "disk1/a"},
	{"drive[12]", "drive2/a", "drive3/a"},
	{"a/[^/]", "a/b", "a/bc"},
	{".", ".", "a"},
	{"./", ". a/b", ""},
	{"**", ". a/b", ""},
}

func TestGlobSelectsEverythingBelowADirectory(t *testing.T) {
	for _, tt := range globCases {
		for want, files := range map[bool]string{true: tt.selected, false: tt.others} {
			for file := range strings.FieldsSeq(files) {
				if MatchGlob(tt.glob, file) != want {
					t.Errorf("MatchGlob(%q, %q) = %t", tt.glob, file, !want)
				}
			}
		}
	}
}

func FuzzGlobExtendsPathMatch(f *testing.F) {
	for _, tt := range globCases {
		for file := range strings.FieldsSeq(tt.selected + " " + tt.others) {
			f.Add(tt.glob, file)
		}
	}

	f.Fuzz(func(t *testing.T, glob, file string) {
		pattern := path.Clean(glob)
		file = path.Clean(file)
		if path.IsAbs(pattern) || path.IsAbs(file) || len(glob+file) > 50 {
			return
		}

		subject := file
		if !strings.Contains(glob, "/") {
			subject = path.Base(file)
		}
		if ok, _ := path.Match(pattern, subject); ok && !MatchGlob(glob, file) {
			t.Errorf("%q does not select %q, which path.Match accepts", glob, file)
		}

		want := matchByRecursion(strings.Split(pattern, "/"), strings.Split(file, "/"))
		if matchNames(pattern, file) != want {
			t.Errorf("matchNames(%q, %q) = %t", pattern, file, !want)
		}
		if want && !MatchGlob(pattern+"/", file+"/x/y") {
			t.Errorf("%q does not select the contents of %q", pattern+"/", file)
		}
	})
}

func matchByRecursion(pattern, names []string) bool {
	switch {
	case len(pattern) == 0:
		return len(names) == 0
	case pattern[0] == "**":
		return matchByRecursion(pattern[1:], names) || (len(names) > 0 && matchByRecursion(pattern, names[1:]))
	case len(names) == 0:
		return false
	}
	ok, _ := path.Match(pattern[0], names[0])
	return ok && matchByRecursion(pattern[1:], names[1:])
}

// A crash point at the fsync of a directory must not move to a file in that directory.
func TestTriggerOnADirectorySelectsItsFilesUnlessItDescribesTheDirectory(t *testing.T) {
	for _, tt := range []struct {
		glob, previous string
		want           bool
	}{{"wal", "", true}, {"wal", "write", true}, {"wal", "rename", false}, {"wal/", "rename", true}} {
		trigger := Trigger{Filter: Filter{Name: "fsync", File: tt.glob}, Previous: tt.previous}
		if got := trigger.matches(Call{Name: "fsync", File: "wal/1"}); got != tt.want {
			t.Errorf("%+v: got %t", tt, got)
		}
	}
}

func TestNodesCallsAreListedUntilAPatternSelectsOne(t *testing.T) {
	rules := Rules{Scoped: []Scoped{{Filter: Filter{File: "a/"}, Rules: Rules{Hang: []Op{Fsync}}}}}
	e := mustNewEngine(t, rules, nil)
	call := func(op Op, file string) {
		e.decide(Call{Op: op, Name: string(op), File: file, Own: isNodeFile(file)}, 0)
	}
	call(Write, "a/1")
	call(Fsync, "b/1")
	e = mustNewEngine(t, rules, e)
	call(Fsync, "b/1")
	if got, want := e.Misses()["a/"], []Miss{{"fsync", "b/1", 2}, {"write", "a/1", 1}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}

	call(Fsync, "a/1")
	if got := e.Misses(); len(got) > 0 {
		t.Errorf("after a selected call: %v", got)
	}
}

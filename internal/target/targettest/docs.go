// Package targettest has the tests that every target shares: its documented settings, and a failover under load.
package targettest

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"brownout/internal/target/kind"
)

var update = flag.Bool("update", false, "write the tables of settings in docs")

const (
	begin = "<!-- settings: written by go test -update; change kind.go instead -->\n"
	end   = "<!-- end -->"
)

// Settings fails a test if the table of settings in a page is not that of a kind; with -update
// it writes the table.
func Settings(t *testing.T, page string, k kind.Kind) {
	t.Helper()
	was, err := os.ReadFile(page)
	must(t, err)
	before, rest, ok := bytes.Cut(was, []byte(begin))
	_, after, closed := bytes.Cut(rest, []byte(end))
	if !ok || !closed {
		t.Fatalf("%s has no place for the settings: %s%s", page, begin, end)
	}
	now := []byte(string(before) + begin + table(k.Settings) + end + string(after))
	if bytes.Equal(was, now) {
		return
	}
	if !*update {
		t.Fatalf("%s differs from kind.go: go test -update", page)
	}
	must(t, os.WriteFile(page, now, 0o644))
}

func table(settings []kind.Setting) string {
	var b strings.Builder
	b.WriteString("| setting | default | meaning |\n|---|---|---|\n")
	for _, s := range settings {
		fmt.Fprintf(&b, "| `%s` | %s | %s |\n", s.Name, s.Default, s.Doc)
	}
	return b.String()
}

func must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}

package scenarios

import (
	"fmt"
	"strings"
	"testing"
)

// TestHintsCorrectCommonMistakes covers other names of client protocols, and a negative clock skew.
func TestHintsCorrectCommonMistakes(t *testing.T) {
	const exec = "target: {kind: exec, port: 1, command: db, client: %s}\ntimeline: {baseline: 1s}"
	const skew = "timeline: {faults: [{at: 0s, for: 3s, clock.skew: {on: n1, %s}}]}"
	for _, tt := range []struct{ format, wrong, right string }{
		{exec, "mariadb", "mysql"},
		{exec, "postgresql", "postgres"},
		{skew, "add: -10s", "add: 10s, direction: back"},
	} {
		parse := func(value string) error {
			_, err := Parse(fmt.Appendf([]byte("version: 1\nname: x\n"), tt.format, value), "x.yaml")
			return err
		}
		if _, hint, _ := strings.Cut(fmt.Sprint(parse(tt.wrong)), "write "); !strings.Contains(hint, tt.right) {
			t.Errorf("%s: the hint is %q, want %q", tt.wrong, hint, tt.right)
		}
		if err := parse(tt.right); err != nil {
			t.Errorf("%s: %v", tt.right, err)
		}
	}
}

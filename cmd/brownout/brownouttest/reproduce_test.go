package brownouttest

import "testing"

func TestReproduceCommandSelectsExactlyOneTest(t *testing.T) {
	for name, want := range map[string]string{
		"TestA":          `'^TestA$'`,
		"TestA/b/c#01":   `'^TestA$/^b$/^c#01$'`,
		"TestA/(x|y)[0]": `'^TestA$/^\(x\|y\)\[0\]$'`,
		"TestA/it's_$5":  `'^TestA$/^it'\''s_\$5$'`,
	} {
		if got := quoteForShell(runPattern(name)); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}

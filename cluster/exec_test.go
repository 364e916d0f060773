package cluster

import (
	"strings"
	"testing"

	"brownout/internal/escape/secret"
)

func TestTruncatedCommandLineShowsNoPartOfASecret(t *testing.T) {
	const password = "Zq7-horse-battery"
	var s secret.Set
	s.Add("PASSWORD", password)
	s.Register()
	for pad := 80; pad < 100; pad++ {
		if got := shortCommand([]string{strings.Repeat("x", pad), password}); strings.Contains(got, "Z") {
			t.Errorf("%q shows a part of the password", got)
		}
	}
}

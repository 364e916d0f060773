package needs

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

func TestMain(m *testing.M) {
	DefaultTier()
	m.Run()
}

// This test is also the sample of another tier for [TestOtherTiersRunOnlyIfSelectedByName].
func TestLiveNameHasTheLivePrefix(t *testing.T) {
	if got := PrefixOf(t.Name()); got != LivePrefix {
		t.Errorf("prefix = %q, want %q", got, LivePrefix)
	}
}

func TestOtherTiersRunOnlyIfSelectedByName(t *testing.T) {
	const childVariable = "BROWNOUT_TEST_TIER_CHILD"
	if os.Getenv(childVariable) != "" {
		return
	}

	for _, tt := range []struct {
		flag                  string
		wantDefault, wantLive bool
	}{
		{"-test.count=1", true, false},
		{"-test.skip=", true, false},
		{"-test.skip=OtherTiers", false, false},
		{"-test.run=HasTheLivePrefix", false, true},
	} {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.v", tt.flag)
		cmd.Env = append(os.Environ(), childVariable+"=1")
		out, err := cmd.CombinedOutput()

		ran := func(prefix string) bool { return strings.Contains(string(out), "=== RUN   "+prefix) }
		if err != nil || ran(t.Name()) != tt.wantDefault || ran(LivePrefix) != tt.wantLive {
			t.Errorf("%s: %v; want the default tier: %t, the live tier: %t\n%s", tt.flag, err, tt.wantDefault, tt.wantLive, out)
		}
	}
}

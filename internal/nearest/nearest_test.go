package nearest

import "testing"

func TestSuggestsClosestCandidateForMisspelledWord(t *testing.T) {
	fields := []string{"recovery", "baseline", "warmup", "faults", "rate", "add", "on", "net.delay", "disk.delay", "during"}
	for _, tt := range []struct{ in, want string }{
		{"recovry", "recovery"},
		{"durign", "during"},
		{"basline", "baseline"},
		{"disk.dealy", "disk.delay"},
		{"disk_delay", "disk.delay"},
		{"ad", "add"},
		{"no", "on"},
		{"Rate", "rate"},
		{"x", ""},
		{"", ""},
		{"completely", ""},
		{"zq", ""},
	} {
		if got := BestMatch(tt.in, fields); got != tt.want {
			t.Errorf("Word(%q) = %q, want %q", tt.in, got, tt.want)
		}
	}
}

func TestSuggestsFaultNamesForSynonyms(t *testing.T) {
	faults := []string{"net.delay", "disk.delay", "cpu.steal", "cpu.contend", "process.kill", "process.pause"}
	for word, want := range map[string]string{
		"io.delay": "disk.delay", "cpu.stress": "cpu.contend", "process.stop": "process.pause",
		"network-latency": "net.delay", "pod_kill": "process.kill", "cpu.delay": "", "process.nice": "",
	} {
		if got := BestMatch(word, faults); got != want {
			t.Errorf("Word(%q) = %q, want %q", word, got, want)
		}
	}
}

func TestEditDistanceIsSymmetricAndCountsSwapAsOneEdit(t *testing.T) {
	for _, tt := range []struct {
		a, b string
		want int
	}{
		{"", "", 0}, {"a", "", 1}, {"", "abc", 3}, {"kitten", "sitting", 3}, {"ab", "ba", 1}, {"abcd", "badc", 2},
	} {
		if got, back := editDistance(tt.a, tt.b), editDistance(tt.b, tt.a); got != tt.want || back != tt.want {
			t.Errorf("distance(%q, %q) = %d, backwards %d; want %d", tt.a, tt.b, got, back, tt.want)
		}
	}
}

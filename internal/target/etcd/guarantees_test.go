package etcd

import "testing"

func TestEverySpellingOfNoFsyncIsRecognized(t *testing.T) {
	for flags, want := range map[string]bool{
		"": false, "-unsafe-no-fsync": true, "--unsafe-no-fsync=1": true, "--unsafe-no-fsync --unsafe-no-fsync=false": false,
	} {
		if got := skipsFsync(flags); got != want {
			t.Errorf("%q: %t, want %t", flags, got, want)
		}
	}
}

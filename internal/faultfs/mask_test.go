package faultfs

import (
	"math/rand/v2"
	"testing"
)

func TestMaskPathReplacesNumbersAndRandomWordsWithWildcards(t *testing.T) {
	for file, want := range map[string]string{
		"member/wal/0000000000000001-00000000000003e8.wal": "member/wal/*-*.wal",
		"jetstream/$SYS/_js_/S-R3F-UhfZEXBG/msgs/1.blk":    "jetstream/$SYS/_js_/S-R*F-*/msgs/*.blk",
		"sentinel.conf.WHB3If":                             "sentinel.conf.*",
		"version-2/currentEpoch.tmp":                       "version-*/currentEpoch.tmp",
		"journal/WiredTigerLog.0000000001":                 "journal/WiredTigerLog.*",
		"RocksDB/MANIFEST-000005":                          "RocksDB/MANIFEST-*",
		"ibdata1":                                          "ibdata*",
		"streams/KV_brownout/meta.inf":                     "streams/KV_brownout/meta.inf",
	} {
		if got := maskPath(file); got != want {
			t.Errorf("masked(%q) = %q, want %q", file, got, want)
		}
	}
}

func TestRandomFileSuffixesAreMaskedWithWildcards(t *testing.T) {
	const alphabet, tries = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ", 2000
	rng := rand.New(rand.NewPCG(1, 2))
	for _, length := range []int{6, 8, 22} {
		missed, word := 0, make([]byte, length)
		for range tries {
			for i := range word {
				word[i] = alphabet[rng.IntN(len(alphabet))]
			}
			if maskPath("tmp."+string(word)) != "tmp.*" {
				missed++
			}
		}
		if missed > tries/10 {
			t.Errorf("%d of %d words of %d characters were not masked", missed, tries, length)
		}
		t.Logf("%d characters: %d of %d not masked", length, missed, tries)
	}
}

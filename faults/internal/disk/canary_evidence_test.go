package disk

import (
	"slices"
	"testing"
)

func TestCanaryShowsWhichFsyncedDataWasLost(t *testing.T) {
	// Record 4 was written over record 0 without an fsync, so only the records 1 to 3 must survive.
	intact := slices.Concat(canaryRecord(4), canaryRecord(1), canaryRecord(2), canaryRecord(3))
	for _, tt := range []struct {
		name       string
		log, block []byte
		lost       int64
	}{
		{"intact", intact, canaryBlock(0), 0},
		{"without the unsynced record", slices.Concat(canaryRecord(0), intact[256:]), canaryBlock(0), 0},
		{"short log", intact[:1023], canaryBlock(0), 256},
		{"empty log", nil, canaryBlock(0), 768},
		{"short block", intact, canaryBlock(0)[:32767], 1},
	} {
		files := canaryFiles{log: tt.log, block: tt.block, ringRecords: 4, syncedRecords: 4, writtenRecords: 5}
		want := canaryResult{SyncedBytes: 33536, SyncedLostBytes: tt.lost}
		if got := files.compare(); got != want {
			t.Errorf("%s: %+v, want %+v", tt.name, got, want)
		}
	}
}

func TestCanaryShowsWhereItsLastWriteWasTorn(t *testing.T) {
	torn := func(version int64, at int) []byte {
		return slices.Concat(canaryBlock(version)[:at], canaryBlock(version - 1)[at:])
	}
	for _, tt := range []struct {
		name             string
		writes           int64
		block            []byte
		torn             bool
		prefix, unsynced int64
	}{
		{"all writes lost", 5, canaryBlock(0), false, 0, 0},
		{"all writes kept", 5, canaryBlock(5), false, 0, 32768},
		{"the only write torn", 1, torn(1, 1024), true, 1024, 1024},
		{"the last write torn elsewhere", 5, torn(5, 512), true, 512, 32768},
		{"the last write lost", 5, canaryBlock(4), true, 0, 32768},
		{"the previous write torn", 5, torn(4, 1024), true, 1024, 32768},
		{"an older write torn", 5, torn(3, 1024), false, 0, 32768},
	} {
		want := canaryResult{
			SyncedBytes: 32768, Torn: tt.torn, KeptPrefixBytes: tt.prefix, UnsyncedKeptBytes: tt.unsynced,
		}
		if got := (canaryFiles{block: tt.block, blockWrites: tt.writes}).compare(); got != want {
			t.Errorf("%s: %+v, want %+v", tt.name, got, want)
		}
	}
}

func TestTornWriteKeepsWholeSectors(t *testing.T) {
	for fraction, want := range map[float64]int64{0: 0, 0.001: 512, 0.5: 16384, 0.99: 32256} {
		if got := canaryTearOffset(fraction); got != want {
			t.Errorf("a fraction of %v keeps %d bytes, want %d", fraction, got, want)
		}
	}
}

func TestLostTailReadsAsZeros(t *testing.T) {
	for _, tt := range []struct {
		data, zeros int
		want        string
	}{
		{66048, 32256, ""},
		{66049, 32255, "a canary file has 66049 bytes of data and 32255 zeros (requested 66048 and 32256)"},
		{66048, 0, "a canary file has 66048 bytes of data and 0 zeros (requested 66048 and 32256)"},
	} {
		file := slices.Concat(tailContent()[:tt.data], make([]byte, tt.zeros))
		if got := describeTailMismatch(file, 512); got != tt.want {
			t.Errorf("%q, want %q", got, tt.want)
		}
	}
}

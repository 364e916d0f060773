package disk

import (
	"testing"

	"brownout/faults/internal/fault"
)

func TestOnlyTheRequestedDamageIsVerified(t *testing.T) {
	// file returns a file whose first two blocks begin with the given bytes.
	file := func(size int64, first, second byte) fileSnapshot {
		return fileSnapshot{"wal": {size: size, blocks: map[int64][]byte{0: {first}, 4096: {second}}}}
	}
	changedTo := func(after fileSnapshot) damageSamples {
		record := damageRecord{older: file(9000, 8, 8), before: file(9000, 1, 1), after: after}
		return damageSamples{Kill: verified, Nodes: []damagedNode{{Node: "n1", Changes: record.changes()}}}
	}
	newFile := damageRecord{before: file(9000, 1, 1), after: file(9000, 8, 1)}

	checkFault(t, judgeDamage, fault.Dose{"how": "flip", "bits": int64(2)}, []row[damageSamples]{
		{
			"two bits", changedTo(file(9000, 3, 3)),
			yes("; verified").with(values{
				"bits_n": 2, "files_n": 1, "damage": "n1: 2 bits of wal flipped, from the block at 0 on",
			}),
		},
		{"no effect", changedTo(file(9000, 1, 1)), no("n1: its files are unchanged")},
		{"one bit", changedTo(file(9000, 3, 1)), no("1 bits differ")},
		{"three bits", changedTo(file(9000, 7, 3)), no("3 bits differ")},
		{"flipped and cut", changedTo(file(8999, 3, 3)), no("8999 bytes (before: 9000)")},
		{"removed", changedTo(nil), no("wal is gone")},
	})
	checkFault(t, judgeDamage, fault.Dose{"how": "truncate"}, []row[damageSamples]{
		{"cut", changedTo(file(8999, 1, 1)), yes("cut from 9000 to 8999").with(values{"bits_n": nil})},
		{"grown", changedTo(file(9001, 1, 1)), no("9001 bytes")},
		{"cut and flipped", changedTo(file(8999, 3, 1)), no("1 bits differ")},
		{"flipped instead", changedTo(file(9000, 3, 1)), no("1 bits differ")},
	})
	checkFault(t, judgeDamage, fault.Dose{"how": "stale"}, []row[damageSamples]{
		{"one older block", changedTo(file(9000, 1, 8)), yes("the block at 4096 of wal has its older content")},
		{"two older blocks", changedTo(file(9000, 8, 8)), no("bits differ")},
		{"other content", changedTo(file(9000, 1, 7)), no("bits differ")},
		{"older and cut", changedTo(file(8999, 1, 8)), no("8999 bytes")},
		{"no older version", damageSamples{Nodes: []damagedNode{{Changes: newFile.changes()}}}, no("bits differ")},
	})
}

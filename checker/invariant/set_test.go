package invariant

import "testing"

func setAdd(op Op, elements ...string) SetOp { return SetOp{Op: op, Key: "s", Elements: elements} }

func setRead(op Op, elements ...string) SetOp {
	return SetOp{Op: op, Key: "s", Read: true, Elements: elements}
}

// A setCase is a history of the set "s" that begins with acknowledged adds of x and y, which return at time 1.
type setCase struct {
	name string
	ops  []SetOp
	want string
}

func runSetCases(t *testing.T, cases []setCase) {
	t.Helper()
	for _, tt := range cases {
		ops := append([]SetOp{setAdd(okOp(0, 1), "x"), setAdd(okOp(0, 1), "y")}, tt.ops...)
		for i := range ops {
			ops[i].ID = int64(i + 1)
		}
		assertFinding(t, tt.name, Set(ops), tt.want)
	}
}

// The last read must contain every element that was added or read before it began.
func TestSetCheckDetectsLostElements(t *testing.T) {
	const kept = "ok: 2 acknowledged adds kept"
	const lostY = "illegal: lost element: key s: the last read lacks y, which op 2 added"
	runSetCases(t, []setCase{
		{"stale read is recorded after the last one", []SetOp{
			setRead(okOp(20, 21), "x", "y"), setRead(okOp(10, 11)),
		}, kept},
		{"element that was added and read is lost once", []SetOp{
			setRead(okOp(10, 11), "x", "y"), setRead(okOp(20, 21), "x"),
		}, lostY},
		{"first of two simultaneous reads is checked", []SetOp{
			setRead(okOp(20, 21), "x"), setRead(okOp(20, 21), "x", "y"),
		}, lostY},
		{"element of a timed-out add was read", []SetOp{
			setAdd(unknownOp(2, 3), "z"), setRead(okOp(10, 11), "z"), setRead(okOp(20, 21), "x", "y"),
		}, "illegal: lost element: key s: the last read lacks z, which op 4 read"},
		{"adds return as the last read is sent", []SetOp{
			setAdd(okOp(10, 20), "z"), setAdd(unknownOp(10, 20), "w"), setRead(okOp(20, 21), "x", "y"),
		}, kept + ", and 1 during the last read not checked"},
	})
}

func TestSetHistoryMayBeginAtOrBeforeTimeZero(t *testing.T) {
	add := setAdd(okOp(-9, -5), "x")
	assertFinding(t, "read at time 0", Set([]SetOp{add, setRead(okOp(0, 1))}),
		"illegal: lost element: key s: the last read lacks x, which op 0 added")
	assertFinding(t, "no read", Set([]SetOp{add}),
		"not_checked: nothing observed: no read began after an acknowledged add")
}

func TestSetCheckDetectsElementsThatWereNeverAdded(t *testing.T) {
	const kept = "ok: 2 acknowledged adds kept"
	readWithZ := setRead(okOp(10, 20), "x", "y", "z")
	runSetCases(t, []setCase{
		{"add is sent as the read returns", []SetOp{readWithZ, setAdd(unknownOp(20, 21), "z")}, kept},
		{
			"add is sent after the read returned",
			[]SetOp{readWithZ, setAdd(unknownOp(21, 22), "z")},
			"illegal: unexpected element: key s: a read found z, whose add failed or was not sent",
		},
		{"earlier of two adds is recorded last", []SetOp{
			readWithZ, setAdd(unknownOp(30, 31), "z"), setAdd(unknownOp(5, 6), "z"),
		}, kept},
		{"elements of a failed read are ignored", []SetOp{
			setRead(failedOp(5, 6), "z"), setRead(okOp(10, 20), "x", "y"),
		}, kept},
		{"add is no read of its own elements", []SetOp{
			setRead(okOp(10, 20), "x", "y"), setAdd(failedOp(5, 6), "z"),
		}, kept},
	})
}

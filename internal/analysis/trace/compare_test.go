package trace

import (
	"encoding/json"
	"fmt"
	"math"
	"testing"
	"testing/fstest"

	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/kvserver/stages/stagefile"
)

// observed is a run's directory with nothing of what was done to it: writes through n1, one every
// ms, each its own entry. change may change the records of the one that is due at a time; its times are
// µs since then.
func observed(total int, change func(due int64, n1, n2, n3 []stagefile.Record, op *history.Op)) fstest.MapFS {
	files := fstest.MapFS{run.EventsFile: {Data: fmt.Appendf(nil, `{"t_ns":0,"type":"load.started","data":{"rate_per_s":1,"max_per_s":0,"clients":1,"zero_monotonic_ns":%d,"value_bytes":8}}`+"\n", zero)}}
	members := []string{"n1", "n2", "n3"}
	notes := map[string][]byte{}
	for _, name := range members {
		h, _ := json.Marshal(stagefile.Header{Format: stagefile.Format, Node: name, Members: members})
		notes[name] = append(h, '\n')
	}
	var lines []byte
	for i := range total {
		value := fmt.Sprintf("v%d", i)
		due := int64(i+1) * 1e6
		op := history.Op{ID: int64(i), Key: "k", Kind: history.Put, Value: &value, Outcome: history.OK, Node: "n1", Due: due, Call: due, Return: due + 500e3}
		index := uint64(i + 10)
		about := func(k stagefile.Kind, peer uint8, t ...int64) stagefile.Record {
			r := stagefile.Record{Kind: k, Peer: peer, A: index, B: index}
			for j, at := range t {
				r.T[j] = zero + due + at*1000
			}
			return r
		}
		put := about(stagefile.Request, stagefile.NoPeer, 50, 60, 65, 70, 0, 0, 420, 430, 440)
		put.A, put.T[4], put.T[5] = stagefile.Hash("k", history.Padding{Size: 8}.OnWire(op.Kind, value)), 0, 0
		n1 := []stagefile.Record{
			put, about(stagefile.Encode, stagefile.NoPeer, 70, 75),
			about(stagefile.Store, stagefile.NoPeer, 80, 85, 90, 190, 200),
			about(stagefile.Send, 1, 205, 210, 380), about(stagefile.Send, 2, 205, 210, 400),
			about(stagefile.Apply, stagefile.NoPeer, 405, 410, 415, 407),
		}
		n2 := []stagefile.Record{
			about(stagefile.Receive, 0, 230, 235, 360),
			about(stagefile.Store, stagefile.NoPeer, 240, 245, 250, 340, 350),
		}
		n3 := []stagefile.Record{
			about(stagefile.Receive, 0, 230, 235, 380),
			about(stagefile.Store, stagefile.NoPeer, 240, 245, 250, 360, 370),
		}
		if change != nil {
			change(due, n1, n2, n3, &op)
		}
		for name, rs := range map[string][]stagefile.Record{"n1": n1, "n2": n2, "n3": n3} {
			for j := range rs {
				notes[name] = rs[j].Append(notes[name])
			}
		}
		lines = append(history.AppendJSON(lines, &op), '\n')
	}
	files[run.HistoryFile] = &fstest.MapFile{Data: lines}
	for name, b := range notes {
		files["nodes/"+name+"/notes/stages.bin"] = &fstest.MapFile{Data: b}
	}
	return files
}

func tableOf(t testing.TB, files fstest.MapFS) *history.Table {
	t.Helper()
	table, err := history.ReadTable(files, run.HistoryFile)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { table.Close() })
	return table
}

// TestEachAgreesWithRead: the batches of Each cut no story.
func TestEachAgreesWithRead(t *testing.T) {
	const total = 2*batchSize + 10
	files := observed(total, nil)
	pick := Pick{Op: -1, Slowest: total}
	n, err := Read(files, pick, false)
	if err != nil {
		t.Fatal(err)
	}
	want := map[int64]string{}
	for _, s := range n.Select(pick) {
		want[s.Op.ID] = line(s.Stages)
	}
	seen := 0
	if err := Each(files, func(s *Story) error {
		if seen++; line(s.Stages) != want[s.Op.ID] {
			return fmt.Errorf("operation %d: %s, want %s", s.Op.ID, line(s.Stages), want[s.Op.ID])
		}
		return nil
	}); err != nil || seen != total {
		t.Errorf("%d of %d stories: %v", seen, total, err)
	}
}

// later moves the times of a record from the given one on by so many µs.
func later(r *stagefile.Record, from int, us int64) {
	for i := from; i < len(r.T); i++ {
		if r.T[i] != 0 {
			r.T[i] += us * 1000
		}
	}
}

// TestCompareNamesStageAndNode slows n2's disk by 300 µs from the 200th ms on. The quorum then waits
// for n3 instead, and that it is a little later is all that clients feel.
func TestCompareNamesStageAndNode(t *testing.T) {
	calm, slow := Span{0, 200e6}, Span{200e6, 400e6}
	for _, tt := range []struct {
		name        string
		both        bool // followers are slow
		growth      float64
		stage, node string
		closer      string
		waited      float64
	}{
		{"one follower", false, 20e3, "follower: fsync", "n3", "n3", 200e3},
		{"all followers", true, 300e3, "follower: fsync", "n2", "n2", 480e3},
	} {
		files := observed(400, func(due int64, n1, n2, n3 []stagefile.Record, op *history.Op) {
			if !slow.has(due) {
				return
			}
			later(&n2[0], stagefile.ReceiveAnswered, 300)
			later(&n2[1], stagefile.StoreSynced, 300)
			later(&n1[3], stagefile.SendAcked, 300)
			wait := int64(20)
			if tt.both {
				wait = 300
				later(&n3[0], stagefile.ReceiveAnswered, 300)
				later(&n3[1], stagefile.StoreSynced, 300)
				later(&n1[4], stagefile.SendAcked, 300)
			}
			later(&n1[0], stagefile.Answered, wait)
			later(&n1[5], 0, wait)
			op.Return += wait * 1000
		})
		got, err := Compare(files, tableOf(t, files), Pair{calm, slow})
		if err != nil || len(got) != 1 || len(got[0].Classes) != 1 {
			t.Fatalf("%s: %+v, %v", tt.name, got, err)
		}
		g, sum := got[0].Classes[0], 0.0
		for _, s := range g.Stages {
			sum += s.NS
		}
		if math.Abs(g.NS-tt.growth) > 1 || math.Abs(sum-g.NS) > 1 || math.Abs(g.Explained-1) > 1e-9 {
			t.Errorf("%s: grew by %v, stages by %v, want %v: %+v", tt.name, g.NS, sum, tt.growth, g)
		}
		if first := g.Stages[0]; first.Stage != tt.stage || first.Node != tt.node {
			t.Errorf("%s: %+v grew most, want %s on %s", tt.name, g.Stages, tt.stage, tt.node)
		}
		for _, c := range got[0].Quorum {
			want := Closer{Node: c.Node, Calm: Closed{Of: 199}, Slow: Closed{Of: 200}}
			if c.Node == "n2" {
				want.Calm = Closed{1, 180e3, 199}
			}
			if c.Node == tt.closer {
				want.Slow = Closed{1, tt.waited, 200}
			}
			if c != want {
				t.Errorf("%s: quorums closed %+v, want %+v", tt.name, c, want)
			}
		}
	}
}

// TestLateOperationsAreComparedApart: one write of ten waits for the followers' disks, which a typical one does not show.
func TestLateOperationsAreComparedApart(t *testing.T) {
	calm, slow := Span{0, 200e6}, Span{200e6, 400e6}
	files := observed(400, func(due int64, n1, n2, n3 []stagefile.Record, op *history.Op) {
		if !slow.has(due) || due/1e6%10 != 0 {
			return
		}
		for _, follower := range [][]stagefile.Record{n2, n3} {
			later(&follower[0], stagefile.ReceiveAnswered, 300)
			later(&follower[1], stagefile.StoreSynced, 300)
		}
		later(&n1[3], stagefile.SendAcked, 300)
		later(&n1[4], stagefile.SendAcked, 300)
		later(&n1[0], stagefile.Answered, 300)
		later(&n1[5], 0, 300)
		op.Return += 300e3
	})
	got, err := Compare(files, tableOf(t, files), Pair{calm, slow})
	if err != nil || len(got) != 1 || len(got[0].Classes) != 1 || len(got[0].Late) != 1 {
		t.Fatalf("%+v, %v", got, err)
	}
	typical, late := got[0].Classes[0], got[0].Late[0]
	if typical.NS != 0 || math.Abs(late.NS-300e3) > 1 || late.Stages[0].Stage != "follower: fsync" {
		t.Errorf("typical ones grew by %v, late ones by %v: %+v; want 0, and 300 µs in the followers' fsync", typical.NS, late.NS, late.Stages)
	}
}

// BenchmarkCompare is of a minute with 1000 writes a second and 50 slow times.
func BenchmarkCompare(b *testing.B) {
	files := observed(60_000, nil)
	var pairs []Pair
	for i := range int64(50) {
		pairs = append(pairs, Pair{Span{0, 10e9}, Span{(10 + i) * 1e9, (11 + i) * 1e9}})
	}
	b.ReportAllocs()
	for b.Loop() {
		if _, err := Compare(files, tableOf(b, files), pairs...); err != nil {
			b.Fatal(err)
		}
	}
}

package diagnose

import (
	"math/rand/v2"
	"testing"

	"brownout/internal/history"
	"brownout/internal/run"
)

// The test adds data to a [Recent] one second at a time. The leader, n1, has a slow disk from second 12 to second 200,
// which is much longer than the buffer holds.
func TestLiveDiagnosisKeepsReportingCauseDuringLongSlowdown(t *testing.T) {
	const second, from, to, end = int64(1e9), int64(12e9), int64(200e9), int64(220e9)
	rng := rand.New(rand.NewPCG(1, 2))
	r := NewRecent()
	syncs, took := map[string]float64{}, map[string]float64{}
	named, over := int64(0), int64(0)
	for now := int64(0); now < end; now += second {
		var samples []run.Sample
		var ops []history.Op
		for at := now; at < now+second; at += second / 5 {
			for _, node := range []string{"n1", "n2", "n3"} {
				one := 5e5 * (1 + rng.Float64())
				if node == "n1" && at >= from && at < to {
					one = 2e7
				}
				syncs[node] += 5
				took[node] += 5 * one
				samples = append(samples,
					run.Sample{T: at, Node: node, Source: run.DeviceSource, Values: map[string]float64{run.DeviceSyncs: syncs[node], run.DeviceSync: took[node]}})
			}
		}
		for at := now; at < now+second; at += second / 40 {
			op := history.Op{Kind: history.Get, Outcome: history.OK, Due: at, Call: at, Return: at + 1e6 + int64(rng.ExpFloat64()*3e5)}
			if at/(second/40)%2 == 1 {
				op.Kind = history.Put
				if at >= from && at < to {
					op.Return += 2e7
				}
			}
			ops = append(ops, op)
		}
		r.Add(samples, ops)
		d, known := r.Now(Options{})
		if want := now >= 5*second; known != want {
			t.Fatalf("%d s: known %t, want %t", now/second, known, want)
		}
		is := d.Answer == run.Named && d.Suspects[0].Culprit == run.CulpritDisk && d.Suspects[0].Node == "n1"
		switch {
		case !known || now < from:
			if known && d.Answer != run.None {
				t.Errorf("%d s: %s", now/second, d.Text)
			}
		case now < to && named == 0:
			if is {
				named = now + second - from
			}
		case now < to:
			if !is {
				t.Fatalf("%d s: %s: %s", now/second, d.Answer, d.Text)
			}
			if off := d.Slow[0].Start - from; off < -second || off > second {
				t.Fatalf("%d s: it began at %.1f s, want 12", now/second, float64(d.Slow[0].Start)/1e9)
			}
		case over == 0:
			if d.Answer == run.None {
				over = now + second - to
			}
		case d.Answer != run.None:
			t.Errorf("%d s: %s", now/second, d.Text)
		}
	}
	if named == 0 || named > 3*second || over == 0 || over > 4*second {
		t.Errorf("named after %d s, over after %d s; want at most 3 and 4", named/second, over/second)
	}
	if n := len(r.observed.ops); n > 40*90 {
		t.Errorf("%d operations are remembered", n)
	}
}
